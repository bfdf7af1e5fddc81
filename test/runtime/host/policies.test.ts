import { test } from 'tap';
import { describeFailure, failureError } from '../../../src/runtime/host/failure.js';
import { Registrar } from '../../../src/runtime/host/registrar.js';
import { Supervisor } from '../../../src/runtime/host/supervision.js';
import { Directory, NOWHERE } from '../../../src/runtime/router/thread-directory.js';
import { ConclaveError } from '../../../src/runtime/support/errors.js';

test('directory: every thread sees the names, locations and incarnations that the main thread writes', (t) => {
  const main = new Registrar({ capacity: 4 });
  const thread = new Directory(main.buffer);
  t.equal(thread.idOf('a'), undefined);
  const a = main.register('a');
  const long = main.register('ä'.repeat(56));
  t.equal(main.register('a'), a, 'a name has one id');
  t.equal(thread.idOf('a'), a);
  t.equal(thread.nameOf(long), 'ä'.repeat(56));
  t.equal(thread.threadOf(a), NOWHERE);
  main.place(a, 7, 3);
  t.same([thread.threadOf(a), thread.incarnationOf(a)], [7, 3]);
  t.same(thread.names(), ['a', 'ä'.repeat(56)]);
  t.equal(thread.nameOf(2), undefined);
  for (const name of ['', 'ä'.repeat(57)]) t.throws(() => main.register(name), RangeError);
  for (const capacity of [0, 1.5, 4097]) t.throws(() => new Registrar({ capacity }), RangeError);
  for (let i = main.size; i < 4; i++) main.claim(`n${i}`);
  const full = { code: 'NAMES_EXHAUSTED' };
  t.throws(() => main.register('one more'), full, 'spoken of or borne, a name keeps its id');
  t.equal(thread.size, 4);
  t.end();
});

test('directory: a full table reuses the oldest freed slot under a new id', (t) => {
  const added: string[] = [];
  const forgotten: string[] = [];
  const main = new Registrar({
    capacity: 3,
    onAdded: (name) => added.push(name),
    onForgotten: (name) => forgotten.push(name),
  });
  const thread = new Directory(main.buffer);
  const [a, b, c] = main.claimAll(['a', 'b', 'c']) as [number, number, number];
  main.place(b, 5, 9);
  t.same(thread.names(), ['a', 'b', 'c']);
  main.release(b);
  main.release(a);
  t.equal(main.register('b'), b, 'a removed name keeps its id while the table has space');
  t.equal(thread.threadOf(b), NOWHERE);
  const d = main.claim('d');
  t.notOk([a, b, c].includes(d), 'no id comes twice');
  t.same(forgotten, ['b']);
  t.same([thread.idOf('b'), thread.nameOf(b), thread.isCurrent(b)], [undefined, undefined, false]);
  t.equal(thread.threadOf(b), NOWHERE);
  main.place(d, 7, 1);
  t.same([thread.idOf('d'), thread.nameOf(d), thread.threadOf(d)], [d, 'd', 7]);
  t.equal(thread.threadOf(b), NOWHERE, 'messages for the old name do not reach the new one');
  t.same(thread.names(), ['a', 'd', 'c']);
  t.same(added, ['a', 'b', 'c', 'd']);

  t.throws(() => main.claimAll(['e', 'f']), { code: 'NAMES_EXHAUSTED' });
  t.same(thread.idOf('e') !== undefined, true);
  const again = main.claim('b');
  t.equal(forgotten.at(-1), 'e', 'a failed claim of several names frees all of them');
  t.equal(main.incarnationOf(again), 9, 'an evicted name keeps its incarnation count');
  main.release(again);
  for (let n = 0; n < 20_000; n++) main.release(main.claim(`client-${n}`));
  t.equal(main.incarnationOf(main.claim('b')), 9, 'also when it is not remembered any more');
  t.equal(thread.idOf('c'), c);
  t.end();
});

test('supervision: the backoff doubles within the window until it gives up, and old crashes expire', (t) => {
  const supervisor = new Supervisor({ restartsMax: 3, windowMs: 1_000, backoffMs: 10 });
  t.same(
    [0, 1, 2, 3].map((at) => supervisor.onDeath(at)),
    [10, 20, 40, undefined],
  );
  t.equal(supervisor.onDeath(5_000), 10);
  const never = new Supervisor({ restart: 'never' });
  t.equal(never.onDeath(0), undefined);
  const patient = new Supervisor({ restartsMax: 5_000, windowMs: 60_000 });
  let pause: number | undefined;
  for (let death = 0; death < 2_000; death++) pause = patient.onDeath(death);
  t.equal(pause, 60_000, 'a pause is never longer than the window');
  t.end();
});

test('supervision: a full disk is retried indefinitely, and a corrupt one is not retried', (t) => {
  const supervisor = new Supervisor({ restartsMax: 3, windowMs: 60_000, backoffMs: 1_000 });
  const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  const death = new ConclaveError('STORAGE', 'the log failed to write', { cause: full });
  const pauses = Array.from({ length: 100 }, (_, at) => supervisor.onDeath(at * 5_000, death));
  t.same(pauses.slice(0, 4), [1_000, 2_000, 4_000, 5_000]);
  t.same(new Set(pauses.slice(4)), new Set([5_000]));
  t.equal(supervisor.onDeath(500_000), 1_000, 'these deaths do not count against others');
  t.equal(supervisor.onDeath(600_000, death), 1_000, 'and are forgotten as those are');
  const damaged = new ConclaveError('DATA_CORRUPT', 'a file is damaged');
  t.equal(supervisor.onDeath(700_000, damaged), undefined);
  t.end();
});

test('failure: an error keeps its name, code, stack and causes on its way between threads', (t) => {
  const cause = new ConclaveError('DATA_CORRUPT', 'a file is damaged', { cause: 'a bit' });
  const error = new RangeError('cannot boot', { cause });
  const arrived = failureError(structuredClone(describeFailure(error)));
  t.match(arrived, { name: 'RangeError', message: 'cannot boot', stack: error.stack });
  t.ok(arrived.cause instanceof ConclaveError);
  t.match(arrived.cause, { code: 'DATA_CORRUPT', cause: { message: 'a bit' } });
  t.match(failureError(describeFailure(() => 1)), { message: '() => 1' });
  const foreign = Object.assign(new Error('no file'), { code: 'ENOENT' });
  t.notOk(failureError(describeFailure(foreign)) instanceof ConclaveError);
  t.match(failureError(structuredClone(describeFailure(foreign))), { code: 'ENOENT' });
  const endless = new Error('a');
  endless.cause = endless;
  t.equal(failureError(describeFailure(endless)).message, 'a', 'a cycle of causes ends');
  t.end();
});
