/** The precondition and the effect of each topology command, without the work that follows it. */
import { test } from 'tap';
import { GROUPS_MAX } from '../../../machines/shards/configuration.js';
import { execute, requireGroup } from '../../../machines/topology/commands.js';
import {
  isLost,
  newGroup,
  replicaState,
  type StoreLayout,
  serverIn,
  wantedVoters,
} from '../../../machines/topology/layout.js';

type Command = Parameters<typeof execute>[1];

const server = (name: string) => ({ name, place: `${name}:1`, disk: `disk ${name}` });
/** The controller and group 1 are on a, b and c. Server d is empty. */
const START: StoreLayout = {
  version: 1,
  content: 'redis',
  shards: 16,
  number: 5,
  first: { groups: 1, replicas: 3 },
  controllers: newGroup(0, [...'abc']).nodes,
  groups: [newGroup(1, [...'abc'])],
  servers: [...'abcd'].map(server),
};
const [A, B, C, D] = newGroup(1, [...'abcd']).nodes as [string, string, string, string];

const UP = { unreachable: [] };
const addLocally = { type: 'addReplica', gid: 1, count: 4, ...UP } as const;
const add = { ...addLocally, server: 'd' };
const move = { type: 'moveReplica', number: 5, gid: 1, from: A, server: 'd' } as const;
const replace = { type: 'replace', server: 'a', by: 'd', ...UP } as const;
const committed = { type: 'membersCommitted', gid: 1, generation: A, epoch: 0 } as const;
const drop = (node: string) => ({ type: 'removeReplica', gid: 1, node, ...UP }) as const;
const drain = (name: string) => ({ type: 'drain', server: name, ...UP }) as const;
const remove = (name: string) => ({ type: 'remove', server: name, ...UP }) as const;
const loseDisk = (name: string) => {
  return { type: 'loseDisk', server: name, disk: `disk ${name}`, unreachable: [name] } as const;
};
const admit = (name: string, disk: string): Command => {
  return { type: 'admitServer', server: { ...server(name), disk } };
};
const join = (servers: string): Command => {
  return { type: 'join', groups: [{ gid: 2, weight: 1, replicas: 1, servers: [servers] }], ...UP };
};

const after = (...commands: readonly Command[]): StoreLayout => commands.reduce(execute, START);

function statesOf(layout: StoreLayout): string {
  const group = requireGroup(layout, 1);
  return [A, B, C, D].map((node) => replicaState(group, node)).join(' ');
}

/** The last command of each list is refused. */
const REFUSED: Record<string, readonly [message: RegExp, ...Command[]]> = {
  'the last group cannot leave': [/no group would/, { type: 'leave', gids: [1], ...UP }],
  'an unknown group cannot leave': [/no group 7/, { type: 'leave', gids: [7], ...UP }],
  'a draining server gets no group': [/just changed/, drain('d'), join('d')],
  'a draining server gets no replica': [/just changed/, drain('d'), add],
  'a server without a disk gets no replica': [/just changed/, loseDisk('d'), add],
  'adding a replica needs a majority': [/no majority/, { ...add, unreachable: ['a', 'b'] }],
  'a new replica must not block a drain': [/no other server/, drain('a'), add],
  'an unknown replica cannot be removed': [/has no replica/, drop(D)],
  'a replica on another server is not retired': [/has no replica/, drop('g1n1@d')],
  'a replica in a cluster needs a server': [/just changed/, addLocally],
  'the last replica stays': [/last replica/, drop(A), drop(B), drop(C)],
  'the remaining replicas need a majority': [/no majority/, { ...drop(A), unreachable: ['b'] }],
  'a lost replica counts as down': [/no majority/, loseDisk('a'), loseDisk('b')],
  'a drain needs a free server': [/no other server/, drain('d'), drain('a')],
  'a drain needs a reachable server': [/start d first/, { ...drain('a'), unreachable: ['d'] }],
  'a drain needs a majority': [/no majority/, { ...drain('a'), unreachable: ['a', 'b'] }],
  'a server with replicas stays': [/has replicas/, remove('a')],
  'the target of a drain stays': [/no other server/, drain('a'), remove('d')],
  'an unknown server cannot be removed': [/no server 'x'/, remove('x')],
  'a replacement must not be draining': [/being drained/, drain('d'), replace],
  'a replacement must be reachable': [/cannot be reached/, { ...replace, unreachable: ['d'] }],
  'a running server has not lost its disk': [/is running/, { ...loseDisk('a'), ...UP }],
  'a server must return with its own disk': [/another data directory/, admit('a', 'new')],
};

for (const [rule, [message, ...commands]] of Object.entries(REFUSED)) {
  test(`topology commands: ${rule}`, async (t) => {
    const before = after(...commands.slice(0, -1));
    t.throws(() => execute(before, commands.at(-1) as Command), { message });
  });
}

