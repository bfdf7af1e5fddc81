/** On real threads and with default options, a payment is not repeated without need. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Test, test } from 'tap';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

/** Each payment appends to the file in its event, and answers once the file `answer` exists. */
const shopWith = (handlers: string) => `import { appendFileSync, existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
const charge = fromPromise(({ input, signal }) => {
  appendFileSync(input.file, 'x');
  if (input.outcome === 'throws') throw new Error('no API key');
  return respond(input, signal);
});
async function respond({ file, outcome, parent }, signal) {
  if (outcome === 'stray') void Promise.reject(new Error('the log server is down'));
  while (!existsSync(dirname(file) + '/answer')) await sleep(2, undefined, { signal });
  if (outcome === 'rejects') throw new Error('504');
  parent.send({ type: 'receipt' });
  return { id: 7 };
}
const machine = createMachine({
  id: 'order',
  initial: 'open',
  states: {
    open: { on: { pay: 'paying' } },
    paying: { invoke: { src: 'charge', input: ({ event, self }) => ({ ...event, parent: self }), ${handlers} }, on: { receipt: { actions: assign({ hasReceipt: true }) } } },
    paid: {},
  },
}, { actors: { charge } });
export default defineSystem({
  actors: { single: { machine, persist: true } },
  families: { order: { machine, persist: true } },
});`;
const MODULES = {
  broken: shopWith('onDone: { actions: ({ event }) => event.output.body.id }'),
  fixed: shopWith("onDone: { target: 'paid', actions: assign(({ event }) => event.output) }"),
};

function shopOf(t: Test) {
  const folder = t.testdir();
  const files = ['single', 'member'].map((it) => join(folder, it));
  const refsOf = (system: any) => [system.actors.single, system.families.order.get('A')];
  const charges = () => files.map((it) => (existsSync(it) ? readFileSync(it).length : 0));
  return {
    start: starterOf(t, MODULES),
    charges,
    answer: () => writeFileSync(join(folder, 'answer'), ''),
    pay: async (system: any, outcome?: string) => {
      for (const [at, ref] of refsOf(system).entries()) {
        await ref.send({ type: 'pay', file: files[at], outcome }, FOREVER);
      }
      await until(() => charges().every((it) => it > 0));
    },
    /** Resolves with each actor's payment id, or the code of its failure. */
    ends: (system: any) => {
      const ends = refsOf(system).map((ref) => ref.waitFor((it: any) => it.matches('paid')));
      return Promise.all(
        ends.map((end) =>
          end.then(
            ({ context }: any) => context.hasReceipt && context.id,
            (it: any) => it.code,
          ),
        ),
      );
    },
  };
}

const FAILED = ['ACTOR_FAILED', 'ACTOR_FAILED'];

test('a bug in onDone fails the actor at each start, until a deploy repairs it', async (t) => {
  const { start, pay, answer, ends, charges } = shopOf(t);
  answer();
  const first = await start('broken');
  await pay(first);
  t.same(await ends(first), FAILED);
  t.has(await first.actors.single.inspect(FOREVER), {
    invokes: [{ outcome: { output: { id: 7 } } }],
  });
  await first.close();
  const second = await start('broken', { shareThreads: true });
  t.same(await ends(second), FAILED);
  await second.restart('single');
  await t.rejects(second.families.order.get('A').retry(FOREVER), { code: 'ACTOR_FAILED' });
  t.same(await ends(second), FAILED);
  await second.close();
  t.same(
    [await ends(await start('fixed')), charges()],
    [
      [7, 7],
      [1, 1],
    ],
  );
});

test('only retry, or the restart of a named actor, repeats an unhandled rejection', async (t) => {
  const { start, pay, answer, ends, charges } = shopOf(t);
  answer();
  const first = await start('fixed');
  await pay(first, 'rejects');
  t.same(await ends(first), FAILED);
  await first.close();
  const second = await start('fixed');
  await second.restart('order');
  t.same([await ends(second), charges()], [FAILED, [1, 1]]);
  await second.restart('single');
  await second.families.order.get('A').retry(FOREVER);
  t.same([await ends(second), charges()], [FAILED, [2, 2]]);
});

test('a promise whose function throws at once also runs once', async (t) => {
  const { start, pay, ends, charges } = shopOf(t);
  const system = await start('fixed');
  await pay(system, 'throws');
  t.same([await ends(system), charges()], [FAILED, [1, 1]]);
});

test('close lets a payment finish, and an unhandled rejection restarts nothing', async (t) => {
  const { start, pay, answer, ends, charges } = shopOf(t);
  const first = await start('fixed');
  await pay(first, 'stray');
  await until(() => first.logs().length === 2);
  t.match(first.logs(), Array(2).fill(/unhandled rejection.*the log server is down/));
  await first.close({ finishPromises: false });
  t.same([charges(), first.logs().length], [[1, 1], 2]);

  const second = await start('fixed');
  await until(() => charges().every((it) => it === 2));
  const closed = second.close();
  // Without a running promise, `close` would stop the actors after 2 s.
  const laterMs = Date.now() + 2200;
  await until(() => Date.now() > laterMs);
  answer();
  await closed;
  t.same(
    [await ends(await start('fixed')), charges()],
    [
      [7, 7],
      [2, 2],
    ],
  );
});
