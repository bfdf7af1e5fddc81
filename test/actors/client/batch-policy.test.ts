import { test } from 'tap';
import { BatchPolicy, type SentMessage } from '../../../actors/client/batch-policy.js';

const QUICK = 300;
const SLOW = 10_000;
const MIB = 1024 * 1024;

/** A policy in virtual time. Its group has a network, and a disk with group commit. */
class Lane {
  now = 0;
  waiting = 0;
  requestBytes = 1;
  replyBytes = 1;
  leader = 'a';
  isSilent = false;
  losesEmptyReads = false;
  emptyReads = 0;
  networkMicros: number;
  onReply = (_count: number) => {};
  readonly sent: SentMessage[] = [];
  readonly #syncMicros: number;
  #syncedAt = 0;
  readonly #events = new Map<() => void, number>();
  readonly policy = new BatchPolicy({
    now: () => this.now,
    setTimer: (micros, fire) => this.after(micros, fire),
    onReady: () => this.#flush(),
    sendEmptyRead: (_, done) => {
      this.emptyReads++;
      if (!this.losesEmptyReads) this.after(this.networkMicros, () => done(true));
    },
  });

  constructor(networkMicros: number, syncMicros: number) {
    this.networkMicros = networkMicros;
    this.#syncMicros = syncMicros;
  }

  after(micros: number, run: () => void): void {
    this.#events.set(run, this.now + micros);
  }

  ask(): void {
    this.waiting++;
    this.#flush();
  }

  /** Asks once a millisecond. Returns the number of messages. */
  askFor(micros: number): number {
    const before = this.sent.length;
    for (let left = micros; left > 0; left -= 1000) {
      this.ask();
      this.runFor(1000);
    }
    return this.sent.length - before;
  }

  runFor(micros: number): void {
    const end = this.now + micros;
    while (this.#events.size > 0) {
      const [run, at] = [...this.#events].reduce((first, it) => (it[1] < first[1] ? it : first));
      if (at > end) break;
      this.#events.delete(run);
      this.now = at;
      run();
    }
    this.now = end;
  }

  #flush(): void {
    const { now, waiting: count, policy } = this;
    if (!policy.mayLeave(count, this.leader)) return;
    const message = { to: this.leader, sentAt: now, count, sizeBytes: count * this.requestBytes };
    this.waiting = 0;
    policy.sent(message);
    this.sent.push(message);
    if (this.isSilent) return;
    const joinsNextSync = this.#syncedAt - this.#syncMicros > now;
    if (!joinsNextSync) this.#syncedAt = Math.max(now, this.#syncedAt) + this.#syncMicros;
    this.after(this.#syncedAt - now + this.networkMicros, () => {
      policy.answered(message, this.replyBytes, this.waiting);
      policy.waitForCallers(message, this.waiting);
      this.onReply(count);
      this.#flush();
    });
  }
}

/** The sizes of the later messages of callers that ask again soon after each answer. */
function sizes(callers: number, syncMicros: number): readonly number[] {
  const lane = new Lane(QUICK, syncMicros);
  const tookMicros = QUICK + syncMicros;
  lane.onReply = (count) => {
    for (let at = 0; at < count; at++) lane.after(20 + at, () => lane.ask());
  };
  for (let at = 0; at < callers; at++) lane.after(at * (tookMicros / callers), () => lane.ask());
  lane.runFor(40 * tookMicros);
  return lane.sent.slice(-20).map(({ count }) => count);
}

test('batch policy: requests of one or two clients are not delayed', async (t) => {
  t.same(sizes(1, 0), Array(20).fill(1));
  t.same(sizes(2, 0), Array(20).fill(1));
  t.same(sizes(1, SLOW), Array(20).fill(1));
});

test('batch policy: requests of many clients share a few messages', async (t) => {
  const mean = (all: readonly number[]) => all.reduce((sum, size) => sum + size, 0) / all.length;
  t.ok(mean(sizes(50, 0)) >= 50 / 3, 'a third of them in each, at least');
  t.same(sizes(50, SLOW), Array(20).fill(50), 'all in one where syncs are slow');
  t.same(sizes(2, SLOW), Array(20).fill(2));
});

