/**
 * Adapts a user's state machine to the byte-oriented `StateMachine` interface. Operations, results
 * and snapshots are copied as by structured cloning. An exception becomes the result of the
 * operation that caused it.
 */

import type { ClusterVersionSource } from '../../../actors/cluster-version.js';
import type { ScarceResource } from '../../../actors/rsm/shortage.js';
import type { ApplyContext, ReadContext, StateMachine } from '../../../actors/rsm/state-machine.js';
import {
  decodeStructured,
  encodeStructured,
  forCluster,
  NotCloneable,
} from '../../runtime/structured/structured.js';
import { STRUCTURED } from '../../runtime/structured/structured-format.js';
import type { StructuredOptions } from '../../runtime/structured/structured-writer.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import { shortageError } from '../../store/replicas/shortage.js';

/**
 * A state machine for `startReplicated`. It must be deterministic: every replica applies the same
 * operations in the same order, and must reach the same state and results. In `apply`, the clocks,
 * `Math.random` and the random values of `crypto` are the same on every replica. Do not use files
 * or the local time zone. Methods must be synchronous, because asynchronous work would interleave
 * differently on each replica.
 */
export interface UserStateMachine {
  /**
   * Applies an operation and returns its result. The caller receives null for undefined. An
   * exception rejects the caller's `submit` with `APP`.
   */
  apply(operation: unknown, context: ApplyContext): unknown;
  /** Answers a query. It must not change the state. */
  read?(question: unknown, context: ReadContext): unknown;
  /**
   * Returns the whole state as data that structured cloning supports, or as Temporal values.
   * Functions in it are restored as undefined.
   */
  snapshot(): unknown;
  /** Replaces the whole state with a value that `snapshot` returned. */
  restore(state: unknown): void;
}

/** The default export of a state machine module: a function or class without parameters. */
export type CreateStateMachine = (() => UserStateMachine) | (new () => UserStateMachine);

/** Results and snapshots may contain functions, which are dropped. Operations may not. */
const OF_MACHINE = { isStrict: false };
/** For the results of operations from before cluster version 8. All replicas must agree on them. */
export const OLD_RESULTS = { ...OF_MACHINE, flattens: 'all', lacksTemporal: true } as const;

/**
 * Throws `NotCloneable` for a built-in object that would lose its content. A URL is stored as its
 * text, and the snapshot check finds out whether `restore` rebuilds it.
 */
export function encodeState(
  state: unknown,
  cluster?: ClusterVersionSource,
  onLoss?: StructuredOptions['onLoss'],
): Uint8Array {
  return encodeStructured(state, forCluster({ ...OF_MACHINE, flattens: 'json', onLoss }, cluster));
}

/**
 * Precedes an operation that is applied even while memory or disk space is short, from cluster
 * version 4. No encoded value begins with these bytes.
 */
export const FORCED = Uint8Array.of(STRUCTURED, 0xff);
/** Replaces a result's success flag if the operation was refused for a lack of space. */
const SHORTAGE = 'shortage';
/** How the user of a state machine frees space. */
export const FORCE_REMEDY = 'remove data with submit(operation, { force: true })';

export class PlainMachine implements StateMachine {
  readonly #machine: UserStateMachine;
  readonly #cluster: ClusterVersionSource | undefined;

  constructor(machine: UserStateMachine, cluster?: ClusterVersionSource) {
    this.#machine = machine;
    this.#cluster = cluster;
  }

  apply(
    command: Uint8Array,
    context: ApplyContext,
    results: StructuredOptions = OF_MACHINE,
  ): Uint8Array {
    const isForced = FORCED.every((byte, at) => command[at] === byte);
    if (context.shortage !== undefined && !isForced) {
      return encodeStructured([SHORTAGE, context.shortage.resource], OF_MACHINE);
    }
    const operation = isForced ? command.subarray(FORCED.length) : command;
    const run = () => this.#machine.apply(decodeStructured(operation), withoutShards(context));
    return answer(run, results, 'the operation was applied, but its result was refused');
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array {
    const run = (): unknown => {
      if (this.#machine.read === undefined) throw new TypeError('it has no read() method');
      return this.#machine.read(decodeStructured(query), withoutShards(context));
    };
    return answer(run, forCluster(OF_MACHINE, this.#cluster), 'the result of read() was refused');
  }

  snapshot(onLoss?: StructuredOptions['onLoss']): Uint8Array {
    return encodeState(this.#machine.snapshot(), this.#cluster, onLoss);
  }

  restore(bytes: Uint8Array): void {
    this.#machine.restore(decodeStructured(bytes));
  }
}

/**
 * A group's `whole` gives access to internal state machines, so the user's code does not get it.
 */
function withoutShards<Context extends ApplyContext>(context: Context): Context {
  return context.whole === undefined ? context : { ...context, whole: undefined };
}

/** Encodes the result or the exception of `run`. `refusal` describes a result that is not data. */
function answer(run: () => unknown, options: StructuredOptions, refusal: string): Uint8Array {
  try {
    const result = run() ?? null;
    if (result instanceof Promise) {
      result.catch(() => {});
      throw new TypeError('it returned a promise, but its methods must be synchronous');
    }
    return encodeStructured([true, result], options);
  } catch (error) {
    if (error instanceof NotCloneable && options !== OLD_RESULTS) {
      return encodeFailure(`${refusal}: ${error.message}`);
    }
    return encodeStructured([false, messageOf(error)], OF_MACHINE);
  }
}

/** Encodes an error that the state machine did not throw. `resultOf` throws it unchanged. */
export function encodeFailure(message: string): Uint8Array {
  return encodeStructured([null, message], OF_MACHINE);
}

/** Decodes a result. Throws `APP` if the state machine threw an exception. */
export function resultOf(bytes: Uint8Array): unknown {
  const [isDone, value] = decodeStructured(bytes) as [boolean | null | typeof SHORTAGE, unknown];
  if (isDone === SHORTAGE) throw shortageError(value as ScarceResource, FORCE_REMEDY);
  if (isDone) return value;
  if (isDone === null) throw new ConclaveError('APP', String(value));
  throw new ConclaveError('APP', `the state machine refused it: ${String(value)}`);
}

/** Throws `APP` if the module exports no state machine. */
export function stateMachineOf(exported: UserModule, module: string): () => UserStateMachine {
  const machine = exported.whole((it) => typeof it['apply'] === 'function');
  if (machine === undefined) {
    const message = `${module} does not export a state machine; export default class { apply() … }`;
    throw new ConclaveError('APP', message);
  }
  return () => checked(module, typeof machine === 'function' ? machine() : machine);
}

function checked(module: string, made: unknown): UserStateMachine {
  const machine = made as Partial<Record<keyof UserStateMachine, unknown>> | null | undefined;
  for (const method of ['apply', 'snapshot', 'restore'] as const) {
    const it = machine?.[method];
    if (typeof it !== 'function') {
      throw new ConclaveError('APP', `the state machine of ${module} has no method '${method}'`);
    }
    if (it.constructor.name !== 'AsyncFunction') continue;
    const message = `'${method}' of ${module} is async; state machine methods must be synchronous`;
    throw new ConclaveError('APP', message);
  }
  return machine as UserStateMachine;
}
