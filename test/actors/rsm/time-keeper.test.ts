import { test } from 'tap';
import { decodeAcquired, encodeAcquire } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { AWAY_MICROS_MAX } from '../../../actors/rsm/log-time.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { TimeKeeper } from '../../../actors/rsm/time-keeper.js';
import {
  checkEntry,
  decodeAnswer,
  encodeCommand,
  encodeTime,
  encodeWallRelation,
  stamp,
} from '../../../actors/rsm/wire.js';
import { encodeClock } from '../encoders.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
const DAY = 24 * HOUR;
const NOON = 1_800_000_000 * SECOND;
const NO_MAJORITY = Number.POSITIVE_INFINITY;

/** A log, and the true time. */
class World {
  readonly log: Uint8Array[] = [];
  now = NOON;

  pass(micros: number): void {
    this.now += micros;
  }

  /** Starts a replica, which applies the log. Its wall clock is `aheadMicros` ahead. */
  start(aheadMicros = 0, errorMicros = 0): Replica {
    return new Replica(this, { aheadMicros, errorMicros }).follow();
  }
}

class Replica {
  readonly state = new Replicated(new KvMachine(), new Sessions(DAY));
  readonly warnings: string[] = [];
  readonly clock: { aheadMicros: number; errorMicros: number };
  readonly #keeper = new TimeKeeper(this.state, { epochMicros: 0 });
  readonly #world: World;
  readonly #startedAt: number;

  constructor(world: World, clock: Replica['clock']) {
    this.#world = world;
    this.#startedAt = world.now;
    this.clock = clock;
  }

  /** How far the store's Unix time was behind true time at the last entry. */
  get behindMicros(): number {
    return this.#world.now - this.state.timeMicros - this.state.offsetMicros;
  }

  follow(): this {
    this.#beginTurn();
    for (const entry of this.#world.log.slice(this.state.lastApplied)) this.#apply(entry);
    return this;
  }

  /** Proposes entries that never commit, and steps down. */
  loseProposals(count: number): this {
    this.#beginTurn();
    for (let left = count; left > 0; left--) this.#keeper.prepare({ log: () => {} });
    this.#keeper.resigned();
    return this;
  }

  lead(): this {
    this.#keeper.elected();
    this.follow();
    this.#keeper.caughtUp();
    return this;
  }

  write(entry: Uint8Array = encodeTime()): Uint8Array | undefined {
    this.#beginTurn();
    const first = this.#keeper.prepare({ log: (_, message) => this.warnings.push(message) });
    let answer: Uint8Array | undefined;
    for (const it of first === undefined ? [entry] : [first, entry]) {
      stamp(it, 0, this.#keeper.now());
      this.#world.log.push(it);
      answer = this.#apply(it);
    }
    if (first !== undefined) this.#keeper.admitted(this.state.lastApplied - 1);
    this.#keeper.settle();
    return answer;
  }

  /** Whether the lock was free. */
  lock(ttlMicros: number): boolean {
    const answer = this.write(encodeCommand([encodeAcquire('job', 'me', ttlMicros)]));
    const decoded = decodeAnswer(answer as Uint8Array);
    if (decoded.status !== 'done') throw new Error(decoded.status);
    return decodeAcquired(decoded.results[0] as Uint8Array).isHeld;
  }

  /** Polls the lock, and returns how long after `dueAt` it was free. */
  lateness(dueAt: number, stepMicros = MILLI): number {
    while (!this.lock(SECOND)) this.#world.pass(stepMicros);
    return this.#world.now - dueAt;
  }

  #beginTurn(): void {
    const { aheadMicros, errorMicros } = this.clock;
    const epochMicros = this.#startedAt + aheadMicros;
    const own = this.#world.now - this.#startedAt;
    this.#keeper.beginTurn(own, { epochMicros, errorMicros });
  }

  #apply(entry: Uint8Array): Uint8Array | undefined {
    this.#keeper.applied();
    return this.state.apply(this.state.lastApplied + 1, entry, true);
  }
}

