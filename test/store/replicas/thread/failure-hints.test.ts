import { test } from 'tap';
import { type Notice, NoticeBoard } from '../../../../src/runtime/host/notices.js';
import { connectFailureHints } from '../../../../src/store/replicas/thread/failure-hints.js';
import { until } from '../../../until.js';

function node(delayMs = 0) {
  const [hints, published]: [unknown[], Notice[]] = [[], []];
  const notices = new NoticeBoard((notice) => published.push(notice));
  let afterTurn = (_state: unknown, _now: number, _startedAt: number): void => {};
  const onTurn = (listener: typeof afterTurn): void => {
    afterTurn = listener;
  };
  const complete = (_port: string, hint: unknown): void => void hints.push(hint);
  connectFailureHints({ complete, thread: { notices, onTurn } }, delayMs);
  return {
    hints,
    published,
    follow: (leaderId: string, currentTerm: number, now: number) =>
      afterTurn({ context: { id: 'n1@a', leaderId, currentTerm } }, now, now),
    down: (name: string, at: number, isCertain: boolean) =>
      notices.deliver({ type: 'down', node: name, at, isCertain }, true),
  };
}

test('hints: a notice about the leader or its server becomes a hint for its term', (t) => {
  const { follow, down, hints } = node();
  follow('n2@b', 4, 100);
  for (const other of ['n3@c', '@c', 'n3@b']) down(other, 200, true);
  down('n2@b', 200, true);
  down('@b', 200, false);
  t.same(hints, [
    { type: 'leaderDown', term: 4, isCertain: true },
    { type: 'leaderDown', term: 4, isCertain: false },
  ]);
  t.end();
});

test('hints: only a notice that names the leader itself is certain', (t) => {
  const { follow, down, hints } = node();
  follow('n2@a', 4, 100);
  down('@a', 200, true);
  t.same(hints, [{ type: 'leaderDown', term: 4, isCertain: false }]);
  t.end();
});

test('hints: a late notice does not apply to a leader that has restarted and won again', (t) => {
  const { follow, down, hints } = node();
  follow('n2@b', 4, 100);
  follow('n2@b', 5, 300);
  down('n2@b', 200, true);
  t.same(hints, []);
  t.end();
});

test('hints: a delay postpones only an uncertain hint, which keeps its term', async (t) => {
  const { follow, down, hints } = node(1);
  follow('n2@b', 4, 100);
  down('@b', 200, false);
  down('n2@b', 200, true);
  t.same(hints, [{ type: 'leaderDown', term: 4, isCertain: true }]);
  follow('n3@c', 5, 300);
  await until(() => hints.length > 1);
  t.same(hints[1], { type: 'leaderDown', term: 4, isCertain: false });
});

test('hints: a node announces each of its own terms once', (t) => {
  const { follow, published } = node();
  follow('n2@b', 4, 100);
  for (const now of [200, 300]) follow('n1@a', 5, now);
  t.same(published, [{ type: 'elected', node: 'n1@a', term: 5 }]);
  t.end();
});
