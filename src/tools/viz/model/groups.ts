/** Groups actors by name: `g1n1` and `g1n2` are replicas of one group, and `c1` is a controller. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';

/** Returns the prefix that all names in the actor's group share. */
export function groupPrefix(name: Address): string {
  return /^mr-/.exec(name)?.[0] ?? name.replace(/\d+(@.*)?$/, '');
}

export function isReplicaOfStore(name: Address): boolean {
  return /^(g\d+n|c)\d+(@|$)/.test(name);
}

/** True for the actors of a MapReduce job. */
export function isJobActor(name: Address): boolean {
  return /^(mr-|coordinator$)/.test(name);
}

/** Groups the names by prefix, in order of first appearance. */
export function groupsOf(names: readonly Address[]): ReadonlyMap<string, readonly Address[]> {
  const groups = new Map<string, Address[]>();
  for (const name of names) getOrAdd(groups, groupPrefix(name), () => []).push(name);
  return groups;
}

const TITLES: Readonly<Record<string, string>> = { c: 'controller', 'mr-': 'MapReduce' };

export function groupTitle(prefix: string): string {
  const gid = /^g(\d+)\D*$/.exec(prefix)?.[1];
  if (gid !== undefined) return `group ${gid}`;
  return TITLES[prefix] ?? prefix.replace(/\W+$/, '');
}

/** Shortens a server's name to the end of a host's first label, or of an IP address. */
export function serverLabel(server: string): string {
  const label = server.replace(/^([a-z][^.]*)\..*/i, '$1');
  return label.length > 11 ? `…${label.slice(-10)}` : label;
}

const SHORT: readonly (readonly [RegExp, string])[] = [
  // Remove the server suffix from replica names, which are unique without it. The names of Redis
  // servers keep the suffix.
  [/(?<=\d)@.*/, ''],
  // Keep the end of a host name's first label, or the end of an IP address.
  [/(?<=^(?:redis-port|remote-clients)@[a-z][^.]*)\..*/i, ''],
  [/^(?:redis-port|remote-clients)@(.*[.-])?/, 'port '],
  [/^mr-worker-/, 'w'],
  [/^replica-/, 'r'],
  [/^(mr-)?coordinator$/, 'coord.'],
  [/^mr-client$/, 'job'],
];

/** Returns an actor's display name, at most 11 characters long. All views use it. */
export function shortName(name: Address): string {
  const short = SHORT.reduce((text, [long, letters]) => text.replace(long, letters), name);
  return short.length > 11 ? `${short.slice(0, 10)}…` : short;
}
