/** Invalid or redundant admin commands. Each must be refused or have no effect. */
import type { Change } from '../../../../../machines/shards/changes.js';
import {
  type GroupSpec,
  NO_GROUP,
  type ShardConfiguration,
  WEIGHT_MAX,
} from '../../../../../machines/shards/configuration.js';

/** No group of a run has its number. */
const STRANGER: GroupSpec = { gid: 99, servers: ['nowhere'], weight: 1 };
const UNSOUND: readonly GroupSpec[] = [
  { ...STRANGER, gid: NO_GROUP },
  { ...STRANGER, weight: 0 },
  { ...STRANGER, weight: WEIGHT_MAX + 1 },
  { ...STRANGER, servers: [] },
  { ...STRANGER, servers: ['twice', 'twice'] },
];

export function oddChanges(newest: ShardConfiguration): readonly Change[] {
  const { number, owners, groups } = newest;
  const [first] = groups;
  if (first === undefined) return [];
  const { gid } = first;
  const set = (other: Partial<ShardConfiguration>): Change => {
    return { type: 'set', configuration: { ...newest, number: number + 1, ...other } };
  };
  return [
    ...UNSOUND.map((it): Change => ({ type: 'join', groups: [it] })),
    ...UNSOUND.map((it) => set({ groups: [...groups, it].sort((a, b) => a.gid - b.gid) })),
    { type: 'join', groups: [] },
    { type: 'join', groups: [STRANGER, STRANGER] },
    { type: 'leave', gids: [], isEmptyAllowed: true },
    { type: 'leave', gids: [gid, STRANGER.gid], isEmptyAllowed: false },
    { type: 'move', shards: [], gid },
    { type: 'move', shards: [0, owners.length], gid },
    { type: 'move', shards: [0], gid: STRANGER.gid },
    { type: 'readdress', gid, servers: [] },
    { type: 'readdress', gid: STRANGER.gid, servers: STRANGER.servers },
    set({ number }),
    set({ owners: owners.slice(1) }),
    set({ owners: owners.with(0, NO_GROUP) }),
    set({ owners: owners.with(0, STRANGER.gid) }),
    set({ groups: [first, ...groups] }),
  ];
}
