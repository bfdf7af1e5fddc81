/** An idle member is only its row, and behaves like a loaded one. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { withLimits } from '../../../machines/limits.js';
import type { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { familyCodeOf } from '../../../src/services/system/deploys/version.js';
import { StoredMembers } from '../../../src/services/system/families/stored-members.js';
import { defineSystem, keyOf } from '../../../src/services/system/index.js';
import { readRecord } from '../../../src/services/system/storage/records.js';
import { liveRows, withoutPlace } from '../../../src/services/system/storage/rows.js';
import type { MemoryGuard } from '../../../src/services/system/threads/memory-guard.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { call, remove, x } from './test-family.js';
import { TestHost } from './test-host.js';

const DAY_MS = 86_400_000;
const START_MS = 1_700_000_000_000;

/** `log` gets the steps, and `loads` the key of each member whose record is decoded. */
function accounts(config: object = {}, options: object = {}) {
  const log: string[] = [];
  const loads: string[] = [];
  const kept = new Map<string, any>();
  const note = (text: string) => (it: any) => log.push(`${keyOf(it.self)} ${text}`);
  const machine = x.createMachine({
    context: ({ self }: any) => {
      loads.push(keyOf(self));
      return { count: 0 };
    },
    initial: 'open',
    on: {
      add: { actions: [x.assign({ count: ({ context }: any) => context.count + 1 }), note('add')] },
      keep: { actions: ({ self }: any) => kept.set(keyOf(self), self) },
      wait: '.waiting',
      run: '.running',
      end: '.ended',
    },
    states: {
      open: {},
      waiting: { after: { [DAY_MS]: { target: 'open', actions: note('timer') } } },
      running: { invoke: { src: x.fromPromise(async () => {}), onDone: 'open' } },
      ended: { type: 'final' },
    },
    ...config,
  });
  return { spec: { machine, persist: true, ...options }, log, loads, kept };
}

interface Start {
  readonly atMs?: number;
  readonly version?: string;
  readonly clock?: { readonly errorMs: number };
  readonly clusterVersion?: () => number;
  /** As on a cluster, the members were checked before. */
  readonly isChecked?: boolean;
  readonly memory?: MemoryGuard;
}

/** Starts a partition as a thread does. It evicts each member as soon as it may. */
function start(spec: any, records: Uint8Array[] = [], options: Start = {}) {
  const { atMs = 0, version = 'v1', clusterVersion, isChecked, memory } = options;
  const load = (stored: Iterable<Uint8Array>, loader: StateLoader) => {
    const source = {
      code: familyCodeOf(version, spec),
      cluster: clusterVersion && { clusterVersion },
    };
    const members = new StoredMembers('me', loader, stored, source);
    return isChecked ? members.convertLater('records') : members.convertAll();
  };
  const host = { isFamily: true, startMs: START_MS + atMs, evictsEarly: () => true, load };
  let started: TestHost | undefined;
  const unixMs = () => host.startMs + (options.clock?.errorMs ?? 0) + (started?.now ?? 0) / 1000;
  started = new TestHost(spec, records, {
    ...host,
    ...(memory && { memory }),
    hasClock: true,
    unixMs,
  });
  return started;
}

const send = (host: TestHost, type: string, ...keys: string[]) =>
  host.receive(...keys.map((key) => call(key, { type }))).settle();

/** Fires the partition's timers up to this time after its start. */
function advanceTo(host: TestHost, ms: number): void {
  for (let at = Math.min(...host.timers.values()); at <= ms * 1000;) {
    host.now = Math.max(host.now, at);
    at = Math.min(...host.turn().settle().timers.values());
  }
  host.now = Math.max(host.now, ms * 1000);
}

function query(host: TestHost, ask: (answer: (it: any) => void) => void): any {
  let result: unknown;
  ask((it) => (result = it));
  host.settle();
  return result;
}

const countOf = (host: TestHost) => query(host, (answer) => host.queries.readCounts?.(answer));
const contextOf = (host: TestHost, key: string) =>
  readRecord(liveRows('me', host.records).get(`me#${key}`) as Uint8Array).context;

