// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { defineSystem, keyOf, member, peer } from '../../../src/services/system/index.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';

const x: any = xstate;
const NONE = { loss: false, duplicate: false, reorder: false, delay: false, crash: false };

/** Returns the distinct failures of the first seeds, and the story of the first one. */
function search(config: any, seeds = 40) {
  const scenario = searchScenario(defineSystem({ lossy: true, ...config }));
  const runs = Array.from({ length: seeds }, (_, seed) => simulate({ scenario, seed }));
  const seed = runs.findIndex(({ violations }) => violations.length > 0);
  return {
    failures: [...new Set(runs.flatMap(({ violations }) => violations[0]?.detail ?? []))].sort(),
    story: seed < 0 ? '' : storyOf({ scenario, seed }, scenario.storyStyle)?.lines.join('\n'),
  };
}

/** The member `a` sends 1, 2 and 3 to the member `b`. */
const node = x.createMachine({
  context: ({ self }: any) => ({ key: keyOf(self), got: [] }),
  on: {
    start: { actions: [1, 2, 3].map((n) => x.sendTo(member('node', 'b'), { type: 'n', n })) },
    n: { actions: x.assign(({ context, event }: any) => ({ got: [...context.got, event.n] })) },
  },
});
const starter = x.createMachine({ entry: x.sendTo(member('node', 'a'), { type: 'start' }) });

test('families: each kind of fault strikes the messages between two members', async (t) => {
  const cases = [
    [{}, []],
    [{ loss: ['node'] }, ['missing']],
    [{ loss: ['starter'] }, []],
    [{ duplicate: ['node'] }, ['twice']],
    [{ reorder: ['node'] }, ['unordered']],
    [{ delay: true }, []],
    [{ crash: ['node'] }, ['missing']],
  ] as const;
  for (const [faults, expected] of cases) {
    const { failures } = search({
      actors: { starter: { machine: starter } },
      families: { node: { machine: node, persist: true } },
      faults: { ...NONE, ...faults },
      eventually: (_: unknown, { families }: any) => {
        const got = families.node.get('b')?.context.got.join('') ?? '';
        if (!families.node.has('a') || got === '123') return true;
        return got.length === 3 ? 'unordered' : got.length < 3 ? 'missing' : 'twice';
      },
    });
    t.same(
      failures.map((it) => it.split(',')[0]),
      expected,
      JSON.stringify(faults),
    );
  }
});

