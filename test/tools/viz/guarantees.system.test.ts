/** Compares the visualizer's pictures, captions and charts with the actors, under random faults. */
// Own process: it loads a user's system, which cannot be unloaded.

import assert from 'node:assert/strict';
import { type AnyMachineSnapshot, type AnyStateMachine, createMachine, raise } from 'xstate';
import type { JobSnapshot } from '../../../machines/mapreduce/invariants.js';
import type { MrWorkerContext } from '../../../machines/mapreduce/mr-worker.js';
import { taskMachine } from '../../../machines/mapreduce/task.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import { shardMachine } from '../../../machines/shards/shard.js';
import { chartModel } from '../../../src/runtime/chart-model/extract.js';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import { defineSystem } from '../../../src/services/system/define.js';
import { overviewOf } from '../../../src/tools/charts/overview.js';
import { ShardsChecker } from '../../../src/tools/scenarios/shards/checker.js';
import type { SimAction } from '../../../src/tools/sim/index.js';
import type { JobPicture, StorePicture } from '../../../src/tools/sim/pictures.js';
import { Attempts } from '../../../src/tools/viz/model/attempts.js';
import { type Subject, sceneOf } from '../../../src/tools/viz/model/chart-scene.js';
import { healingActions } from '../../../src/tools/viz/model/healing.js';
import { lastTaken } from '../../../src/tools/viz/model/last-taken.js';
import { nowText } from '../../../src/tools/viz/model/now-text.js';
import {
  attemptText,
  coordinatorText,
  faultOf,
  taskText,
  troubleText,
  workerText,
} from '../../../src/tools/viz/model/picture-text.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { roleOf } from '../../../src/tools/viz/model/raft-node.js';
import { loadSystem, SYSTEM } from '../../../src/tools/viz/model/scenarios.js';
import { Stats } from '../../../src/tools/viz/model/stats.js';
import { isWorker } from '../../../src/tools/viz/model/tasks.js';
import {
  asks,
  EXAMPLE_JOB,
  exampleStore,
  STORE_START_MICROS,
} from '../../../src/tools/viz/stories/courses.js';
import { STORIES } from '../../../src/tools/viz/stories/index.js';
import { workerDies } from '../../../src/tools/viz/stories/mapreduce.js';
import {
  alone,
  apart,
  HEAL,
  kill,
  lab,
  PLAIN,
  propose,
  restart,
  timeOut,
} from '../../../src/tools/viz/stories/phrases.js';
import { StoryRun } from '../../../src/tools/viz/stories/story-run.js';
import { HAS_REPEATS, scaledTest, seedsFrom, test } from '../../repeats.js';
import { ExplanationChecker } from './explanation-checker.js';
import { visit } from './random-visitor.js';

const SECOND = 1_000_000;
const SUCCESS = /^The job has succeeded(; coord\. is down)?\.$/;

const seeds = (system: number) => seedsFrom(1, { system, extended: 4 * system });

/** Names the seed and the time of a failed check. */
function within(player: Player, check: () => void): void {
  try {
    assert.deepEqual(player.session.violations, []);
    check();
  } catch (error) {
    const { scenario, seed } = player.setup;
    (error as Error).message += ` (${scenario}, seed ${seed}, at ${player.time} µs)`;
    throw error;
  }
}

/** Returns a function that reads the highlighted arrows and the caption of a chart. */
function chartOf(machine: AnyStateMachine) {
  const overview = overviewOf(chartModel(machine));
  return (player: Player, subject: Subject) =>
    lastTaken(overview, sceneOf(player, subject, []).changes);
}

type Transition = readonly [from: unknown, event: string, to: unknown];

function checkArrows(
  { arrows, text }: ReturnType<typeof lastTaken>,
  real: readonly Transition[],
): void {
  assert.equal(arrows.length, real.length, `${text} is not ${real}`);
  for (const [from, event, to] of real) {
    const isShown = arrows.some((arrow) => {
      return (
        arrow.from === from && arrow.to === to && arrow.transitions.some((it) => it.event === event)
      );
    });
    assert.ok(isShown, `${text} lacks ${[from, event, to]}`);
  }
}

function checkFaults(player: Player): void {
  for (const name of player.recording.actors) {
    const { isAlive, isPaused } = player.session.sim.actor(name);
    const fault = faultOf(player, name);
    assert.equal(fault === 'down', !isAlive);
    assert.equal(fault === (isWorker(name) ? 'stalled' : 'paused'), isAlive && isPaused);
  }
}

