import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { MemoryRecorder } from '../../../src/runtime/trace/record.js';
import { formatTrace, readTrace } from '../../../src/runtime/trace/trace-file.js';
import {
  type PlacedAction,
  readActions,
  replayTrace,
  SCENARIOS,
  type SimAction,
  SimulationSession,
  simulate,
} from '../../../src/tools/sim-api/index.js';
import { isSelected, scaledTest, test } from '../../repeats.js';

const LAB = { scenario: 'raft-lab', seed: 5, isCalm: true };

function leaderOf({ sim }: SimulationSession): string | undefined {
  return sim.actorNames().find((name) => sim.state<RaftSnapshot>(name)?.context.leader != null);
}

function runToLeader(session: SimulationSession): string {
  while (leaderOf(session) === undefined) if (!session.step()) throw new Error('no leader came');
  return leaderOf(session) as string;
}

scaledTest('session: stepping event by event matches simulate()', (t) => {
  for (const { name } of SCENARIOS.filter((it) => isSelected(it.name, ['raft', 'mapreduce']))) {
    const options = { scenario: name, seed: 3, nodes: 4, durationMicros: 500_000 };
    const expected = simulate(options);
    const session = new SimulationSession(options);
    while (session.step());
    t.equal(session.sim.traceHash(), expected.traceHash, name);
    t.equal(session.steps, expected.steps);
    t.equal(session.phase, 'over');
    t.same(session.violations, []);
    const paced = new SimulationSession(options);
    for (let at = 0; paced.phase !== 'over'; at += 70_001) paced.runUntil(at);
    t.equal(paced.sim.traceHash(), expected.traceHash, `${name}, by time`);
  }
  t.end();
});

test('session: the seed and the actions reproduce a run, also from a trace file', (t) => {
  const recorder = new MemoryRecorder();
  const session = new SimulationSession({ ...LAB, recorder });
  const first = runToLeader(session);
  session.act({ type: 'ask', request: { type: 'propose', to: first, command: 'hello' } });
  session.runUntil(session.now + 1_000_003);
  session.act({ type: 'kill', actor: first });
  session.runUntil(session.now + 777);
  const second = runToLeader(session);
  t.not(second, first, 'another one leads');
  const others = session.sim.actorNames().filter((name) => name !== second);
  session.act({ type: 'partition', groups: [[second], others] });
  session.act({ type: 'slow', from: others[0] as string, to: '*', micros: 30_000 });
  session.act({ type: 'restart', actor: first });
  session.runUntil(session.now + 3_000_000);
  session.act({ type: 'heal' });
  session.runUntil(session.now + 123_456);
  t.same(session.violations, []);

  const { driven } = session;
  t.equal(driven.actions.length, 6);
  const again = simulate({ ...LAB, driven });
  t.equal(again.traceHash, session.sim.traceHash());
  t.equal(again.steps, session.steps);
  t.equal(again.simMicros, session.now);
  const resumed = new SimulationSession({ ...LAB, driven: JSON.parse(JSON.stringify(driven)) });
  resumed.runUntil(resumed.now + 500_000);
  session.runUntil(session.now + 500_000);
  t.equal(resumed.sim.traceHash(), session.sim.traceHash(), 'the run continues from there');

  const lines = [...formatTrace(session.header, recorder.events())].join('').split('\n');
  const replayed = replayTrace(readTrace(lines));
  t.equal(replayed.type, 'same');
  const told = recorder.events().filter((event) => event.actor === 'you');
  t.match(told.at(-1), { message: /^propose "hello": taken at index \d+ of term \d+$/ });
  t.end();
});

test('session: an invalid action throws and does not change the run', (t) => {
  const session = new SimulationSession(LAB);
  const impossible: SimAction[] = [
    { type: 'kill', actor: 'nobody' },
    { type: 'cut', from: 'n1', to: 'nobody' },
    { type: 'partition', groups: [['n1'], ['n1', 'n2']] },
    { type: 'partition', groups: [['n1'], ['nobody']] },
    { type: 'ask', request: { type: 'propose', to: 'nobody', command: '' } },
    { type: 'ask', request: { type: 'dance', to: 'n1' } },
  ];
  for (const action of impossible) t.throws(() => session.act(action), RangeError, action.type);
  t.same(session.actions, []);
  session.runUntil(1_000_000);
  t.equal(simulate({ ...LAB, driven: session.driven }).traceHash, session.sim.traceHash());
  t.end();
});

test('session: actions from a URL are validated', (t) => {
  const good: PlacedAction[] = [
    { step: 0, at: 0, action: { type: 'kill', actor: 'n1' } },
    { step: 3, at: 5, action: { type: 'lose', from: '*', to: 'n1', ppm: 1000 } },
  ];
  t.same(readActions(JSON.parse(JSON.stringify(good))), good);
  const bad: unknown[] = [
    {},
    [null],
    [{ step: -1, at: 0, action: { type: 'heal' } }],
    [{ step: 0, at: 0, action: { type: 'explode' } }],
    [{ step: 0, at: 0, action: { type: 'toString' } }],
    [{ step: 0, at: 0, action: { type: 'kill' } }],
    [{ step: 0, at: 0, action: { type: 'kill', actor: 'n1', more: 1 } }],
    [{ step: 0, at: 0, action: { type: 'lose', from: 'n1', to: 'n2', ppm: 2e6 } }],
    [{ step: 0, at: 0, action: { type: 'slow', from: 'n1', to: 'n2', micros: 0.5 } }],
    [...good].reverse(),
  ];
  for (const value of bad) t.throws(() => readActions(value), { code: 'INPUT' });
  for (const driven of [null, {}, { actions: good }, { actions: good, end: { step: 0 } }]) {
    t.throws(() => simulate({ ...LAB, driven: driven as never }), { code: 'INPUT' });
  }
  t.end();
});

test('session: a scenario takes its own settings only', (t) => {
  const settings = { operationsPerMinute: 0, preVote: false };
  const session = new SimulationSession({ ...LAB, settings });
  const leader = runToLeader(session);
  const { context } = session.sim.state<RaftSnapshot>(leader) as RaftSnapshot;
  t.equal(context.options.preVote, false);
  session.runUntil(session.now + 5_000_000);
  t.equal(session.sim.state<RaftSnapshot>(leader)?.context.log.lastIndex, 1, 'no load: a no-op');
  for (const wrong of [{ unknown: 1 }, { preVote: 1 }, { spares: -1 }, { toString: 1 }]) {
    const options = { ...LAB, settings: wrong as never };
    t.throws(() => new SimulationSession(options), RangeError, JSON.stringify(wrong));
  }
  t.throws(() => simulate({ scenario: 'raft', seed: 1, settings: { preVote: false } }), RangeError);
  t.end();
});
