/** The rules for adoption, repair, operator requests, placement and warnings, one at a time. */
import { test } from 'tap';
import type { ShardConfiguration } from '../../../machines/shards/configuration.js';
import { adopted } from '../../../machines/topology/adopt.js';
import { nextStep, specOf } from '../../../machines/topology/advance.js';
import {
  execute,
  requireGroup,
  type TopologyRefusal,
} from '../../../machines/topology/commands.js';
import { drainWaitsFor } from '../../../machines/topology/drain-progress.js';
import { withGroup, withoutServer, withServerFields } from '../../../machines/topology/edits.js';
import { warningsOfChange, warningsOfStop } from '../../../machines/topology/fault-tolerance.js';
import {
  type Damage,
  firstConfiguration,
  type GroupLayout,
  groupState,
  isNeeded,
  newGroup,
  replicaNumber,
  replicaState,
  retiredNames,
  type StoreLayout,
  serverIn,
  wantedVoters,
} from '../../../machines/topology/layout.js';
import type { GroupState } from '../../../machines/topology/lifecycle.js';
import {
  nextPlacement,
  serverForReplica,
  serversForGroup,
} from '../../../machines/topology/placement.js';
import {
  afterRepairStep,
  isRepairing,
  resetConfiguration,
  withDamage,
} from '../../../machines/topology/repair.js';
import {
  commandFor,
  isFinished,
  type TopologyRequest,
  whyCutOff,
} from '../../../machines/topology/requests.js';
import { withLimitValues } from '../../limit-values.js';

/** Each letter of `on` is the server of one replica. */
function group(gid: number, on = 'abc', fields: Partial<GroupLayout> = {}): GroupLayout {
  return { ...newGroup(gid, [...on]), ...fields };
}

const serversOf = (names: string) => [...names].map((name) => ({ name, place: name, disk: name }));

function store(groups = [group(1)], fields: Partial<StoreLayout> = {}): StoreLayout {
  const first = { groups: 1, replicas: 3 };
  const servers = serversOf('abcd');
  return {
    version: 1,
    content: 'kv',
    shards: 4,
    number: 7,
    first,
    controllers: group(0).nodes,
    groups,
    servers,
    ...fields,
  };
}

function listing(number: number, ...listed: GroupLayout[]): ShardConfiguration {
  const groups = listed.map(({ gid, nodes, weight = 1 }) => ({ gid, servers: nodes, weight }));
  return { number, owners: [], groups };
}

const [A, B, C, D] = ['g1n1@a', 'g1n2@b', 'g1n3@c', 'g1n4@d'] as const;
const MOVE = { gid: 1, from: A, to: D };
const GROWING = store([group(1, 'abcd', { adding: [D] })]);
const MOVING = { ...GROWING, moving: MOVE };
const draining = (layout: StoreLayout, name = 'a') =>
  withServerFields(layout, name, { isLeaving: true });

function statesOf(layout: StoreLayout, gid = 1): string {
  const found = requireGroup(layout, gid);
  return `${groupState(found)}: ${found.nodes.map((it) => replicaState(found, it)).join(' ')}`;
}

test('adoption: the configurations decide the states of groups and replicas', async (t) => {
  const four = store([group(1, 'abcd')]);
  const moving = { ...four, moving: MOVE };
  const cases = [
    ['a new store', store(), listing(0), 'joining: voting voting voting'],
    ['an unlisted group', moving, listing(3), 'leaving: voting voting voting adding'],
    ['an unlisted replica', four, listing(3, group(1)), 'joining: voting voting voting removing'],
    ['a move', moving, listing(3, group(1)), 'joining: voting voting voting adding'],
    [
      'no listed voter',
      moving,
      listing(3, group(1, '', { nodes: [D] })),
      'joining: voting voting voting adding',
    ],
  ] as const;
  for (const [name, old, newest, states] of cases) {
    const layout = adopted(old, [newest]);
    t.strictSame(
      [statesOf(layout), layout.moving, layout.version, layout.damage],
      [states, old.moving, 2, undefined],
      name,
    );
  }
  t.strictSame(wantedVoters(moving, requireGroup(adopted(moving, [listing(3, group(1))]), 1)), [
    B,
    C,
    D,
  ]);
  const live = [listing(2), listing(3, group(1, 'abc', { weight: 5 }))];
  t.equal(requireGroup(adopted(store(), live), 1).weight, 5);
  const controllerMove = { gid: 0, from: 'c1@a', to: 'c3@c' };
  const layout = adopted(store(undefined, { moving: controllerMove }), live);
  t.strictSame(
    [statesOf(layout, 0), layout.moving],
    ['serving: voting voting adding', controllerMove],
  );
});

