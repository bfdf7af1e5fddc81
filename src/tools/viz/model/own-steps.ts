/** Keeps the sentence that a story has for each step of a user's Raft, for the list of events. */
import type { Observation } from '../../../../actors/actor.js';
import type { Address } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { isOwnSnapshot } from '../../labs/own/own-state.js';
import { OWN_DESCRIBER } from '../../labs/own/own-story.js';
import type { Description } from '../../sim/story/diagram.js';

export class OwnSteps {
  readonly #descriptions = new WeakMap<TraceEvent, Description>();
  /** The simulator reports a step just before it records the step's transition. */
  #latest: Description | undefined;

  step(step: Observation): void {
    if (!isOwnSnapshot(step.after)) return;
    // The output of a step has rows of its own.
    const effects = step.effects.filter(({ type }) => type !== 'log');
    const { from } = step.event as { from?: Address };
    this.#latest = { ...OWN_DESCRIBER.describe({ ...step, effects }, ''), from };
  }

  recorded(transition: TraceEvent): void {
    if (this.#latest !== undefined) this.#descriptions.set(transition, this.#latest);
  }

  /** Undefined unless the event is a step of a user's Raft. */
  of(event: TraceEvent): Description | undefined {
    return this.#descriptions.get(event);
  }
}
