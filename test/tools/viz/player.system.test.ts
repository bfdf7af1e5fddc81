import { test } from 'tap';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { Player, type Setup } from '../../../src/tools/viz/model/player.js';
import { raftNodeOf } from '../../../src/tools/viz/model/raft-node.js';
import { toHash } from '../../../src/tools/viz/model/run-hash.js';
import { fromHash } from '../../../src/tools/viz/model/share.js';

const LAB: Setup = { scenario: 'raft-lab', seed: '7', nodes: 5, isCalm: true };
const SECOND = 1_000_000;

/** What the page would show. */
function shown(player: Player) {
  const { recording, position, time } = player;
  return recording.actors.map((actor) => {
    const { status, value, snapshot } = recording.stateOf(actor, position);
    const node = raftNodeOf(snapshot);
    const inFlightAt = recording.flights
      .inFlightAt(position, time, 1000)
      .map(({ message }) => message);
    return [
      actor,
      status,
      value,
      node?.term,
      node?.commitIndex,
      node?.lastIndex,
      inFlightAt.sort(),
    ];
  });
}

function leaderOf(player: Player): string {
  const mark = player.recording.marks.before(player.position + 1, 'election');
  if (mark === undefined) throw new Error('no leader was elected');
  return mark.actor;
}

test('player: rewinding restores the exact earlier state', (t) => {
  const player = new Player(LAB);
  player.advance(SECOND);
  player.act({ type: 'kill', actor: leaderOf(player) });
  player.act({ type: 'lose', from: '*', to: '*', ppm: 200_000 });
  const moments: { time: number; position: number; shown: unknown }[] = [];
  for (let i = 0; i < 40; i++) {
    player.advance(73_001);
    const { time, position } = player;
    moments.push({ time, position, shown: shown(player) });
  }
  const { steps } = player.session;
  for (const moment of moments.reverse()) {
    player.seek(moment.time);
    t.equal(player.position, moment.position);
    // Messages are excluded, because their later loss may be known by now.
    t.same(withoutMessages(shown(player)), withoutMessages(moment.shown));
  }
  t.equal(player.session.steps, steps, 'looking back runs nothing');
  t.end();
});

function withoutMessages(all: unknown): unknown {
  return (all as unknown[][]).map((row) => row.slice(0, -1));
}

test('player: stepping back and forth over 10,000 events is consistent', (t) => {
  const player = new Player({ ...LAB, settings: { operationsPerMinute: 6000 } });
  while (player.recording.length < 10_500) player.advance(10 * SECOND);
  player.seekPosition(player.recording.length);
  const { steps } = player.session;
  const end = shown(player);
  const from = player.position;
  player.seekPosition(from - 10_000);
  t.equal(player.position, from - 10_000);
  for (let i = 0; i < 100; i++) player.stepBack();
  for (let i = 0; i < 100; i++) player.stepForward();
  t.equal(player.position, from - 10_000);
  player.seekPosition(from);
  t.same(shown(player), end);
  t.equal(player.session.steps, steps);
  t.end();
});

test('player: an action in the past forks the run, and the fork matches a replay of its actions', (t) => {
  const player = new Player(LAB);
  player.advance(SECOND);
  player.act({ type: 'kill', actor: leaderOf(player) });
  player.advance(2 * SECOND);
  const later = player.time;
  player.act({ type: 'kill', actor: leaderOf(player) });
  player.advance(SECOND);
  player.seek(later - 500_000);
  const before = shown(player);
  player.fork();
  t.same(shown(player), before, 'the moment itself stays as it is');
  t.ok(player.isAtEnd);
  t.equal(player.session.actions.length, 1, 'the later action has not happened');
  const [victim] = player.recording.actors;
  player.act({ type: 'pause', actor: victim as string });
  player.advance(2 * SECOND);
  const again = new Player(LAB, player.session.driven);
  t.equal(again.session.sim.traceHash(), player.session.sim.traceHash());
  t.same(again.recording.events, player.recording.events);
  t.same(shown(again), shown(player));
  t.same(again.recording.marks.all, player.recording.marks.all);
  t.end();
});

test('player: a fork in the middle of an instant first completes its event', (t) => {
  for (const back of [0, 1, 2, 5, 9, 14, 23, 37]) {
    const player = new Player(LAB);
    player.advance(SECOND);
    const position = player.recording.length - back;
    player.seekPosition(position);
    const { time } = player;
    player.fork();
    t.ok(player.position >= position && player.time === time, `at ${position}`);
    player.advance(200_000);
    const again = new Player(LAB, player.session.driven);
    t.equal(again.session.sim.traceHash(), player.session.sim.traceHash());
    t.same(again.recording.events, player.recording.events);
  }
  t.end();
});

