import { test } from 'tap';
import { Player } from '../../../src/tools/viz/model/player.js';
import { brokenAt } from '../../../src/tools/viz/model/violation.js';
import { whyEntry } from '../../../src/tools/viz/model/why-entry.js';
import { whyMessage } from '../../../src/tools/viz/model/why-message.js';
import { whyNode } from '../../../src/tools/viz/model/why-node.js';
import { STORIES } from '../../../src/tools/viz/stories/index.js';
import {
  alone,
  HEAL,
  kill,
  lab,
  PLAIN,
  propose,
  timeOut,
} from '../../../src/tools/viz/stories/phrases.js';
import { StoryRun } from '../../../src/tools/viz/stories/story-run.js';

const ROUND = 200_000;

/** Five nodes, of which n1 leads term 1. A node starts an election only on command. */
function led(settings = PLAIN): Player {
  const player = new Player(lab(5, settings));
  player.act(timeOut('n1'));
  player.advance(ROUND);
  return player;
}

function told(id: string, parts: number): Player {
  const story = STORIES.find((it) => it.id === id);
  if (story === undefined) throw new Error(`no story ${id}`);
  const run = new StoryRun(story);
  for (let part = 0; part < parts; part++) {
    run.next();
    run.skip();
  }
  return run.player;
}

const entryOf = (player: Player, actor: string, index: number) => whyEntry(player, actor, index);
const nodeOf = (player: Player, actor: string) => whyNode(player, actor, player.time);

test('explanations: an entry at an isolated leader is on one disk, and needs three', (t) => {
  const player = led();
  player.act(alone(['n1'], 5));
  player.act(propose('n1', 'x=1'));
  player.advance(ROUND);
  t.equal(
    entryOf(player, 'n1', 2),
    'Entry 2 (x=1) is not committed: it is on n1 only and needs 3 of 5; ' +
      'n1 cannot reach n2, n3, n4 and n5.',
  );
  t.match(nodeOf(player, 'n1'), /^n1 leads term 1, but cannot reach n2, n3, n4 and n5: it cann/);
  player.act(timeOut('n2'));
  player.advance(60_000);
  t.match(entryOf(player, 'n1', 2), /; n1 cannot .* n2 now leads term 2 and does not have it\.$/);
  player.advance(ROUND);
  t.equal(
    entryOf(player, 'n1', 2),
    'Entry 2 (x=1) on n1 should be overwritten: n2 has committed a different entry 2, of term 2 (Raft §5.3).',
  );
  player.act(HEAL);
  player.advance(ROUND);
  t.match(
    nodeOf(player, 'n1'),
    /It led term 1 until 0\.\d+ s, when n\d told it of term 2 \(Raft §5\.1\)/,
  );
  t.end();
});

test('explanations: an entry has a name even if its leader cannot send it', (t) => {
  const player = new Player(lab(5));
  player.jumpForward('election');
  const leader = player.recording.marks.before(player.position + 1, 'election')?.actor ?? '';
  player.act(alone([leader], 5));
  player.act(propose(leader, 'x=1'));
  player.advance(60_000);
  t.match(entryOf(player, leader, 2), /^Entry 2 \(x=1\) is not committed: it is on n\d only/);
  t.end();
});

test('explanations: an uncommitted entry shows which nodes are down and which have it', (t) => {
  const player = led();
  t.equal(
    entryOf(player, 'n3', 1),
    'Entry 1 (config) is committed: n1, n2, n3, n4 and n5 have it on disk; the quorum is 3 of 5.',
  );
  for (const name of ['n3', 'n4', 'n5']) player.act(kill(name));
  player.act(propose('n1', 'y=2'));
  player.advance(ROUND);
  t.equal(
    entryOf(player, 'n2', 2),
    'Entry 2 (y=2) is not committed: it is on n1 and n2 and needs 3 of 5; n3, n4 and n5 are down.',
  );
  t.equal(nodeOf(player, 'n3'), 'n3 is down: its log, term and vote remain on disk.');
  t.match(entryOf(player, 'n3', 1), /is committed/, 'a dead node keeps its log');
  t.end();
});

