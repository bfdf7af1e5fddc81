/** The server state and services that connections and local commands use. */

import type { Status } from '../../../../actors/raft/clients.js';
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import type { DiskSpace, FullDisks, MemorySpace } from '../../../store/replicas/shortage.js';
import { type GroupReport, surveyGroup } from '../admin/group-status.js';
import type { ClientState, ConnectedClient, Topic } from '../clients/client-state.js';
import type { Settings } from '../clients/settings.js';
import type { SlowLog } from '../clients/slow-log.js';
import type { Announced } from '../cluster/announced.js';
import type { ClusterMap } from '../cluster/cluster-map.js';
import type { SubscriberCounts } from '../cluster/other-ports.js';
import type { Sentinel } from '../cluster/sentinel.js';
import type { ErrorCounts } from '../protocol/error-counts.js';
import type { Monitors } from '../pubsub/monitors.js';
import type { Subscriptions } from '../pubsub/subscriptions.js';
import type { Tracking } from '../pubsub/tracking.js';
import type { HiddenGrowth } from '../requests/hidden-growth.js';
import type { ScriptTexts } from '../requests/script-texts.js';
import type { Store } from '../requests/store.js';
import type { Publication } from '../store/reply.js';
import type { ClientTls } from './client-tls.js';
import type { CommandStats } from './command-stats.js';
import type { Administered, PortFacts, PortThreadInput } from './port-thread-protocol.js';

/** Totals since the server started, or since `CONFIG RESETSTAT`. */
export interface PortCounters {
  connections: number;
  refusedConnections: number;
  commands: number;
  inputBytes: number;
  outputBytes: number;
  /** Clients that the server disconnected because of a timeout or a limit. */
  cutConnections: number;
}

/** The services that connections and key commands need. The simulator provides them too. */
export interface ClientServices {
  readonly input: Pick<PortThreadInput, 'times' | 'passwordDigest'> & {
    readonly about: Pick<PortFacts, 'version' | 'hasSeveralGroups'>;
  };
  /** Set while the server is in conflict with another cluster, and refuses all reads and writes. */
  readonly conflict?: string | undefined;
  readonly counters: PortCounters;
  /** Checks the clients' total memory. Request it whenever a client may have changed. */
  readonly clientCheck?: { request(): void };
  /** The counts behind `/metrics`. The simulator has none. */
  readonly stats?: Pick<CommandStats, 'countCommand'>;
  readonly clients: ReadonlyMap<number, ConnectedClient>;
  readonly store: Store;
  readonly subscriptions: Subscriptions;
  readonly tracking: Tracking;
  readonly monitors: Monitors;
  readonly settings: Settings;
  /** The free space in the data directory. Undefined until it has been measured. */
  readonly space: DiskSpace | undefined;
  readonly fullDisks?: FullDisks;
  /** The memory usage of the replicas. Undefined until it has been measured. */
  readonly memory: MemorySpace | undefined;
  readonly growth: HiddenGrowth;
  readonly errors: ErrorCounts;
  readonly scripts: ScriptTexts;
  /** If undefined, commands are not timed. */
  readonly slowLog?: SlowLog;
  /** The number of shards. */
  readonly shards: number;
  /** The slot map. Undefined outside cluster mode. */
  readonly cluster: ClusterMap | undefined;
  /** See `addressFor`. */
  readonly announced: Announced;
  /** The first port that the server opened. */
  readonly port: number;
  /** Checks a password in constant time. */
  isPassword(word: Uint8Array): boolean;
  /** Checks `AUTH user proof` from the server's own OS user; see `admin/admin-token.ts`. */
  isOwner?(client: ClientState, user: string, proof: Uint8Array): boolean;
  /** Publishes to subscribers on all servers. Returns the number of receivers on this server. */
  publish(publication: Publication): number;
}

export interface PortServices extends ClientServices {
  readonly input: PortThreadInput;
  readonly startedMs: number;
  /** Undefined if the ports do not use TLS. */
  readonly tls: ClientTls | undefined;
  readonly slowLog: SlowLog;
  readonly sentinel: Sentinel;
  /** The reason why this server cannot serve clients, or undefined if it can. */
  readonly whyCutOff: string | undefined;
  nextClientId(): number;
  /** Counts subscribers on all servers. Returns a promise only if there are other servers. */
  countSubscribers(
    topic: Topic,
    names?: readonly string[],
  ): SubscriberCounts | Promise<SubscriberCounts>;
  /** Sets `notify-keyspace-events`. `events` is a bit mask, as in `Settings.keyEvents`. */
  watchKeys(events: number): void;
  /** Fetches the controller's latest configuration. On a timeout, returns the last known one. */
  configuration(): Promise<ShardConfiguration | undefined>;
  /** Fetches a replica's Raft status. Resolves with null if the replica does not answer. */
  status(node: string): Promise<Status | null>;
  /** Runs an admin command on the main thread. Never rejects. */
  administer(words: readonly string[]): Promise<Administered>;
}

export async function groupReports(services: PortServices): Promise<readonly GroupReport[]> {
  const configuration = await services.configuration();
  if (configuration === undefined) return [];
  const statusOf = (node: string) => services.status(node);
  return Promise.all(
    configuration.groups.map(({ gid, servers: nodes }) =>
      surveyGroup({ gid, nodes }, configuration, statusOf),
    ),
  );
}
