/** A client's rules for the search for a leader, for batch sizes, and for sessions. */
import { test } from 'tap';
import { takeMessage } from '../../../actors/client/message.js';
import { Request } from '../../../actors/client/request.js';
import { type Batch, ShardQueue } from '../../../actors/client/shard-queue.js';
import type { Done, RequestKind } from '../../../actors/rsm/requests.js';
import { SECRET_SESSIONS } from '../../../actors/rsm/sessions.js';
import { encodeSession } from '../../../actors/rsm/wire.js';
import { type RsmClientEvent, rsmClientMachine } from '../../../machines/rsm/client.js';
import { createStepper } from '../../../machines/step.js';
import { withLimitValues } from '../../limit-values.js';

const stepper = createStepper(rsmClientMachine);
const STALLED = { type: 'stalled' } as const;
const ROUTE = { to: 'a' };
const RESUME = { type: 'backoffTimer' } as const;
const failed = (
  node: string,
  reason: 'refused' | 'busy' | 'noReply' = 'refused',
  leader: string | null = null,
) => ({ type: 'failed', node, reason, leader }) as const;
const answered = (node: string) => ({ type: 'answered', node }) as const;
const ROUND = [failed('a'), failed('b'), failed('c')];
const BUSY_ROUND = ROUND.with(0, failed('a', 'busy'));

/** Returns the target, and the probes and timers of the last event. */
function searchAfter(events: readonly RsmClientEvent[]): string {
  let [state, effects] = stepper.initial({
    nodes: [...'abc'],
    pauseMicrosMin: 1,
    searchMicrosMin: 10,
    pauseMicrosMax: 25,
  });
  for (const event of [{ type: 'batchReady' } as const, ...events])
    [state, effects] = stepper.step(state, event);
  const shown = effects.flatMap((it) => {
    if (it.type === 'setTimer') return `${it.timer} ${it.delayMicros}`;
    return it.type === 'probe' ? `probe ${it.nodes}` : [];
  });
  return [state.context.target, ...shown].join('; ');
}

const SEARCHES: Record<string, readonly [expected: string, ...RsmClientEvent[]]> = {
  'a late failure is ignored': ['c', failed('a'), failed('b'), failed('a')],
  'a hint at the failed node is ignored': ['b', failed('a', 'refused', 'a')],
  'a hinted node is not tried twice': ['c', failed('a', 'refused', 'b'), failed('b')],
  'a silent non-member is not counted': [
    'c',
    failed('a', 'refused', 'x'),
    failed('x', 'noReply'),
    failed('b'),
  ],
  'the search continues after the last leader': ['a', answered('c'), failed('c')],
  'a failed round backs off': ['a; progress 10; backoff 10', ...ROUND],
  'the backoff doubles': ['a; backoff 20', ...ROUND, RESUME, ...ROUND],
  'the backoff is limited': ['a; backoff 25', ...ROUND, RESUME, ...ROUND, RESUME, ...ROUND],
  'a reply resets the backoff': ['a; progress 10; backoff 10', ...ROUND, answered('a'), ...ROUND],
  'a busy leader is retried sooner': ['a; progress 10; backoff 1', ...BUSY_ROUND],
  'a busy leader is not probed': ['a; probe b,c; progress 10', ...BUSY_ROUND, STALLED],
  'a reply ends the overload': [
    'a; probe a,b,c; progress 10',
    ...BUSY_ROUND,
    answered('a'),
    ...ROUND,
    STALLED,
  ],
  'probes slow down': ['a; probe b,c; progress 20', ...Array(3).fill(STALLED)],
  'the probe interval is limited': ['a; probe b,c; progress 25', ...Array(5).fill(STALLED)],
  'a reply resets the probe interval': [
    'a; probe b,c; progress 10',
    ...Array(5).fill(STALLED),
    answered('a'),
    STALLED,
  ],
  'an unchanged list keeps a hinted leader': [
    'x',
    answered('x'),
    { type: 'moved', nodes: [...'abc'] },
  ],
};

test('rsm client: failures and replies decide the target, the backoff and the probes', async (t) => {
  for (const [rule, [expected, ...events]] of Object.entries(SEARCHES)) {
    t.equal(
      withLimitValues({ 'client.probesPerStep': 2 }, () => searchAfter(events)),
      expected,
      rule,
    );
  }
});

function add(queue: ShardQueue, kind: RequestKind, sizeBytes = 1, done: Done = () => {}): Request {
  const request = new Request(0, kind, new Uint8Array(sizeBytes), done);
  queue.add(kind, request);
  return request;
}

function writesOf(queue: ShardQueue, usedSince = 0): [Batch, ...Batch[]] {
  const batches: Batch[] = [];
  queue.takeWrites(batches, ROUTE, usedSince);
  return batches as [Batch];
}

test('shard queue: batches and messages stay within their limits', async (t) => {
  const queue = new ShardQueue(0);
  // The first batch travels alone.
  add(queue, 'plain');
  queue.returned(writesOf(queue)[0], 'done');
  add(queue, 'plain', 9).fail('timeout');
  for (const bytes of [1, 1, 1, 1, 2, 998, 3, 2000, 600, 600]) add(queue, 'plain', bytes);
  const messages = withLimitValues({ 'client.batchRequests': 2, 'client.batchBytes': 1000 }, () => {
    const batches = writesOf(queue);
    return Array.from({ length: 6 }, () => takeMessage(batches).map((it) => it.sizeBytes));
  });
  t.strictSame(messages, [[2, 2], [1000], [3], [2000], [600], [600]]);
});

test('shard queue: a session is opened once, and replaced only when idle or expired', async (t) => {
  const queue = new ShardQueue(0);
  const errors: unknown[] = [];
  const write = (usedSince: number) => {
    add(queue, 'once', 1, (it) => errors.push(it.ok || it.error));
    return writesOf(queue, usedSince)[0];
  };
  const opening = write(0);
  t.strictSame(writesOf(queue), []);
  queue.returned(opening, 'done');
  queue.complete(opening, [encodeSession(SECRET_SESSIONS)]);
  const [first] = writesOf(queue);
  for (const request of first.requests) request.sentAt = 50;
  queue.redirects = 3;
  queue.complete(first, [undefined]);
  t.strictSame([errors, queue.redirects], [['expired'], 0]);
  const [old, reopening] = [write(50), write(51)];
  t.strictSame([old.kind, reopening.kind], ['once', 'open']);
  queue.complete(reopening, [encodeSession(2)]);
  queue.expire(old);
  t.equal(writesOf(queue)[0].session?.id, 2, 'only the earlier session has expired');
});
