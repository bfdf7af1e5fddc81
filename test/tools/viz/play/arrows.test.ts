import { test } from 'tap';
import {
  type AnyStateMachine,
  assign,
  createMachine,
  forwardTo,
  fromTransition,
  not,
} from 'xstate';
import { chartModel } from '../../../../src/runtime/chart-model/extract.js';
import { assumableArrows, skippableArrows } from '../../../../src/tools/viz/play/arrows.js';
import { machineWithoutCode } from '../../../../src/tools/viz/play/guard-choices.js';
import type { PlayedActor } from '../../../../src/tools/viz/play/run.js';
import { Session } from '../../../../src/tools/viz/play/session.js';
import { standIn } from '../../../../src/tools/viz/play/stand-in.js';

const start = (machine: AnyStateMachine) => Session.start(async () => machine, 1000);
const never = (): boolean => false;

function placeholder(): never {
  throw new Error('provide this');
}

function click(session: Session, target: string, list = assumableArrows): Promise<Session> {
  const arrows = list(session.run, session.run.actors[0] as PlayedActor);
  const arrow = arrows.find((it) => it.transition.target?.[0]?.key === target);
  if (arrow === undefined) throw new Error(`no arrow leads to '${target}'`);
  return arrow.take(session);
}

const BLOCKED_ARROWS: Readonly<Record<string, object>> = {
  'a false guard': { on: { go: { guard: never, target: 'goal' } } },
  'a guard that throws': { on: { go: { guard: placeholder, target: 'goal' } } },
  'an earlier transition': { on: { go: ['other', 'goal'] } },
  "a child's transition": { on: { go: 'goal' }, initial: 'a', states: { a: { on: { '*': {} } } } },
  'another region': {
    type: 'parallel',
    states: { a: { on: { go: '#m.other' } }, b: { on: { go: '#m.goal' } } },
  },
  "a delay's guard": { after: { 5: { guard: never, target: 'goal' } } },
  'a running child machine': { invoke: { src: createMachine({}), onDone: 'goal' } },
  'an eventless guard': { always: { guard: never, target: 'goal' } },
  'an eventless default': { always: [{ guard: placeholder, target: 'goal' }, 'other'] },
};

for (const [obstacle, first] of Object.entries(BLOCKED_ARROWS)) {
  test(`an arrow is taken in spite of ${obstacle}, with and without code`, async (t) => {
    const states = { first, goal: {}, other: { type: 'final' } } as const;
    const machine = createMachine({ id: 'm', initial: 'first', states });
    for (const it of [machine, machineWithoutCode(chartModel(machine))]) {
      const session = await click(await start(it), 'goal');
      t.equal(session.run.snapshot.value, 'goal');
      t.ok(session.records.at(-1)?.isAssumed);
      t.same((await session.with({})).records, session.records, 'a link replays the step');
    }
  });
}

test('an assumption applies once, and other regions still get the event', async (t) => {
  const region = (guard: () => boolean) => ({
    initial: 'off',
    states: { off: { on: { go: { guard, target: 'on' } } }, on: { on: { go: 'off' } } },
  });
  const states = { a: region(never), b: region(() => true) };
  const session = await click(await start(createMachine({ type: 'parallel', states })), 'on');
  t.same(session.run.snapshot.value, { a: 'on', b: 'on' });
  for (const _ of [1, 2]) await session.take({ type: 'send', actor: '', event: { type: 'go' } });
  t.same(session.run.snapshot.value, { a: 'off', b: 'on' });
  t.notOk(session.records.at(-1)?.isAssumed);
});

test('skipping an automatic transition keeps the machine in the state before it', async (t) => {
  const states = { a: { on: { go: 'b' } }, b: { always: 'c', on: { go: 'd' } }, c: {}, d: {} };
  let session = await click(await start(createMachine({ initial: 'a', states })), 'b');
  session = await click(session, 'c', skippableArrows);
  t.equal(session.run.snapshot.value, 'b');
  t.equal((await click(session, 'd')).run.snapshot.value, 'd');
});

test('code that throws is reported, and the run goes on with the old context', async (t) => {
  const actions = [assign({ n: placeholder }), forwardTo(({ system }) => system.get('gone'))];
  const machine = createMachine({
    context: ({ input }) => ({ n: 1, api: Object(input).connect() }),
    initial: 'a',
    states: {
      a: { on: { go: { target: 'b', actions: actions as never } } },
      b: {
        invoke: { src: fromTransition(placeholder, placeholder), input: placeholder },
        on: { go: 'loop' },
      },
      loop: { always: { target: 'loop', reenter: true, actions: assign({}) } },
    },
  });
  const session = await click(await start(machine), 'b');
  t.match(session.run.snapshot, { value: 'b', context: { n: 1 } });
  t.match(session.records[1]?.warnings, [
    /assign threw: provide this.*old context/,
    /receiver does not exist/,
    /input of the actor in b threw/,
    /context of inline actor threw/,
  ]);
  t.match((await click(session, 'loop')).records[2]?.warnings, [
    /stopped a loop/,
    /reducer .* threw/,
  ]);
});

test('a guard that uses a stand-in is a choice, and other guards still run', async (t) => {
  const api = Object(standIn('api'));
  const guards = { isOld: () => api.age > 5, isSet: () => api, never };
  const go = ['never', not('isOld'), 'isSet'].map((guard, at) => ({ guard, target: `.s${at}` }));
  const states = { s0: {}, s1: {}, s2: {} };
  const session = await start(
    createMachine({ initial: 's0', on: { go }, states } as never, { guards }),
  );
  const step = { type: 'send', actor: '', event: { type: 'go' } } as const;
  t.equal((await session.take(step)).run.snapshot.value, 's2');
  t.same([...session.run.guards.results.keys()], ['isOld', 'isSet']);
  await session.take({ type: 'guard', name: 'isOld', value: false });
  t.equal((await session.take(step)).run.snapshot.value, 's1');
});
