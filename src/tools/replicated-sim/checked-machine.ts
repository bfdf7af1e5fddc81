/**
 * One replica's instance of a user's state machine, with the checks around each call.
 *
 * Raft carries only the numbers of calls and snapshots, and their contents stay in `SharedRun`. A
 * seed thus has the same schedule even if the user's code reads real randomness, such as a UUID.
 */
import { decode, encode } from '../../../actors/codec/positional.js';
import type { ApplyContext, ReadContext, StateMachine } from '../../../actors/rsm/state-machine.js';
import { simulatedSource, withSource } from '../../runtime/globals/sources.js';
import { Prng, stream } from '../../runtime/random/prng.js';
import { decodeComparable, decodeStructured } from '../../runtime/structured/structured.js';
import { messageOf } from '../../runtime/support/errors.js';
import { EntryValues } from '../../services/replicated/entry-values.js';
import { PlainMachine, type UserStateMachine } from '../../services/replicated/plain-machine.js';
import type { Simulation } from '../sim/simulation.js';
import { inSandbox } from '../sim/user-steps.js';
import { changesOf, failedCondition } from './fingerprint.js';
import type { TimeZone } from './time-zone.js';
import { difference, show, showState } from './values.js';

/** Every run starts on 1 January 2030. */
export const START_MS = 1_893_456_000_000;
/** A replica may replay an operation long after the others applied it. */
const CLOCK_OFFSET_MS_MAX = 400 * 86_400_000;
const NO_BYTES = new Uint8Array(0);

export interface Call {
  readonly method: 'apply' | 'read';
  readonly argument: Uint8Array;
  /** Such as `apply({ add: 1 })`. */
  readonly text: string;
  /** The latest result, for the client's line in the story. */
  reply?: string;
}

/** Its values come from `decodeComparable`, so the user's code must not get them. */
interface Outcome {
  /** An exception is `{ thrown: message }`. */
  readonly result: unknown;
  readonly state: unknown;
}

type Invariant = (state: unknown) => unknown;

/** One copy of the user's module, with its own module variables. */
export interface ModuleCopy {
  readonly create: () => UserStateMachine & { readonly invariant?: unknown };
  readonly invariant?: Invariant | undefined;
}

/** The data that all replicas of a run share. */
export interface SharedRun {
  readonly sim: Simulation;
  /** See `EntryValues.seed`. */
  readonly seed: Uint8Array;
  readonly load: () => ModuleCopy;
  readonly zoneOf: (node: string) => TimeZone;
  readonly calls: readonly Call[];
  /** The outcome of each operation, in log order, on the replica that applied it first. */
  readonly outcomes: (Outcome & { readonly node: string })[];
  readonly snapshots: { readonly bytes: Uint8Array; readonly applied: number }[];
}

export class CheckedMachine implements StateMachine {
  readonly #run: SharedRun;
  readonly #node: string;
  readonly #enter: <T>(run: () => T) => T;
  readonly #random = new Prng([1, 0, 0, 0]);
  readonly #randomKey: number;
  readonly #machine: PlainMachine;
  readonly #invariant: Invariant;
  #applied = 0;

