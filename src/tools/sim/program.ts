/**
 * Code that runs in the simulator without the actor loop, such as a student's Raft. It has the same
 * mailbox, clock, pauses, crashes and trace as an actor.
 */
import type { ActorHost } from '../../../actors/actor.js';
import type { ActorPorts, Boot, Input } from '../../../actors/ports.js';

/** The members of `Actor` that the simulator uses. */
export interface Program {
  readonly state: unknown;
  readonly heldCount?: number;
  /** If true, a request that the network has lost stays open until its reply or its timeout. */
  readonly ignoresLoss?: boolean;
  start(boot: Omit<Boot<unknown>, 'now' | 'draw'>): void;
  turn(inputs: readonly Input[]): void;
  durable?(upTo: number): void;
}

export interface ProgramHost extends ActorHost<ActorPorts> {
  /** Call this before an effect that bypasses the ports. It throws if the program crashes there. */
  failpoint(): void;
  /** Adds an input to the program's own mailbox. */
  post(input: Input): void;
}

/** Creates the program of one incarnation. */
export type ProgramFactory = (host: ProgramHost) => Program;
