import { test } from 'tap';
import { type AnyStateMachine, createMachine } from 'xstate';
import { CHARTS } from '../../../machines/charts.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import { chartModel } from '../../../src/runtime/chart-model/extract.js';
import { overviewOf } from '../../../src/tools/charts/overview.js';
import { arrowsTaken } from '../../../src/tools/charts/taken.js';
import { order, player } from './sample-machines.js';

const PHRASE_LENGTH_MAX = 32;

function arrowsOf(machine: AnyStateMachine): string[] {
  const { arrows } = overviewOf(chartModel(machine));
  return arrows.map(({ from, to, phrase }) => `${from} > ${to}: ${phrase}`);
}

test('overview: every transition that changes state has a short description', async (t) => {
  for (const chart of CHARTS) {
    const { arrows } = overviewOf(chartModel(chart), { expand: true });
    // Without a description, the phrase is the start of the transition's line.
    const lacking = arrows
      .flatMap(({ transitions }) => transitions)
      .filter(({ phrase, line }) => line.startsWith(phrase) || phrase.length > PHRASE_LENGTH_MAX);
    t.same(lacking, [], chart.name);
  }
});

test("overview: Raft has the arrows of the paper's Figure 4", async (t) => {
  const arrows = arrowsOf(raftMachine).map((it) => it.replaceAll('role.', ''));
  for (const arrow of [
    'follower > candidate: election timeout, pre-vote off',
    'candidate > candidate: election timeout, pre-vote off',
    'candidate > leader: wins majority',
    'candidate > follower: finds leader or higher term',
    'leader > follower: sees higher term',
  ]) {
    t.ok(arrows.includes(arrow), arrow);
  }
  t.notMatch(arrows.join('\n'), /leader > \w*andidate/, 'a leader has no election timeout');
});

test('overview: a machine without descriptions shows events, delays, actors and guards', async (t) => {
  t.same(arrowsOf(order), [
    'shipping > Waiting for payment: RESET',
    'retrying > Waiting for payment: RESET',
    'v1\\.0 > Waiting for payment: RESET',
    'Waiting for payment > shipping: SHIP [isPaid and not isBlocked]',
    'Waiting for payment > v1\\.0: HOLD [isOver(sum: 100)]',
    'Waiting for payment > given up: after 2s',
    'shipping > sent: done: sendParcel',
    'shipping > retrying: error: sendParcel',
    'retrying > shipping: after backoff',
    'v1\\.0 > given up: after grace (90s)',
  ]);
  t.same(arrowsOf(player), [
    'off > on.last: RESUME',
    'off > on.exact: RESTORE',
    'off > on.run.sound.loud: LOUD',
    'off > on.run.track.two: LOUD',
    'on > off: OFF',
    'on > off: onDone',
    'on.run > on.over: END',
    'on.run.sound.quiet > on.run.sound.loud: UP [in(on.run.track.two) or isAllowed]',
    'on.run.track.one > on.run.track.two: skip.*',
    'on.run.track.two > on.run.track.two: AGAIN',
    'on.exact > on.run: default',
  ]);
});

test('overview: an inherited transition starts only where it can fire', async (t) => {
  const states = {
    plain: {},
    overriding: { on: { STOP: { actions: 'ignore' } } },
    wildcard: { on: { '*': { actions: 'ignore' } } },
    guarded: { on: { STOP: { guard: 'isBusy', actions: 'ignore' } } },
  };
  const machine = createMachine({
    initial: 'on',
    states: { on: { initial: 'plain', on: { STOP: 'off' }, states }, off: {} },
  });
  t.same(arrowsOf(machine), ['on.plain > off: STOP', 'on.guarded > off: STOP']);
});

test('overview: the arrows of a step include the eventless ones that follow', async (t) => {
  const step = { from: { role: 'follower' }, to: { role: { leader: 'serving' } } };
  const taken = arrowsTaken(overviewOf(chartModel(raftMachine)), { ...step, event: 'timeoutNow' });
  t.same(
    taken.map(({ transition }) => transition.phrase),
    ['leader hands over', 'wins majority'],
  );
});

test('overview: no arrow leaves a whole region if another region can block it', async (t) => {
  const track = { initial: 'idle', states: { idle: {}, busy: { on: { FAULT: {} } } } };
  const sound = { initial: 'loud', states: { loud: {}, muted: {} } };
  const on = { type: 'parallel', on: { FAULT: 'error' }, states: { track, sound } } as const;
  const machine = createMachine({ initial: 'on', states: { on, error: {} } });
  t.same(arrowsOf(machine), ['on.track.idle > error: FAULT']);
});
