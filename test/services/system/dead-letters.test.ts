/** The filters and pages of dead letters, in `testSystem`. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { type Test, test } from 'tap';
import { defineSystem, member, peer } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { x } from './test-family.js';

/** Each note goes to a member that does not exist, and so becomes a dead letter. */
const from = x.createMachine({
  on: {
    notes: {
      actions: x.enqueueActions(({ event, enqueue }: any) => {
        for (const [n, to] of event.to.entries()) enqueue.sendTo(peer(to), { type: 'note', n });
      }),
    },
  },
});
/** A note that is handled causes a new letter for the same family. */
const box = x.createMachine({
  context: { seen: [] },
  on: {
    note: {
      actions: [
        x.assign({ seen: ({ context, event }: any) => [...context.seen, event.n] }),
        x.sendTo(member('box', 'absent', { create: false }), { type: 'note', n: -1 }),
      ],
    },
  },
});
const RECEIVERS = ['box#A', 'box#B', 'box#AB', 'box#C', 'boxes#A'];

async function setUp(t: Test, count: number) {
  const families = { box: { machine: box, persist: true }, boxes: { machine: box, persist: true } };
  const actors = { from: { machine: from, persist: true } };
  const system: any = testSystem(defineSystem({ actors, families }));
  t.capture(console, 'error');
  const to = Array.from({ length: count }, (_, n) => RECEIVERS[n % RECEIVERS.length]);
  await system.actors.from.send({ type: 'notes', to });
  return { system, letters: system.deadLetters };
}
const idsOf = (letters: any[]) => letters.map(({ id }) => id);

test('dead letters: the pages of a receiver have each of its letters once, in order', async (t) => {
  const { system, letters } = await setUp(t, 35);
  await system.advance(5);
  await system.actors.from.send({ type: 'notes', to: RECEIVERS });
  const all = await letters.list();
  const SELECTIONS = [
    [undefined, /./, 40],
    ['box', /^box#/, 32],
    ['box#A', /^box#A$/, 8],
    ['bo', /^$/, 0],
  ] as const;
  for (const isDown of [false, true]) {
    if (isDown) await system.kill('box');
    for (const [receiver, pattern, count] of SELECTIONS) {
      const pages: any[][] = [];
      do pages.push(await letters.list({ receiver, limit: 3, cursor: pages.at(-1)?.[2].cursor }));
      while (pages.at(-1)?.length === 3);
      t.same(idsOf(pages.flat()), idsOf(all.filter((it: any) => pattern.test(it.receiver))));
      t.equal(pages.flat().length, count, `${receiver}, down: ${isDown}`);
    }
  }
});

test('dead letters: a cursor outlasts its letter, and reaches later ones', async (t) => {
  const { system, letters } = await setUp(t, 15);
  const filter = { receiver: 'box#A' };
  const [{ id, cursor }] = await letters.list({ ...filter, limit: 1 });
  await letters.discard(id);
  await system.actors.from.send({ type: 'notes', to: ['box#B', 'box#A'] });
  for (const more of [{ cursor }, {}]) {
    t.same(
      (await letters.list({ ...filter, ...more })).map((it: any) => it.event.n),
      [5, 10, 1],
    );
  }
});

test('dead letters: a retry takes the letters of its call, and reports those that stay', async (t) => {
  const { system, letters } = await setUp(t, 350);
  for (const key of ['A', 'B', 'C']) await system.families.box.get(key).create();
  const staying = await letters.list({ receiver: 'box#AB' });
  const { succeeded, failed } = await letters.retry({ receiver: 'box' });
  t.same([succeeded, idsOf(failed)], [210, idsOf(staying)]);
  t.equal(failed[0].error.code, 'NOT_FOUND');
  const { context } = await system.families.box.get('A').getSnapshot();
  t.same(
    context.seen,
    Array.from({ length: 70 }, (_, at) => 5 * at),
  );
  t.same(await letters.discard({ receiver: 'box#absent' }), { succeeded: 210, failed: [] });
  t.has(await letters.discard({ receiver: 'boxes', limit: 30 }), { succeeded: 30 });
  await system.restart('box');
  t.has(await letters.discard({ limit: Infinity }), { succeeded: 110 });
  t.same(await letters.list(), []);
});

test('dead letters: a filter that might select too much is refused', async (t) => {
  const { letters } = await setUp(t, 5);
  const MISTAKES = [
    [undefined, /needs the id of a letter, or a filter/],
    [{}, /needs the id of a letter, or a filter/],
    [[], /needs the id of a letter, or a filter/],
    [{ receiver: undefined }, /'receiver' .* is undefined/],
    [{ receiver: 'box', cursor: undefined }, /'cursor' .* is undefined/],
    [{ receiver: null }, /receiver must be a string/],
    [{ reciever: 'box' }, /did you mean 'receiver'/],
    [{ timeoutMs: 1 }, /has no option 'timeoutMs'/],
    [{ limit: -1 }, /whole number/],
    [{ limit: null }, /whole number/],
    [{ cursor: '' }, /cursor is not valid/],
  ] as const;
  for (const [filter, message] of MISTAKES) {
    await t.rejects(letters.retry(filter), { code: 'USAGE', message });
    await t.rejects(letters.discard(filter), { code: 'USAGE', message });
  }
  t.equal((await letters.list()).length, 5);
});
