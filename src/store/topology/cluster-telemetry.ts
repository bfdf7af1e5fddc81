/** The events and metrics that only a sharded store has: its layout, moves and peers. */
import { groupState, knownGroup, type StoreLayout } from '../../../machines/topology/layout.js';
import type { Replicas } from '../replicas/replicas.js';
import type { LogEvent } from '../telemetry/events.js';
import type { Collector } from '../telemetry/metrics.js';
import type { ClusterMember } from './cluster-member.js';
import type { MeasuredServer, ServerReport } from './server-report.js';
import { type SurveyedStore, surveyShards } from './shard-survey.js';

const GROUP_MESSAGES: Readonly<Record<string, string>> = {
  joining: 'is joining the store',
  serving: 'has joined the store',
  leaving: 'is leaving the store',
  retired: 'has left the store',
};

/** The changes of servers and groups between two layouts. */
export function layoutEvents(before: StoreLayout, now: StoreLayout): readonly LogEvent[] {
  const events: LogEvent[] = [];
  const serverChanged = (server: string, change: string, message: string): void => {
    const source = `server ${server}`;
    const fields = { server, change };
    events.push({ event: 'server_changed', level: 'info', source, message, fields });
  };
  for (const { name, place, isLeaving = false } of before.servers ? (now.servers ?? []) : []) {
    const old = before.servers?.find((it) => it.name === name);
    if (old === undefined) serverChanged(name, 'added', `joined the cluster at ${place}`);
    else if (old.place !== place) serverChanged(name, 'moved', `has the new address ${place}`);
    if (isLeaving === (old?.isLeaving ?? false)) continue;
    if (isLeaving) serverChanged(name, 'draining', 'is being drained');
    else serverChanged(name, 'undrained', 'is no longer being drained');
  }
  for (const { name } of before.servers ?? []) {
    if (now.servers?.some((it) => it.name === name) !== false) continue;
    serverChanged(name, 'removed', 'was removed from the cluster');
  }
  // The initial groups join when the controller adopts the layout, which changes its version.
  for (const group of before.version === now.version ? now.groups : []) {
    const old = knownGroup(before, group.gid);
    const state = groupState(group);
    const message = GROUP_MESSAGES[state];
    if (message === undefined || (old !== undefined && groupState(old) === state)) continue;
    const [source, fields] = [`group ${group.gid}`, { group: group.gid, state }];
    events.push({ event: 'group_changed', level: 'info', source, message, fields });
  }
  return events;
}

/**
 * The number of unfinished shard moves. A survey wakes sleeping groups, so a scrape starts one only
 * if the last survey found a move, or the controller has announced a change since.
 */
export function moveMetrics(store: SurveyedStore & { readonly replicas: Replicas }): Collector {
  const { replicas } = store;
  let count: number | undefined;
  let isOutdated = true;
  replicas.events.on('announced', () => {
    isOutdated = true;
  });
  return {
    refresh: async () => {
      if (!replicas.lifecycle.hasServed) return;
      if (!isOutdated && count === 0) return;
      isOutdated = false;
      const { moves } = await surveyShards(store);
      if (moves === undefined) isOutdated = true;
      else count = moves.length;
    },
    collect: (add) => add('unfinished_shard_moves', count),
  };
}

/** The metrics of the connections to other servers. */
export function clusterMetrics(
  peers: { report(): readonly ServerReport[]; measure(): Promise<readonly MeasuredServer[]> },
  member: ClusterMember,
): Collector {
  let measured: readonly MeasuredServer[] = [];
  return {
    refresh: async () => {
      measured = await peers.measure();
    },
    collect: (add) => {
      add('cluster_info', 1, { cluster_id: member.cluster });
      for (const { server: peer, isConnected } of peers.report()) {
        if (peer === member.name) continue;
        const link = isConnected ? measured.find(({ server }) => server === peer) : undefined;
        add('peer_up', isConnected, { peer });
        add('peer_round_trip_seconds', seconds(link?.roundTripMs), { peer });
        add('peer_clock_offset_seconds', seconds(link?.clockAheadMs), { peer });
      }
    },
  };
}

function seconds(ms: number | null | undefined): number | undefined {
  return typeof ms === 'number' ? Math.round(ms * 1000) / 1e6 : undefined;
}