  constructor(run: SharedRun, node: string, random: Prng) {
    this.#run = run;
    this.#node = node;
    this.#randomKey = random.uint32();
    this.#random.seek(this.#randomKey, 1, 0);
    const offsetMs = Math.floor((random.uint32() / 2 ** 32) * CLOCK_OFFSET_MS_MAX);
    const bytes = stream(this.#randomKey, 'bytes');
    const source = simulatedSource({
      startMs: START_MS,
      elapsedMicros: () => 1000 * offsetMs + run.sim.now,
      numbers: () => this.#random,
      bytes: () => bytes,
    });
    this.#enter = (work) => withSource(source, () => run.zoneOf(node).during(work));
    const { machine, invariant } = this.#enter(() => instantiate(run.load()));
    this.#machine = machine;
    this.#invariant = invariant;
  }

  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    const { calls, outcomes, zoneOf } = this.#run;
    const call = calls[decode(command) as number] as Call;
    const first = outcomes[this.#applied++];
    this.#guard(() => {
      const before = snapshotOf(this.#machine);
      const outcome = this.#execute(call, context, before);
      if (first === undefined) {
        outcomes.push({ ...outcome, node: this.#node });
        this.#checkCopy(before, call, context, outcome);
        // A lagging follower restores a snapshot over an older state.
        this.#checkRestore(this.#copyOf(before), snapshotOf(this.#machine));
        this.#checkInvariant(call, before, outcome.state);
        return;
      }
      const problem = outcomeDifference(outcome, first);
      if (problem === undefined) return;
      const nodes = `${this.#node} disagrees with ${first.node} after ${call.text}`;
      const zones = [this.#node, first.node].map((it) => `${it}: ${zoneOf(it).name}`);
      const hint =
        'apply() must not depend on data outside the snapshot, on a time or a random number from ' +
        `outside apply(), or on the time zone (${[...new Set(zones)].join(', ')})`;
      this.#fail('replicated.divergence', `${nodes}: ${problem}; ${hint}`);
    });
    return NO_BYTES;
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array {
    const call = this.#run.calls[decode(query) as number] as Call;
    this.#guard(() => {
      const before = snapshotOf(this.#machine);
      const outcome = this.#execute(call, context, before);
      const problem = difference('state', outcome.state, decodeComparable(before));
      if (problem === undefined) this.#checkCopy(before, call, context, outcome);
      else
        this.#fail(
          'replicated.read',
          `${call.text} changed the state of ${this.#node}: ${problem}`,
        );
    });
    return NO_BYTES;
  }

  snapshot(): Uint8Array {
    const { snapshots } = this.#run;
    this.#guard(() => snapshots.push({ bytes: snapshotOf(this.#machine), applied: this.#applied }));
    return encode(snapshots.length - 1);
  }

  restore(number: Uint8Array): void {
    const { bytes, applied } = this.#run.snapshots[
      decode(number) as number
    ] as SharedRun['snapshots'][0];
    this.#applied = applied;
    this.#run.sim.narrate(this.#node, `runs restore(${show(decodeComparable(bytes))})`);
    this.#guard(() => this.#checkRestore(this.#machine, bytes));
  }

  #execute(call: Call, context: ApplyContext, before: Uint8Array): Outcome {
    const outcome = this.#outcomeOf(this.#machine, call, context);
    call.reply = show(outcome.result);
    const { narrator } = this.#run.sim.kernel;
    if (narrator === undefined) return outcome;
    const state = showState('state', outcome.state, decodeComparable(before));
    narrator.say(this.#node, `runs ${call.text}: result ${call.reply}, ${state}`);
    return outcome;
  }

  /** A copy gets the same random numbers as the replica, so only its state can make it differ. */
  #outcomeOf(machine: PlainMachine, { method, argument }: Call, context: ApplyContext): Outcome {
    this.#random.seek(this.#randomKey, 0, this.#applied);
    const call = () => machine[method](new Uint8Array(argument), context as ReadContext);
    const run = () => inSandbox({ what: `${method}()` }, call);
    // The client makes one call at a time, so each operation is the first of its entry.
    const reply =
      method === 'apply' ? withSource(new EntryValues(this.#run.seed, context, 0), run) : run();
    const [isDone, value] = decodeComparable(new Uint8Array(reply)) as [boolean, unknown];
    return { result: isDone ? value : { thrown: value }, state: stateOf(machine) };
  }

  /** Repeats a call on a restored copy, which reveals any state that the snapshot leaves out. */
  #checkCopy(before: Uint8Array, call: Call, context: ApplyContext, expected: Outcome): void {
    const actual = this.#outcomeOf(this.#copyOf(before), call, context);
    const problem = outcomeDifference(actual, expected);
    if (problem === undefined) return;
    // If two copies differ too, the cause is nondeterminism, which the other replicas will show.
    if (outcomeDifference(this.#outcomeOf(this.#copyOf(before), call, context), actual)) return;
    const what = `${call.text} differs on a copy restored from the snapshot of ${this.#node}`;
    const hint = 'snapshot() and restore() must cover all fields and module variables that change';
    this.#fail('replicated.snapshot', `${what}: ${problem}; ${hint}`);
  }

  #copyOf(snapshot: Uint8Array): PlainMachine {
    const machine = new PlainMachine(this.#run.load().create());
    this.#checkRestore(machine, snapshot);
    return machine;
  }

  #checkRestore(machine: PlainMachine, bytes: Uint8Array): void {
    machine.restore(new Uint8Array(bytes));
    const problem = difference('state', stateOf(machine), decodeComparable(bytes));
    if (problem === undefined) return;
    this.#fail(
      'replicated.snapshot',
      `restore() does not reproduce a snapshot on ${this.#node}: ${problem}`,
    );
  }

  #checkInvariant(call: Call, before: Uint8Array, state: unknown): void {
    const after = snapshotOf(this.#machine);
    const problem = problemOf(this.#invariant, decodeStructured(after));
    if (problem === undefined) return;
    const isFirst = this.#applied === 1;
    this.#run.sim.kernel.fingerprint ??= () =>
      this.#enter(() => {
        // Without the operations that set up the state, any operation may appear to break it.
        const initial = instantiate(this.#run.load());
        const changes = changesOf(decodeComparable(before), state);
        const previous = decodeStructured(before);
        const wasValid = !isFirst || problemOf(initial.invariant, previous) === undefined;
        const condition = failedCondition(this.#invariant, decodeStructured(after));
        return [call.text, wasValid, changes, condition].join();
      });
    this.#fail(
      'replicated.invariant',
      `after ${call.text}, ${this.#node} has the state ${show(state)}: ${problem}`,
    );
  }

  /** Exceptions of `apply` and `read` are results, so they never arrive here. */
  #guard(run: () => void): void {
    try {
      this.#enter(() => inSandbox({ what: 'the state machine' }, run));
    } catch (error) {
      this.#fail(
        'replicated.snapshot',
        `snapshot() or restore() failed on ${this.#node}: ${messageOf(error)}`,
      );
    }
  }

  #fail(invariant: string, detail: string): void {
    if (this.#run.sim.violations.length === 0) this.#run.sim.violate(invariant, detail);
  }
}

