import { test } from 'tap';
import { type DrawnEdge, takenOf } from '../../src/viz/model/taken-edges.js';

const EDGES: readonly DrawnEdge[] = [
  { from: 'role', to: 'role.follower', words: 'requestVote, voteResult' },
  { from: 'role', to: 'role.candidate', words: 'electionTimer' },
  { from: 'role.follower', to: 'role.candidate', words: 'timeoutNow' },
  { from: 'role.candidate', to: 'role.leader', words: '[hasVotes]' },
  { from: 'role.candidate', to: 'role.follower', words: 'appendEntries, voteResult' },
  { from: 'snapshot.none', to: 'snapshot.receiving', words: '[isReceiving]' },
];

function taken(event: string, from: string, to: string) {
  const value = (role: string) => ({ role, snapshot: 'none' });
  return takenOf(EDGES, { event, from: value(from), to: value(to) }).map((edge) => edge.words);
}

test('chart: the one transition that was taken is lit, and no other', (t) => {
  t.same(taken('electionTimer', 'follower', 'candidate'), ['electionTimer']);
  t.same(taken('timeoutNow', 'follower', 'candidate'), ['timeoutNow']);
  t.same(taken('voteResult', 'candidate', 'leader'), ['[hasVotes]']);
  t.same(taken('voteResult', 'candidate', 'follower'), ['appendEntries, voteResult']);
  t.same(taken('persisted', 'follower', 'follower'), []);
  t.end();
});
