/**
 * What a run has exercised. Each fact is a counter whose name starts with its kind, so the command
 * line can add up the facts of all seeds.
 */
import type { AnyMachineSnapshot, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { nodesOf } from '../../runtime/xstate/internals.js';
import { APPLICATION } from '../../services/system/addresses.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { RESTORED } from '../../services/system/messages.js';
import { senderIfAny } from '../../services/system/peers.js';
import type { Effect } from '../../services/system/stepper.js';
import { specsOf } from './families.js';
import { StableCopies } from './snapshot-copy.js';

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
  unknownState: 'unknown state: ',
  unknownTag: 'unknown tag: ',
  unknownEvent: 'unknown event: ',
  /** The subject is a check that has passed with undefined, null or 0. */
  falsyResult: 'falsy result: ',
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

export class Coverage {
  readonly #system: SystemDefinition;
  readonly #counters: Record<string, number> = {};
  readonly #states = new Set<AnyStateNode>();
  /** Whether a transition has taken each type of event. */
  readonly #events = new Map<string, boolean>();
  /** While the run is idle, the state and the fields of each snapshot at the end of its step. */
  readonly #parts = new WeakMap<object, readonly unknown[]>();
  readonly #copies = new StableCopies();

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

  noteStep(step: Observation): void {
    const { before, after } = step;
    const effects = step.effects as readonly Effect[];
    if (this.isIdle && this.#isActive(step)) this.noteActivity();
    this.noteSends(effects);
    const last = after as AnyMachineSnapshot;
    const passed = [last];
    for (const effect of effects) if (effect.type === 'microstep') passed.push(effect.snapshot);
    // XState reports no microstep for the initial states.
    if (before === undefined) passed.push(last.machine.resolveState({ value: {}, context: {} }));
    for (const { _nodes } of passed) for (const state of _nodes) this.#states.add(state);
  }

  /** An action may change the context in place, so this compares copies. */
  #isActive({ before, event, after }: Observation): boolean {
    if (senderIfAny(event) !== undefined) return true;
    const earlier = this.#parts.get(before as object);
    const { value, context } = after as AnyMachineSnapshot;
    const parts = [JSON.stringify(value), ...Object.values(this.#copies.of(context) ?? {})];
    this.#parts.set(after as object, parts);
    if (earlier === undefined) return false;
    return parts.length !== earlier.length || parts.some((it, at) => !Object.is(it, earlier[at]));
  }

  /** The receiver may be in a final state, and take no step. */
  noteSends(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.type === 'send' && effect.to !== APPLICATION)
        this.noteEvent(effect.event.type, []);
    }
  }

  /** An `always` transition follows an event, but does not take it. */
  noteEvent(type: string, transitions: readonly AnyTransitionDefinition[]): void {
    if (this.#events.get(type)) return;
    const isTaken = transitions.some(({ eventType }) => eventType !== '');
    this.#events.set(type, isTaken);
  }

  counters(): Counters {
    const counters = { ...this.#counters };
    const actors = [...specsOf(this.#system)];
    for (const machine of new Set(actors.map(([, it]) => it.machine))) {
      const names = actors.filter(([, it]) => it.machine === machine).map(([name]) => name);
      for (const state of nodesOf(machine).values()) {
        if (state.type === 'history' || state.parent === undefined) continue;
        const name = `${state.path.join('.')} (${names.join(', ')})`;
        counters[FACTS.state + name] = Number(this.#states.has(state));
      }
    }
    for (const [type, isTaken] of this.#events) {
      const isUsers = !type.startsWith('xstate.') && type !== RESTORED;
      if (isUsers) counters[FACTS.event + type] = Number(isTaken);
    }
    return counters;
  }
}