function checkJob(player: Player, gantt: Attempts): void {
  const {
    recording,
    position,
    session: { sim },
  } = player;
  const { maps, reduces } = recording.pictureAt(position) as JobPicture;
  const tasks = [...maps, ...reduces];
  for (const name of recording.actors.filter((it) => isWorker(it) && !faultOf(player, it))) {
    const worker = sim.state<{ context: MrWorkerContext; status: string }>(name);
    const { task, id } = worker?.context.assignment ?? {};
    const idle = worker?.status === 'done' ? /^(exited|gave up)$/ : /^waits$/;
    assert.match(workerText(player, name), task ? RegExp(`runs ${task.kind} ${task.index}`) : idle);
    for (const attempt of tasks.flatMap((it) => it.attempts).filter((it) => it.worker === name)) {
      if (attemptText(player, attempt) === 'working') assert.equal(attempt.id, id);
    }
  }
  const job = sim.state<JobSnapshot>('coordinator')?.context;
  const real = job === undefined ? [] : [...job.maps, ...job.reduces];
  const states = tasks.map((it) => taskText(player, it)).filter((it) => !it.startsWith('was '));
  assert.deepEqual(
    states,
    real.map(({ value }) => value),
  );
  const bars = gantt.at(recording, 'coordinator', position).filter(({ end }) => end === null);
  const assigned = real.flatMap(({ context }) => context.live.map(({ worker }) => worker));
  assert.deepEqual(bars.map(({ worker }) => worker).sort(), assigned.sort());
  for (const [at, { value, context }] of real.entries()) {
    const { attempts = [], value: shown } = tasks[at] ?? {};
    assert.equal(shown, value);
    const winners = attempts.filter(({ status }) => status === 'won').map(({ id }) => id);
    assert.deepEqual(winners, context.winner ? [context.winner.id] : []);
    for (const { id, worker } of attempts.filter(({ status }) => status === 'live')) {
      assert.ok(context.live.some((it) => it.id === id && it.worker === worker));
    }
  }
  const isDone = reduces.length > 0 && reduces.every(({ value }) => value === 'done');
  if (isDone && nowText(player).startsWith('The job has succeeded')) return;
  if (job === undefined) assert.match(nowText(player), /begins the job again|^The job starts/);
  else if (job.reducesDone < 2 && job.ended === null && !faultOf(player, 'coordinator')) {
    const progress =
      job.mapsDone < 3 ? `${job.mapsDone} of 3 map` : `${job.reducesDone} of 2 reduce`;
    assert.match(nowText(player), RegExp(progress));
    const hasWorker = recording.actors.filter(isWorker).some((name) => {
      const { isAlive, isPaused } = sim.actor(name);
      return isAlive && !isPaused && sim.state<AnyMachineSnapshot>(name)?.status !== 'done';
    });
    assert.equal(nowText(player).includes('no worker is running'), !hasWorker);
    assert.match(coordinatorText(player, 'coordinator'), RegExp(progress));
  }
}

scaledTest('the picture and the chart of a job agree with its actors', async (t) => {
  const chart = chartOf(taskMachine);
  // The stepper evaluates a step twice if it changes the coordinator's own state.
  const steps = new Map<string, Transition>();
  const { transition } = taskMachine;
  t.teardown(() => Object.assign(taskMachine, { transition }));
  taskMachine.transition = (before, event, scope) => {
    const after = transition(before, event, scope);
    const key = `${[before.context.kind, before.context.index, event.type]}`;
    if (before.value !== after.value) steps.set(key, [before.value, event.type, after.value]);
    return after;
  };
  for (const seed of seeds(3)) {
    const player = new Player({ ...EXAMPLE_JOB, seed });
    const gantt = new Attempts();
    const request = (random: Prng) => asks('deleteOutput', { map: random.below(3) });
    steps.clear();
    for (const kind of visit(player, { rounds: 16, pauseMicros: 7 * SECOND, request })) {
      const real = [...steps.values()];
      steps.clear();
      within(player, () => {
        checkFaults(player);
        checkJob(player, gantt);
        if (kind === 'action' || real.length === 0) return;
        checkArrows(chart(player, { type: 'task' }), real);
      });
    }
    // A worker's last retry can time out just after the first healing.
    for (const micros of [5 * SECOND, 90 * SECOND]) {
      for (const action of healingActions(player)) player.act(action);
      player.advance(micros, undefined, () => SUCCESS.test(nowText(player)));
    }
    within(player, () => assert.match(nowText(player), SUCCESS));
    player.act(kill('coordinator'));
    for (const action of healingActions(player)) player.act(action);
    within(player, () => assert.match(nowText(player), SUCCESS));
    t.pass(`seed ${seed}`);
  }
});

