/** A key/value store with a replica on each of the servers `a`, `b` and `c`. */
import { DEFAULT_RSM_OPTIONS } from '../../../actors/rsm/rsm.js';
import type { RsmSpawnInput } from '../../../actors/rsm/rsm-actor.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import type { ActorSystem } from '../../../src/index.js';
import { Clerk } from '../../../src/services/kv/clerk.js';
import { groupRouter } from '../../../src/services/kv/key-router.js';
import { LockHub } from '../../../src/services/kv/lock-session.js';
import { THREAD_RUNTIME } from '../../../src/services/kv/thread-runtime.js';
import { RsmEndpoint } from '../../../src/store/clients/rsm-endpoint.js';

export const SERVERS = ['a', 'b', 'c'] as const;
export type Server = (typeof SERVERS)[number];

const MODULE = new URL('../../../src/services/kv/kv-replica.js', import.meta.url);

export function replicaOf(server: string): string {
  return `replica@${server}`;
}

/** Starts the replica of that server. */
export function spawnReplica(
  system: ActorSystem,
  server: string,
  members = { voters: SERVERS.map(replicaOf), learners: [] as string[] },
): Promise<void> {
  const input: RsmSpawnInput = {
    options: {
      ...DEFAULT_OPTIONS,
      electionMinMicros: 500_000,
      electionMaxMicros: 1_000_000,
      heartbeatMicros: 100_000,
      // A single voter never needs to step down.
      checkQuorum: members.voters.length > 1,
    },
    configuration: simpleConfiguration(members),
    rsm: { ...DEFAULT_RSM_OPTIONS, epochMicros: Date.now() * 1000 - system.now() },
  };
  return system.spawn({ name: replicaOf(server), module: MODULE, input });
}

/** A client on a server that may have no replica. */
export function clientOf(system: ActorSystem, nodes = SERVERS.map(replicaOf)) {
  const { sessionTtlMicros } = DEFAULT_RSM_OPTIONS;
  const endpoint = system.endpoint('clerk');
  const client = new RsmEndpoint(endpoint, () => system.now(), { nodes, sessionTtlMicros });
  const host = { runtime: THREAD_RUNTIME, locks: new LockHub(THREAD_RUNTIME) };
  return { client, clerk: new Clerk(groupRouter(client), {}, host) };
}
