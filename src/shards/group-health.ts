/** The health of each group as seen from this server: which replicas reply, and which one leads. */
import type { Status } from '../../actors/raft/clients.js';
import type { GroupLayout } from '../../machines/topology/layout.js';
import type { Replicas } from '../replicas/replicas.js';

export interface Standing extends Pick<GroupLayout, 'gid' | 'nodes'> {
  readonly answers: readonly Status[];
  readonly leader: Status | undefined;
}

export interface AskedStore {
  readonly groups: readonly GroupLayout[];
  readonly replicas: Pick<Replicas, 'isDead' | 'status'>;
}

/** Queries each live replica once. Never rejects. */
export function standingsOf({ groups, replicas }: AskedStore): Promise<readonly Standing[]> {
  const standings = groups.map(async ({ gid, nodes }) => {
    const alive = nodes.filter((node) => !replicas.isDead(node));
    const asked = await Promise.allSettled(alive.map((node) => replicas.status(node)));
    const answers = asked.flatMap((it) => (it.status === 'fulfilled' ? [it.value] : []));
    const term = Math.max(...answers.map((it) => it.currentTerm));
    const leader = answers.find((it) => it.isLeader && it.currentTerm === term);
    return { gid, nodes, answers, leader };
  });
  return Promise.all(standings);
}

/** Names the groups without a reachable leader. Returns undefined if there are none. */
export async function whyUnserved(store: AskedStore): Promise<string | undefined> {
  const gids = (await standingsOf(store)).flatMap(({ gid, leader }) => (leader ? [] : [gid]));
  return gids.length === 0 ? undefined : `no leader of group ${gids.join(', ')} is reachable`;
}