/** The last command of each list changes nothing. */
const IGNORED: Record<string, readonly Command[]> = {
  'a move that was planned on an older layout': [{ ...move, number: 4 }],
  'the cancellation of another move': [move, { type: 'cancelMove', gid: 1, node: B }],
  'a report from another epoch': [add, { ...committed, epoch: 7 }],
  'a report from another generation': [add, { ...committed, generation: B }],
  'the failed start of a voter': [{ type: 'startFailed', gid: 1, node: A }],
  'the failed start of an unknown replica': [join('d'), { type: 'startFailed', gid: 2, node: A }],
  'the loss of an earlier disk': [loseDisk('a'), admit('a', 'new'), loseDisk('a')],
  'a claim to a server that has a disk': [{ type: 'claimDisk', server: 'a', disk: 'new' }],
  'the return of a known server': [admit('a', 'disk a')],
  'a second attempt to form the cluster': [{ type: 'formCluster', server: server('x') }],
  'the removal of the newest retired replica': [drop(C), committed, drop(C)],
  'a repeated removal without a majority': [drop(A), { ...drop(A), unreachable: ['b'] }],
  'the repeated loss of a disk': [loseDisk('a'), { ...loseDisk('a'), disk: null }],
  'an unchanged address': [{ type: 'moveServer', server: 'a', disk: 'disk a', place: 'a:1' }],
  'a request that the controller leave': [{ type: 'leave', gids: [0], ...UP }],
  'the drain of a removed server': [remove('d'), drain('d')],
};

for (const [what, commands] of Object.entries(IGNORED)) {
  test(`topology commands: ${what} is ignored`, async (t) => {
    const before = after(...commands.slice(0, -1));
    t.equal(execute(before, commands.at(-1) as Command), before);
  });
}

test('topology commands: a moving replica votes until its successor is committed', async (t) => {
  const moving = after(move);
  t.equal(statesOf(moving), 'voting voting voting adding');
  t.strictSame(wantedVoters(moving, requireGroup(moving, 1)), [B, C, D]);
  const moved = after(move, committed);
  t.strictSame([statesOf(moved), moved.moving], ['retired voting voting voting', undefined]);
});

test('topology commands: a cancelled or failed move keeps the old replica', async (t) => {
  for (const type of ['cancelMove', 'startFailed'] as const) {
    const layout = after(move, { type, gid: 1, node: D }, committed);
    t.equal(statesOf(layout), 'voting voting voting retired', type);
  }
});

test('topology commands: the name of a replica is never reused', async (t) => {
  const { nodes } = requireGroup(after(add, committed, drop(D), committed, add), 1);
  t.strictSame([nodes.length, nodes.includes(D)], [4, false]);
});

test('topology commands: a replica on a lost disk stays lost until it is retired', async (t) => {
  const claim = { type: 'claimDisk', server: 'a', disk: 'new' } as const;
  for (const layout of [claim, admit('a', 'new')].map((it) => after(loseDisk('a'), it))) {
    t.strictSame([isLost(layout, A), isLost(layout, B)], [true, false]);
    t.equal(serverIn(layout, 'a')?.disk, 'new');
  }
  t.notOk(isLost(after(loseDisk('a'), move, committed), A));
});

test('topology commands: undrain cancels a replacement', async (t) => {
  t.hasStrict(serverIn(after(replace), 'a'), { isLeaving: true, isReplaced: true });
  const layout = after(replace, { type: 'undrain', server: 'a', ...UP });
  t.hasStrict(serverIn(layout, 'a'), { isLeaving: false, isReplaced: false });
});

test('topology commands: a server that reuses a removed name can leave again', async (t) => {
  const back = [remove('d'), admit('d', 'new')];
  t.equal(serverIn(after(...back, remove('d')), 'd'), undefined);
  t.hasStrict(serverIn(after(...back, drain('d')), 'd'), { isLeaving: true });
  const replaced = after(...back, { ...replace, server: 'd', by: 'a' });
  t.hasStrict(serverIn(replaced, 'd'), { isReplaced: true });
});

test('topology commands: removing either replica of a move ends the move', async (t) => {
  t.equal(statesOf(after(move, drop(A), committed)), 'retired voting voting voting');
  t.equal(statesOf(after(move, drop(D), committed)), 'voting voting voting retired');
});

test('topology commands: a new group is retired when it fails to start or leaves', async (t) => {
  const from = 'g2n1@d';
  for (const end of [
    { type: 'startFailed', gid: 2, node: from },
    { type: 'leave', gids: [2], ...UP },
  ] as const) {
    const { groups, moving } = after(join('d'), { ...move, gid: 2, from, server: 'a' }, end);
    t.strictSame([groups[1]?.nodes, moving], [[], undefined], end.type);
  }
});

test('topology commands: a group without a majority blocks only its own servers', async (t) => {
  const layout = after({ ...drain('d'), unreachable: ['a', 'b'] });
  t.hasStrict(serverIn(layout, 'd'), { isLeaving: true });
});

test('topology commands: a store on one server adds replicas without a server', async (t) => {
  const { servers: _, ...single } = START;
  t.equal(requireGroup(execute(single, addLocally), 1).nodes.at(-1), 'g1n4');
  t.throws(() => execute(single, add), /just changed/);
});

test('topology commands: the number of groups is limited', async (t) => {
  const groups = Array.from({ length: GROUPS_MAX }, (_, at) => newGroup(at + 3, ['a']));
  t.throws(() => execute({ ...START, groups }, join('d')), /at most/);
});