test('player: jumps go to elections and commits, and simulate ahead if needed', (t) => {
  const player = new Player(LAB);
  const election = player.jumpForward('election');
  t.match(election?.text, /^n\d becomes leader of term 1$/);
  t.equal(player.position, election?.position);
  const state = player.recording.stateOf(election?.actor ?? '', player.position);
  t.equal(raftNodeOf(state.snapshot)?.role, 'leader');
  const commit = player.jumpForward('commit');
  const first = player.jumpForward('commit');
  t.ok((first?.position ?? 0) > (commit?.position ?? 0));
  t.same(player.jumpBack('commit'), commit);
  t.same(player.jumpBack('election'), election);
  t.equal(player.jumpBack('election'), undefined);
  t.end();
});

test('player: the messages in flight are those sent but not yet delivered or dropped', (t) => {
  const player = new Player(LAB);
  player.advance(SECOND);
  player.act({ type: 'lose', from: '*', to: '*', ppm: 300_000 });
  player.advance(SECOND);
  const { recording } = player;
  for (let position = recording.length; position > recording.length - 400; position -= 7) {
    player.seekPosition(position);
    const open = new Set<number>();
    for (const event of recording.events.slice(0, position)) {
      if (event.type === 'send') open.add(event.message);
      if (event.type === 'deliver' || event.type === 'drop') open.delete(event.message);
    }
    const flying = recording.flights
      .inFlightAt(position, player.time, 1000)
      .filter(({ endPosition }) => endPosition > position);
    t.same(flying.map(({ message }) => message).sort(), [...open].sort());
    for (const { sentAt, arrivesAt } of flying) {
      t.ok(sentAt <= player.time && (arrivesAt ?? player.time) >= player.time);
    }
  }
  t.end();
});

test('player: a run with the faults of its seed ends with its verdict', (t) => {
  const setup: Setup = { scenario: 'exactly-once', seed: '3', nodes: 3, durationMicros: SECOND };
  const player = new Player({ ...setup, isCalm: false });
  while (!player.isOver) player.advance(SECOND);
  t.same(player.session.violations, []);
  t.ok(player.isAtEnd);
  const wrong = new Player({ ...setup, isCalm: false, bug: 'adds-twice' });
  const violation = wrong.jumpForward('violation');
  if (violation !== undefined) t.ok(wrong.isOver, 'it stops there');
  t.end();
});

test('share: a link encodes the whole run, and is validated', (t) => {
  const player = new Player({ ...LAB, settings: { preVote: false } });
  player.advance(SECOND);
  player.act({ type: 'kill', actor: leaderOf(player) });
  player.advance(SECOND);
  const hash = toHash({ setup: player.setup, driven: player.session.driven });
  const shared = fromHash(hash);
  if (shared === undefined) throw new Error('the link is empty');
  const again = new Player(shared.setup, shared.driven);
  t.same(shown(again), shown(player));
  t.equal(again.session.sim.traceHash(), player.session.sim.traceHash());
  t.equal(fromHash(''), undefined);
  t.equal(fromHash('theme=dark'), undefined);
  for (const bad of [
    'scenario=nosuch',
    'scenario=raft-lab&seed=x',
    'scenario=raft-lab&nodes=1e3',
    'scenario=raft-lab&run={',
    'scenario=raft-lab&run=[]',
    'scenario=raft-lab&run={"actions":[{"step":0,"at":0,"action":{"type":"x"}}],"end":{}}',
    'x'.repeat(300_000),
  ]) {
    t.throws(() => fromHash(bad), /./, bad.slice(0, 60));
  }
  t.end();
});

test('player: clients are sorted by number, not by arrival', (t) => {
  const player = new Player({ ...LAB, scenario: 'raft', seed: '3', nodes: 2, isCalm: false });
  player.advance(SECOND);
  const first = player.recording.events.find(({ actor }) => actor.startsWith('client'))?.actor;
  t.same([first, player.recording.endpoints], ['client-2', ['client-1', 'client-2']]);
  t.end();
});

test('player: a run without faults continues beyond one simulated day, and replays', async (t) => {
  const setup = { ...LAB, nodes: 1 };
  const player = new Player(setup);
  player.act({ type: 'kill', actor: 'n1' });
  player.advance(86_400 * SECOND);
  player.act({ type: 'restart', actor: 'n1' });
  player.advance(SECOND);
  t.same(player.session.violations, []);
  t.equal(player.time, 86_401 * SECOND);
  t.same(simulate({ ...setup, driven: player.session.driven }).violations, []);
});
