import { test } from 'tap';
import { describeFailure, failureError } from '../../../src/runtime/host/failure.js';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import { BOUNDS, HISTOGRAM_LENGTH, SUM } from '../../../src/store/telemetry/buckets.js';
import { BATCHES_MAX, CommitTimer } from '../../../src/store/telemetry/commit-timer.js';
import { describeForLog, type LogEvent } from '../../../src/store/telemetry/events.js';
import {
  BURST,
  formatRecord,
  KINDS_MAX,
  Log,
  type LogRecord,
} from '../../../src/store/telemetry/log.js';

function openLog() {
  const records: LogRecord[] = [];
  const timer = { fire: (): void => {} };
  const after = (_: number, fire: () => void) => Object.assign(timer, { fire });
  const loop = { unixMs: () => 0, after, cancel: () => {} } as never;
  const log = new Log('info', (record) => records.push(record), loop);
  const add = (message: string, rest: Partial<LogEvent> = {}): void => {
    log.add({ event: 'notice', level: 'warn', source: 'n1', message, ...rest });
  };
  return { records, add, endWindow: () => timer.fire() };
}

test('log: repeats are limited, counted, and do not hide other events', (t) => {
  const { records, add, endWindow } = openLog();
  for (let n = 1; n <= 100; n++) add(`an fsync took ${n} ms`);
  add('another problem');
  add('a detail', { level: 'debug' });
  t.equal(records.length, BURST + 1);
  endWindow();
  t.match(records.at(-1), { message: 'an fsync took 100 ms', suppressed: 99 - BURST });
  t.match(formatRecord(records.at(-1) as LogRecord, 'text'), /\(89 similar lines suppressed\)$/);
  add('an fsync took 5 ms');
  t.match(records.at(-1), { message: 'an fsync took 5 ms' }, 'the next window logs it again');
  records.length = 0;
  for (let shard = 0; shard < 64; shard++) add(`shard ${shard} moved`, { fields: { shard } });
  t.equal(records.length, 64, 'each shard has its line');
  t.end();
});

test('log: a flood of different messages is bounded, and still counted', (t) => {
  const { records, add, endWindow } = openLog();
  const count = 2 * KINDS_MAX;
  for (let n = 0; n < count; n++) add('refused', { source: `peer ${n}` });
  endWindow();
  t.equal(records.length, KINDS_MAX + BURST + 1);
  t.equal(records.length + (records.at(-1)?.suppressed ?? 0), count);
  t.end();
});

test('log: no text can forge a line or control the terminal', (t) => {
  const { records, add } = openLog();
  const text = 'a\n2026 ERROR b\r\u001b[2J\u009b2J\u0085\u2028\u202e\u007f"}';
  add(text, { source: text, fields: { server: text } });
  const record = records[0] as LogRecord;
  t.match(formatRecord(record, 'text'), /^1970-01-01T00:00:00\.000Z WARN {2}\[notice\] [ -~]+$/);
  t.match(formatRecord(record, 'json'), /^[ -~]+$/);
  t.same(JSON.parse(formatRecord(record, 'json')), record);
  t.end();
});

test('log: an exception is described without the data that it quotes', (t) => {
  const cause = new SyntaxError('"SECRET\n    at SECRET:1:1\n" is not valid JSON');
  const wrapped = (['ACTOR_FAILED', 'APP'] as const).map((code) => {
    return new ConclaveError(code, `actor 'n1': ${cause.message}`, { cause });
  });
  for (const error of [cause, ...wrapped]) {
    t.match(describeForLog(error), /^(actor 'n1': )?SyntaxError at .*log\.test\.[jt]s:\d+/);
  }
  for (const error of ['SECRET', new ConclaveError('APP', 'SECRET')]) {
    t.notMatch(describeForLog(error), 'SECRET');
  }
  const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  t.equal(describeForLog(full), full.message);
  const outer = describeForLog(new Error('SECRET', { cause: full }));
  t.match(outer, /^Error at .*, called by .*; caused by no space left on device$/);
  t.match(describeForLog(new RangeError('Invalid string length')), /: Invalid string length at /);
  for (const code of ['EXPIRED', 'TIMEOUT', 'ERR_ASSERTION']) {
    const own = failureError(describeFailure(Object.assign(new Error('SECRET'), { code })));
    t.match(describeForLog(own), /^Error (\[ERR_ASSERTION\] )?at .*log\.test/, `a user's ${code}`);
  }
  t.end();
});

test('commit latency: each entry is measured once, from its own append', (t) => {
  const histogram = new Float64Array(HISTOGRAM_LENGTH);
  const count = () => histogram.subarray(0, SUM).reduce((sum, it) => sum + it, 0);
  const timer = new CommitTimer(histogram);
  timer.reset(10);
  timer.turn(13, 8, 0, 100);
  timer.turn(14, 12, 1_000, 2_000);
  timer.turn(14, 14, 20_000, 21_000);
  t.same([histogram[BOUNDS.indexOf(0.0025)], histogram[BOUNDS.indexOf(0.025)], count()], [2, 2, 4]);
  t.equal(Math.round(1000 * (histogram[SUM] as number)), 2 * 2 + 21 + 20);
  const last = 14 + 2 * BATCHES_MAX;
  for (let index = 15; index <= last; index++) timer.turn(index, 14, 0, 0);
  timer.turn(last, last, 0, 0);
  t.equal(count(), last - 10, 'also when more batches are pending than the timer keeps');
  t.end();
});
