import { test } from 'tap';
import { decodeAcquired, encodeAcquire } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LogClock } from '../../../actors/rsm/log-clock.js';
import { AWAY_MICROS_MAX, afterReading } from '../../../actors/rsm/log-time.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { later, TimeKeeper } from '../../../actors/rsm/time-keeper.js';
import {
  checkEntry,
  decodeAnswer,
  encodeClock,
  encodeCommand,
  encodeTime,
  stamp,
} from '../../../actors/rsm/wire.js';

const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
const DAY = 24 * HOUR;
/** Some day. */
const NOON = 1_800_000_000 * SECOND;

/** One replica of a log, which can be given the entries of others. */
class Replica {
  readonly state = new Replicated(new KvMachine(), new Sessions(DAY));
  readonly log: Uint8Array[];
  readonly keeper: TimeKeeper;
  readonly warnings: string[] = [];
  now = 0;

  /** Its clocks show 0 and `unixMicros`. */
  constructor(unixMicros: number, log: Uint8Array[] = []) {
    this.log = log;
    this.keeper = new TimeKeeper(this.state, { epochMicros: unixMicros }, later);
    this.follow();
  }

  pass(micros: number): this {
    this.now += micros;
    this.keeper.beginTurn(this.now);
    return this;
  }

  /** Applies what others have put into the log. */
  follow(): this {
    for (const entry of this.log.slice(this.state.lastApplied)) {
      this.state.apply(this.state.lastApplied + 1, entry, false);
    }
    this.keeper.settle({ log: (_, message) => this.warnings.push(message) });
    return this;
  }

  /** Leads, and puts the entry into the log. */
  propose(entry: Uint8Array = encodeTime()): Uint8Array | undefined {
    this.keeper.elected();
    const clock = this.keeper.entry();
    const timeMicros = this.keeper.stamp();
    for (const it of clock === undefined ? [entry] : [clock, entry]) {
      stamp(it, 0, timeMicros);
      this.log.push(it);
    }
    if (clock !== undefined) this.keeper.admitted(this.log.length - 1);
    const before = this.log.length - 1;
    for (const it of this.log.slice(this.state.lastApplied, before)) {
      this.state.apply(this.state.lastApplied + 1, it, false);
    }
    const answer = this.state.apply(before + 1, entry, true);
    this.follow();
    return answer;
  }

  /** Whether the lock was free. */
  lock(ttlMicros: number): boolean {
    const answer = this.propose(encodeCommand([encodeAcquire('job', 'me', ttlMicros)]));
    const decoded = decodeAnswer(answer as Uint8Array);
    if (decoded.status !== 'done') throw new Error(decoded.status);
    return decodeAcquired(decoded.results[0] as Uint8Array).isHeld;
  }
}

test('time: a store whose clock was hours ahead lets locks end in time when it is right again', (t) => {
  const ahead = new Replica(NOON + 2 * HOUR);
  ahead.propose();
  const right = new Replica(NOON + 60 * SECOND, ahead.log);
  t.ok(right.lock(SECOND));
  t.notOk(right.pass(SECOND / 2).lock(SECOND));
  t.ok(right.pass(SECOND / 2).lock(SECOND));
  t.equal(right.state.timeMicros + right.state.offsetMicros, NOON + 61 * SECOND, 'Unix time');
  t.match(right.warnings, [/set 119\.0 minutes back/]);
  t.end();
});

test('time: what passed while nobody served counts, if the clock can be believed', (t) => {
  const first = new Replica(NOON);
  t.ok(first.lock(HOUR));
  const soon = new Replica(NOON + HOUR / 2, [...first.log]);
  t.notOk(soon.lock(HOUR));
  t.equal(soon.state.offsetMicros, 0);
  t.ok(new Replica(NOON + HOUR, [...first.log]).lock(HOUR));
  const wrong = new Replica(NOON + 366 * DAY, [...first.log]);
  t.notOk(wrong.lock(HOUR), 'the year is wrong');
  t.equal(wrong.state.offsetMicros, 366 * DAY);
  t.end();
});

test('time: a leader whose clock is hours ahead changes no time to live, nor does the next', (t) => {
  const right = new Replica(NOON);
  const wrong = new Replica(NOON + 8 * HOUR, right.log);
  const pass = (micros: number): void => {
    for (const replica of [right, wrong]) replica.pass(micros);
  };
  right.propose();
  // It has heard the log for a while.
  for (let second = 0; second < 20; second += 5) {
    wrong.follow();
    pass(5 * SECOND);
    right.propose();
  }
  t.ok(right.lock(HOUR));
  wrong.follow();
  right.keeper.resigned();
  pass(HOUR / 2);
  t.notOk(wrong.lock(HOUR));
  t.equal(wrong.state.offsetMicros, 8 * HOUR, 'Unix time is what the leader has');
  wrong.keeper.resigned();
  right.follow();
  pass(HOUR / 2 - SECOND);
  t.notOk(right.lock(HOUR));
  t.equal(right.state.offsetMicros, 0);
  pass(SECOND);
  t.ok(right.lock(HOUR));
  t.end();
});