test('the caption of the task chart names the cause of each transition', async (t) => {
  const chart = chartOf(taskMachine);
  const run = new StoryRun(workerDies);
  const caption = () => chart(run.player, { type: 'task' }).text;
  run.playTo(1);
  t.equal(caption(), 'm2: running → idle → running (worker dies, then worker takes task)');
  run.player.act(asks('deleteOutput', { map: 1 }));
  run.player.advance(60 * SECOND, undefined, () => caption().includes('map output lost'));
  t.match(caption(), /r\d: running → idle \(input is missing\)/);
});

function checkGroup(player: Player, names: readonly string[]): void {
  const { sim } = player.session;
  const running = names.filter((it) => sim.actor(it).isAlive && !sim.actor(it).isPaused);
  const termOf = (name: string) => sim.state<RaftSnapshot>(name)?.context.currentTerm ?? 0;
  const canCommit = running.some((leader) => {
    const followers = running.filter((it) => {
      const isLinked = sim.network.isUp(leader, it) && sim.network.isUp(it, leader);
      return it === leader || (isLinked && termOf(it) <= termOf(leader));
    });
    return sim.state<RaftSnapshot>(leader)?.context.leader && 2 * followers.length > names.length;
  });
  assert.equal(/leader|majority/.test(troubleText(player, names)), !canCommit);
  assert.equal(nowText(player, 'healthy', names).startsWith('Healthy'), canCommit);
}

/** The table of keys shows the memory of each replica. */
function checkData({ recording, position, session }: Player): void {
  const shown = recording.dataAt(position);
  for (const { name, cells } of session.run.data?.() ?? []) {
    const expected = session.sim.state(name) === undefined ? [] : cells;
    assert.deepEqual(shown?.find((it) => it.name === name)?.cells, expected, name);
  }
}

/** `applied` has the highest index that each group has applied. */
function checkStore(player: Player, applied: Map<number, number>): void {
  const { recording, position, session } = player;
  const { copies, request } = recording.pictureAt(position) as StorePicture;
  const { groups = [], shards = [] } = recording.shardsAt(position) ?? {};
  for (const { gid, servers } of groups) {
    checkGroup(player, servers);
    const rows = session.run.data?.().filter(({ name }) => servers.includes(name)) ?? [];
    applied.set(gid, Math.max(applied.get(gid) ?? 0, ...rows.map(({ source }) => Number(source))));
    const cells = rows.find(({ source }) => Number(source) === applied.get(gid))?.cells;
    for (const { shard, pairs } of cells ? copies.filter((it) => it.gid === gid) : []) {
      const value = shards[shard]?.holders.find((it) => it.gid === gid)?.value ?? 'absent';
      const real = cells?.filter((it) => it.shard === shard).map((it) => [it.key, it.value.trim()]);
      if (value !== 'installing') assert.deepEqual(pairs, real?.sort());
      if (value === 'absent' || value === 'deleting') assert.deepEqual(real, []);
    }
  }
  const isServed = request?.hops.some(({ gid, outcome }) => gid > 0 && outcome === 'served');
  if (request?.result === undefined) assert.ok(!isServed, 'a waiting request is shown as served');
  if (request?.result === 'done') assert.ok(isServed, 'no group has served a finished request');
  if (!nowText(player, 'settled').startsWith('Settled')) return;
  for (const { owner, holders } of shards) {
    const kept = holders.filter(({ value }) => value !== 'deleting');
    assert.deepEqual(
      kept.map(({ gid, value }) => [gid, value]),
      [[owner, 'serving']],
    );
  }
}

scaledTest('the picture and the chart of a sharded store agree with its replicas', async (t) => {
  const chart = chartOf(shardMachine);
  const real: [shard: number, Transition][] = [];
  const { stepped } = ShardsChecker.prototype;
  t.teardown(() => Object.assign(ShardsChecker.prototype, { stepped }));
  ShardsChecker.prototype.stepped = function (at, step) {
    const { shard, event, state } = step;
    const from = this.stateOf(at.gid, shard)?.value ?? 'absent';
    if (from !== state.value) real.push([shard, [from, event.type, state.value]]);
    stepped.call(this, at, step);
  };
  const request = (random: Prng) => {
    const type = random.pick(['append', 'append', 'get', 'move', 'move', 'move', 'join', 'leave']);
    const [shard, gid] = [random.below(2), random.uniform(1, 3)];
    return asks(type, { shard, shards: [shard], gid, gids: [gid] });
  };
  for (const seed of seeds(1)) {
    const player = new Player({ ...exampleStore(3), seed });
    const applied = new Map<number, number>();
    let drawn: readonly unknown[] = [];
    player.advance(STORE_START_MICROS);
    real.length = 0;
    for (const kind of visit(player, { rounds: 30, pauseMicros: 0.6 * SECOND, request })) {
      const moves = real.splice(0);
      const { recording, position, session } = player;
      // Most steps are heartbeats, so check each change of the picture and a sample of the rest.
      const shown = [recording.pictureAt(position), recording.shardsAt(position)];
      const isSame = moves.length === 0 && shown.every((it, at) => it === drawn[at]);
      if (kind === 'step' && isSame && session.steps % 25 !== 0) continue;
      drawn = shown;
      within(player, () => {
        checkFaults(player);
        checkStore(player, applied);
        for (const [shard] of kind === 'step' ? moves : []) {
          const own = moves.filter(([it]) => it === shard).map(([, move]) => move);
          checkArrows(chart(player, { type: 'shard', shard }), own);
        }
      });
    }
    t.pass(`seed ${seed}`);
  }
});

