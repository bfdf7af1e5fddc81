/** Finds the keys of a family that the visualizer offers with one click. */
import { KEYS_PER_PAGE } from '../live/system-requests.js';
import type { Moment } from './reach.js';
import type { SystemReader } from './system-reader.js';

const OFFERED_KEYS_MAX = 6;

interface KeySource {
  readonly player: Moment;
  readonly reader: SystemReader | undefined;
}

/** The keys of `requests`, and then those of the other members of a small family. */
export function offeredKeys(source: KeySource, family: string): string[] {
  const existing = existingKeys(source, family) ?? [];
  const keys = new Set([...listedKeys(source, family), ...existing]);
  return [...keys].slice(0, OFFERED_KEYS_MAX);
}

/** Returns a key without a member: one of `requests`, or else the next letter or number. */
export function unusedKey(source: KeySource, family: string): string {
  const existing = existingKeys(source, family);
  const { recording, position } = source.player;
  const { total = 0 } = recording.stateOf(family, position).members ?? {};
  // A running system's list is up to 1.5 s old, so it may lack the newest member.
  if (existing === undefined || existing.length < total) return `new-${Date.now().toString(36)}`;
  const listed = listedKeys(source, family);
  const isUnused = (key: string): boolean => !existing.includes(key);
  let key = listed.find(isUnused) ?? listed.at(-1) ?? existing.at(-1) ?? '1';
  while (!isUnused(key)) key = successorOf(key);
  return key;
}

function successorOf(key: string): string {
  if (/^[a-y]$/i.test(key)) return String.fromCharCode(key.charCodeAt(0) + 1);
  return key.replace(/\d{0,9}$/, (digits) => String(Number(digits || 1) + 1));
}

function listedKeys({ reader }: KeySource, family: string): string[] {
  return (reader?.examples() ?? []).flatMap(({ actor, keys }) => (actor === family ? keys : []));
}

/** Undefined for a large family, and while a running system has not answered. */
function existingKeys({ player, reader }: KeySource, actor: string): readonly string[] | undefined {
  const { total = 0 } = player.recording.stateOf(actor, player.position).members ?? {};
  if (total === 0) return [];
  const page = total <= KEYS_PER_PAGE ? reader?.list({ actor, state: '' }) : undefined;
  return typeof page === 'object' ? page.keys : undefined;
}
