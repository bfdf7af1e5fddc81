/** The search and `testSystem` treat the attempts and the options of a promise as threads do. */
import { test } from 'tap';
import { defineSystem } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { chain, explored, storyFound } from './exhaustive/explored.js';
import { explained, NONE, search, x } from './runs.js';

const fail = (): never => {
  throw new TypeError('a mistake');
};

function mailWith(deliver: object, more = {}) {
  const machine = x.setup({ actors: { deliver: x.fromPromise(async () => {}) } }).createMachine(
    chain({
      sending: { invoke: { src: 'deliver', onDone: 'sent', onError: 'failed' }, ...more },
      sent: {},
      failed: {},
      stuck: {},
    }),
  );
  return { mail: { machine, persist: true, retries: { deliver } } };
}

const SLOW_MAIL = {
  actors: mailWith({ maxAttempts: 1, timeoutMs: 800 }, { after: { 1000: 'stuck' } }),
  stubs: { deliver: () => {} },
  faults: { ...NONE, delay: true },
  invariant: ({ mail }: Record<string, { value: string }>) => mail?.value !== 'stuck' || 'stuck',
};

test("search: an attempt's timeout can start late, so a longer timer can fire first", async (t) => {
  t.equal(explored(SLOW_MAIL).failure, 'invariant: stuck');
  t.match(storyFound(SLOW_MAIL), /FAULT: mail starts an attempt late/);
  t.match(explained(SLOW_MAIL)[0]?.text, /FAULT: mail waits long for its turn to run deliver/);
  const invariant = (actors: never) => Date.now() > 0 && SLOW_MAIL.invariant(actors);
  t.equal(explored({ ...SLOW_MAIL, invariant }).failure, 'invariant: stuck', 'with deadlines');
});

test('search: without the fault delay, no attempt starts late', async (t) => {
  const timely = { ...SLOW_MAIL, faults: NONE };
  t.has(explored(timely), { verdict: 'finished', failure: undefined });
  t.same(search(timely, { seeds: 50 }).failures, []);
});

const THROWING_OPTIONS: [problem: RegExp, options: object][] = [
  [/retries.deliver.isRetryable threw.*: a mistake/, { isRetryable: fail }],
  [/retries.deliver.backoff failed.*: a mistake/, { backoff: fail }],
  [/retries.deliver.backoff failed.*not -1/, { backoff: () => -1 }],
];

test('an exception of an option fails the seeds, the exhaustive search and testSystem', async (t) => {
  for (const [problem, options] of THROWING_OPTIONS) {
    const deliver = (): never => {
      throw new Error('connection reset');
    };
    const system = { actors: mailWith(options), stubs: { deliver } };
    t.match(search(system).failures, [problem]);
    t.match(explored(system).failure, problem);
    await t.rejects(testSystem(defineSystem(system)).advance(1), { code: 'APP', message: problem });
  }
});

test("an exception of a stub's cleanup fails the seeds and testSystem", async (t) => {
  const states = { open: { invoke: { src: 'listen' }, after: { 10: 'closed' } }, closed: {} };
  const actors = { listen: x.fromCallback(() => {}) };
  const machine = x.setup({ actors }).createMachine(chain(states));
  const system = { actors: { feed: { machine } }, stubs: { listen: () => fail } };
  const problem = /the cleanup of '.*' threw.*: a mistake/;
  t.match(search(system).failures, [problem]);
  await t.rejects(testSystem(defineSystem(system)).advance(10), { code: 'APP', message: problem });
});