test('adoption: a replica on the first server is recognized with or without that name', async (t) => {
  const old = store([newGroup(1, [undefined, undefined, undefined])], { origin: 'a' });
  const newest = listing(1, group(1, '', { nodes: ['g1n1', 'g1n2@a'] }));
  t.equal(statesOf(adopted(old, [newest])), 'joining: voting voting removing');
});

test('repair: only a listed generation that no longer exists is damage', async (t) => {
  const live = [listing(4, group(1), group(2, 'a')), listing(5, group(2, 'a'))];
  const damage = {
    groups: [2],
    replicas: ['g2n1@a'],
    phase: 'halting',
    owners: [],
    lostShards: [],
    configuration: 5,
  };
  t.equal(adopted(store([group(1), group(2, 'a')]), live).damage, undefined);
  t.strictSame(adopted(store([group(1), newGroup(2, ['a'], 1)]), live).damage, damage);
  const deleted = adopted(store(), live);
  t.strictSame(deleted.damage, damage);
  t.equal(requireGroup(deleted, 1).state, 'joining', 'a leaving group may hold shards');
  const empty = adopted(store([group(2, '', { named: 1 })]), live.slice(1));
  t.strictSame(requireGroup(empty, 2).nodes, ['g2n2@a', 'g2n3@b', 'g2n4@c']);
});

test('repair: shards stay with their holders, and each step applies only in its phase', async (t) => {
  const halting = withDamage(store([group(1), group(2)]), [listing(5, group(3))]);
  const halted = { type: 'groupsHalted', holders: [1, 1, 1, 0] } as const;
  const reset = { type: 'groupsReset' } as const;
  const resetting = afterRepairStep(halting, halted);
  const done = afterRepairStep(resetting, reset);
  t.strictSame([store(), halting, resetting, done].map(isRepairing), [false, true, true, false]);
  t.strictSame(
    [halting, resetting].map((it) => resetConfiguration(it, it.damage as Damage)),
    [
      { ...listing(6, group(1), group(2)), owners: [0, 0, 0, 0] },
      { ...listing(7, group(1), group(2)), owners: [1, 1, 1, 2] },
    ],
  );
  t.strictSame(done.damage?.lostShards, [3]);
  for (const it of [store(), halting, done]) t.equal(afterRepairStep(it, reset), it);
  for (const it of [store(), resetting, done]) t.equal(afterRepairStep(it, halted), it);
});

function outcomeOf(request: TopologyRequest, layout: StoreLayout): boolean | string {
  try {
    return isFinished(commandFor(request, store(), []), layout);
  } catch (error) {
    return (error as TopologyRefusal).code;
  }
}

test('requests: join and leave wait for every group, and fail when they are undone', async (t) => {
  const states = ['starting', 'joining', 'serving', 'leaving', 'retired'] as const;
  const outcomes = (request: TopologyRequest, other: GroupLayout) =>
    states.map((state) =>
      outcomeOf(request, store([other, group(2, state === 'retired' ? '' : 'a', { state })])),
    );
  const groups = [1, 2].map((gid) => ({ gid, weight: 1 }));
  t.strictSame(outcomes({ type: 'join', groups }, group(1)), [false, false, true, 'BUSY', 'BUSY']);
  t.strictSame(outcomes({ type: 'leave', gids: [1, 2] }, group(1, '')), [
    'BUSY',
    'BUSY',
    'BUSY',
    false,
    true,
  ]);
});

test('requests: a change of replicas or servers finishes when the layout shows it', async (t) => {
  const replaced = withServerFields(draining(store(), 'd'), 'd', { isReplaced: true });
  const cases: [TopologyRequest, StoreLayout[], unknown[]][] = [
    [
      { type: 'addReplica', gid: 1 },
      [GROWING, store([group(1, 'abcd')]), store()],
      [false, true, 'BUSY'],
    ],
    [
      { type: 'removeReplica', gid: 1, node: C },
      [store(), store([group(1, 'ab')]), store([])],
      [false, true, true],
    ],
    [{ type: 'drain', server: 'a' }, [draining(store()), store()], [false, 'BUSY']],
    [{ type: 'drain', server: 'd' }, [draining(store(), 'd')], [true]],
    [
      { type: 'replace', server: 'd', by: 'a' },
      [replaced, withoutServer(replaced, 'd'), draining(store(), 'd')],
      [false, true, 'BUSY'],
    ],
    [{ type: 'undrain', server: 'a' }, [store()], [true]],
  ];
  for (const [request, layouts, expected] of cases) {
    t.strictSame(
      layouts.map((it) => outcomeOf(request, it)),
      expected,
      request.type,
    );
  }
});

