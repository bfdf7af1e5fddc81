import { fileURLToPath } from 'node:url';
import { t as file, test } from 'tap';
import { ActorSystem } from '../../../src/runtime/system/actor-system.js';
import { noSuchUser, runWithThreads } from '../../fixtures/few-threads-user.js';

file.setTimeout(120_000);

const PROGRAM = fileURLToPath(new URL('../../fixtures/few-threads.js', import.meta.url));
const STORE = fileURLToPath(new URL('../../fixtures/few-threads-store.js', import.meta.url));

interface Outcome {
  readonly up: readonly string[];
  readonly refused: readonly string[];
  readonly again: string;
  readonly answers: readonly (readonly [string, number])[];
  readonly deaths: readonly string[];
  readonly errors: readonly (readonly [string, string])[];
}

test('host: an actor that gets no thread is refused, with the reason, and can be started later', {
  skip: noSuchUser,
}, (t) => {
  const { stdout, stderr, status } = runWithThreads(9, [PROGRAM, t.testdir()]);
  t.equal(status, 0, stderr);
  const { up, refused, again, answers, deaths, errors } = JSON.parse(stdout) as Outcome;
  t.ok(up.length > 1 && refused.length > 1, `${up.length} are up, ${refused.length} refused`);
  const reason = /its thread could not be started: EAGAIN; .*ulimit -u/;
  const isRight = errors.map(([code, message]) => code === 'ACTOR_FAILED' && reason.test(message));
  t.notOk(isRight.includes(false), JSON.stringify(errors[0]));
  t.same([...deaths].sort(), [...refused].sort(), 'none of the others has died');
  t.same(
    answers,
    [...up.slice(1).map((name) => [name, 1]), [again, 2]],
    'each actor runs once, and a refused one only after a second spawn',
  );
  t.end();
});

test('host: a group of which no replica gets a thread is refused, and its store goes on', {
  skip: noSuchUser,
}, (t) => {
  const { stdout, stderr, status } = runWithThreads(7, [STORE]);
  t.equal(status, 0, stderr);
  const { refusal, isLost, owners, nodes } = JSON.parse(stdout);
  t.match(refusal, /^ACTOR_FAILED actor 'g2n\d': its thread could not be started: EAGAIN/);
  t.same([isLost, owners], [false, [1, 1, 1, 1]]);
  t.equal(nodes.length, 6, 'the controller and the first group, as before');
  t.end();
});

test('host: a thread that dies before it has its actors is a failed start, with its reason', async (t) => {
  const system = await ActorSystem.start();
  t.teardown(() => system.close());
  const actor = { name: 'a', module: new URL('../../fixtures/unruly-actor.js', import.meta.url) };
  await t.rejects(system.spawn({ ...actor, limits: { maxOldGenerationSizeMb: 4 } }), {
    code: 'ACTOR_FAILED',
    message: /its thread could not be started: .*memory/,
  });
  await system.spawn(actor);
});
