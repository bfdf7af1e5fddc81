import { test } from 'tap';
import type { AdminOutcome, Refusal } from '../../../machines/raft/effects.js';
import { Deadline } from '../../../src/runtime/support/deadline.js';
import { retryAdminRequest } from '../../../src/store/replicas/admin-retry.js';

const transfer = { type: 'transfer', target: 'b' } as const;
const change = { type: 'change', membership: { voters: ['a'], learners: [] } } as const;

function refused(error: Refusal): AdminOutcome {
  return { ok: false, error, leader: 'a', detail: '' };
}

/** A leader that gives these answers, the last one for ever. */
function leader(...answers: readonly AdminOutcome[]) {
  let asked = 0;
  const ask = async () => {
    asked++;
    return answers[Math.min(asked, answers.length) - 1] as AdminOutcome;
  };
  return { ask, count: () => asked };
}

test("raft: transient errors are retried within the caller's timeout", async (t) => {
  const late = leader(refused('busy'), refused('timeout'), { ok: true });
  const deadline = new Deadline(60_000);
  t.same(await retryAdminRequest(transfer, { deadline, ask: late.ask }), { ok: true });
  t.equal(late.count(), 3);
  const never = leader(refused('timeout'));
  const short = new Deadline(10);
  t.match(await retryAdminRequest(change, { deadline: short, ask: never.ask }), {
    error: 'timeout',
  });
  t.equal(never.count(), 1);
});

test("raft: errors that need the caller's decision are returned at once", async (t) => {
  const deadline = new Deadline(60_000);
  for (const [request, error] of [
    [transfer, 'invalid'],
    [change, 'invalid'],
    [change, 'busy'],
  ] as const) {
    const { ask, count } = leader(refused(error));
    t.match(await retryAdminRequest(request, { deadline, ask }), { ok: false, error });
    t.equal(count(), 1, `${request.type}: ${error}`);
  }
});

test('raft: an admin command is not retried if its target is dead or it has already completed', async (t) => {
  const deadline = new Deadline(60_000);
  const dead = leader(refused('timeout'));
  const isPossible = () => false;
  t.match(await retryAdminRequest(transfer, { deadline, ask: dead.ask, isPossible }), {
    ok: false,
  });
  t.equal(dead.count(), 1);
  const done = leader(refused('timeout'), refused('invalid'));
  const isDone = async () => true;
  t.same(await retryAdminRequest(transfer, { deadline, ask: done.ask, isDone }), { ok: true });
  t.equal(done.count(), 1);
});
