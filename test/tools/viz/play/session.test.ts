import { test } from 'tap';
import {
  type AnyStateMachine,
  assign,
  cancel,
  createMachine,
  enqueueActions,
  fromCallback,
  fromObservable,
  fromPromise,
  raise,
  sendParent,
  sendTo,
} from 'xstate';
import { chartModel } from '../../../../src/runtime/chart-model/extract.js';
import { machineWithoutCode } from '../../../../src/tools/viz/play/guard-choices.js';
import { eventOffers, pendingOffers } from '../../../../src/tools/viz/play/offers.js';
import { decodeSequence, encodeSequence, Session } from '../../../../src/tools/viz/play/session.js';
import { valueText } from '../../../../src/tools/viz/play/value-text.js';

const start = (machine: AnyStateMachine) => Session.start(async () => machine, 1000);
const offersOf = ({ run }: Session) => [...run.actors.flatMap(eventOffers), ...pendingOffers(run)];
const pendingIn = ({ run }: Session) => pendingOffers(run).map((it) => it.label);

function take(session: Session, label: string, payload: unknown = {}): Promise<Session> {
  const offer = offersOf(session).find((it) => it.label === label);
  if (offer === undefined) throw new Error(`'${label}' is not offered`);
  return session.take(offer.step(payload));
}

function sideEffect(): never {
  throw new Error('a side effect ran');
}

test('machines exchange events, and other actions and actors are only listed', async (t) => {
  const echo = createMachine({
    id: 'echo',
    on: { ping: { actions: sendParent({ type: 'pong' }) } },
  });
  const session = await start(
    createMachine({
      entry: assign(({ spawn }) => ({ echo: spawn(echo), job: spawn(fromPromise(sideEffect)) })),
      invoke: [
        { id: 'socket', src: fromCallback(sideEffect) },
        {
          id: 'ticks',
          src: fromObservable(sideEffect),
          onSnapshot: { actions: assign({ tick: ({ event }) => event['snapshot'].context }) },
        },
      ],
      on: {
        go: { actions: sendTo(({ context }) => context['echo'], { type: 'ping' }) },
        pong: {
          actions: enqueueActions(({ enqueue }) => {
            enqueue(sideEffect);
            enqueue.sendTo('socket', { type: 'write' });
            enqueue.sendParent({ type: 'ready' });
          }),
        },
      },
    }),
  );
  await take(session, 'go');
  t.same(session.run.effects.slice(2), [
    'sideEffect',
    'send to socket {type: "write"}',
    'send to the parent {type: "ready"}',
  ]);
  await take(session, 'emit ticks', 4);
  await take(session, 'resolve inline actor');
  t.equal(session.run.snapshot.context.tick, 4);
  t.same(pendingIn(session), ['fail socket', 'emit ticks', 'complete ticks', 'fail ticks']);
  t.same((await session.with({})).records, session.records);
});

test('a delay waits until it is fired or cancelled, and advances the clock', async (t) => {
  const session = await start(
    createMachine({
      entry: raise({ type: 'ring' }, { delay: () => 50, id: 'alarm' }),
      after: {
        2000: { actions: [cancel('alarm'), assign({ at: () => Date.now() })] },
        unknown: {},
      },
    }),
  );
  t.same(pendingIn(session), ['ring after 50ms', 'after 2s', 'after unknown']);
  await take(session, 'after 2s');
  t.same(pendingIn(session), ['after unknown']);
  t.same(session.run.snapshot.context, { at: 3001 });
});

test('an endless loop and an unhandled rejection are undone', async (t) => {
  let session = await start(
    createMachine({
      context: () => ({ ids: [] }),
      invoke: { src: 'load' },
      on: {
        add: { actions: assign({ ids: () => [Math.random(), crypto.randomUUID(), new Date()] }) },
        loop: {
          actions: [
            assign(({ context }) => ({ last: context['ids'].pop() })),
            raise({ type: 'loop' }),
          ],
        },
      },
    }),
  );
  const before = structuredClone((await take(session, 'add')).run.snapshot.context);
  const problems = { loop: /endless loop/, 'reject load': /would stop/ };
  for (const [label, problem] of Object.entries(problems)) {
    session = await take(session, label);
    t.match(session.problem, problem);
    t.same(session.run.snapshot.context, before);
    t.equal(session.sequence.steps.length, 1);
  }
});

test('a link replays on a changed machine up to the first impossible step', async (t) => {
  const version = (delay: number, event: string) =>
    createMachine({
      initial: 'a',
      states: { a: { after: { [delay]: 'b' } }, b: { on: { [event]: 'a' } } },
    });
  const { sequence } = await take(
    await take(await start(version(5, 'zurück')), 'after 5ms'),
    'zurück',
  );
  t.same(decodeSequence(encodeSequence(sequence)), sequence);
  t.equal(decodeSequence(encodeSequence({ ...sequence, position: 3 })), undefined);
  const session = await Session.replay(async () => version(6, 'back'), sequence);
  t.equal(session.run.snapshot.value, 'b');
  t.match(session.problem, 'before step 2. zurück failed: no transition is enabled');
  t.match((await session.with({ steps: [null as never] })).problem, 'An unknown step');
});

test('without code, each inline guard has its own result', async (t) => {
  const always = ['c', 'd'].map((target) => ({ guard: sideEffect, target }));
  const machine = createMachine({
    initial: 'a',
    states: { a: { on: { go: 'b' } }, b: { always }, c: {}, d: {} },
  });
  const session = await take(await start(machineWithoutCode(chartModel(machine))), 'go');
  t.equal(session.run.snapshot.value, 'b');
  await session.take({ type: 'guard', name: 'sideEffect in b (2)', value: true });
  t.equal(session.run.snapshot.value, 'd');
});

test('the suggested input and payload have the fields that the code reads', async (t) => {
  const session = await start(
    createMachine({
      types: {} as {
        context: { name: string; size: number };
        input: { user: { name: string } };
        events: { type: 'set'; size: number };
      },
      context: ({ input }) => ({ name: input.user.name.trim(), size: 3 }),
      on: { set: { guard: ({ event: { size } }) => size > 0 } },
    }),
  );
  t.same(session.sequence.input, { user: { name: '' } });
  t.same(offersOf(session)[0]?.sample, { size: 3 });
});

test('values that JSON cannot hold are shown', async (t) => {
  const values: unknown[] = [new Map([[1n, new Set([undefined])]]), new Error('no'), sideEffect];
  values.push(values);
  t.equal(valueText(values), '[Map {1n => Set {undefined}}, Error: no, [function], [circular]]');
  t.match(valueText(Array(1e5).fill(0)), /0, …]$/);
});
