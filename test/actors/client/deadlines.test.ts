import { strict as assert } from 'node:assert';
import { test } from 'tap';
import { Deadlines } from '../../../actors/client/deadlines.js';
import { Request, type TimeLimit } from '../../../actors/client/request.js';
import { checkSeeds } from '../../seeds.js';

const MILLI = 1000;
const SECOND = 1_000_000;

/** A thread with a virtual clock, whose requests never get a reply. */
class Thread {
  now = 0;
  readonly open = new Set<Request>();
  readonly timedOutAt = new Map<Request, number>();
  timer: { readonly at: number; readonly fire: () => void } | undefined;
  readonly #deadlines = new Deadlines(
    {
      now: () => this.now,
      setTimer: (delayMicros, fire) => {
        this.timer = { at: this.now + delayMicros, fire };
      },
      send: () => {},
      wantFlush: () => {},
    },
    {
      open: () => [...this.open],
      giveUp: (request) => {
        this.open.delete(request);
        this.timedOutAt.set(request, this.now);
      },
    },
  );

  ask(micros?: number): Request {
    const request = new Request(0, 'read', new Uint8Array(), () => {});
    this.open.add(request);
    if (micros !== undefined) this.#deadlines.set(request, { micros } as TimeLimit);
    return request;
  }

  advance(micros: number): void {
    const end = this.now + micros;
    while (this.timer !== undefined && this.timer.at <= end) {
      const { at, fire } = this.timer;
      this.timer = undefined;
      this.now = Math.max(this.now, at);
      fire();
    }
    this.now = end;
  }

  stall(micros: number): void {
    this.now += micros;
    this.advance(0);
  }
}

test('deadlines: each request times out at its own deadline', (t) => {
  return checkSeeds(t, 50, (random) => {
    const thread = new Thread();
    const unlimited = thread.ask();
    const deadlines = Array.from({ length: 20 }, () => {
      thread.advance(random.pick([0, 7, 130]) * MILLI);
      const micros = random.pick([1, 30, 100, 250, 2_000]) * MILLI;
      return [thread.ask(micros), thread.now + micros] as const;
    });
    thread.advance(3 * SECOND);
    for (const [request, at] of deadlines) assert.equal(thread.timedOutAt.get(request), at);
    assert.deepEqual([...thread.open], [unlimited]);
    assert.equal(thread.timer, undefined);
  });
});

test('deadlines: the timer outlives the last request by at most 100 ms', async (t) => {
  for (const replyMicros of [0, SECOND]) {
    const thread = new Thread();
    const request = thread.ask(60 * SECOND);
    thread.advance(replyMicros);
    thread.open.delete(request);
    thread.advance(100 * MILLI);
    t.equal(thread.timer, undefined);
  }
});

test('deadlines: a stall of the thread does not count toward a timeout', async (t) => {
  const thread = new Thread();
  const request = thread.ask(SECOND);
  thread.stall(100 * MILLI + 5 * SECOND);
  thread.advance(2 * SECOND);
  t.equal(thread.timedOutAt.get(request), 6 * SECOND);
});

test('deadlines: an expired request survives one stall, but not two in a row', async (t) => {
  const thread = new Thread();
  thread.ask(50 * MILLI);
  thread.stall(SECOND);
  t.equal(thread.open.size, 1);
  thread.stall(SECOND);
  t.equal(thread.open.size, 0);
});
