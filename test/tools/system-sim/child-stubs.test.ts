// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Stubs for the logic of children, and for whole child machines, in seeds and in `testSystem`. */
import { test } from 'tap';
import { defineSystem } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { search, x } from './runs.js';

const real = (): never => {
  throw new Error('real code has run');
};
const keep = x.assign({ result: ({ event }: any) => event.output ?? event.error?.message });

/** A machine that invokes one child, and ends with that child's result. */
function parentOf(src: string, logic: unknown, more = {}) {
  const end = { target: 'done', actions: keep };
  const invoke = { id: `my ${src}`, src, input: 3, onDone: end, onError: end };
  return x.setup({ actors: { [src]: logic }, actions: { audit: () => {} } }).createMachine({
    context: { result: undefined },
    initial: 'waiting',
    states: { waiting: { invoke, ...more }, done: { type: 'final', entry: 'audit' } },
    output: ({ context }: any) => context.result,
  });
}

const bank = parentOf('charge', x.fromPromise(real)).provide({ actions: { audit: real } });
const order = parentOf('payment', parentOf('bank', bank), {
  on: {
    hurry: { actions: x.forwardTo('my payment') },
    progress: { actions: x.sendTo('my payment', { type: 'hurry' }) },
  },
});
const actors = { order: { machine: order, persist: true } };
const decline = (): never => {
  throw new Error('declined');
};

const CASES: Record<string, readonly [stubs: any, result: unknown]> = {
  "a grandchild's promise and action": [
    { charge: ({ input }: any) => input + 1, audit: () => {} },
    4,
  ],
  'a child machine, by its logic': [{ payment: ({ input }: any) => input * 2 }, 6],
  'a grandchild, by its id': [{ 'my bank': () => 'paid' }, 'paid'],
  'a machine that fails': [{ bank: decline }, 'declined'],
  'a machine that exchanges events': [
    {
      payment: ({ sendBack, receive, after, complete }: any) => {
        sendBack({ type: 'progress' });
        receive(({ type }: any) => after(10, () => complete(type)));
      },
    },
    'hurry',
  ],
};

for (const [name, [stubs, result]] of Object.entries(CASES)) {
  test(`stubs: a stub replaces ${name}`, async (t) => {
    await using system = testSystem(defineSystem({ actors }), { stubs });
    await system.restart('order');
    await system.advance(100);
    t.equal((await system.actors.order.getSnapshot()).output, result);
    const eventually = ({ order }: any) => order.output === result;
    const config = { actors, stubs, eventually, faults: { crash: true } };
    t.same(search(config, { seeds: 10 }).failures, []);
  });
}

test('stubs: a name that a promise and a machine share means the promise', async (t) => {
  const doubling = parentOf('charge', x.fromPromise(real)).provide({
    actions: { audit: x.assign({ result: ({ context }: any) => 2 * context.result }) },
  });
  const definition = defineSystem({ actors: { a: { machine: parentOf('charge', doubling) } } });
  await using system = testSystem(definition, { stubs: { charge: () => 4 } } as any);
  await system.advance(100);
  t.equal((await system.actors.a.getSnapshot()).output, 8);
});

test('stubs: a missing or an unknown stub is refused, with the names of all depths', async (t) => {
  t.throws(() => search({ actors }), { message: /the invoke 'charge' has no stub/ });
  t.throws(() => testSystem(defineSystem({ actors }), { stubs: { pay: () => 1 } } as any), {
    message: /use one of .*payment.*bank.*charge/,
  });
});

test('stubs: spawned logic needs a stub only once it is spawned', async (t) => {
  const machine = x.setup({ actors: { bank, mail: x.fromPromise(real) } }).createMachine({
    on: { go: { actions: x.spawnChild('mail', { id: 'first' }) } },
  });
  const config = { actors: { a: { machine } } };
  t.same(search(config).failures, []);
  const requests = { a: [{ send: 'go', times: 1 }] };
  t.match(search({ ...config, requests }, { seeds: 5 }).failures, [/'mail' has no stub/]);
  const system = testSystem(defineSystem(config), { stubs: { mail: () => 'sent' } } as any);
  await system.actors.a.send({ type: 'go' });
  const { children } = await system.actors.a.getSnapshot();
  t.equal(children.first.getSnapshot().output, 'sent');
  await system.close();
});