const isWithin = (value: number, low: number, high: number) => low <= value && value <= high;

test('time: downtime counts when the clocks agree, and leaves Unix time as it is', (t) => {
  const world = new World();
  t.ok(world.start().lead().lock(HOUR));
  world.pass(HOUR - 50 * MILLI);
  const next = world.start().lead();
  t.ok(isWithin(next.lateness(NOON + HOUR), 0, 10 * MILLI));
  t.same([next.state.offsetMicros, next.warnings], [0, []]);
  t.end();
});

test('time: a restarted leader does not skip the lag of the leader before it', (t) => {
  const world = new World();
  const [first, slow] = [world.start().lead(), world.start(0, 400 * MILLI)];
  first.write();
  world.pass(700 * MILLI);
  t.ok(slow.lead().lock(SECOND));
  t.ok(slow.behindMicros > 400 * MILLI, 'the second leader applied late');
  const dueAt = world.now + SECOND;
  t.ok(isWithin(world.start().lead().lateness(dueAt), -MILLI, 10 * MILLI));
  t.end();
});

test('time: clocks that agree but differ do not shorten a lock', (t) => {
  const world = new World();
  const skew = 450 * MILLI;
  t.ok(
    world
      .start(-skew, skew)
      .lead()
      .lock(10 * SECOND),
  );
  world.pass(9 * SECOND);
  const next = world.start(skew, skew).lead();
  t.ok(isWithin(next.lateness(NOON + 10 * SECOND), 0, 10 * MILLI));
  t.end();
});

test('time: without a majority of clocks, downtime does not count and the leader warns', (t) => {
  const world = new World();
  t.ok(world.start().lead().lock(HOUR));
  world.pass(10 * SECOND);
  const wrong = world.start(8 * HOUR, NO_MAJORITY).lead();
  t.notOk(wrong.lock(HOUR));
  t.equal(wrong.state.offsetMicros, 0, 'Unix time does not follow the lone clock');
  t.match(wrong.warnings, [/no majority .* 8\.0 hours of downtime is not counted/]);
  world.pass(HOUR - 10 * SECOND);
  wrong.write();
  const right = world.start().lead();
  t.equal(right.lateness(NOON + HOUR, SECOND), 10 * SECOND);
  t.equal(right.behindMicros, 0);
  t.end();
});

test('time: downtime counts if the majority appears before the first write', (t) => {
  const world = new World();
  t.ok(world.start().lead().lock(HOUR));
  world.pass(2 * HOUR);
  const next = world.start(0, NO_MAJORITY).lead();
  next.clock.errorMicros = 0;
  t.ok(next.lock(HOUR));
  t.end();
});

test('time: a clock that is set back, or to a wrong year, changes only Unix time', (t) => {
  for (const aheadMicros of [-2 * HOUR, AWAY_MICROS_MAX + DAY]) {
    const world = new World();
    t.ok(
      world
        .start()
        .lead()
        .lock(10 * SECOND),
    );
    const next = world.start(aheadMicros).lead();
    t.equal(next.lateness(NOON + 10 * SECOND, SECOND), 0);
    t.equal(next.state.offsetMicros, aheadMicros);
    t.match(next.warnings, [/^the clock of this machine was set/]);
  }
  t.end();
});

test('time: a clock that is stepped forward during a failover is not downtime', (t) => {
  for (const stepMicros of [500 * MILLI, 5 * HOUR]) {
    const world = new World();
    t.ok(world.start().lead().lock(SECOND));
    const next = world.start();
    next.clock.aheadMicros = stepMicros;
    t.equal(next.lead().lateness(NOON + SECOND), 0);
  }
  t.end();
});