test('batch policy: a batch waits only briefly for a client that has stopped sending', async (t) => {
  const lane = new Lane(QUICK, SLOW);
  lane.askFor(100 * SLOW);
  lane.ask();
  const answeredAt = (lane.sent.at(-1)?.sentAt ?? 0) + QUICK + SLOW;
  lane.runFor(2 * SLOW);
  t.equal(lane.sent.at(-1)?.sentAt, answeredAt + Math.floor((QUICK + SLOW) / 8));
});

test('batch policy: a second message needs a fast group and a batch as large as the first', async (t) => {
  const { policy } = new Lane(0, 0);
  const message = (count: number, took = 0) => ({ to: 'a', sentAt: -took, count, sizeBytes: 0 });
  const answer = (count: number, gathered: number, tookMicros: number) => {
    policy.answered(message(count, tookMicros), 0, gathered);
    policy.waitForCallers(message(count, tookMicros), gathered);
  };
  const smallest = () => [0, 1, 2, 3, 4, 5, 6].find((it) => policy.mayLeave(it, 'a'));
  const steps: [() => unknown, number | undefined][] = [
    [() => policy.sent(message(2)), 2],
    [() => policy.sent(message(3)), undefined],
    [() => policy.unanswered(message(3)), 1],
    [() => policy.sent(message(4)), undefined],
    [() => answer(2, 0, 999), 4],
    [() => answer(4, 1, 4000), 5],
    [() => policy.sent(message(5)), undefined],
    [() => answer(5, 1, 11_000_000), 1],
  ];
  for (const [run, expected] of steps) {
    run();
    t.equal(smallest(), expected);
  }
});

test('batch policy: the messages and bytes in flight to a distant group are bounded', async (t) => {
  for (const [sizes, expected] of [
    [{}, 32],
    [{ requestBytes: MIB }, 4],
    [{ replyBytes: 2 * MIB }, 2],
  ] as const) {
    const lane = new Lane(SLOW, 0);
    Object.assign(lane, sizes);
    lane.ask();
    lane.runFor(SLOW);
    lane.isSilent = true;
    t.equal(lane.askFor(100 * SLOW), expected, JSON.stringify(sizes));
  }
});

test('batch policy: a lost measurement holds requests back only briefly', async (t) => {
  const lane = new Lane(SLOW, SLOW);
  lane.losesEmptyReads = true;
  lane.askFor(10 * SLOW);
  lane.networkMicros *= 2;
  lane.askFor(100 * SLOW);
  const gaps = lane.sent.map(({ sentAt }, at) => (lane.sent[at + 1]?.sentAt ?? lane.now) - sentAt);
  t.ok(Math.max(...gaps) > 4 * SLOW, 'it has measured');
  t.ok(Math.max(...gaps) < 17 * SLOW);
});

test('batch policy: bursts to a distant group do not each wait for a measurement', async (t) => {
  const lane = new Lane(2 * SLOW, 0);
  lane.askFor(100_000);
  lane.networkMicros *= 1.4;
  lane.askFor(1_000_000);
  const before = lane.emptyReads;
  t.ok(before > 0);
  for (let burst = 0; burst < 20; burst++) {
    lane.runFor(60_000_000);
    lane.askFor(400_000);
  }
  t.equal(lane.emptyReads, before);
});

test('batch policy: pipelining follows a new leader, or a new route to the same one', async (t) => {
  for (const [leader, settleMicros] of [
    ['b', 100_000],
    ['a', 2_500_000],
  ] as const) {
    const lane = new Lane(QUICK, 5000);
    lane.askFor(1_000_000);
    t.notOk(lane.policy.isPipelining);
    Object.assign(lane, { leader, networkMicros: 2 * SLOW }).askFor(settleMicros);
    t.ok(lane.policy.isPipelining, `${leader} is distant`);
    Object.assign(lane, { networkMicros: QUICK }).askFor(settleMicros * 10);
    t.notOk(lane.policy.isPipelining, `${leader} is near again`);
  }
});
