import { test } from 'tap';
import { NoticeBoard } from '../../../../src/runtime/host/notices.js';
import { connectWakeUps } from '../../../../src/store/replicas/thread/wake-ups.js';
import { follower, leader, type TestNode } from '../../../machines/raft/harness.js';

function eventsAfterSuspicion({ context }: TestNode, node: string): unknown[] {
  const events: unknown[] = [];
  const notices = new NoticeBoard(() => {});
  connectWakeUps({
    complete: (_: string, event: unknown) => events.push(event),
    thread: { notices, onTurn: (listener: (state: unknown) => void) => listener({ context }) },
  } as never);
  notices.deliver({ type: 'suspect', node, silentMicros: 0 }, false);
  return events;
}

test('wake-ups: in a busy group, only the leader learns of a suspected member', async (t) => {
  t.same(eventsAfterSuspicion(leader(), 'b'), [{ type: 'wake', node: 'b', silentMicros: 0 }]);
  t.same(eventsAfterSuspicion(leader(), 'in another group'), []);
  t.same(eventsAfterSuspicion(follower(), 'b'), []);
});
