/** Reliable links as an application sees them, in `testSystem`. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { type Test, test } from 'tap';
import { assign, createMachine, emit, enqueueActions, fromPromise, sendTo } from 'xstate';
import { defineSystem, peer } from '../../../src/services/system/index.js';
import { creatingPeer } from '../../../src/services/system/messaging/peers.js';
import { testSystem } from '../../../src/tools/system-test/index.js';

/** Passes on each event in `events` to the address `to`. */
const relay = createMachine({
  on: {
    relay: {
      actions: enqueueActions(({ event, enqueue }: any) => {
        for (const it of event.events) enqueue.sendTo(creatingPeer(event.to), it);
      }),
    },
  },
});

const note = assign({ seen: ({ context, event }: any) => [...context.seen, event.n] });
const notes = (...numbers: number[]) => numbers.map((n) => ({ type: 'note', n }));

/** `broken` stands for the bugs that a deploy would fix. */
function setUp(t: Test, family: object = {}, more: object = {}) {
  const broken = new Set(['note 13', 'onDone']);
  const check = (name: string) => {
    if (broken.has(name)) throw new Error(`a bug in ${name}`);
  };
  const machine = createMachine({
    context: { seen: [] },
    initial: 'open',
    states: {
      open: { on: { work: 'working', wait: 'waiting' } },
      waiting: { after: { 1000: { target: 'open', actions: assign({ seen: ['timer'] as any }) } } },
      working: {
        invoke: {
          id: 'work',
          src: fromPromise(async () => {}),
          onDone: { target: 'open', actions: () => check('onDone') },
        },
      },
      done: { type: 'final' },
    },
    on: { note: { actions: [({ event }: any) => check(`note ${event.n}`), note] }, end: '.done' },
  });
  const system: any = testSystem(
    defineSystem({
      actors: { from: { machine: relay, persist: true }, to: { machine, persist: true } },
      families: { box: { machine, persist: true, ...family } },
      stubs: { work: () => {} },
      ...more,
    }),
  );
  t.capture(console, 'error');
  const refOf = (name: string) => system.actors[name] ?? system.families.box.get(name.slice(4));
  /** `testSystem` rejects the current call if any step throws. */
  const survive = (call: Promise<unknown>) => call.catch((it) => t.match(it.message, /a bug in/));
  return {
    system,
    broken,
    refOf,
    send: (to: string, events: object[]) =>
      survive(system.actors.from.send({ type: 'relay', to, events })),
    fail: (name: string) => survive(refOf(name).send({ type: 'work' })),
    seen: async (name: string) => (await refOf(name).getSnapshot())?.context.seen,
    letters: async () =>
      (await system.deadLetters.list()).map((it: any) => [it.receiver, it.event.n, it.error.code]),
  };
}

for (const name of ['to', 'box#A']) {
  const owner = name.split('#')[0] as string;
  const healthOf = (system: any) => ({ ...system.health().actors, ...system.health().families });

  test(`links: messages wait for ${name} while it is down, and outlast their sender`, async (t) => {
    const { system, send, seen } = setUp(t);
    await send(name, notes(1));
    await system.kill(owner);
    for (let n = 100; n < 200; n++) await send(name, notes(n));
    await system.restart('from');
    await system.advance(3_600_000);
    t.has(healthOf(system), { [owner]: { waiting: 100, dropped: 0 }, from: { outgoing: 100 } });
    await system.restart(owner);
    await system.restart('from');
    t.same(await seen(name), [1, ...Array.from({ length: 100 }, (_, at) => 100 + at)]);
    t.has(healthOf(system), { [owner]: { waiting: 0, dropped: 0 }, from: { outgoing: 0 } });
  });

  test(`links: an overdue timer of ${name} comes before its waiting messages`, async (t) => {
    const { system, send, seen } = setUp(t);
    await send(name, [{ type: 'wait' }]);
    await system.kill(owner);
    await send(name, notes(1));
    await system.advance(2000);
    await system.restart(owner);
    t.same(await seen(name), ['timer', 1]);
  });

  test(`links: a message whose step throws in ${name} is a dead letter`, async (t) => {
    const { system, broken, send, seen } = setUp(t);
    await send(name, notes(12, 13, 14, 13));
    t.same(await seen(name), [12, 14]);
    await system.kill(owner);
    const [first, second] = await system.deadLetters.list();
    t.has(first, { sender: 'from', receiver: name, event: { type: 'note', n: 13 } });
    t.has(first.error, { code: 'STEP_FAILED', cause: { message: 'a bug in note 13' } });
    await t.rejects(system.deadLetters.retry(first.id), { code: 'ACTOR_FAILED' });
    await system.restart(owner);
    t.equal(healthOf(system)[owner].deadLetters, 2);
    await t.rejects(system.deadLetters.retry(first.id), { code: 'STEP_FAILED' });
    broken.clear();
    await system.deadLetters.retry(first.id);
    await system.deadLetters.discard(second.id);
    await system.restart(owner);
    t.same(await seen(name), [12, 14, 13]);
    t.same(await system.deadLetters.list(), []);
    for (const id of [first.id, second.id, 'nonsense']) {
      await t.rejects(system.deadLetters.retry(id), { code: 'NOT_FOUND' });
    }
  });

  test(`links: ${name} ignores messages once it has finished, but no retry`, async (t) => {
    const { system, broken, send, letters } = setUp(t);
    await send(name, [...notes(13), { type: 'end' }, ...notes(1)]);
    broken.clear();
    const [{ id }] = await system.deadLetters.list();
    await t.rejects(system.deadLetters.retry(id), { code: 'FINISHED' });
    t.same(await letters(), [[name, 13, 'STEP_FAILED']]);
  });

  for (const lossy of [true, ['from'], [owner]]) {
    test(`links: lossy: ${lossy} loses the messages to ${name} while it is down`, async (t) => {
      const { system, send, seen } = setUp(t, {}, { lossy });
      await system.kill(owner);
      await send(name, notes(1));
      await system.restart(owner);
      await send(name, notes(2, 13));
      t.same(await seen(name), [2]);
      t.same(await system.deadLetters.list(), []);
    });
  }
}

