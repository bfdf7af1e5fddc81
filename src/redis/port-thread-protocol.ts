/**
 * What the thread of the Redis port is started with, and what it and the main thread say to each
 * other beside the network. Requests of clients never pass the main thread.
 */
import type { Micros } from '../../actors/ports.js';
import type { GroupId } from '../../machines/shards/configuration.js';
import type { DiskSpace } from '../rsm/disk-space.js';
import type { MemorySpace } from '../rsm/memory-space.js';
import type { AdminToken } from './admin-token.js';
import type { Announced } from './announced.js';
import type { Administered } from './port-services.js';

/** How long the port waits for its clients, in milliseconds. */
export interface PortTimes {
  /** Without an answer of the store for so long, the outcome is unknown. */
  readonly requestMs: number;
  /** A request that has begun must have come to its end after that. */
  readonly partialMs: number;
  /** A client must have said its password, where there is one. */
  readonly authMs: number;
  /** A client that takes nothing of its replies is cut. */
  readonly stalledMs: number;
  /** A client that sends nothing is cut; 0: never. */
  readonly idleMs: number;
}

export const DEFAULT_TIMES: PortTimes = {
  requestMs: 5_000,
  partialMs: 10_000,
  authMs: 10_000,
  stalledMs: 60_000,
  idleMs: 0,
};

export const CLIENTS_MAX = 10_000;

/** Plain data: the input of the port's thread. */
export interface PortThreadInput {
  readonly host: string;
  /** What clients are told in its place. */
  readonly announced: Announced;
  /** The master names that `SENTINEL MASTERS` lists. */
  readonly sentinelNames: readonly string[];
  /** The replicas of the shard controller. */
  readonly controllers: readonly string[];
  /** This server among others, `@a`; undefined: it is alone. */
  readonly server: string | undefined;
  /** Redirects, between a port for each group or between servers. */
  readonly isCluster: boolean;
  readonly sessionTtlMicros: number;
  /** SHA-256 of the password; undefined: none is asked for. */
  readonly passwordDigest: Uint8Array | undefined;
  /** Authenticates the server's own OS user. Absent if there is no password. */
  readonly adminToken?: AdminToken | undefined;
  /** Loopback clients may run `CONCLAVE.ADMIN` without authenticating. */
  readonly adminTrustLoopback?: boolean;
  readonly clientsMax: number;
  readonly times: PortTimes;
  /** Nobody has set `requestMs`: it is longer where syncs are slow. */
  readonly waitsForDisks: boolean;
  /** What `INFO`, `CONFIG GET` and `CONCLAVE.STATUS` tell of the server. */
  readonly about: PortFacts;
}

export interface PortFacts {
  readonly version: string;
  readonly pid: number;
  readonly fsync: boolean;
  readonly dataDir: string | null;
  readonly shards: number;
  /** When the server was started. */
  readonly hasSeveralGroups?: boolean;
  /** What the data may take in all replicas together. */
  readonly maxMemoryBytes: number;
}

/** A port to open. Outside a cluster there is one, of no group. */
export interface PortOfGroup {
  readonly gid: GroupId | null;
  /** 0: any that is free. */
  readonly port: number;
}

export type ToPortThread =
  /** `opened` or `refused` is the answer. */
  | { readonly type: 'open'; readonly ports: readonly PortOfGroup[] }
  | { readonly type: 'died'; readonly node: string }
  | { readonly type: 'lives'; readonly node: string }
  /** The controller has other replicas. */
  | { readonly type: 'controllers'; readonly nodes: readonly string[] }
  | { readonly type: 'administered'; readonly id: number; readonly outcome: Administered }
  /** The data directory's space, about once a second. */
  | { readonly type: 'space'; readonly space: DiskSpace }
  /** The replicas' memory, whenever it has changed. */
  | { readonly type: 'memory'; readonly memory: MemorySpace; readonly syncMicros: Micros }
  /** Why clients had better use another server, again and again; undefined: that is over. */
  | { readonly type: 'cutOff'; readonly why: string | undefined }
  /** No more requests, please; `drained` is the answer. */
  | { readonly type: 'drain' };

export type FromPortThread =
  | { readonly type: 'opened'; readonly ports: readonly PortOfGroup[] }
  | {
      readonly type: 'refused';
      readonly port: number;
      readonly code: string;
      readonly message: string;
    }
  /** The store answers: every shard accepts reads and writes. */
  | { readonly type: 'ready' }
  /** A client wants something changed that only the owner can change. */
  | { readonly type: 'administer'; readonly id: number; readonly words: readonly string[] }
  /** Every request that was taken has been answered. */
  | { readonly type: 'drained' };
