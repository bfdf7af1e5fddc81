/** What connections, and the commands that the port answers by itself, may use of it. */
import type { Status } from '../../actors/raft/clients.js';
import type { Publication } from '../../actors/redis/reply.js';
import {
  type GroupId,
  type ShardConfiguration,
  shardsOf,
} from '../../machines/shards/configuration.js';
import type { DiskSpace } from '../rsm/disk-space.js';
import type { MemorySpace } from '../rsm/memory-space.js';
import type { Announced } from './announced.js';
import type { ClientState } from './client-state.js';
import type { ClusterMap } from './cluster-map.js';
import type { ErrorCounts } from './error-counts.js';
import type { HiddenGrowth } from './hidden-growth.js';
import type { Monitors } from './monitors.js';
import type { SubscriberCounts } from './other-ports.js';
import type { PortFacts, PortThreadInput } from './port-thread-protocol.js';
import type { ScriptTexts } from './script-texts.js';
import type { Sentinel } from './sentinel.js';
import type { Settings } from './settings.js';
import type { SlowLog } from './slow-log.js';
import type { StoreLink } from './store-link.js';
import type { Subscriptions, Topic } from './subscriptions.js';
import type { Tracking } from './tracking.js';

/** Since the port was opened. */
export interface PortCounters {
  connections: number;
  refusedConnections: number;
  commands: number;
  inputBytes: number;
  outputBytes: number;
  /** Clients that were cut because they stood still. */
  cutConnections: number;
}

/** A client that is connected. */
export interface ConnectedClient {
  readonly state: ClientState;
  /** Bytes that it sent and nobody has looked at. */
  readonly inputBytes: number;
  /** Bytes of replies that it has not taken. */
  readonly outputBytes: number;
  /** It has asked something, and is not answered. */
  readonly isWaiting: boolean;
  /** Ends it at once. */
  cut(): void;
  /** Tells it something that it has not asked for now, behind all that it was told before. */
  push(bytes: Uint8Array): void;
}

/** For connections and what they are asked. */
export interface ClientServices {
  readonly input: Pick<PortThreadInput, 'times' | 'passwordDigest'> & {
    readonly about: Pick<PortFacts, 'version' | 'hasSeveralGroups'>;
  };
  readonly counters: PortCounters;
  readonly clients: ReadonlyMap<number, ConnectedClient>;
  readonly store: StoreLink;
  readonly subscriptions: Subscriptions;
  readonly tracking: Tracking;
  readonly monitors: Monitors;
  readonly settings: Settings;
  /** The data directory's space; undefined while it is not known. */
  readonly space: DiskSpace | undefined;
  /** The replicas' memory; undefined while it is not known. */
  readonly memory: MemorySpace | undefined;
  readonly growth: HiddenGrowth;
  readonly errors: ErrorCounts;
  readonly scripts: ScriptTexts;
  /** Undefined: commands are not timed. */
  readonly slowLog?: SlowLog;
  /** How many there are. */
  readonly shards: number;
  /** Undefined: there is one port, and it has all slots. */
  readonly cluster: Pick<ClusterMap, 'leaders' | 'ownerOf' | 'ports' | 'shardsOf'> | undefined;
  /** See `addressFor`. */
  readonly announced: Announced;
  /** The first that was opened. */
  readonly port: number;
  /** Whether it is the password; in constant time. */
  isPassword(word: Uint8Array): boolean;
  /** Whether this is the server's own OS user, by `AUTH user proof`; see `admin-token.ts`. */
  isOwner?(client: ClientState, user: string, proof: Uint8Array): boolean;
  /** Tells all subscribers, and how many of them are clients of this port. */
  publish(publication: Publication): number;
}

export interface PortServices extends ClientServices {
  readonly input: PortThreadInput;
  readonly startedMs: number;
  readonly slowLog: SlowLog;
  readonly sentinel: Sentinel;
  readonly cluster: ClusterMap | undefined;
  /** Why clients had better use another server; undefined: they need not. */
  readonly whyCutOff: string | undefined;
  nextClientId(): number;
  /** On all servers; a promise where there are others. */
  countSubscribers(
    topic: Topic,
    names?: readonly string[],
  ): SubscriberCounts | Promise<SubscriberCounts>;
  /** Publishes what happens to keys, by the bits of `Settings.keyEvents`. */
  watchKeys(events: number): void;
  /** The controller's newest configuration, or the last that is known when it does not answer. */
  configuration(): Promise<ShardConfiguration | undefined>;
  /** What a replica says of itself; null when it does not answer. */
  status(node: string): Promise<Status | null>;
  /** Has the server's owner change something; rejects never. */
  administer(words: readonly string[]): Promise<Administered>;
}

/** What became of a change: a text for people or programs, or the words of an error. */
export type Administered = { readonly text: string } | { readonly error: string };

/** The replicas of a group as they say themselves, and who leads. */
export interface GroupReport {
  readonly gid: GroupId;
  readonly shards: readonly number[];
  readonly replicas: readonly { readonly node: string; readonly status: Status | null }[];
  readonly leader: Status | undefined;
}

export async function groupReports(services: PortServices): Promise<readonly GroupReport[]> {
  const configuration = await services.configuration();
  if (configuration === undefined) return [];
  return Promise.all(
    configuration.groups.map(async ({ gid, servers }): Promise<GroupReport> => {
      const statuses = await Promise.all(servers.map((node) => services.status(node)));
      const replicas = servers.map((node, at) => ({ node, status: statuses[at] ?? null }));
      return { gid, shards: shardsOf(configuration, gid), replicas, leader: leaderOf(statuses) };
    }),
  );
}

function leaderOf(statuses: readonly (Status | null)[]): Status | undefined {
  let leader: Status | undefined;
  for (const status of statuses) {
    if (status?.isLeader && status.currentTerm > (leader?.currentTerm ?? 0)) leader = status;
  }
  return leader;
}
