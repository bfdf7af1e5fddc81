import { test } from 'tap';
import type { Status } from '../../../actors/raft/clients.js';
import type { GroupHealth } from '../../../src/store/topology/group-health.js';
import { mayTakeOver, nextTakeover } from '../../../src/store/topology/leader-rule.js';

const nodes = ['a', 'b', 'c'];
const VIEW = { server: 'c', serverOf: String, staying: nodes, down: [], pinned: [] };

/** A group for each letter, which says where its leader is. */
function led(leaders: string, { commitIndex = 5, currentTerm = 1, away = '' } = {}): GroupHealth[] {
  return [...leaders].map((server, gid) => {
    const common = { commitIndex, currentTerm, configuration: { voters: nodes } };
    const there = nodes.filter((id) => id !== away);
    const answers = there.map((id) => ({ id, ...common }) as unknown as Status);
    return { gid, nodes, answers, leader: answers.find(({ id }) => id === server) };
  });
}

function ofC(now: GroupHealth[], before = now) {
  return nextTakeover({ ...VIEW, now, before });
}

test('leaders: a server takes over a group from a server that leads two more groups', async (t) => {
  t.same(ofC(led('abb')), { from: 'b', to: 'c' });
  for (const even of ['a', 'ab', 'abc', 'aabbc']) t.equal(ofC(led(even)), undefined, even);
});

test('leaders: leadership is not transferred if that would delay clients', async (t) => {
  t.equal(ofC(led('bb', { away: 'a' })), undefined, 'a replica is away');
  t.equal(ofC(led('bb'), led('bb', { commitIndex: 9 })), undefined, 'its own is behind');
  t.equal(ofC(led('bb', { currentTerm: 2 }), led('bb')), undefined, 'the leader is new');
});

test('leaders: the checks stop once only an election or a restart can change the result', async (t) => {
  const isPending = (now: GroupHealth[], dead = '') => {
    const view = { ...VIEW, now, before: [] };
    return mayTakeOver(view, (node) => node === dead);
  };
  t.equal(isPending(led('abc')), false, 'the leaders are spread');
  t.equal(isPending(led('bb', { away: 'a' }), 'a'), false, 'a replica is known to be down');
  t.equal(isPending(led('bb')), true, 'the leaders are not spread');
  t.equal(isPending(led('bc', { away: 'a' })), true, 'a live replica has not answered');
});
