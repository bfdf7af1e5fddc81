/**
 * The input of the Redis thread, and the control messages that it exchanges with the main thread.
 * Client reads and writes never pass through the main thread.
 */

import type { Micros } from '../../../../actors/ports.js';
import type { GroupId } from '../../../../machines/shards/configuration.js';
import type { TlsPaths } from '../../../runtime/tls/tls-files.js';
import type { DiskSpace, FullDisks, MemorySpace } from '../../../store/replicas/shortage.js';
import type { GroupOutage } from '../../../store/topology/partition-watch.js';
import type { AdminToken } from '../admin/admin-token.js';
import type { Announced } from '../cluster/announced.js';

/** The timeouts of the Redis server, in milliseconds. See `DEFAULT_TIMES` for the defaults. */
export interface PortTimes {
  /**
   * How long a command waits for the store. The error then says whether the command may have taken
   * effect. Unless it is set explicitly, this timeout grows when disk syncs are slow.
   */
  readonly requestMs: number;
  /** How long a client may take to finish sending a request before it is disconnected. */
  readonly partialMs: number;
  /** How long a client may take to authenticate, and to start or finish a TLS handshake. */
  readonly authMs: number;
  /** How long a client may leave its replies unread before it is disconnected. */
  readonly stalledMs: number;
  /** How long a client may be idle before it is disconnected. 0 disables the timeout. */
  readonly idleMs: number;
}

/** The default timeouts. Override any of them with the `times` option of `startServer`. */
export const DEFAULT_TIMES: PortTimes = {
  requestMs: 5_000,
  partialMs: 10_000,
  authMs: 10_000,
  stalledMs: 60_000,
  idleMs: 0,
};

export const CLIENTS_MAX = 10_000;

/** The input of the Redis thread. Plain data, because it is copied between threads. */
export interface PortThreadInput {
  readonly host: string;
  /** The address to advertise to clients. */
  readonly announced: Announced;
  /** The master names that `SENTINEL MASTERS` lists. */
  readonly sentinelNames: readonly string[];
  /** The replicas of the shard controller. */
  readonly controllers: readonly string[];
  /** This server's name in a cluster of servers, such as `@a`. Undefined for a single server. */
  readonly server: string | undefined;
  /** Which parts of the store appear as Redis Cluster nodes. Undefined outside cluster mode. */
  readonly clusterNodes: 'groups' | 'servers' | undefined;
  readonly sessionTtlMicros: number;
  /** The SHA-256 digest of the password. Undefined if no password is required. */
  readonly passwordDigest: Uint8Array | undefined;
  /** The files for TLS. Absent if the ports do not use TLS. */
  readonly tls?: TlsPaths | undefined;
  /** Authenticates the server's own OS user. Absent if there is no password. */
  readonly adminToken?: AdminToken | undefined;
  /** Loopback clients may run `CONCLAVE.ADMIN` without authenticating. */
  readonly adminTrustLoopback?: boolean;
  readonly clientsMax: number;
  readonly times: PortTimes;
  /** `requestMs` was not set explicitly, so it may be extended when disk syncs are slow. */
  readonly waitsForDisks: boolean;
  /** The memory of a `CommandStats`, shared with the main thread. */
  readonly stats?: SharedArrayBuffer;
  /** Static facts that `INFO`, `CONFIG GET` and `CONCLAVE.STATUS` report. */
  readonly about: PortFacts;
}

export interface PortFacts {
  readonly version: string;
  readonly pid: number;
  readonly fsync: boolean;
  readonly dataDir: string | null;
  readonly shards: number;
  /** Whether the store had more than one group when the server started. */
  readonly hasSeveralGroups?: boolean;
  /** The memory limit for the data of all local replicas together. */
  readonly maxMemoryBytes: number;
}

/** A port to open. `gid` is null unless each group has its own port. */
export interface PortOfGroup {
  readonly gid: GroupId | null;
  /** The port number. 0 selects a free port. */
  readonly port: number;
}

export type ToPortThread =
  /** Opens ports. Answered by `opened` or `refused`. */
  | { readonly type: 'open'; readonly ports: readonly PortOfGroup[] }
  | { readonly type: 'died'; readonly node: string }
  | { readonly type: 'lives'; readonly node: string }
  /** The set of controller replicas has changed. */
  | { readonly type: 'controllers'; readonly nodes: readonly string[] }
  /** The controller may have a new configuration. */
  | { readonly type: 'announced' }
  | { readonly type: 'administered'; readonly id: number; readonly outcome: Administered }
  /** The free space in the data directory. Sent about once per second. */
  | { readonly type: 'space'; readonly space: DiskSpace }
  | { readonly type: 'fullDisks'; readonly disks: FullDisks }
  /** The memory usage of the replicas. Sent whenever it changes. */
  | { readonly type: 'memory'; readonly memory: MemorySpace; readonly syncMicros: Micros }
  /** Why this server cannot serve clients. Repeated while it lasts; undefined on recovery. */
  | { readonly type: 'cutOff' | 'conflict'; readonly why: string | undefined }
  /** The groups that this server cannot serve have changed. */
  | ({ readonly type: 'outage' } & GroupOutage)
  /** Stops accepting requests. Answered by `drained`. */
  | { readonly type: 'drain' };

export type FromPortThread =
  | { readonly type: 'opened'; readonly ports: readonly PortOfGroup[] }
  | {
      readonly type: 'refused';
      readonly port: number;
      readonly code: string;
      readonly message: string;
    }
  /** A client failed the TLS handshake or the check of its certificate. */
  | { readonly type: 'tlsRefused'; readonly client: string; readonly reason: string }
  | { readonly type: 'warning'; readonly message: string }
  /** Every shard accepts reads and writes. */
  | { readonly type: 'ready' }
  /** A client sent an admin command, which the main thread must run. */
  | { readonly type: 'administer'; readonly id: number; readonly words: readonly string[] }
  /** Every accepted request has been answered, or the drain has timed out. */
  | { readonly type: 'drained' };

/** The outcome of an admin command: its output, or the text of an error reply. */
export type Administered = { readonly text: string } | { readonly error: string };