test('time: a clock that is set while it runs changes Unix time, and a sleep is time', (t) => {
  const replica = new Replica(NOON);
  t.ok(replica.lock(HOUR));
  replica.keeper.readClock({ epochMicros: NOON + 5 * HOUR, sleptMicros: 0 });
  t.ok(replica.keeper.wasSet);
  t.notOk(replica.lock(HOUR));
  t.notOk(replica.keeper.wasSet);
  t.equal(replica.state.offsetMicros, 5 * HOUR);
  replica.keeper.readClock({ epochMicros: NOON + 6 * HOUR, sleptMicros: HOUR });
  t.notOk(replica.keeper.wasSet, 'it slept for an hour');
  t.ok(replica.lock(HOUR));
  t.equal(replica.state.offsetMicros, 5 * HOUR);
  t.end();
});

test('time: a clock that is near is followed slowly, and the log never goes back', (t) => {
  const clock = new LogClock();
  clock.set(NOON, 0);
  t.equal(clock.at(100 * SECOND, NOON + 100.5 * SECOND), NOON + 100.1 * SECOND);
  t.equal(clock.at(100 * SECOND, NOON + 99.95 * SECOND), NOON + 99.95 * SECOND);
  t.equal(clock.at(100 * SECOND, NOON + 102 * SECOND), NOON + 100 * SECOND, 'it was set');
  t.end();
});

test('time: a follower is sure of it when the log has kept pace with its own clock', (t) => {
  const clock = new LogClock();
  // Old entries come faster than they were written.
  for (let at = 0; at < 100; at++) clock.hear(NOON + at * SECOND, at * 1000);
  t.notOk(clock.isSure);
  clock.hear(NOON + HOUR, 5 * SECOND);
  clock.hear(NOON + HOUR + 11 * SECOND, 16 * SECOND);
  t.ok(clock.isSure);
  clock.hear(NOON + HOUR, 30 * SECOND);
  t.equal(clock.at(30 * SECOND, 0), NOON + HOUR + 25 * SECOND, 'what comes late changes nothing');
  t.end();
});

test('time: a lock of a leader whose reckoning had fallen behind does not end early', (t) => {
  const first = new Replica(NOON);
  first.propose();
  const slow = new Replica(NOON, first.log);
  const pass = (seconds: number): void => {
    for (const it of [first, slow]) it.pass(seconds * SECOND);
  };
  // Each entry is applied later than the one before, as on a machine that is too busy.
  for (const lateSeconds of [0, 0.75, 1.5]) {
    pass(11);
    first.propose();
    pass(lateSeconds);
    slow.follow();
  }
  first.keeper.resigned();
  pass(0.5);
  t.ok(slow.lock(3 * SECOND));
  const { timeMicros } = first.follow().state;
  pass(2);
  first.propose();
  t.equal(first.state.timeMicros - timeMicros, 2 * SECOND);
  t.end();
});

test('time: a new leader whose clock is far off says so unasked, and time goes on', (t) => {
  const first = new Replica(NOON);
  first.propose();
  t.notOk(new Replica(NOON + HOUR, first.log).keeper.wasSet, 'an hour may have passed');
  const next = new Replica(NOON - HOUR, first.log);
  t.ok(next.keeper.wasSet);
  next.propose();
  t.equal(next.pass(5 * SECOND).keeper.now(), NOON + 5 * SECOND);
  t.end();
});

test('time: only a leader says what a clock shows', (t) => {
  t.throws(() => checkEntry(encodeClock(NOON, 0)), /entry of kind 3/);
  const inner = new Replicated(new KvMachine(), new Sessions(DAY));
  t.throws(() => inner.apply(1, encodeClock(NOON, 0), false, NOON), /another log/);
  t.end();
});

test('time: snapshots of a log whose time is Unix time are as they always were', (t) => {
  const state = new Replicated(new KvMachine(), new Sessions(DAY));
  state.readClock(NOON, AWAY_MICROS_MAX);
  t.equal((state.snapshot() as Uint8Array)[0], 1);
  state.readClock(NOON - HOUR, AWAY_MICROS_MAX);
  const copy = new Replicated(new KvMachine(), new Sessions(DAY));
  copy.restore(1, state.snapshot() as Uint8Array);
  t.same([copy.timeMicros, copy.offsetMicros], [NOON, -HOUR]);
  t.same(afterReading(copy, NOON - HOUR + 300, 0), { timeMicros: NOON, offsetMicros: -HOUR });
  t.end();
});
