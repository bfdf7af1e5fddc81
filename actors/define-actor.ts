/**
 * Defines an actor: a machine, a function that turns its inputs into events, and a handler for each
 * effect. `actor.ts` has the loop that runs it.
 */
import type { AnyStateMachine, EmittedFrom, EventFromLogic, InputFrom, SnapshotFrom } from 'xstate';
import type { SnapshotBytes } from '../machines/raft/messages.js';
import type { ActorPorts, Boot, Input, Micros, Turn } from './ports.js';
import { assertSupported } from './unsupported-features.js';

/**
 * A handler for each effect that the machine emits. A missing handler is a compile error.
 *
 * @example
 * const perform: EffectTable<typeof machine, ActorPorts> = {
 *   persist: ({ record, token }, { storage }) => storage.write(record, token),
 * };
 */
export type EffectTable<M extends AnyStateMachine, P> = {
  readonly [T in EmittedFrom<M>['type']]: (
    effect: Extract<EmittedFrom<M>, { type: T }>,
    ports: P,
  ) => void;
};

/**
 * The second argument of `defineActor`: how an actor boots, reads its inputs and performs effects.
 *
 * @example
 * const behaviour: ActorBehaviour<typeof machine, ActorPorts, undefined> = {
 *   boot: ({ records }) => ({ count: [...records].length }),
 *   receive: (inputs) => inputs.map(() => ({ type: 'poked' })),
 *   perform: { say: ({ text }, { logger }) => logger.log('info', text) },
 * };
 */
export interface ActorBehaviour<M extends AnyStateMachine, P extends ActorPorts, In> {
  /**
   * Builds the machine's input from the spawn input and the stored records. This is also the place
   * to load ports that cache stored data, such as a log's entries.
   */
  readonly boot: (boot: Boot<In>, ports: P) => InputFrom<M>;
  /**
   * Decodes the mailbox's inputs into machine events, in order. Combine related inputs into one
   * event where possible, because XState's overhead is per event. Log and drop a message that does
   * not decode, so that it never reaches the machine.
   */
  readonly receive: (
    inputs: readonly Input[],
    turn: Turn,
    ports: P,
  ) => readonly EventFromLogic<M>[];
  /** Performs each effect that the machine emits, using the ports. Handlers are synchronous. */
  readonly perform: EffectTable<M, P>;
  /**
   * Writes everything that the actor has stored into new files, from memory. The host calls it
   * after an incarnation has found its files corrupt. `writtenToken` is that of the last write.
   *
   * @internal
   */
  readonly save?: (
    ended: { readonly state: SnapshotFrom<M>; readonly writtenToken: number },
    ports: P,
    files: NewFiles,
  ) => void;
}

/**
 * An empty log and its snapshot files, which replace corrupt ones.
 * @internal
 */
export interface NewFiles {
  write(record: Uint8Array | readonly Uint8Array[]): void;
  /** Stores a snapshot in a file, and returns the reference for a record. */
  writeSnapshot(chunks: Iterable<Uint8Array>): SnapshotBytes;
}

/**
 * A machine together with its behaviour, as returned by `defineActor`.
 *
 * @example
 * // The module that is passed to `system.spawn` exports the definition.
 * export const actor = { definition: defineActor(machine, behaviour) };
 */
export interface ActorDefinition<M extends AnyStateMachine, P extends ActorPorts, In>
  extends ActorBehaviour<M, P, In> {
  readonly machine: M;
  /**
   * Creates each incarnation's driver, which replaces `boot`, `receive` and `perform`.
   *
   * @internal
   */
  driver?(ports: P, onStep: StepListener): Driver;
}

/**
 * Handles the inputs of an actor whose machine `createStepper` would refuse. A driver steps the
 * machine and performs the effects itself.
 * @internal
 */
export interface Driver {
  start(records: Iterable<Uint8Array>, now: Micros): void;
  /** Returns the number of inputs at the end for which the turn had no time left. */
  receive(inputs: readonly Input[], now: Micros): number;
}

/**
 * Receives each step before its effects are performed. `before` is undefined at a start.
 * @internal
 */
export type StepListener = (
  before: unknown,
  event: { readonly type: string },
  after: unknown,
  effects: readonly { readonly type: string }[],
) => void;

// biome-ignore lint/suspicious/noExplicitAny: a host runs actors of every type.
export type AnyActorDefinition = ActorDefinition<any, any, any>;

/**
 * Connects a machine to the outside world. The result is plain data: nothing runs until a host,
 * such as an `ActorSystem` or the simulator, spawns it. Throws if the machine uses `after`,
 * `invoke`, `spawn`, or an action other than a reducer, `assign` or `emit`.
 *
 * @example
 * const definition = defineActor(machine, {
 *   boot: ({ input }) => input,
 *   receive: (inputs) => inputs.flatMap(({ type }) => (type === 'timer' ? [{ type }] : [])),
 *   perform: { wait: ({ micros }, { timers }) => timers.set('tick', micros) },
 * });
 */
export function defineActor<M extends AnyStateMachine, P extends ActorPorts, In>(
  machine: M,
  behaviour: ActorBehaviour<M, P, In>,
): ActorDefinition<M, P, In> {
  assertSupported(machine);
  return { machine, ...behaviour };
}