scaledTest('Raft’s chart, data, statistics and explanations agree with its nodes', async (t) => {
  const chart = chartOf(raftMachine);
  const request = (random: Prng) => asks('put', { key: 'x', value: `${random.below(1000)}` });
  const proposal = (random: Prng) => propose(`n${random.uniform(1, 3)}`, 'x=1');
  for (const seed of seeds(2)) {
    const isStore = seed % 2 === 0;
    const store = { scenario: 'kv-lab', nodes: 3, isCalm: true, settings: { snapshotBytes: 300 } };
    const player = new Player({
      ...(isStore ? store : lab(3, { preVote: false, electionMillis: 300, snapshotEvery: 3 })),
      seed,
    });
    const { recording } = player;
    const explanations = new ExplanationChecker(player);
    let stats = new Stats(recording);
    let before: (AnyMachineSnapshot | undefined)[] = [];
    for (const kind of visit(player, {
      rounds: 30,
      pauseMicros: SECOND,
      request: isStore ? request : proposal,
    })) {
      const nodes = recording.actors.map((it) => player.session.sim.state<AnyMachineSnapshot>(it));
      within(player, () => {
        checkFaults(player);
        checkData(player);
        explanations.check(kind);
        checkGroup(player, recording.actors);
        for (const [at, actor] of kind === 'step' ? recording.actors.entries() : []) {
          const [old, node] = [before[at], nodes[at]];
          if (old === undefined || node === undefined) continue;
          const [from, to] = [roleOf(old.value), roleOf(node.value)];
          const campaigns =
            to === 'candidate' && node.context.currentTerm > old.context.currentTerm;
          if (from === to && !campaigns) continue;
          const { text } = chart(player, { type: 'actor', actor, isSelected: false });
          assert.match(text, RegExp(`${actor}: ${from} (→ \\w+ )*→ ${to} \\(`));
        }
      });
      before = nodes;
      // The statistics are updated only while their tab is open.
      if (player.position > stats.events + 500) stats = stats.at(recording, player.position);
    }
    const sends = recording.events.filter(({ type }) => type === 'send');
    t.equal(stats.at(recording, recording.length).sent, sends.length, `seed ${seed}`);
  }
  const single = new Player(lab(3, PLAIN));
  for (const action of [kill('n2'), kill('n3'), timeOut('n1'), timeOut('n1')]) {
    single.act(action);
    single.advance(SECOND);
  }
  t.match(
    chart(single, { type: 'actor', actor: 'n1', isSelected: true }).text,
    /candidate → candidate/,
  );
});

test('explanations stay true after a snapshot, a lost voter and a restart of all', async (t) => {
  const player = new Player(lab(3, { ...PLAIN, snapshotEvery: 3 }));
  const explanations = new ExplanationChecker(player);
  const writes = Array.from({ length: 6 }, () => propose('n2', 'x=2'));
  for (const actions of [
    [timeOut('n1')],
    [alone(['n1'], 3), propose('n1', 'x=lost'), timeOut('n2')],
    ...Array.from({ length: 5 }, () => writes),
    [apart(['n1', 'n3'], ['n2'])],
    [HEAL, kill('n3')],
    [propose('n2', 'x=3')],
    [kill('n1'), kill('n2')],
    [restart('n1'), restart('n2')],
  ]) {
    for (const action of actions) player.act(action);
    explanations.check('action');
    player.advance(0.2 * SECOND, undefined, () => {
      explanations.check('step');
      return false;
    });
  }
  t.same(player.session.violations, []);
});