test("links: no effect of a step leaves before the step's messages are stored", async (t) => {
  const actions = [emit({ type: 'sent' }), sendTo(peer('to'), { type: 'note', n: 1 })];
  const from = createMachine({ on: { go: { actions } } });
  const to = createMachine({ context: { seen: [] }, on: { note: { actions: note } } } as any);
  const actors = { from: { machine: from, persist: true }, to: { machine: to, persist: true } };
  const outgoing: number[] = [];
  const onEmit = () => void outgoing.push(system.health().actors.from.outgoing);
  const system: any = testSystem(defineSystem({ actors }), { onEmit });
  await system.actors.from.send({ type: 'go' });
  t.same(outgoing, [1]);
});

test('links: a failed member gets its messages later, and blocks no other', async (t) => {
  const { system, broken, refOf, send, fail, seen, letters } = setUp(t);
  await fail('box#A');
  await send('box#A', notes(1, 13, 2));
  const others = [...'BCDEFGHI'].map((key) => `box#${key}`);
  for (const name of others) await send(name, notes(7));
  t.same(await Promise.all(others.map(seen)), Array(8).fill([7]));
  await system.restart('box').catch(() => {});
  await send('box#A', notes(3));
  t.has(system.health(), { actors: { from: { outgoing: 0 } }, families: { box: { waiting: 4 } } });
  broken.delete('note 13');
  broken.delete('onDone');
  t.same((await refOf('box#A').retry()).context.seen, [1, 13, 2, 3]);
  await system.restart('box');
  t.same([await seen('box#A'), await letters()], [[1, 13, 2, 3], []]);
  t.equal(system.health().families.box.waiting, 0);
});

test('links: the held messages of a member that finishes or goes are dead letters', async (t) => {
  const { system, broken, refOf, send, fail, seen, letters } = setUp(t);
  for (const name of ['box#A', 'box#B']) await fail(name);
  await send('box#A', [...notes(1), { type: 'end' }, ...notes(2)]);
  await send('box#B', notes(3, 4));
  broken.clear();
  await refOf('box#A').retry();
  await system.advance(1);
  await system.families.box.remove('B');
  const expected = [
    ['box#A', 2, 'FINISHED'],
    ['box#B', 3, 'NOT_FOUND'],
    ['box#B', 4, 'NOT_FOUND'],
  ];
  for (const { id, error } of await system.deadLetters.list()) {
    await t.rejects(system.deadLetters.retry(id), { code: error.code });
  }
  t.same([await letters(), await seen('box#A'), await seen('box#B')], [expected, [1], undefined]);
});

test('links: a retry creates the member of a full family, but no removed one', async (t) => {
  const { system, broken, send, seen, letters } = setUp(t, { membersMax: 1 });
  await send('box#A', notes(13));
  await system.advance(1);
  await send('box#B', notes(1));
  t.same(await letters(), [
    ['box#A', 13, 'STEP_FAILED'],
    ['box#B', 1, 'LIMIT'],
  ]);
  const [toA, toB] = await system.deadLetters.list();
  await t.rejects(system.deadLetters.retry(toB.id), { code: 'LIMIT' });
  broken.clear();
  await system.families.box.remove('A');
  await t.rejects(system.deadLetters.retry(toA.id), { code: 'NOT_FOUND' });
  await system.deadLetters.retry(toB.id);
  t.same(await seen('box#B'), [1]);
});