test('time: clocks that are stepped one after another during a failover are not downtime', (t) => {
  const world = new World();
  t.ok(world.start().lead().lock(SECOND));
  const next = world.start();
  // While only some clocks are stepped, the agreed range includes the old and the new time.
  Object.assign(next.clock, { aheadMicros: 250 * MILLI, errorMicros: 250 * MILLI });
  next.follow();
  Object.assign(next.clock, { aheadMicros: 500 * MILLI, errorMicros: 0 });
  t.equal(next.lead().lateness(NOON + SECOND), 0);
  t.end();
});

test('time: a step is not downtime if the entry that records it is lost', (t) => {
  for (const stepMicros of [500 * MILLI, HOUR]) {
    for (const proposals of [1, 2]) {
      const leader = new World().start().lead();
      t.ok(leader.lock(SECOND));
      leader.clock.aheadMicros = stepMicros;
      leader.loseProposals(proposals);
      t.equal(leader.lead().lateness(NOON + SECOND), 0);
    }
  }
  t.end();
});

test('time: a leader catches up with the wall clock by at most 0.05%', (t) => {
  const world = new World();
  const leader = world.start().lead();
  leader.write();
  leader.clock.aheadMicros = 500 * MILLI;
  world.pass(100 * SECOND);
  leader.write();
  t.equal(leader.behindMicros, -50 * MILLI);
  world.pass(HOUR);
  leader.write();
  t.same([leader.behindMicros, leader.state.offsetMicros], [-500 * MILLI, 0]);
  t.end();
});

test('time: only a leader can write clock entries', (t) => {
  const relation = encodeWallRelation({ offsetMicros: 0, lagMicros: 0 });
  for (const entry of [encodeClock(NOON, 0), relation]) {
    t.throws(() => checkEntry(entry), /unknown entry kind/);
    const inner = new Replicated(new KvMachine(), new Sessions(DAY));
    t.throws(() => inner.apply(1, entry, false, NOON), /nested log/);
  }
  t.end();
});

test('time: a log of data format 1 replays to its old state, and a new leader continues it', (t) => {
  const world = new World();
  const append = (entry: Uint8Array): void => {
    stamp(entry, 0, 1);
    world.log.push(entry);
  };
  const versionAndTimes = ({ state }: Replica) => {
    const bytes = state.snapshot() as Uint8Array;
    const copy = new Replicated(new KvMachine(), new Sessions(DAY));
    copy.restore(1, bytes);
    return [bytes[0], copy.timeMicros, copy.offsetMicros, copy.lagMicros];
  };
  append(encodeClock(NOON, AWAY_MICROS_MAX));
  append(encodeClock(NOON + HOUR, AWAY_MICROS_MAX));
  t.same(versionAndTimes(world.start()), [1, NOON + HOUR, 0, undefined]);
  append(encodeClock(NOON, AWAY_MICROS_MAX));
  t.same(versionAndTimes(world.start()), [2, NOON + HOUR, -HOUR, undefined]);
  world.pass(DAY);
  const leader = world.start().lead();
  leader.write();
  t.same(versionAndTimes(leader), [3, NOON + HOUR + DAY, -HOUR, 5 * MILLI]);
  t.end();
});

test('time: with a steady clock, only the first write needs an extra entry', async (t) => {
  const world = new World();
  const leader = world.start().lead();
  for (let writes = 1; writes <= 3; writes++) {
    leader.write();
    t.equal(world.log.length, writes + 1);
    world.pass(SECOND);
  }
});

test('time: a replica counts downtime again once its clock step is recorded', async (t) => {
  const world = new World();
  const replica = world.start().lead();
  replica.write();
  replica.clock.aheadMicros = HOUR;
  replica.write();
  replica.write();
  replica.loseProposals(0);
  t.ok(
    world
      .start(HOUR)
      .lead()
      .lock(10 * SECOND),
  );
  world.pass(60 * SECOND);
  t.ok(replica.lead().lock(SECOND), "the other leader's lock has expired");
});