test('an entry is not promised a commit while its leader is paused or deposed', async (t) => {
  const player = new Player(lab(3, PLAIN));
  const explanations = new ExplanationChecker(player);
  const steps: SimAction[][] = [
    [timeOut('n1')],
    [alone(['n1'], 3), propose('n1', 'x=1')],
    [{ type: 'pause', actor: 'n1' }, HEAL],
    [timeOut('n2')],
    [propose('n1', 'x=2')],
    [{ type: 'resume', actor: 'n1' }],
  ];
  for (const actions of steps) {
    for (const action of actions) player.act(action);
    player.advance(0.2 * SECOND);
    explanations.check('action');
  }
  t.same(player.session.violations, []);
});

test('the newest data outlives the replicas that had it', async (t) => {
  const player = new Player({ scenario: 'kv-lab', seed: 1, nodes: 3, isCalm: true });
  const { recording } = player;
  player.act(asks('put', { key: 'x', value: 'new' }));
  player.advance(2 * SECOND);
  for (const action of [kill('n1'), kill('n2'), restart('n3')]) player.act(action);
  player.advance(0.2 * SECOND);
  const { cells = [] } = recording.newestDataAt(player.position, recording.actors) ?? {};
  t.equal(cells.find(({ key }) => key === 'x')?.value, 'new');
});

test('the chart of a user’s actor shows a step that returns to its first state', async (t) => {
  const machine = createMachine({
    initial: 'idle',
    states: {
      idle: { after: { 1000: 'checking' } },
      checking: { entry: raise({ type: 'retry' }), on: { retry: 'resetting' } },
      resetting: { always: 'idle' },
    },
  });
  loadSystem('loop.ts', defineSystem({ actors: { a: { machine } } }));
  const player = new Player({ scenario: SYSTEM.calm, seed: 1, isCalm: true });
  player.advance(1.5 * SECOND);
  const { text } = chartOf(machine)(player, { type: 'actor', actor: 'a', isSelected: false });
  t.match(text, /^a: idle → checking → resetting → idle /);
});

/** Uses one playback control in the way that the page does. */
function useControl(run: StoryRun, random: Prng): void {
  const { player } = run;
  const play = (): void => {
    run.play();
    const micros = random.pick([160.5, 1_600, 16_000, 1_600_000]);
    for (let frames = 30; frames > 0 && run.isScripted && run.advance(micros) === 'going';)
      frames--;
  };
  const kind = random.pick(['election', 'commit', 'violation'] as const);
  random.pick([
    play,
    play,
    () => run.next(),
    () => run.isGoing && run.skip(),
    () => run.at > 0 && run.back(),
    () => player.stepForward(),
    () => player.stepBack(),
    () => player.jumpForward(kind),
    () => player.jumpBack(kind),
    () => player.seek(random.uniform(0, player.endTime)),
    () => player.toEnd(),
  ])();
}

scaledTest('no playback control changes the run of a lesson or a story', async (t) => {
  for (const story of STORIES.filter(
    ({ isLesson }, at) => HAS_REPEATS || isLesson || at % 8 === 1,
  )) {
    const plain = new StoryRun(story);
    plain.playTo(story.parts.length);
    for (const seed of seeds(1)) {
      const random = stream(seed, 'controls');
      const run = new StoryRun(story);
      run.next();
      while (run.isScripted) useControl(run, random);
      const name = `${story.id}, seed ${seed}`;
      t.notOk(run.hasDiverged || run.hasNext, name);
      t.same(run.player.session.driven, plain.player.session.driven, name);
    }
  }
});

test('a jump stops at the end of a story’s last part', async (t) => {
  const plain = new StoryRun(workerDies);
  plain.playTo(workerDies.parts.length);
  const run = new StoryRun(workerDies);
  run.playTo(workerDies.parts.length - 2);
  run.next();
  run.player.jumpForward('violation');
  t.equal(run.player.endTime, plain.player.endTime);
});

test('a story withdraws its claims when an action in the past discards their events', async (t) => {
  const run = new StoryRun(workerDies);
  run.playTo(0);
  run.player.seek(SECOND);
  t.match(run.claims(), [{ isTrue: true }]);
  run.player.act({ type: 'kill', actor: 'mr-worker-2' });
  t.match(run.claims(), [{ isTrue: false }]);
  t.ok(run.hasDiverged);
});

test('a story withdraws a claim that an action makes false after its part', async (t) => {
  const run = new StoryRun(workerDies);
  run.playTo(0);
  t.notOk(run.isContradicted);
  run.player.act(restart('coordinator'));
  run.player.advance(1_000);
  t.match(run.claims(), [{ isTrue: false }]);
  t.ok(run.isContradicted);
});
