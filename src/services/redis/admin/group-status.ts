/** A group's entry in the status document, which is the same for every kind of server. */
import type { Status } from '../../../../actors/raft/clients.js';
import {
  type GroupId,
  type ShardConfiguration,
  shardsOf,
} from '../../../../machines/shards/configuration.js';
import type { Replicas } from '../../../store/replicas/replicas.js';

/** The status that each replica of a group reports, and the leader with the highest term. */
export interface GroupReport {
  readonly gid: GroupId;
  readonly shards: readonly number[];
  readonly replicas: readonly { readonly node: string; readonly status: Status | null }[];
  readonly leader: Status | undefined;
}

/** The `statusOf` of `surveyGroup` on the main thread. */
export function statusReader(replicas: Pick<Replicas, 'survey'>) {
  return async (node: string): Promise<Status | null> =>
    (await replicas.survey([node])).answers.get(node) ?? null;
}

/** `statusOf` resolves with null for a replica that does not answer. */
export async function surveyGroup(
  { gid, nodes }: { readonly gid: GroupId; readonly nodes: readonly string[] },
  configuration: ShardConfiguration | undefined,
  statusOf: (node: string) => Promise<Status | null>,
): Promise<GroupReport> {
  const statuses = await Promise.all(nodes.map(statusOf));
  const replicas = nodes.map((node, at) => ({ node, status: statuses[at] ?? null }));
  const shards = configuration === undefined ? [] : shardsOf(configuration, gid);
  return { gid, shards, replicas, leader: leaderOf(statuses) };
}

function leaderOf(statuses: readonly (Status | null)[]): Status | undefined {
  let leader: Status | undefined;
  for (const status of statuses) {
    if (status?.isLeader && status.currentTerm > (leader?.currentTerm ?? 0)) leader = status;
  }
  return leader;
}

/** Only Redis Cluster mode has a `port`. */
export function groupStatus(report: GroupReport, port?: number | null): object {
  const { gid, shards, leader, replicas } = report;
  return {
    group: gid,
    port,
    shards,
    leader: leader?.id ?? null,
    term: leader?.currentTerm ?? null,
    replicas: replicas.map(({ node, status }) => ({
      node,
      isAlive: status !== null,
      isLeader: status !== null && status.id === leader?.id,
      commitIndex: status?.commitIndex ?? null,
      lastIndex: status?.lastIndex ?? null,
      snapshotIndex: status?.snapshotIndex ?? null,
      logBytes: status?.persistBytes ?? null,
    })),
  };
}
