/** Who belongs together, by name: `g1n1` and `g1n2` are replicas of a group, `c1` a controller. */
import type { Address } from '../../../actors/ports.js';

/** What the names of a group have in common. */
export function groupPrefix(name: Address): string {
  return /^mr-/.exec(name)?.[0] ?? name.replace(/\d+(@.*)?$/, '');
}

export function isReplicaOfStore(name: Address): boolean {
  return /^(g\d+n|c)\d+(@|$)/.test(name);
}

/** Whether it is the coordinator or a worker of a MapReduce job. */
export function isOfJob(name: Address): boolean {
  return /^(mr-|coordinator$)/.test(name);
}

/** By what their names begin with, in the order of their first. */
export function groupsOf(names: readonly Address[]): ReadonlyMap<string, readonly Address[]> {
  const groups = new Map<string, Address[]>();
  for (const name of names) {
    const prefix = groupPrefix(name);
    const group = groups.get(prefix);
    if (group === undefined) groups.set(prefix, [name]);
    else group.push(name);
  }
  return groups;
}

const TITLES: Readonly<Record<string, string>> = { c: 'controller', 'mr-': 'MapReduce' };

export function groupTitle(prefix: string): string {
  const gid = /^g(\d+)\D*$/.exec(prefix)?.[1];
  if (gid !== undefined) return `group ${gid}`;
  return TITLES[prefix] ?? prefix.replace(/\W+$/, '');
}

const SHORT: readonly (readonly [RegExp, string])[] = [
  // No two replicas have one name; each server has a port.
  [/(?<=\d)@.*/, ''],
  // Hosts differ at the end of their first label, addresses at their end.
  [/(?<=^redis-port@[a-z][^.]*)\..*/i, ''],
  [/^redis-port@(.*[.-])?/, 'port '],
  [/^mr-worker-/, 'w'],
  [/^replica-/, 'r'],
  [/^(mr-)?coordinator$/, 'coord.'],
  [/^mr-client$/, 'job'],
];

/** What somebody is called on the page, wherever that is: many have little room. */
export function shortName(name: Address): string {
  return SHORT.reduce((short, [long, letters]) => short.replace(long, letters), name).slice(0, 11);
}
