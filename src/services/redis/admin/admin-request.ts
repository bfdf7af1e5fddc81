/** Parses the arguments of `CONCLAVE.ADMIN` and `conclave admin`. */
import {
  GROUP_ID_MAX,
  type GroupId,
  type Shard,
} from '../../../../machines/shards/configuration.js';
import { usage } from '../../../runtime/support/errors.js';

export type AdminRequest =
  | { readonly verb: 'status' | 'stop' }
  | { readonly verb: 'join'; readonly groups: readonly JoiningGroup[] }
  | { readonly verb: 'leave'; readonly gids: readonly GroupId[] }
  | { readonly verb: 'move'; readonly shards: readonly Shard[]; readonly gid: GroupId }
  | { readonly verb: 'transfer'; readonly gid: GroupId; readonly node: string }
  /** `count` is the target number of replicas. If undefined, one replica is added. */
  | { readonly verb: 'add-replica'; readonly gid: GroupId; readonly count: number | undefined }
  | { readonly verb: 'remove-replica'; readonly gid: GroupId; readonly node: string }
  | { readonly verb: 'snapshot'; readonly gid: GroupId }
  | { readonly verb: 'backup'; readonly file: string }
  | { readonly verb: 'servers' }
  | { readonly verb: 'drain' | 'undrain' | 'remove'; readonly server: string }
  | { readonly verb: 'replace'; readonly server: string; readonly by: string }
  | { readonly verb: 'finish-upgrade'; readonly without: readonly string[] }
  /** `number` selects a configuration. If undefined, the latest is returned. */
  | { readonly verb: 'query'; readonly number: number | undefined };

export interface JoiningGroup {
  readonly gid: GroupId;
  /** If undefined, the group gets the replica count that the server was started with. */
  readonly replicas: number | undefined;
}

const REPLICAS_MAX = 9;

interface VerbRow {
  readonly verb: AdminRequest['verb'];
  readonly operands: string;
  /** The minimum and maximum number of arguments after the verb. */
  readonly words: readonly [min: number, max: number];
  readonly text: string;
}

const MANY = Number.POSITIVE_INFINITY;

const row = (
  verb: VerbRow['verb'],
  operands: string,
  words: VerbRow['words'],
  text: string,
): VerbRow => ({ verb, operands, words, text });

export const ADMIN_VERBS: readonly VerbRow[] = [
  row('status', '', [0, 0], 'show the groups, their replicas and their shards'),
  row('join', 'GID[:REPLICAS]…', [1, MANY], 'start groups and give them their share of the shards'),
  row('leave', 'GID…', [1, MANY], "move the groups' shards to other groups, and stop them"),
  row('move', 'SHARD[,SHARD…] GID', [2, 2], 'move shards to a group'),
  row('transfer', 'GID NODE', [2, 2], 'make a replica the leader of its group'),
  row('add-replica', 'GID [COUNT]', [1, 2], 'add a replica, unless the group already has COUNT'),
  row('remove-replica', 'GID NODE', [2, 2], 'take a replica out of its group and stop it'),
  row('snapshot', 'GID', [1, 1], "make this server's replicas of a group write snapshots"),
  row('backup', 'FILE', [1, 1], 'write a backup of the store to FILE, or with - to stdout'),
  row('servers', '', [0, 0], 'show the servers and their replicas'),
  row('drain', 'SERVER', [1, 1], "move a server's replicas to the other servers"),
  row('undrain', 'SERVER', [1, 1], 'cancel a drain or a replace'),
  row('remove', 'SERVER', [1, 1], 'remove a drained server from the cluster; it then exits'),
  row('replace', 'SERVER BY', [2, 2], 'drain and remove SERVER; name it twice if it lost its disk'),
  row('finish-upgrade', '[SERVER…]', [0, MANY], 'end a rolling upgrade without these lost servers'),
  row('query', '[N]', [0, 1], 'show the owner of each shard, now or in configuration N'),
  row('stop', '', [0, 0], 'stop this server cleanly, like SIGTERM'),
];

/** `conclave admin` puts this before a change. The reply is `OK` or a JSON list of warnings. */
export const WITH_WARNINGS = 'with-warnings';

/** Parses a verb and its arguments. Throws `USAGE` if they are invalid. */
export function parseAdminRequest(words: readonly string[]): AdminRequest {
  const [given = '', ...rest] = words;
  const found = ADMIN_VERBS.find(({ verb }) => verb === given.toLowerCase());
  if (found === undefined) {
    const verbs = ADMIN_VERBS.map(({ verb }) => verb).join(', ');
    throw usage(`unknown verb '${given.slice(0, 64)}'; there are: ${verbs}`);
  }
  const { verb, operands } = found;
  const [min, max] = found.words;
  if (rest.length < min || rest.length > max) {
    throw usage(`wrong number of arguments for '${verb}'; usage: ${verb} ${operands}`.trimEnd());
  }
  const [first = '', second = ''] = rest;
  switch (verb) {
    case 'status':
    case 'servers':
    case 'stop':
      return { verb };
    case 'join':
      return { verb, groups: distinct(rest).map(joining) };
    case 'leave':
      return { verb, gids: distinct(rest).map(groupId) };
    case 'move':
      return { verb, shards: distinct(first.split(',')).map(shardNumber), gid: groupId(second) };
    case 'transfer':
    case 'remove-replica':
      return { verb, gid: groupOrController(first), node: second };
    case 'add-replica': {
      const count = second === '' ? undefined : whole(second, 'replicas');
      return { verb, gid: groupOrController(first), count };
    }
    case 'snapshot':
      return { verb, gid: groupOrController(first) };
    case 'backup':
      return { verb, file: first };
    case 'drain':
    case 'undrain':
    case 'remove':
      return { verb, server: first };
    case 'replace':
      return { verb, server: first, by: second };
    case 'finish-upgrade':
      return { verb, without: distinct(rest) };
    case 'query':
      return { verb, number: first === '' ? undefined : whole(first, 'a configuration') };
  }
}

function joining(word: string): JoiningGroup {
  const [gid = '', replicas, ...more] = word.split(':');
  const count = replicas === undefined ? undefined : Number(/^\d$/.test(replicas) && replicas);
  if (more.length > 0 || count === 0) {
    throw usage(`'${word}': a group has 1 to ${REPLICAS_MAX} replicas, such as 3:5`);
  }
  return { gid: groupId(gid), replicas: count };
}

/** Also accepts 0, which names the controller's Raft group. */
function groupOrController(word: string): GroupId {
  return word === '0' ? 0 : groupId(word);
}

function groupId(word: string): GroupId {
  const gid = whole(word, 'a group');
  if (gid >= 1 && gid <= GROUP_ID_MAX) return gid;
  throw usage(`'${word}' is not a valid group: groups are numbered from 1`);
}

function shardNumber(word: string): Shard {
  return whole(word, 'a shard');
}

function whole(word: string, what: string): number {
  if (/^\d{1,10}$/.test(word)) return Number(word);
  throw usage(`'${word.slice(0, 64)}' is not the number of ${what}`);
}

function distinct(words: readonly string[]): readonly string[] {
  const twice = words.find((word, at) => words.indexOf(word) !== at);
  if (twice === undefined) return words;
  throw usage(`'${twice.slice(0, 64)}' is named twice`);
}
