/**
 * What a run has exercised. Each fact is a counter whose name starts with its kind, so the command
 * line can add up the facts of all seeds.
 */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateNode,
  AnyTransitionDefinition,
} from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { copyData } from '../../../actors/copy-data.js';
import type { Address } from '../../../actors/ports.js';
import { nodesOf } from '../../runtime/xstate/internals.js';
import { isSameState } from '../../runtime/xstate/snapshots.js';
import { childTableOf, destinationOf, innerTypeOf } from '../../services/system/child-table.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { APPLICATION } from '../../services/system/messaging/addresses.js';
import { RESTORED } from '../../services/system/messaging/messages.js';
import { senderIfAny } from '../../services/system/messaging/peers.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import { isMachineSnapshot } from './child-copies.js';
import { placedMachines } from './child-machines.js';
import { actorOf } from './families.js';
import { isSameData } from './snapshot-copy.js';

export type Counters = Readonly<Record<string, number>>;

/** The start of a counter's name. Its value is 1 if the fact holds, and 0 if it could have. */
export const FACTS = {
  state: 'reached: ',
  event: 'taken: ',
  stub: 'stub called: ',
  sometimes: 'sometimes: ',
  /** The only subject is `finished`. */
  call: 'linearizable: ',
  /** The subject is an operation and its client, such as `'get' of 'a'`. */
  operation: 'result of: ',
  /** The subject is `ended` or `cut short`. */
  longRun: 'long run: ',
  /** The only subject is `done`. */
  deploy: 'deploy: ',
  /** The subject is a stored state of the old module. */
  deployedFrom: 'deployed from: ',
  /** The subject is the text of the warning. */
  deployWarning: 'deploy warning: ',
  /** The subject is an event's type and its finished receiver, such as `'paid' to 'order'`. */
  ignored: 'ignored: ',
  unknownState: 'unknown state: ',
  unknownTag: 'unknown tag: ',
  unknownEvent: 'unknown event: ',
  /** The subject is a function of the user that has returned a function or a generator. */
  unusedCode: 'returned code: ',
  /** The subject is a check that has passed with an array. */
  arrayResult: 'array result: ',
} as const;
export type Fact = keyof typeof FACTS;

/** The counter of the runs in which an actor has got a message, or has changed its state. */
export const ACTIVE_RUNS = 'active runs';

/** Returns the subjects for which the fact could have held, but held in no run. */
export function missing(counters: Counters, fact: Fact): string[] {
  return subjectsOf(counters, fact).filter((it) => counters[FACTS[fact] + it] === 0);
}

export function subjectsOf(counters: Counters, fact: Fact): string[] {
  const names = Object.keys(counters).filter((name) => name.startsWith(FACTS[fact]));
  return names.map((name) => name.slice(FACTS[fact].length));
}

/** Whether a result is code that nothing will run: a function or a generator. */
export function isCode(result: unknown): boolean {
  const tag = (result as { [Symbol.toStringTag]?: string } | undefined)?.[Symbol.toStringTag];
  return typeof result === 'function' || tag === 'Generator' || tag === 'AsyncGenerator';
}

/**
 * Yields each state that a run can reach, with its subject for `FACTS.state` and its actors. For
 * the state of a child, an actor has the form `order/payment`.
 */
export function* namedStates(
  system: SystemDefinition,
): Generator<{ name: string; state: AnyStateNode; actors: readonly string[] }> {
  for (const [machine, places] of Map.groupBy(placedMachines(system), (it) => it.machine)) {
    const actors = places.map(({ place }) => place);
    for (const state of nodesOf(machine).values()) {
      if (state.type === 'history' || state.parent === undefined) continue;
      yield { name: `${state.path.join('.')} (${actors.join(', ')})`, state, actors };
    }
  }
}

export class Coverage {
  readonly #system: SystemDefinition;
  readonly #counters: Record<string, number> = {};
  readonly #states = new Set<AnyStateNode>();
  /** Whether a transition has taken each type of event. */
  readonly #events = new Map<string, boolean>();
  /** While the run is idle, a copy of each context, because an action may change it in place. */
  readonly #contexts = new WeakMap<AnyMachineSnapshot, unknown>();