/** The invariant may read module variables or fields, so it must come from the machine's copy. */
function instantiate({ create, invariant }: ModuleCopy) {
  const machine = create();
  const method = machine.invariant;
  const own: Invariant = typeof method === 'function' ? method.bind(machine) : () => {};
  return { machine: new PlainMachine(machine), invariant: invariant ?? own };
}

function problemOf(invariant: Invariant, state: unknown): string | undefined {
  let result: unknown;
  try {
    result = invariant(state);
  } catch (error) {
    return messageOf(error) || 'invariant() threw an exception';
  }
  if (result instanceof Promise) {
    result.catch(() => {});
    return "invariant() returned a promise; remove its 'async'";
  }
  if (result instanceof Error) return String(result);
  if (result === false) return 'invariant() returned false';
  return typeof result === 'string' && result !== '' ? result : undefined;
}

/** Decoded byte arrays are views, so each machine and each check gets its own copy of the bytes. */
function snapshotOf(machine: PlainMachine): Uint8Array {
  return new Uint8Array(machine.snapshot());
}

function stateOf(machine: PlainMachine): unknown {
  return decodeComparable(snapshotOf(machine));
}

function outcomeDifference(actual: Outcome, expected: Outcome): string | undefined {
  return (
    difference('state', actual.state, expected.state) ??
    difference('result', actual.result, expected.result)
  );
}
