/** Messages to members that do not exist, and to actors that have finished, in `testSystem`. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { type Test, test } from 'tap';
import {
  defineSystem,
  member,
  peer,
  sender,
  senderOf,
} from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { x } from './test-family.js';

/** The order passes on each kind of reference to itself. A restart reads two from its record. */
const order = x.createMachine({
  context: ({ self }: any) => ({ self, own: member('order', 'A') }),
  initial: 'open',
  states: {
    open: {
      entry: x.sendTo(peer('bank'), { type: 'created' }),
      on: {
        charge: {
          actions: x.sendTo(peer('bank'), ({ context, event, self }: any) => {
            return { ...event, self, storedSelf: context.self, storedMember: context.own };
          }),
        },
        charged: 'done',
        cancel: 'done',
      },
    },
    done: { type: 'final' },
  },
});

const TARGETS: Record<string, { creates: boolean; of(args: any): unknown }> = {
  sender: { creates: false, of: sender },
  self: { creates: false, of: ({ event }) => event.self },
  'a stored self': { creates: false, of: ({ event }) => event.storedSelf },
  'peer(address)': { creates: false, of: ({ event }) => peer(senderOf(event)) },
  'system.get(address)': { creates: false, of: (it) => it.system.get(senderOf(it.event)) },
  'member(family, key)': { creates: true, of: () => member('order', 'A') },
  'a member that has stored itself': { creates: true, of: ({ event }) => event.storedMember },
  'a peer that 0.10.0 has stored': { creates: true, of: () => ({ $peer: 'order#A' }) },
};

/** The bank replies to a charge at `settle`, or else with a delayed message. */
const bank = x.createMachine({
  context: { creations: 0, client: undefined },
  on: {
    created: { actions: x.assign({ creations: ({ context }: any) => context.creations + 1 }) },
    charge: {
      actions: x.enqueueActions((args: any) => {
        const { enqueue, event } = args;
        const client = TARGETS[event.target]?.of(args);
        if (event.delay === undefined) enqueue.assign({ client });
        else enqueue.sendTo(client, { type: 'charged' }, { delay: event.delay });
      }),
    },
    settle: { actions: x.sendTo(({ context }: any) => context.client, { type: 'charged' }) },
  },
});

function setUp(t: Test, { lossy = false, family = {} } = {}) {
  const system: any = testSystem(
    defineSystem({
      actors: { bank: { machine: bank, persist: true } },
      families: { order: { machine: order, persist: true, ...family } },
      lossy,
    }),
  );
  const printed = t.capture(console, 'error');
  const creations = async () => (await system.actors.bank.getSnapshot()).context.creations;
  const lines = () => printed().map(({ args }: any) => args[0]);
  return { system, a: system.families.order.get('A'), creations, lines };
}

for (const [target, { creates }] of Object.entries(TARGETS)) {
  test(`a message to ${target} creates ${creates ? 'a' : 'no'} removed member`, async (t) => {
    for (const lossy of [false, true]) {
      for (const delay of [undefined, 1000]) {
        const { system, a, creations, lines } = setUp(t, { lossy });
        await a.send({ type: 'open' });
        await system.restart('order');
        await a.send({ type: 'charge', target, delay });
        await system.families.order.remove('A');
        await system.restart('bank');
        if (delay === undefined) await system.actors.bank.send({ type: 'settle' });
        await system.advance(1000);
        const { deadLetters, dropped } = system.health().families.order;
        const refused = creates ? 0 : 1;
        t.same(
          [await creations(), (await a.getSnapshot())?.value, deadLetters, dropped],
          [2 - refused, creates ? 'done' : undefined, lossy ? 0 : refused, lossy ? refused : 0],
          `lossy: ${lossy}, delay: ${delay}`,
        );
        t.match(lines(), creates ? [] : [/'charged' from 'bank'.* only a call or a message to/]);
      }
    }
  });
}

test('the retry of a late reply creates no member, but reaches a new one', async (t) => {
  const { system, a, creations } = setUp(t, { family: { expireAfterMs: 10 } });
  await a.send({ type: 'charge', target: 'sender', delay: 1000 });
  await a.send({ type: 'cancel' });
  await system.advance(1000);
  await system.restart('order');
  const [letter] = await system.deadLetters.list();
  t.has(letter, { sender: 'bank', receiver: 'order#A', event: { type: 'charged' } });
  t.equal(letter.error.code, 'NOT_FOUND');
  await t.rejects(system.deadLetters.retry(letter.id), { code: 'NOT_FOUND' });
  t.equal(await creations(), 1);
  await a.send({ type: 'open' });
  await system.deadLetters.retry(letter.id);
  t.equal((await a.getSnapshot()).value, 'done');
});

for (const lossy of [false, true]) {
  test(`a finished member counts and reports ignored messages, lossy: ${lossy}`, async (t) => {
    const { system, a, lines } = setUp(t, { lossy });
    await a.send({ type: 'charge', target: 'sender' });
    await a.send({ type: 'cancel' });
    await t.rejects(a.send({ type: 'cancel' }), { code: 'FINISHED' });
    for (let count = 0; count < 25; count++) await system.actors.bank.send({ type: 'settle' });
    await system.restart('order');
    const counts = { waiting: 0, deadLetters: 0, dropped: 0, ignored: 25 };
    t.has(system.health(), { actors: { bank: { ignored: 0 } }, families: { order: counts } });
    const report = /: ignored 'charged' from 'bank', because 'order#A' is in a final state$/;
    t.match(lines(), [...Array(10).fill(report), /15 more, the last: ignored 'charged'/]);
  });
}
