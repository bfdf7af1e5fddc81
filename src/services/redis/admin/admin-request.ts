/** Parses the arguments of `CONCLAVE.ADMIN` and `conclave admin`. */
import {
  GROUP_ID_MAX,
  type GroupId,
  type Shard,
} from '../../../../machines/shards/configuration.js';
import { usage } from '../../../runtime/support/errors.js';
import type { ShardAdmin } from '../../../store/topology/shard-admin.js';

export type AdminRequest =
  | { readonly verb: 'status' | 'servers' | 'stop' }
  | { readonly verb: 'join'; readonly groups: readonly JoiningGroup[] }
  | { readonly verb: 'backup'; readonly file: string }
  /** Any command that only calls one method of `ShardAdmin`. */
  | { readonly verb: 'change'; readonly apply: (admin: ShardAdmin) => Promise<unknown> }
  /** `number` selects a configuration. If undefined, the latest is returned. */
  | { readonly verb: 'query'; readonly number: number | undefined };

interface JoiningGroup {
  readonly gid: GroupId;
  /** If absent, the group gets the replica count that the server was started with. */
  readonly replicas?: number;
}

const REPLICAS_MAX = 9;

const MANY = Number.POSITIVE_INFINITY;

/** `words` is the minimum and maximum number of arguments after the verb. */
function row<V extends string>(verb: V, operands: string, words: [number, number], text: string) {
  return { verb, operands, words, text };
}

export const ADMIN_VERBS = [
  row(
    'status',
    '',
    [0, 0],
    'show replicas, shards, shard moves, and the largest and busiest shards',
  ),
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
    case 'leave': {
      const gids = distinct(rest).map(groupId);
      return { verb: 'change', apply: (admin) => admin.leave(gids) };
    }
    case 'move':
      return change(verb, distinct(first.split(',')).map(shardNumber), groupId(second));
    case 'transfer':
      return change(verb, groupOrController(first), second);
    case 'remove-replica':
      return change('removeReplica', groupOrController(first), second);
    case 'add-replica': {
      const count = second === '' ? undefined : whole(second, 'replicas');
      return change('addReplica', groupOrController(first), { count });
    }
    case 'snapshot':
      return change(verb, groupOrController(first));
    case 'backup':
      return { verb, file: first };
    case 'drain':
    case 'undrain':
    case 'remove':
      return change(verb, first);
    case 'replace':
      return change(verb, first, second);
    case 'finish-upgrade':
      return change('finishUpgrade', distinct(rest));
    case 'query':
      return { verb, number: first === '' ? undefined : whole(first, 'a configuration') };
  }
}

function change<M extends keyof ShardAdmin>(
  method: M,
  ...args: Parameters<ShardAdmin[M]>
): AdminRequest {
  return { verb: 'change', apply: (admin) => Reflect.apply(admin[method], admin, args) };
}

function joining(word: string): JoiningGroup {
  const [gid = '', replicas, ...more] = word.split(':');
  const count = replicas === undefined ? undefined : Number(/^\d$/.test(replicas) && replicas);
  if (more.length > 0 || count === 0) {
    throw usage(`'${word}': a group has 1 to ${REPLICAS_MAX} replicas, such as 3:5`);
  }
  return { gid: groupId(gid), ...(count !== undefined && { replicas: count }) };
}

/** Also accepts 0, which names the controller's Raft group. */
function groupOrController(word: string): GroupId {
  return word === '0' ? 0 : groupId(word);
}

function groupId(word: string): GroupId {
  const gid = whole(word, 'a group');
  if (gid >= 1 && gid <= GROUP_ID_MAX) return gid;
  throw usage(`'${word}' is not a valid group: groups are numbered from 1 to ${GROUP_ID_MAX}`);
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