test('explanations: an entry of an earlier term is not counted (Raft §5.4.2)', (t) => {
  const player = told('figure-8', 5);
  t.match(entryOf(player, 'n1', 2), /on n1, n2 and n3, a majority, but is not committed/);
  t.match(
    entryOf(player, 'n1', 2),
    /from term 2, .* of term 4 counts replicas only .* own term \(Raft §5\.4\.2\)/,
  );
  t.end();
});

test('explanations: a refused vote names the rule', (t) => {
  const player = led();
  player.act(alone(['n5'], 5));
  player.act(propose('n1', 'x=1'));
  player.advance(ROUND);
  player.act(kill('n1'));
  player.act(HEAL);
  player.act(timeOut('n5'));
  player.advance(ROUND);
  t.match(
    nodeOf(player, 'n5'),
    /^n5 campaigns in term 2: it has 1 vote and needs 3 of 5; n2, n3 and n4 r/,
  );
  t.match(nodeOf(player, 'n5'), /its log is more up to date: it ends with entry 2 of term 1, /);
  const refusal = player.recording.flights.all.findLast(({ kind }) => kind === 'raftVoteResult');
  if (refusal === undefined) throw new Error('no node replied');
  t.match(
    whyMessage(player, refusal),
    /^n\d refuses to vote for n5: its log is .* \(Raft §5\.4\.1\)\.$/,
  );
  t.end();
});

test('explanations: a leader that loses its quorum steps down, with an explanation', (t) => {
  const player = led({});
  player.act(alone(['n1'], 5));
  player.advance(5_000_000);
  t.match(nodeOf(player, 'n1'), /n1 .*pre-vote.*: it has 1 vote and needs 3 of 5; n1 cannot reach/);
  player.act(kill('n1'));
  t.match(nodeOf(player, 'n1'), /its log, term and vote remain on disk/);
  t.end();
});

test('explanations: messages use the terms of the Raft paper', (t) => {
  const player = led();
  player.act(propose('n1', 'x=1'));
  player.advance(ROUND);
  const { all } = player.recording.flights;
  const texts = all.map((flight) => whyMessage(player, flight));
  t.ok(texts.some((text) => /RequestVote.*lastLogIndex 0, lastLogTerm 0\.$/.test(text)));
  t.ok(texts.some((text) => /voteGranted/.test(text)));
  const entry = 'n1 sends n2 entry 2 of its log (AppendEntries, term 1): prevLogIndex 1, ';
  t.ok(texts.some((text) => text.startsWith(`${entry}prevLogTerm 1, leaderCommit 1.`)));
  t.end();
});

test('violation: the report names the invariant and the two conflicting entries', (t) => {
  const player = told('figure-8-without', 5);
  const broken = brokenAt(player);
  t.equal(broken?.name, 'leader completeness');
  t.same(broken?.entries, [
    { actor: 'n1', index: 2 },
    { actor: 'n5', index: 2 },
  ]);
  t.equal(
    broken?.happened,
    'n1 has committed entry 2 of term 2; n5 has a different entry 2, of term 3, ' +
      'and could still be elected and overwrite it.',
  );
  player.seekPosition((broken?.position ?? 0) - 1);
  t.equal(brokenAt(player), undefined, 'not before it happens');
  t.end();
});

test('why: a leader with a bug is not promised to step down', async (t) => {
  const player = new Player({ ...lab(5), bug: 'C8-silence-is-assent' });
  for (const action of [timeOut('n1'), alone(['n1'], 5)]) {
    player.act(action);
    player.advance(ROUND);
  }
  t.match(whyNode(player, 'n1', player.time), /should step down soon\.$/);
});
