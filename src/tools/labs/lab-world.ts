/**
 * The host interface for lab tests: starting, killing and querying servers, plus a network, time
 * and randomness. The simulator and worker threads both implement it. Asynchronous results are
 * `Pending` values, so that one script runs on both.
 */
import type { Address } from '../../../actors/ports.js';
import type { ProposeResult, Status } from '../../../actors/raft/clients.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { Network } from '../../runtime/router/network.js';
import type { Pending, Script } from './script.js';

/** A world with `savedBytes` leaves out `persistBytes`. */
export type LabStatus = Pick<Status, 'currentTerm' | 'isLeader'> & { persistBytes?: number };

export interface LabWorld {
  readonly random: Prng;
  readonly network: Network;
  nowMillis(): number;
  /** Starts a concurrent script without waiting for it. */
  go<T>(script: Script<T>): Pending<T>;
  /** The test has failed; the first reason counts. For what is no script: scripts throw. */
  fail(reason: string): void;
  /** Adds a fault that the script has caused to the trace, if the host has one. */
  recordFault?(fault: string, server: Address, detail?: object): void;
  /** Restarts a server from its disk. */
  start(server: Address): Pending<void>;
  /** At this instant, without warning; what it had not synced may be lost. */
  kill(server: Address): Pending<void>;
  // The tester's requests use reliable links. They yield undefined if the server dies meanwhile.
  /** Gives a server a command: the labs' `Start`. */
  propose(server: Address, command: Uint8Array): Pending<ProposeResult | undefined>;
  /** Calls `Start` for each command before the server does anything else. See `RaftLab`. */
  proposeBurst?(
    server: Address,
    commands: readonly Uint8Array[],
  ): Pending<readonly (ProposeResult | undefined)[]>;
  /** The size of the Raft state on the server's disk, even if the server is down. */
  savedBytes?(server: Address): number;
  /** The server's status: the labs' `GetState` and `PersistBytes`. */
  status(server: Address): Pending<LabStatus | undefined>;
  /** Undefined where it is not counted. */
  readonly traffic: Traffic | undefined;
  /** Nothing happens late: what goes wrong is never the machine's fault. */
  readonly isExact: boolean;
  /** Turns off the checks that are marked `STRICTER`, which gives the course's own verdict. */
  readonly isLenient?: boolean;
}

export interface Traffic {
  /** Calls that have reached that server, or all servers; answers are none. */
  callsInto(server?: Address): number;
  /** Bytes of all calls that were sent, and of all answers that arrived. */
  bytes(): number;
}

/** The name of the violation that a test's own checks report. */
export const LAB_CHECK = 'lab';

/** The name of the violation for a limit of this tool, which need not be the user's mistake. */
export const TOOL_LIMIT = 'limit';

/** Ends the message of a check that the course's tests do not make. */
export const STRICTER = ' (this check is stricter than the course)';

/** A test of the labs found something wrong. */
export class LabFailure extends Error {
  override readonly name = 'LabFailure';
}
