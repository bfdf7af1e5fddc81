/**
 * What a server says of itself before it belongs to a cluster, and what follows from what all that
 * are named say. A cluster is founded once, by all that its list names: each has written down that
 * it agrees before anybody serves. So no partition, no list that differs and no emptied disk can
 * make two.
 */

/** A server of a cluster. */
export interface Member {
  readonly name: string;
  /** Where the others reach it: `HOST:PORT`. */
  readonly place: string;
  /** The id of its data directory. */
  readonly disk: string;
}

/** What a store is to be that is founded. */
export interface Wishes {
  readonly groups: number;
  readonly replicas: number;
  readonly shards: number;
}

export interface Introduction {
  /** Drawn at each start: a server knows itself by it. */
  readonly instance: string;
  readonly disk: string;
  /** Null: it has not found itself on its list yet. */
  readonly name: string | null;
  readonly place: string | null;
  /** The places that it was started with, sorted. */
  readonly list: readonly string[];
  readonly wishes: Wishes;
  /** The cluster that it has agreed to found; null: none. */
  readonly consent: string | null;
  /** The cluster that it is a member of; null: none. */
  readonly cluster: string | null;
}

/** What came of asking a place. */
export type Heard = Introduction | { readonly unheard: string };

export type Decision =
  /** Somebody has a cluster. */
  | { readonly type: 'join'; readonly cluster: string; readonly place: string }
  /** All want the same: this server agrees, if it has not yet. */
  | { readonly type: 'agree'; readonly cluster: string; readonly founders: readonly Member[] }
  /** All have agreed. */
  | { readonly type: 'found'; readonly cluster: string; readonly founders: readonly Member[] }
  /** One line for each reason. */
  | { readonly type: 'wait'; readonly reasons: readonly string[] };

/** The id of the cluster of these: another one with any other name or disk. */
export type ClusterNamer = (founders: readonly Member[]) => string;

/** `heard` has an answer, or why there is none, for each place of the list, itself included. */
export function decide(
  self: Introduction,
  heard: ReadonlyMap<string, Heard>,
  clusterOf: ClusterNamer,
): Decision {
  const others: [string, Introduction][] = [];
  const reasons: string[] = [];
  for (const [place, it] of heard) {
    if ('unheard' in it) reasons.push(`${place}: ${it.unheard}`);
    else if (it.instance !== self.instance) others.push([place, it]);
  }
  const member = others.find(([, { cluster }]) => cluster !== null);
  if (member !== undefined) return joining(member, others);
  for (const [at, other] of others) {
    const why = whyApart(self, other);
    if (why !== undefined) reasons.push(`${at}: ${why}`);
  }
  const { name, place, disk } = self;
  if (name === null || place === null) {
    const remedy = 'name it there with its --peer-port, the same list on each machine';
    const own = `the list ${self.list.join(',')} does not name this server: ${remedy}`;
    return { type: 'wait', reasons: [...reasons, own] };
  }
  if (reasons.length > 0) return { type: 'wait', reasons };
  const founders: Member[] = [{ name, place, disk }];
  for (const [at, other] of others) {
    if (other.name === null) continue;
    if (founders.some((it) => it.name === other.name)) {
      reasons.push(`${at}: it is called '${other.name}' too: give each a name of its own (--name)`);
    }
    founders.push({ name: other.name, place: at, disk: other.disk });
  }
  if (reasons.length > 0) return { type: 'wait', reasons };
  return agreement(self, founders, others, clusterOf);
}

function joining(
  [place, { cluster }]: readonly [string, Introduction],
  others: readonly (readonly [string, Introduction])[],
): Decision {
  const second = others.find((it) => it[1].cluster !== null && it[1].cluster !== cluster);
  if (second === undefined) return { type: 'join', cluster: cluster as string, place };
  const which = `${place} is of cluster ${cluster}, ${second[0]} of ${second[1].cluster}`;
  return wait(`${which}: name servers of one cluster only`);
}

function agreement(
  self: Introduction,
  founders: readonly Member[],
  others: readonly (readonly [string, Introduction])[],
  clusterOf: ClusterNamer,
): Decision {
  const sorted = [...founders].sort((a, b) => (a.name < b.name ? -1 : 1));
  const cluster = clusterOf(sorted);
  if (self.consent !== null && self.consent !== cluster) {
    // What it has agreed to may have begun: only an operator knows that it has not.
    const remedy = 'put back the right one, or empty the data directories of all and begin anew';
    return wait(`a founder has another data directory than when all agreed: ${remedy}`);
  }
  const isAgreed = [self, ...others.map(([, it]) => it)].every((it) => it.consent === cluster);
  return { type: isAgreed ? 'found' : 'agree', cluster, founders: sorted };
}

/** Why two servers do not want the same; undefined: they do. */
function whyApart(self: Introduction, other: Introduction): string | undefined {
  if (other.list.join() !== self.list.join()) {
    return `it was started with another list, ${other.list.join(',')}: give both the same`;
  }
  for (const what of ['groups', 'replicas', 'shards'] as const) {
    const [own, its] = [self.wishes[what], other.wishes[what]];
    if (own !== its) return `it was started with --${what} ${its}, not ${own}: give both the same`;
  }
  return other.name === null ? 'it has not found itself on its list yet' : undefined;
}

function wait(reason: string): Decision {
  return { type: 'wait', reasons: [reason] };
}

/** What a member of a cluster says to whoever has none. */
export function introductionOf(cluster: string, name: string, place: string): Introduction {
  const wishes = { groups: 0, replicas: 0, shards: 0 };
  const nothing = { instance: '', disk: '', list: [], wishes };
  return { ...nothing, name, place, consent: cluster, cluster };
}

/** Undefined: that is no introduction. */
export function introductionIn(
  answer: Readonly<Record<string, unknown>>,
): Introduction | undefined {
  const { instance, disk, list, wishes } = answer;
  const isOne =
    typeof instance === 'string' &&
    typeof disk === 'string' &&
    Array.isArray(list) &&
    typeof wishes === 'object' &&
    wishes !== null &&
    ['name', 'place', 'consent', 'cluster'].every((key) => {
      return answer[key] === null || typeof answer[key] === 'string';
    });
  return isOne ? (answer as unknown as Introduction) : undefined;
}
