/** How many failures a group survives, and the warnings for commands that lower that number. */
import type { GroupId } from '../shards/configuration.js';
import { hasReplicaPerServer } from './group-size.js';
import {
  allGroups,
  dataGroups,
  type GroupLayout,
  groupOf,
  groupTitle,
  isLost,
  type StoreLayout,
  serverOf,
  wantedVoters,
} from './layout.js';

const UNITS = ['server', 'replica'] as const;

/** The failures that a group survives in the worst case. -1 means that it has no majority. */
type Tolerance = Readonly<Record<(typeof UNITS)[number], number>>;

function toleranceOf(
  layout: StoreLayout,
  group: GroupLayout,
  down: readonly string[] = [],
): Tolerance {
  const voters = wantedVoters(layout, group);
  const up = voters
    .filter((node) => !isLost(layout, node))
    .map((node) => serverOf(layout, node) ?? '')
    .filter((server) => !down.includes(server));
  const spare = up.length - (Math.floor(voters.length / 2) + 1);
  if (spare < 0) return { server: -1, replica: -1 };
  const sizes = [...new Set(up)].map((server) => up.filter((it) => it === server).length);
  let [server, lost] = [0, 0];
  for (const size of sizes.sort((a, b) => b - a)) {
    lost += size;
    if (lost <= spare) server++;
  }
  return { server, replica: spare };
}

/** Describes `now` if it is lower than one of `before`. */
function whyLower(now: Tolerance, before: readonly Tolerance[]): string | undefined {
  for (const unit of UNITS) {
    const [count, earlier] = [now[unit], Math.max(...before.map((it) => it[unit]))];
    if (count >= earlier) continue;
    if (count < 0) return 'has no majority';
    const failures = `${count} ${unit} ${count === 1 ? 'failure' : 'failures'}`;
    return `tolerates ${failures} instead of ${earlier}`;
  }
  return undefined;
}

/** Warns of each group that a change has weakened, or that got the shards of a stronger group. */
export function warningsOfChange(before: StoreLayout, after: StoreLayout): readonly string[] {
  const left = dataGroups(before).filter(({ gid }) => groupOf(after, gid) === undefined);
  return allGroups(after).flatMap((group) => {
    const { gid, nodes } = group;
    const old = groupOf(before, gid);
    const sources = (old === undefined ? dataGroups(before) : left).map((it) => it.gid);
    const isData = dataGroups(after).some((it) => it.gid === gid);
    const why = old && whyLower(toleranceOf(after, group), [toleranceOf(before, old)]);
    if (why === undefined) return isData ? warningsOfMove(before, after, { sources, gid }) : [];
    const growth = hasReplicaPerServer(after)
      ? 'run an odd number of servers'
      : 'give it an odd number of replicas, each on its own server';
    const remedy = nodes.some((node) => isLost(after, node))
      ? 'start the replaced server with an empty data directory'
      : growth;
    return [`${groupTitle(gid)} now ${why}, with the replicas ${nodes.join(', ')}: ${remedy}`];
  });
}

/** Warns if the group `gid`, which has received shards from `sources`, is weaker than they were. */
export function warningsOfMove(
  before: StoreLayout,
  after: StoreLayout,
  { sources, gid }: { readonly sources: readonly GroupId[]; readonly gid: GroupId },
): readonly string[] {
  const earlier = sources
    .flatMap((it) => groupOf(before, it) ?? [])
    .map((it) => toleranceOf(before, it));
  const group = groupOf(after, gid);
  const why = group && whyLower(toleranceOf(after, group), earlier);
  if (why === undefined) return [];
  return [`shards have moved to group ${gid}, which ${why}: add replicas to it`];
}

/** Warns of each group that is weaker while `server` is stopped. `down` are already unreachable. */
export function warningsOfStop(
  layout: StoreLayout,
  server: string,
  down: readonly string[],
): readonly string[] {
  if ((layout.servers?.length ?? 0) < 2) return [];
  return allGroups(layout).flatMap((group) => {
    const why = whyLower(toleranceOf(layout, group, [...down, server]), [
      toleranceOf(layout, group, down),
    ]);
    return why === undefined ? [] : [`until ${server} runs again, ${groupTitle(group.gid)} ${why}`];
  });
}
