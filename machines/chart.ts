/** The metadata that registers a statechart for testing and drawing. */
import type { AnyStateMachine } from 'xstate';

/**
 * The events that a chart ignores on purpose: state path → event type → reason. A state path looks
 * like `working.mapping`; in a parallel chart it starts with the region.
 *
 * `test/machines/matrix.test.ts` fails if a state neither handles an event nor lists it here. Do
 * not use an empty transition to ignore an event, because it would hide the parent state's handler.
 *
 * @example
 * const ignored: Ignored = { follower: { heartbeat: 'A follower has no heartbeat timer.' } };
 */
export type Ignored = Readonly<Record<string, Readonly<Record<string, string>>>>;

/**
 * An XState machine with its name and the events that it ignores on purpose.
 *
 * @example
 * const machine = createMachine({ initial: 'idle', states: { idle: {} } });
 * const chart: Chart = { name: 'example', machine, ignored: {} };
 */
export interface Chart {
  /** The name that `conclave charts` uses. */
  readonly name: string;
  readonly machine: AnyStateMachine;
  readonly ignored: Ignored;
}