test('requests: a group grows by one replica, also when the request is repeated', async (t) => {
  const add = { type: 'addReplica', gid: 1 } as const;
  for (const it of [store(), GROWING, MOVING]) t.hasStrict(commandFor(add, it, []), { count: 4 });
  t.hasStrict(commandFor(add, store([group(1), group(2, 'dddd')]), []), { server: 'd' });
  t.hasStrict(commandFor(add, store(), ['a', 'd']), { server: 'b' });
  t.throws(() => commandFor({ ...add, count: 5 }, store(), []), /ask for 4/);
  t.throws(() => commandFor({ ...add, count: 999 }, store(), []), /at most/);
  const grown = store([newGroup(1, [undefined, undefined])], { origin: 'a' });
  t.hasStrict(commandFor({ type: 'removeReplica', gid: 1, node: 'g1n2@a' }, grown, []), {
    node: 'g1n2',
  });
});

test("requests: a majority of the controller's old or new voters is enough", async (t) => {
  const moving = { gid: 0, from: 'c1@a', to: 'c4@d' };
  const layout = withGroup(store([], { moving }), group(0, 'abcd', { adding: ['c4@d'] }));
  for (const down of ['', 'ab', 'bd']) t.equal(whyCutOff(layout, [...down]), undefined);
  t.match(whyCutOff(layout, ['b', 'c']), /controller has no majority without c2@b, c3@c.*recover/);
});

test('advance: a group changes state when its batch and all live configurations allow', async (t) => {
  const [without, including] = [listing(1, group(1)), listing(2, group(1), group(2))];
  const stateAfter = (state: GroupState, live: ShardConfiguration[], batch = 1) => {
    const groups = [
      group(1),
      group(2, 'abc', { state, batch }),
      group(3, 'a', { state: 'starting', batch: 1 }),
    ];
    const step = nextStep(store(groups), live);
    return step && ('layout' in step ? step.layout.groups[1]?.state : step.change.type);
  };
  t.equal(stateAfter('ready', [without]), undefined);
  t.equal(stateAfter('ready', [without], 2), 'joining');
  t.equal(stateAfter('joining', [without]), 'join');
  t.equal(stateAfter('joining', [without, including]), undefined);
  t.equal(stateAfter('joining', [including]), 'serving');
  t.equal(stateAfter('leaving', [including]), 'leave');
  t.equal(stateAfter('leaving', [including, without]), undefined);
  t.equal(stateAfter('leaving', [without]), 'retired');
  t.strictSame(specOf(store(), group(1, 'abcd', { adding: [D], weight: 3 })), {
    gid: 1,
    servers: [A, B, C],
    weight: 3,
  });
});

test('placement: new groups rotate over the servers, and take unreachable ones last', async (t) => {
  const on = (gid: number, replicas: number, down = '') =>
    serversForGroup([...'abc'], { gid, replicas }, [...down]).join('');
  t.strictSame([on(1, 2), on(2, 2), on(1, 4, 'b')], ['bc', 'ca', 'cabc']);
  t.strictSame(serversForGroup([], { gid: 1, replicas: 3 }), []);
  for (const names of ['abcde', 'edcba']) {
    t.equal(serverForReplica(store([], { servers: serversOf(names) }), group(1), []), 'd');
  }
});

test('placement: the next move depends on lost disks, drains and reachable servers', async (t) => {
  const next = (layout: StoreLayout, down = '', givenUp = '') => {
    const command = nextPlacement(layout, { unreachable: [...down], givenUp: [...givenUp] });
    return command?.type === 'moveReplica' ? `${command.from} to ${command.server}` : command?.type;
  };
  t.equal(next(draining(MOVING), 'd'), undefined, 'one move at a time');
  t.equal(next(MOVING, 'd', 'd'), 'cancelMove');
  t.equal(next({ ...MOVING, lost: [D] }), 'cancelMove');
  t.equal(next(GROWING, 'd', 'd'), `${D} to a`);
  t.equal(next(GROWING, 'abcd', 'd'), undefined);
  const lost = store(undefined, { lost: [B] });
  t.equal(next(lost), `${B} to d`);
  t.equal(next(lost, 'd'), `${B} to b`);
  t.equal(next(lost, 'bd'), undefined);
  t.equal(next(store([group(1, 'abcda')], { lost: [A] })), `${A} to d`);
  t.equal(next(draining(lost), 'b'), `${B} to d`);
  t.equal(next(store([group(1, 'abb')], { lost: [B] }), 'c'), `${B} to d`);
  const unnamed = store([group(1, 'abc', { nodes: [A, 'g1n2', C] })], { origin: 'b' });
  t.equal(next(unnamed), 'g1n2 to b');
  t.equal(next({ ...unnamed, servers: serversOf('b') }), undefined);
  t.equal(next(draining(store())), 'c1@a to d');
  t.equal(next(draining(store()), 'd'), undefined);
  t.equal(next(store([group(1, 'aab')])), 'g1n2@a to d');
  t.equal(next(store()), 'c3@c to d');
  t.equal(next(store([])), undefined, 'a difference of one replica is balanced');
});