test('idle: a start, a count and a list decode only the members that must run', async (t) => {
  const { spec, loads } = accounts();
  const first = start(spec);
  send(send(send(send(first, 'add', 'a', 'e'), 'wait', 'b'), 'run', 'c'), 'end', 'd');
  loads.length = 0;
  const host = start(spec, first.records).settle();
  t.same(countOf(host), {
    total: 5,
    failed: 0,
    states: { '': 5, open: 2, waiting: 1, running: 1, ended: 1 },
  });
  const list = (filter?: object) => {
    const whole = filter && { limit: Infinity, ...filter };
    return query(host, (answer) => host.queries.list(answer, whole as never));
  };
  t.has(list({ state: 'open', after: 'a' }), [{ key: 'e', status: 'active', state: 'open' }]);
  t.has(list({ status: 'done' }), [{ key: 'd', status: 'done', state: 'ended' }]);
  t.equal(list().length, 5);
  t.same([list({ created: [1] }).length, list({ updated: [undefined, 1] })], [5, []]);
  t.same([loads, host.published.length, host.invokes.length], [['c'], 1, 1]);

  host.receive(remove('b')).settle();
  t.same([loads, countOf(host).total, list({ state: 'waiting' })], [['c'], 4, []]);
  t.equal(query(host, (answer) => host.queries.retry?.('me#a', answer)).run.error, undefined);
  t.same(contextOf(send(host, 'add', 'a'), 'a'), { count: 2 });
  t.same(loads, ['c', 'a', 'a'], 'the member was evicted between its two uses');
});

test('idle: each key finds its own row, and no other address does', async (t) => {
  const keys = ['a', '\ufeffa', '\ud800', '\ufffd', '', '#%@ '];
  const { spec } = accounts();
  const host = send(start(spec, send(start(spec), 'add', ...keys).records), 'add', ...keys);
  const listed = query(host, (answer) => host.queries.list(answer));
  t.same(
    listed.map(({ key }: any) => key),
    keys,
  );
  t.equal(
    query(host, (answer) => host.queries.read('us#a', answer)),
    undefined,
  );
});

test('idle: timers and expiries fire on time, with or without a restart', async (t) => {
  for (const restartMs of [undefined, 1000, DAY_MS - 1]) {
    withLimits(restartMs === 1000 ? ({ small }) => small[0] : undefined, () => {
      const { spec, log, loads } = accounts({}, { expireAfterMs: 2 * DAY_MS });
      let host = send(send(start(spec), 'wait', 'a', 'b', 'c'), 'end', 'd');
      if (restartMs !== undefined) host = start(spec, host.records, { atMs: restartMs }).settle();
      const startMs = restartMs ?? 0;
      loads.length = 0;
      advanceTo(host, DAY_MS - 0.5 - startMs);
      t.same([log, loads], [[], []]);
      advanceTo(host, DAY_MS + 0.5 - startMs);
      t.same(log, ['a timer', 'b timer', 'c timer']);
      advanceTo(host, 2 * DAY_MS - 0.5 - startMs);
      t.equal(countOf(host).total, 4);
      advanceTo(host, 2 * DAY_MS + 0.5 - startMs);
      t.same([countOf(host).total, host.timers.size], [3, 0]);
    });
  }
});

test("idle: a member's overdue timer fires before a later event", async (t) => {
  const { spec, log } = accounts();
  const first = send(start(spec), 'wait', 'a');
  const records = [...first.records];
  first.now = 1000 * (DAY_MS + 5);
  send(first, 'add', 'a');
  send(start(spec, records, { atMs: DAY_MS + 5 }), 'add', 'a');
  t.same(log, ['a timer', 'a add', 'a timer', 'a add']);
});

test('idle: a kept self reaches its evicted member, but not a later one with its key', async (t) => {
  const { spec, kept, loads } = accounts();
  const host = send(start(spec), 'keep', 'a');
  const self = kept.get('a');
  self.send({ type: 'add' });
  host.settle();
  self.send({ type: 'add' });
  t.same(contextOf(host.settle(), 'a'), { count: 2 });
  t.same([self.getSnapshot().context, loads.length], [{ count: 2 }, 3]);
  host.receive(remove('a'), call('a', { type: 'wait' })).settle();
  self.send({ type: 'add' });
  t.same(contextOf(host.settle(), 'a'), { count: 0 });
});

test("idle: a child's timer wakes its member, and a kept child stays reachable", async (t) => {
  let child: any;
  const states = { a: { after: { [DAY_MS]: 'b' } }, b: { on: { go: 'c' } }, c: {} };
  const src = x.createMachine({ entry: ({ self }: any) => (child = self), initial: 'a', states });
  const { spec, loads } = accounts({ invoke: { id: 'child', src } });
  const host = send(start(spec), 'add', 'a');
  advanceTo(host, DAY_MS + 1);
  t.same([child.getSnapshot().value, loads.length], ['b', 2]);
  child.send({ type: 'go' });
  host.settle();
  t.equal(child.getSnapshot().value, 'c');
});

