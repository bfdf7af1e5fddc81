import { test } from 'tap';
import type { Attempt } from '../../../actors/mapreduce/attempt-log.js';
import { EventRing, unpackEvents } from '../../../src/runtime/trace/event-ring.js';
import type { TraceBody, TraceHeader } from '../../../src/runtime/trace/record.js';
import { OperationLog } from '../../../src/tools/viz/live/operation-log.js';
import { Attempts } from '../../../src/tools/viz/model/attempts.js';
import { failoverOf } from '../../../src/tools/viz/model/failover.js';
import { emptyPlayer, LivePlayer } from '../../../src/tools/viz/model/live-player.js';
import { workerText } from '../../../src/tools/viz/model/picture-text.js';
import { DEFAULT_SETUP, Player } from '../../../src/tools/viz/model/player.js';
import { raftNodeOf } from '../../../src/tools/viz/model/raft-node.js';
import { Recording } from '../../../src/tools/viz/model/recording.js';
import { operationRate } from '../../../src/tools/viz/model/throughput.js';
import { trafficAt } from '../../../src/tools/viz/model/traffic.js';
import { lab, PLAIN, propose, timeOut } from '../../../src/tools/viz/stories/phrases.js';

const HEADER: TraceHeader = {
  trace: 'conclave',
  version: 1,
  host: 'threads',
  seed: '1',
  scenario: null,
  options: {},
};

test('live player: the attempts of a job stay when it is over, until another one begins', (t) => {
  const player = new LivePlayer({ title: 'a job', header: HEADER, now: () => 0 });
  const { recording } = player;
  let seq = 0;
  const addEvents = (body: TraceBody): void => {
    seq++;
    player.addEvents([{ at: seq, seq, actor: 'mr-coordinator', ...body }], seq);
  };
  const attempts = new Attempts();
  const shownAt = (position: number) => attempts.at(recording, 'mr-coordinator', position);
  const state = (...tasks: string[]): TraceBody => {
    const all = tasks.map((task) => ({ task, kind: 'map', worker: 'mr-worker-1' }) as Attempt);
    const what = { machine: 'job', value: 'mapping', context: null } as const;
    return { type: 'state', incarnation: 1, ...what, shown: { type: 'job', attempts: all } };
  };
  addEvents(state('map 0'));
  addEvents(state('map 0', 'map 1'));
  addEvents({ type: 'exit', incarnation: 1, reason: 'stopped' });
  t.match(recording.stateOf('mr-coordinator', 3), { status: 'down', hasStopped: true });
  t.match(shownAt(3), [{ task: 'map 0' }, { task: 'map 1' }]);
  t.equal(shownAt(1).length, 1, 'as it was then');
  // A new coordinator has the same name, and is in its first incarnation.
  addEvents(state());
  t.match(recording.stateOf('mr-coordinator', 4), { status: 'up', hasStopped: false });
  t.same(shownAt(4), []);
  t.end();
});

test('live player: histories grow with each reply, and are evicted by key', (t) => {
  const log = new OperationLog();
  const asked = { client: 'a', op: 'get', key: 'k0', call: 5 };
  log.add({ ...asked, result: null, return: null });
  t.match(log.all, [{ return: null }]);
  log.add({ ...asked, result: { ok: true, value: null }, return: 9 });
  t.match(log.all, [{ return: 9 }], 'the same operation');
  for (let at = 1; at <= 8_000; at++) {
    const key = `k${Math.floor(at / 1_000)}`;
    log.add({ client: 'b', op: 'get', key, result: null, call: at, return: null });
  }
  t.ok(log.all.length <= 4_000);
  const keys = [...new Set(log.all.map(({ key }) => key))];
  t.notOk(keys.includes('k0'), 'the oldest has gone');
  for (const key of keys.slice(0, -1)) {
    t.equal(log.all.filter((it) => it.key === key).length, 1_000, `${key} is whole`);
  }
  t.same(log.clients, ['a', 'b']);
  t.end();
});