test('layout: retired names, first configurations, needed and removed servers', async (t) => {
  const shrunk = store([group(1, 'abc', { nodes: [B] }), group(2, '', { named: 1 })]);
  t.strictSame(retiredNames(shrunk), ['g1n1', 'g1n3', 'g2n1']);
  t.strictSame(
    ['g1n12@a1', 'g2n1', 'c1'].map((it) => replicaNumber(1, it)),
    [12, NaN, NaN],
  );
  t.notSame(firstConfiguration(group(1), A), firstConfiguration(group(1), D));
  const needed = (layout: StoreLayout) => [...'abcd'].filter((it) => isNeeded(layout, it)).join('');
  const layouts = [
    GROWING,
    store([group(1, 'ab')]),
    store(undefined, { lost: [A] }),
    store(undefined, { lost: [A, B] }),
  ];
  t.strictSame(layouts.map(needed), ['', 'ab', 'bc', 'c']);
  const { removed } = withLimitValues({ 'topology.removedServers': 2 }, () =>
    [...'abcc'].reduce(withoutServer, store()),
  );
  t.strictSame(removed, ['b', 'c']);
});

test('topology commands: a drain cancels the join of a group that has no majority', async (t) => {
  const drain = (state: GroupState, down: string) => {
    const layout = store([group(1), group(2, 'd', { state })]);
    return execute(layout, { type: 'drain', server: 'd', unreachable: [...down] }).groups[1]?.state;
  };
  t.strictSame(
    [drain('starting', 'd'), drain('ready', 'd'), drain('ready', '')],
    ['retired', 'retired', 'ready'],
  );
  t.throws(() => drain('joining', 'd'), /no majority/);
});

test('topology commands: a returning server loses replicas only with its disk', async (t) => {
  const server = { name: 'a', place: 'new', disk: 'a' };
  const admit = (disk: string | null) =>
    execute(withServerFields(store(), 'a', { disk }), { type: 'admitServer', server });
  t.strictSame([serverIn(admit('a'), 'a'), admit('a').lost], [server, undefined]);
  t.strictSame(admit(null).lost, ['c1@a', A]);
  t.throws(() => admit('other'), /a name of its own/);
  const moved = execute(GROWING, { type: 'moveReplica', number: 7, gid: 1, from: D, server: 'a' });
  t.strictSame(
    [statesOf(moved), moved.moving],
    ['serving: voting voting voting removing adding', undefined],
  );
});

test('fault tolerance: a warning names the weakened group and its new tolerance', async (t) => {
  const one = (on: string) => store([group(1, on)]);
  const both = store([group(1), group(2, 'a')]);
  const cases: [StoreLayout, StoreLayout, RegExp][] = [
    [
      one('abcde'),
      one('aabcd'),
      /^group 1 now tolerates 1 server failure instead of 2.*odd number/,
    ],
    [one('abcde'), one('abccc'), /tolerates 0 server failures instead of 2/],
    [one('aaa'), one('aa'), /tolerates 0 replica failures instead of 1/],
    [store(), store(undefined, { lost: [A, B] }), /has no majority.*empty data directory$/],
    [store(), both, /^shards have moved to group 2, which tolerates 0 server/],
    [both, store([group(2, 'a')]), /^shards have moved to group 2/],
    [both, both, /^$/],
    [store([group(1, 'abcde'), group(2, 'abcde')]), one('abcde'), /^$/],
  ];
  for (const [before, after, warning] of cases)
    t.match(warningsOfChange(before, after).join(), warning);
  const stopped = (names: string) =>
    warningsOfStop(store([], { servers: serversOf(names) }), 'a', []).length;
  t.strictSame([stopped('a'), stopped('ab')], [0, 1]);
});

test('drain progress: only a draining server with replicas has a reason to wait', async (t) => {
  t.equal(drainWaitsFor(store(), 'a', []), undefined);
  t.equal(drainWaitsFor(draining(store(), 'd'), 'd', []), undefined);
  t.match(
    drainWaitsFor(draining(store([group(1, 'bcd')])), 'a', []),
    /^1 replica is left; the next move/,
  );
  t.match(drainWaitsFor(draining(store()), 'a', ['b', 'c']), /^2 replicas are.*no majority/);
  t.match(drainWaitsFor(draining(withoutServer(store(), 'd')), 'a', []), /replicas: add a server$/);
  t.match(drainWaitsFor(draining(store([], { lost: ['c2@b'] })), 'a', ['d']), /the next move/);
});