test('idle: members that need their instance stay loaded, and start at each restart', async (t) => {
  const cases = {
    'an invoke': [accounts(), 'run'],
    'keepDeadlines: false': [accounts({}, { keepDeadlines: false }), 'wait'],
    'conclave.restored': [accounts({ on: { add: {}, 'conclave.restored': {} } }), 'add'],
    'a child that handles it': [
      accounts({ invoke: { src: x.createMachine({ on: { 'conclave.restored': {} } }) } }),
      'add',
    ],
  } as const;
  for (const [name, [{ spec, loads }, type]] of Object.entries(cases)) {
    const host = send(send(start(spec), type, 'a'), 'add', 'a');
    t.equal(loads.length, 1, name);
    t.equal(start(spec, host.records).settle().published.length, 1, name);
  }
});

test('idle: a change of an option or a delay reaches the members that are not used', async (t) => {
  const first = send(send(start(accounts().spec), 'wait', 'a'), 'end', 'b');
  const { spec, log } = accounts({}, { expireAfterMs: 1000 });
  const host = start(spec, first.records).settle();
  advanceTo(host, 1001);
  t.same([countOf(host).total, log], [1, []]);
});

test('idle: a start finds a renamed field, even if the version misses the edit', async (t) => {
  const edits = [
    [{ count: 0 }, { total: 0 }],
    [() => ({ count: 0 }), () => ({ total: 0 })],
  ];
  for (const [before, after] of edits) {
    const { records } = send(start(accounts({ context: before }).spec), 'add', 'a');
    const migrate = ({ value, context }: any) => ({ value, context: { total: context.count } });
    const first = start(accounts({ context: before }, { migrate }).spec, records).settle();
    const host = start(accounts({ context: after }, { migrate }).spec, first.records).settle();
    t.same(contextOf(host, 'a'), { total: 1 });
  }
});

test('idle: a clock that was set back does not make a timer longer than its delay', async (t) => {
  const { spec, log } = accounts();
  const first = send(start(spec, [], { atMs: 400 * DAY_MS }), 'wait', 'a');
  for (const isChecked of [false, true]) {
    advanceTo(start(spec, first.records, { isChecked }).settle(), DAY_MS + 1);
    t.same(log.splice(0), ['a timer'], 'after a restart');
  }
  const clock = { errorMs: 400 * DAY_MS };
  const host = send(start(spec, [], { clock }), 'wait', 'a');
  clock.errorMs = 0;
  advanceTo(send(host, 'add', 'b'), DAY_MS + 1);
  t.same(log, ['b add', 'a timer'], 'while the partition runs');
});

test('idle: below cluster version 8, a partition writes only what 0.10.0 reads', async (t) => {
  const { spec, loads } = accounts();
  let version = 7;
  const options = { clusterVersion: () => version, isChecked: true };
  const first = send(send(start(spec, [], options), 'wait', 'a', 'b'), 'add', 'a');
  const second = start(spec, first.records, { ...options, version: 'v2' }).settle();
  t.same(new Set(second.records.map((it) => withoutPlace(it[0] as number))), new Set([2]));
  t.equal(second.published.length, 2, 'all members start');
  version = 8;
  const slow = start(spec, send(second, 'add', 'a').records, { ...options, version: 'v2' });
  t.same(countOf(slow).states, { '': 2, waiting: 2 });
  loads.length = 0;
  t.same(countOf(start(spec, slow.records, { ...options, version: 'v2' })).total, 2);
  t.same(loads, [], 'one start has given each row its summary');
});

test('idle: the conversion pass survives a restart, and no member misses a migrate', async (t) => {
  const keys = [...'abcdef'];
  const old = send(start(accounts({ version: '1' }).spec), 'add', ...keys);
  const migrate = ({ id, context }: any) => {
    if (id === 'f') throw new Error('too late');
    return { value: 'waiting', context: { count: 100 * context.count } };
  };
  const { spec, log } = accounts({ version: '2' }, { migrate });
  const deploy = { version: 'v2', isChecked: true };
  const first = withLimits(
    ({ small }) => small[1],
    () => start(spec, old.records, deploy).turn(),
  );
  t.same([contextOf(first, 'a'), contextOf(first, 'e')], [{ count: 100 }, { count: 1 }]);
  const next = accounts({ version: '3' }, { migrate }).spec;
  t.throws(() => start(next, first.records, { version: 'v3' }), /has not converted all members/);

  const host = start(spec, first.records, { ...deploy, atMs: 5000 });
  t.same(countOf(host), { total: 6, failed: 0, states: { '': 5, waiting: 5 } });
  const counts = keys.map((it) => (contextOf(host, it) as any).count);
  t.same(counts, [100, 100, 100, 100, 100, 1]);
  // The member that does not fit keeps its time of creation.
  const unfit = { status: 'incompatible', limit: 9, created: [1] };
  t.has(
    query(host, (answer) => host.queries.list(answer, unfit as never)),
    [{ key: 'f' }],
  );
  advanceTo(host, DAY_MS - 5000 + 1);
  t.equal(log.filter((it) => it.endsWith('timer')).length, 5, 'new timers count from the deploy');
  t.doesNotThrow(() => start(next, host.records, { version: 'v3' }));
});