test('live player: a follower never shows more as committed than its leader', (t) => {
  const run = new Player(lab(3, PLAIN));
  run.act(timeOut('n1'));
  run.advance(200_000);
  const player = new LivePlayer({ title: 'a store', header: HEADER, now: () => 0 });
  let seq = 0;
  const sample = (actor: string): void => {
    const { value, context } = run.session.sim.state(actor) as { value: never; context: unknown };
    seq++;
    const what = { type: 'state', incarnation: 1, machine: 'raft', value, context } as const;
    player.addEvents([{ at: run.time, seq, actor, ...what }], run.time);
  };
  const committed = (): number[] =>
    ['n1', 'n2'].map((actor) => {
      const { recording } = player;
      return raftNodeOf(recording.stateOf(actor, recording.length).snapshot)?.commitIndex ?? -1;
    });
  sample('n1');
  sample('n2');
  t.same(committed(), [1, 1]);
  run.act(propose('n1', 'x=1'));
  run.advance(200_000);
  sample('n2');
  t.same(committed(), [1, 1], "the leader's last sample is older");
  sample('n1');
  t.same(committed(), [2, 2]);

  // A leader that has gone silent does not hold back the others.
  run.act(propose('n1', 'x=2'));
  run.advance(200_000);
  sample('n2');
  run.advance(1_000_000);
  sample('n3');
  t.same(committed(), [2, 3]);
  t.end();
});

test('live player: under load, the rates come from the logs and not from sampled messages', async (t) => {
  const run = new Player(lab(3, PLAIN));
  run.act(timeOut('n1'));
  const player = new LivePlayer({ title: 'a store', header: HEADER, now: () => 0 });
  const sampleAfterSecond = (): void => {
    run.advance(1_000_000);
    for (const actor of run.recording.actors) {
      const { value, context } = run.session.sim.state(actor) as { value: never; context: unknown };
      player.recording.record(run.time, actor, {
        type: 'state',
        incarnation: 1,
        machine: 'raft',
        value,
        context,
      });
    }
    player.toEnd();
  };
  sampleAfterSecond();
  t.equal(trafficAt(player, 1), undefined);
  run.act({ type: 'cut', from: 'n1', to: 'n3' });
  for (let count = 0; count < 40; count++) run.act(propose('n1', `x=${count}`));
  player.recording.record(run.time + 1, '', { type: 'gap', events: 5_000 });
  sampleAfterSecond();
  t.same(trafficAt(player, 1), { commits: 40, links: [{ from: 'n1', to: 'n2', entries: 40 }] });
  t.equal(trafficAt(player, 0.01), undefined, 'slow motion shows single messages');
});

const SAMPLE = { type: 'state', incarnation: 1, context: null } as const;
const KILLED = { type: 'exit', incarnation: 1, reason: 'killed' } as const;

/** A sample of a replica that has executed this many operations since it started. */
function replica(role: string, operations = 0): TraceBody {
  const shown = { type: 'group', gid: 1, configuration: 1, shards: [{ shard: 0, operations }] };
  return { ...SAMPLE, machine: 'raft', value: { role }, shown };
}

test('live player: a killed worker stays down in its job, but not in the next one', async (t) => {
  const recording = new Recording();
  const running = { ...SAMPLE, machine: 'mr-worker', value: 'running' };
  for (const body of [running, KILLED, running]) recording.record(0, 'mr-worker-1', body);
  recording.record(1, 'mr-coordinator', { ...KILLED, reason: 'stopped' });
  recording.record(2, 'mr-worker-1', running);
  const texts = [3, 5].map((position) => workerText({ recording, position }, 'mr-worker-1'));
  t.same(texts, ['down', 'runs a task']);
});

test('live player: a failover under load has its exact time and rate', async (t) => {
  const ring = new EventRing(1_000, { perSlot: 8, payloadBytes: 0 });
  const from = { role: 'candidate' };
  ring.record(0, 'g1n1', replica('leader', 100));
  ring.record(500_000, 'g1n1', replica('leader', 600));
  ring.record(500_000, 'g1n1', KILLED);
  for (let count = 0; count < 500; count++) {
    ring.record(510_000, 'g1n2', { type: 'transition', event: 'propose', from, to: from });
  }
  ring.record(542_000, 'g1n2', {
    type: 'transition',
    event: 'voteResult',
    from,
    to: { role: 'leader' },
  });
  ring.record(800_000, 'g1n2', replica('leader', 90_000));
  ring.record(1_300_000, 'g1n2', replica('leader', 90_500));
  const recording = new Recording();
  for (const event of unpackEvents(ring.take(() => undefined))) recording.add({ ...event, seq: 0 });
  const now = { recording, position: recording.length, time: 1_300_000 };
  t.ok(recording.length < 100, 'most steps are dropped');
  t.equal(failoverOf(now, recording.actors)?.text, 'g1n2 was elected, 42 ms after g1n1 went down');
  t.equal(failoverOf({ recording, position: 3 }, recording.actors), undefined);
  t.equal(operationRate(now, recording.actors), 1_000);
  t.equal(operationRate({ ...now, time: 9_000_000 }, recording.actors), 0);
});

