/** The `CLUSTER` commands, which report the slots of each node, and `WAIT`. */

import type { Status } from '../../../../actors/raft/clients.js';
import { SLOTS, slotOf } from '../../../../actors/shards/slots.js';
import type { GroupId } from '../../../../machines/shards/configuration.js';
import { performance, sleep } from '../../../runtime/support/timers.js';
import { addressFor } from '../cluster/announced.js';
import { clusterNodeId, type SlotRange } from '../cluster/cluster-map.js';
import type { LocalCall, LocalCommand, LocalCommands } from '../dispatch/local-command.js';
import { groupReports, type PortServices } from '../port/port-services.js';
import { bulk, bySubcommand, mapOf, numberAt, refusal } from '../protocol/arguments.js';
import type { Reply } from '../store/reply.js';

interface ClusterNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly isMyself: boolean;
  readonly isUnreachable?: boolean;
  readonly ranges: readonly SlotRange[];
}

const ONLY_GROUP = 1;

function nodesFor({ client, services }: LocalCall): readonly ClusterNode[] {
  const { cluster } = services;
  if (cluster === undefined) {
    const id = clusterNodeId(ONLY_GROUP);
    return [{ id, ...addressFor(client, services), isMyself: true, ranges: [[0, SLOTS - 1]] }];
  }
  return cluster.nodesFor(client).map(([node, { address, isUnreachable }]) => ({
    id: clusterNodeId(node),
    ...address,
    isMyself: node === cluster.nodeOfClient(client),
    isUnreachable,
    ranges: cluster.rangesOf(node),
  }));
}

const info: LocalCommand = async (call) => {
  const { cluster } = call.services;
  const known = nodesFor(call);
  const served = known.flatMap(({ ranges }) => ranges);
  const slots = served.reduce((sum, [from, to]) => sum + to - from + 1, 0);
  const groups = await groupReports(call.services);
  const isOk = groups.length > 0 && groups.every(({ leader }) => leader !== undefined);
  const epoch = cluster?.number ?? Math.max(0, ...groups.map((it) => it.leader?.currentTerm ?? 0));
  const fields: readonly (readonly [string, string | number])[] = [
    ['cluster_enabled', cluster === undefined ? 0 : 1],
    ['cluster_state', isOk && slots === SLOTS ? 'ok' : 'fail'],
    ['cluster_slots_assigned', slots],
    ['cluster_slots_ok', isOk ? slots : 0],
    ['cluster_slots_pfail', 0],
    ['cluster_slots_fail', isOk ? 0 : slots],
    ['cluster_known_nodes', known.length],
    ['cluster_size', known.filter(({ ranges }) => ranges.length > 0).length],
    ['cluster_current_epoch', epoch],
    ['cluster_my_epoch', epoch],
  ];
  return { verbatim: fields.map(([name, value]) => `${name}:${value}\r\n`).join('') };
};

const nodes: LocalCommand = (call) => {
  const epoch = Math.max(1, call.services.cluster?.number ?? 1);
  const lines = nodesFor(call).map(({ id, host, port, isMyself, isUnreachable, ranges }) => {
    const flags = isMyself ? 'myself,master' : isUnreachable ? 'master,fail' : 'master';
    const link = isUnreachable ? 'disconnected' : 'connected';
    const slots = ranges.map(([from, to]) => (from === to ? ` ${from}` : ` ${from}-${to}`));
    return `${id} ${host}:${port}@${port} ${flags} - 0 0 ${epoch} ${link}${slots.join('')}\n`;
  });
  return { verbatim: lines.join('') };
};

const slots: LocalCommand = (call) => {
  const rows = nodesFor(call).flatMap(({ id, host, port, ranges }) => {
    return ranges.map(([from, to]) => [from, to, [bulk(host), port, bulk(id), []]] as const);
  });
  return rows.sort(([a], [b]) => a - b);
};

const shards: LocalCommand = (call) => {
  return nodesFor(call).map(({ id, host, port, isUnreachable, ranges }): Reply => {
    const node = mapOf({
      id: bulk(id),
      port,
      ...(call.services.tls !== undefined && { 'tls-port': port }),
      ip: bulk(host),
      endpoint: bulk(host),
      role: bulk('master'),
      'replication-offset': 0,
      health: bulk(isUnreachable ? 'fail' : 'online'),
    });
    return mapOf({ slots: ranges.flat(), nodes: [node] });
  });
};

const myId: LocalCommand = ({ client, services }) =>
  bulk(clusterNodeId(services.cluster?.nodeOfClient(client) ?? ONLY_GROUP));

const WAIT_AGAIN_MS = 10;

/** Returns true if a follower has reached the commit index recorded in `leader`. */
function holds(status: Status | null, leader: Status): boolean {
  return status !== null && status.id !== leader.id && status.commitIndex >= leader.commitIndex;
}

/**
 * Counts the caught-up followers in each group and returns the minimum. `marks` stores each
 * leader's status from the first call, so that later calls compare with the same commit index.
 */
async function holdersOf(services: PortServices, marks: Map<GroupId, Status>): Promise<number> {
  const groups = await groupReports(services);
  const counts = groups.map(({ gid, replicas, leader }) => {
    const mark = marks.get(gid) ?? leader;
    if (mark === undefined) return 0;
    marks.set(gid, mark);
    return replicas.filter(({ status }) => holds(status, mark)).length;
  });
  return counts.length === 0 ? 0 : Math.min(...counts);
}

/**
 * `WAIT`: returns how many followers have all earlier writes. An acknowledged write is already on a
 * majority; this command polls every replica for the exact count.
 */
const wait: LocalCommand = async ({ argv, client, services }) => {
  const [wanted, timeoutMs] = [numberAt(argv, 1), numberAt(argv, 2)];
  if (wanted === undefined) return refusal('ERR value is not an integer or out of range');
  if (timeoutMs === undefined) return refusal('ERR timeout is not an integer or out of range');
  if (timeoutMs < 0) return refusal('ERR timeout is negative');
  const endMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : performance.now() + timeoutMs;
  const marks = new Map<GroupId, Status>();
  for (;;) {
    const count = await holdersOf(services, marks);
    const isOver = performance.now() >= endMs || !services.clients.has(client.id);
    if (isOver || (marks.size > 0 && count >= wanted)) return count;
    await sleep(WAIT_AGAIN_MS);
  }
};

const keySlot: LocalCommand = ({ argv }) => slotOf(argv[2] as Uint8Array);

export const CLUSTER_COMMANDS: LocalCommands = {
  cluster: bySubcommand({
    info,
    keyslot: keySlot,
    myid: myId,
    nodes,
    shards,
    slots,
  }),
  readonly: () => 'OK',
  readwrite: () => 'OK',
  asking: () => 'OK',
  wait,
};
