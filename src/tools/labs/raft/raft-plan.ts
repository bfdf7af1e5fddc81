/**
 * The settings of the Raft lab tests. The labs allow at most ten heartbeats per second and require
 * a leader within 5 s, so heartbeats are 100 ms apart and election timeouts are 400 to 800 ms.
 *
 * Shorter timeouts are not enough. The network may drop 20% of calls and delay two thirds of
 * replies by 0.2 to 2.2 s, and an election needs two round trips. With 250 to 400 ms, 6 of 1,000
 * Figure8Unreliable seeds missed their 10 s deadline. All other options are Raft's defaults.
 */
import type { Address } from '../../../../actors/ports.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../machines/raft/state.js';
import type { LabSettings } from '../../../runtime/router/link-settings.js';
import type { Script } from '../script.js';
import type { RaftLab } from './raft-lab.js';

export const LAB_OPTIONS: RaftOptions = {
  ...DEFAULT_OPTIONS,
  electionMinMicros: 400_000,
  electionMaxMicros: 800_000,
  heartbeatMicros: 100_000,
};

export type RaftScript = (lab: RaftLab) => Script;

export interface RaftLabPlan {
  readonly servers: number;
  /** Every so many commands a service takes a snapshot. Default: never. */
  readonly snapshotEvery?: number;
  readonly unreliable?: boolean;
  /** In a search, the seed also chooses the built-in Raft's options, and Go's call timeouts. */
  readonly isSearch?: boolean;
  /** True from part C on. A user's Raft need not persist anything in the earlier parts. */
  readonly needsPersistence?: boolean;
  /** It makes sense in real time too: it counts no calls, and needs no index before a commit. */
  readonly onThreads?: boolean;
}

/** A reliable network. A call to an unreachable server takes up to 7 s to fail. */
const LAB_NETWORK: LabSettings = {
  unreliable: false,
  longReordering: false,
  longDelays: true,
};

export function serverNames({ servers }: RaftLabPlan): readonly Address[] {
  return Array.from({ length: servers }, (_, server) => `s${server}`);
}

/** The network that a test begins with. */
export function networkOf({ unreliable = false }: RaftLabPlan): LabSettings {
  return { ...LAB_NETWORK, unreliable };
}