test('live player: a paused leader gives an election time, which outlasts its resume', async (t) => {
  const recording = new Recording();
  const elect = { type: 'transition', event: 'voteResult', from: { role: 'candidate' } } as const;
  recording.record(0, 'g1n1', replica('leader', 0));
  recording.record(100_000, 'g1n1', { type: 'pause' });
  recording.record(180_000, 'g1n2', { ...elect, to: { role: 'leader' } });
  recording.record(500_000, 'g1n1', { type: 'resume' });
  recording.record(510_000, 'g1n1', replica('follower', 0));
  const failover = failoverOf({ recording, position: recording.length }, recording.actors);
  t.equal(failover?.text, 'g1n2 was elected, 80 ms after g1n1 was paused');
});

test('live player: a gap between samples does not raise the rate', async (t) => {
  const recording = new Recording();
  recording.record(0, 'g1n1', replica('leader', 0));
  recording.record(7_000_000, 'g1n1', replica('leader', 700));
  t.equal(operationRate({ recording, position: 2, time: 7_000_000 }, recording.actors), 100);
});

test('live player: the replay of a log does not count as operations', async (t) => {
  const recording = new Recording();
  const log = {
    firstIndex: 1,
    lastIndex: 9_200,
    baseTerm: 0,
    runs: [
      [1, 1],
      [2, 9_000],
    ],
  };
  const node = Object(new Player(DEFAULT_SETUP).recording.stateOf('n1', Infinity).snapshot).context;
  const context = { ...node, currentTerm: 2, log: { ...node.log, ...log } };
  // The replica replays as a follower, and goes on as the leader until it reaches its own term.
  const samples = [
    ['follower', 0],
    ['leader', 4_000],
    ['leader', 9_000],
    ['leader', 9_150],
  ] as const;
  for (const [at, [role, appliedIndex]] of samples.entries()) {
    const sample = replica(role, appliedIndex) as Extract<TraceBody, { type: 'state' }>;
    const shown = { ...Object(sample.shown), appliedIndex };
    recording.record(at * 500_000, 'g1n1', { ...sample, context, shown });
  }
  t.equal(operationRate({ recording, position: 4, time: 1_500_000 }, recording.actors), 300);
});

test('live player: a store without shards counts its commands, and not its entries', async (t) => {
  const recording = new Recording();
  for (const at of [0, 1, 2]) {
    const shown = { commandCount: 150 * at };
    recording.record(at * 500_000, 'n1', {
      ...SAMPLE,
      machine: 'raft',
      value: { role: 'leader' },
      shown,
    });
  }
  t.equal(operationRate({ recording, position: 3, time: 1_000_000 }, recording.actors), 300);
});

test('live player: the partitions of a family are one actor with their sum', async (t) => {
  const player = emptyPlayer();
  const { recording } = player;
  const add = (partition: number, body: TraceBody): void =>
    player.addEvents([{ at: 0, seq: 0, actor: `room partition ${partition}`, ...body }], 0);
  const members = { total: 2, failed: 0, states: { open: 2 } };
  for (const it of [1, 2])
    add(it, { ...SAMPLE, machine: 'room', value: {}, shown: { type: 'system', members } });
  const room = () => recording.stateOf('room', recording.length);
  t.same(recording.actors, ['room']);
  t.same(room().members, { total: 4, failed: 0, states: { open: 4 } });
  for (const it of [1, 2]) add(it, KILLED);
  t.equal(recording.marks.all.length, 1);
  add(1, { type: 'restart', incarnation: 2 });
  t.equal(room().status, 'down');
  add(2, { type: 'restart', incarnation: 2 });
  t.equal(room().status, 'up');
});