  constructor(system: SystemDefinition) {
    this.#system = system;
    for (const name of Object.keys(system.stubs ?? {})) this.expect('stub', name);
  }

  get isIdle(): boolean {
    return this.#counters[ACTIVE_RUNS] === undefined;
  }

  /** The types of the events that were sent or raised. */
  get sent(): string[] {
    return [...this.#events.keys()];
  }

  /** The subjects of `FACTS.ignored`. */
  get ignored(): string[] {
    return subjectsOf(this.#counters, 'ignored');
  }

  expect(fact: Fact, subject: string): void {
    this.#counters[FACTS[fact] + subject] ??= 0;
  }

  note(fact: Fact, subject: string): void {
    this.#counters[FACTS[fact] + subject] = 1;
  }

  /** An actor has got a message, or has changed its state. */
  noteActivity(): void {
    this.#counters[ACTIVE_RUNS] = 1;
  }

  /**
   * Notes activity if a step has changed the state or the context. `before` is the `after` of an
   * earlier call. It is undefined for a start or a restart, which is not a change.
   */
  noteSnapshot(before: AnyMachineSnapshot | undefined, after: AnyMachineSnapshot): void {
    if (!this.isIdle) return;
    const earlier = before ?? after;
    const copy = this.#contexts.get(earlier) ?? copyData(earlier.context);
    this.#contexts.set(after, copy);
    if (before === undefined) return;
    const isSame = isSameState(before.value, after.value) && isSameData(copy, after.context);
    if (!isSame || childTableOf(before) !== childTableOf(after)) this.noteActivity();
  }

  noteStep(step: Observation): void {
    const { before, event, after } = step;
    const effects = step.effects as readonly Effect[];
    const last = after as AnyMachineSnapshot;
    if (senderIfAny(event) !== undefined) this.noteActivity();
    this.noteSnapshot(before as AnyMachineSnapshot | undefined, last);
    this.noteSends(effects);
    const passed = [last];
    const started = before === undefined ? [last] : [];
    for (const effect of effects) {
      if (!('snapshot' in effect) || !isMachineSnapshot(effect.snapshot)) continue;
      passed.push(effect.snapshot);
      if (effect.transitions.length === 0) started.push(effect.snapshot);
    }
    // XState reports no microstep for the initial states.
    for (const { machine } of started)
      passed.push(machine.resolveState({ value: {}, context: {} }));
    for (const { _nodes } of passed) for (const state of _nodes) this.#states.add(state);
  }

  /** An event counts as sent even if its receiver is in a final state, and takes no step. */
  noteSends(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.type === 'send' && actorOf(effect.to) !== APPLICATION)
        this.noteEvent(innerTypeOf(effect.event), []);
    }
  }

  /** A message has reached an actor or a member in its final state. A family counts as one. */
  noteIgnored(receiver: Address, event: AnyEventObject): void {
    const child = destinationOf(event) === undefined ? '' : 'a child of ';
    this.note('ignored', `'${innerTypeOf(event)}' to ${child}'${actorOf(receiver)}'`);
  }

  /** An `always` transition follows an event, but does not take it. */
  noteEvent(type: string, transitions: readonly AnyTransitionDefinition[]): void {
    if (this.#events.get(type)) return;
    const isTaken = transitions.some(({ eventType }) => eventType !== '');
    this.#events.set(type, isTaken);
  }

  counters(): Counters {
    const counters = { ...this.#counters };
    for (const { name, state } of namedStates(this.#system)) {
      counters[FACTS.state + name] = Number(this.#states.has(state));
    }
    for (const [type, isTaken] of this.#events) {
      const isUsers = !type.startsWith('xstate.') && type !== RESTORED;
      if (isUsers) counters[FACTS.event + type] = Number(isTaken);
    }
    return counters;
  }
}