test('idle: a server that learns of cluster version 8 late continues the pass', async (t) => {
  const old = send(start(accounts({ version: '1' }).spec), 'add', 'a', 'b');
  const migrate = ({ value }: any) => ({ value, context: { count: 100 } });
  const { spec } = accounts({ version: '2' }, { migrate });
  const deploy = { version: 'v2', isChecked: true };
  const first = withLimits(
    ({ small }) => small[0],
    () => start(spec, old.records, deploy).turn(),
  );
  t.same(contextOf(first, 'b'), { count: 1 });
  const host = start(spec, first.records, { ...deploy, clusterVersion: () => 7 }).settle();
  t.same(contextOf(host, 'b'), { count: 100 });
});

test('idle: testSystem evicts members, and subscriptions and waitFor continue', async (t) => {
  const { spec } = accounts({ context: { count: 0 } });
  const snapshots: string[] = [];
  await using system = await testSystem(defineSystem({ families: { account: spec } }) as any, {
    onSnapshot: (name) => snapshots.push(name),
  });
  const account = (system.families as any).account.get('a');
  const counts: number[] = [];
  account.subscribe(({ context }: any) => counts.push(context.count));
  const reached = account.waitFor((it: any) => it?.context.count === 10);
  for (let count = 0; count < 10; count++) await account.send({ type: 'add' });
  await reached;
  t.same(counts, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  await system.restart('account');
  t.same([(await account.getSnapshot()).context.count, snapshots.length], [10, 11]);
});

test("idle: a subscription continues from the stored snapshot after the partition's restart", async (t) => {
  const states = { open: { on: { 'conclave.restored': {} } }, waiting: {}, running: {}, ended: {} };
  const cases = {
    'an idle member': accounts(),
    'a member that restarts': accounts({ states }),
  };
  for (const [name, { spec }] of Object.entries(cases)) {
    await using system = await testSystem(defineSystem({ families: { account: spec } }) as any);
    const account = (system.families as any).account.get('a');
    await account.send({ type: 'add' });
    const counts: number[] = [];
    account.subscribe(({ context }: any) => counts.push(context.count));
    await system.restart('account');
    await account.getSnapshot();
    t.same(counts, [1], name);
    await account.send({ type: 'add' });
    t.same(counts, [1, 2], name);
  }
});

test('idle: timers load no member while members with invokes fill the heap', async (t) => {
  const { spec } = accounts({
    states: {
      open: {},
      waiting: { after: { [DAY_MS]: 'running' } },
      running: { invoke: { src: x.fromPromise(async () => {}), onDone: 'open' } },
      ended: {},
    },
  });
  for (const isRestart of [false, true]) {
    let host: TestHost | undefined;
    let endedCount = 0;
    const runningCount = (): number => (host?.invokes.length ?? 0) - endedCount;
    const heapError = () => (runningCount() >= 2 ? new Error('full') : undefined);
    const memory = { setPackedBytes() {}, dataError() {}, heapError } as any;
    withLimits(
      ({ small }) => small[0],
      () => {
        host = send(send(start(spec, [], { memory }), 'wait', ...'abcdef'), 'run', 'g');
        if (isRestart) host = start(spec, host.records, { memory, atMs: DAY_MS });
        host.settle();
        let nowMs = isRestart ? 0 : DAY_MS;
        const peaks: number[] = [];
        for (let round = 0; round < 7; round++) {
          nowMs += 100;
          advanceTo(host, nowMs);
          peaks.push(runningCount());
          host.invokes[endedCount++]?.settle({ output: undefined });
          host.settle();
        }
        t.ok(Math.max(...peaks) <= 3, `at most three members run at a time: ${peaks}`);
        t.same(countOf(host).states, { '': 7, open: 7 }, 'each timer has fired');
      },
    );
  }
});