test('families: the search finds a lost message between two members, and names them', async (t) => {
  const account = x.createMachine({
    context: { balance: 10 },
    on: {
      pay: {
        actions: [x.assign({ balance: 5 }), x.sendTo(member('account', 'bob'), { type: 'credit' })],
      },
      credit: { actions: x.assign({ balance: 15 }) },
    },
  });
  const client = x.createMachine({ entry: x.sendTo(member('account', 'ann'), { type: 'pay' }) });
  const { story } = search(
    {
      actors: { client: { machine: client } },
      families: { account: { machine: account, persist: true } },
      faults: { ...NONE, loss: true },
      eventually: (_: unknown, { families }: any) => families.account.size !== 1 || 'money is gone',
    },
    100,
  );
  t.match(story, /account#ann is created with.*account#ann gets pay from client/s);
  t.match(story, /credit from account#ann to account#bob is lost.*account#ann ends with/s);
});

test('families: messages to two members can overtake each other without a fault', async (t) => {
  const keys = ['a', 'b', 'c'];
  const entry = keys.map((key) => x.sendTo(member('node', key), { type: 'n' }));
  const { failures } = search({
    actors: { starter: { machine: x.createMachine({ entry }) } },
    families: { node: { machine: node } },
    faults: NONE,
    invariant: (_: unknown, { families }: any) =>
      families.node.size === 0 || families.node.has('a'),
  });
  t.same(failures, ['invariant returned false']);
});

test('families: a check never sees a restarted actor as up before its restart event', async (t) => {
  const leader = x.createMachine({
    initial: 'leader',
    states: { leader: { on: { 'conclave.restored': 'follower' } }, follower: {} },
  });
  const spec = { machine: leader, persist: true };
  const start = x.createMachine({
    entry: ['b', 'c'].map((key) => x.sendTo(member('a', key), { type: 'go' })),
  });
  const family = { actors: { start: { machine: start } }, families: { a: spec } };
  for (const system of [{ actors: { a: spec } }, family]) {
    const invariant = ({ a }: any, { isDown, memory, families }: any) => {
      const snapshots = a ? new Map([['a', a]]) : families.a;
      if (isDown('a')) memory.crashed = [...snapshots.keys()];
      if (!memory.crashed?.length || isDown('a')) return true;
      return [...new Set(memory.crashed.map((key: string) => snapshots.get(key).value))].join();
    };
    const faults = { ...NONE, crash: ['a'] };
    t.same(search({ ...system, faults, invariant }, 200).failures, ['follower']);
  }
});

test('stubs: a callback receives events and sends its own, until the machine stops it', async (t) => {
  const machine = x
    .setup({ actors: { socket: x.fromCallback(() => {}), prices: x.fromObservable(() => {}) } })
    .createMachine({
      context: { log: [] },
      invoke: {
        src: 'prices',
        onSnapshot: {
          actions: ({ context, event }: any) => context.log.push(event.snapshot.context),
        },
        onDone: { actions: ({ context }: any) => context.log.push('complete') },
      },
      initial: 'open',
      states: {
        open: {
          entry: x.sendTo('s', { type: 'ping' }),
          invoke: { id: 's', src: 'socket' },
          on: { pong: 'closed' },
        },
        closed: {},
      },
    });
  const { failures } = search(
    {
      actors: { a: { machine } },
      faults: NONE,
      stubs: {
        socket: ({ receive, sendBack, after, memory }: any) => {
          receive(() => after(60_000, () => sendBack({ type: 'pong' })));
          after(90_000, () => (memory.end = 'a timer after the stop'));
          return () => (memory.end = `cleanup at ${Date.now() % 1e9}`);
        },
        prices: ({ next, complete, after }: any) => after(5, () => next(7) || complete()),
      },
      eventually: ({ a }: any, { memory }: any) => `${a.value} ${a.context.log} ${memory.end}`,
    },
    3,
  );
  t.match(failures, [/^closed ,7,complete cleanup at 60000,/]);
});

test('stubs: only a stub may call self.send() after the step', async (t) => {
  const selves: any[] = [];
  const machine = x.setup({ actors: { upload: x.fromPromise(async () => {}) } }).createMachine({
    entry: ({ self }: any) => selves.push(self),
    invoke: { src: 'upload', input: ({ self }: any) => self },
    on: { progress: { actions: x.sendTo(peer('nobody'), { type: 'go' }) } },
  });
  const actors = { a: { machine, persist: true } };
  const withStub = (upload: unknown) =>
    search({ actors, faults: NONE, stubs: { upload } }, 1).failures;
  t.match(
    withStub(({ input }: any) => input.send({ type: 'progress' })),
    [/unknown actor 'nobody'/],
  );
  t.throws(() => selves[0].send({ type: 'progress' }), /uses self.send\(\) after its step/);
  t.match(
    withStub(({ sendBack }: any) => sendBack({ type: 'progress' })),
    [/'upload' is a promise/],
  );
});

test('families: finished members expire, and the search finds a duplicate that outlives one', async (t) => {
  const order = x.createMachine({
    initial: 'open',
    states: {
      open: { on: { pay: { target: 'paid', actions: x.sendTo(peer('till'), { type: 'paid' }) } } },
      paid: { type: 'final' },
    },
  });
  const till = x.createMachine({
    context: { count: 0 },
    on: { paid: { actions: x.assign({ count: ({ context }: any) => context.count + 1 }) } },
  });
  const buyer = x.createMachine({ entry: x.sendTo(member('order', 'a'), { type: 'pay' }) });
  const shop = (fields: object, faults: object) => ({
    actors: { till: { machine: till }, buyer: { machine: buyer } },
    families: { order: { machine: order, ...fields } },
    faults: { ...NONE, ...faults },
    invariant: ({ till }: any) => till.context.count <= 1 || 'paid twice',
  });
  const eventually = (_: unknown, { families }: any) => families.order.size === 0;
  const late = { duplicate: ['buyer'], reorder: ['buyer'] };
  for (const persist of [false, true]) {
    const fields = { persist, expireAfterMs: 3_600_000 };
    t.same(search({ ...shop(fields, { crash: ['order'] }), eventually }).failures, []);
    t.same(search(shop({ persist }, late), 100).failures, []);
    t.match(search(shop(fields, late), 100), { failures: ['paid twice'], story: /is removed/ });
  }
});
