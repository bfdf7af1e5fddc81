import { test } from 'tap';
import * as xstate from 'xstate';
import { defineActor } from '../../actors/define-actor.js';
import { createStepper } from '../../machines/step.js';

const { assign, createMachine, enqueueActions, raise } = xstate;
const child = xstate.fromPromise(async () => 1);
const event = { type: 'go' };

/** A machine whose state `m.outer.inner` has this configuration. */
function machineWith(inner: object, root: object = {}) {
  const outer = { initial: 'idle', states: { idle: { on: { go: 'inner' } }, inner } };
  const config = { id: 'm', context: {}, initial: 'outer', states: { outer }, ...root };
  return createMachine(config as never, { actions: { named: raise(event) } } as never);
}

function define(inner: object, root?: object): void {
  defineActor(machineWith(inner, root), {
    boot: () => {},
    receive: () => [],
    perform: {},
  } as never);
}

test('defineActor: a feature that would not run is refused, with state and alternative', (t) => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ after: { 10: 'idle' } }, /'after'.*timers\.set/],
    [{ invoke: { src: child } }, /'invoke'.*emit an effect/],
    [{ entry: raise(event) }, /'raise'.*always/],
    [{ exit: 'named' }, /'raise'/],
    [{ always: { guard: () => false, actions: { type: 'named' } } }, /'raise'/],
    [{ initial: { target: 'a', actions: 'named' }, states: { a: {} } }, /'raise'/],
    [{ initial: 'a', states: { a: { type: 'final' } }, onDone: { actions: 'named' } }, /'raise'/],
    [{ on: { go: { actions: xstate.sendTo('other', event) } } }, /'sendTo'.*router\.send/],
    [{ entry: xstate.sendParent(event) }, /router\.send/],
    [{ entry: xstate.forwardTo('other') }, /router\.send/],
    [{ entry: xstate.cancel('later') }, /'cancel'.*timers\.cancel/],
    [{ entry: xstate.log('hello') }, /'log'.*logger\.log/],
    [{ entry: xstate.spawnChild(child) }, /'spawnChild'.*system\.spawn/],
    [{ entry: xstate.stopChild('other') }, /'stopChild'.*system\.stop/],
    [{ entry: assign({ ref: ({ spawn }) => spawn(child) }) }, /'spawn'.*system\.spawn/],
    [{ entry: assign((given) => ({ ref: given.spawn(child) })) }, /'spawn'/],
    [{ entry: enqueueActions(({ enqueue }) => enqueue.raise(event)) }, /'raise'/],
  ];
  for (const [inner, advice] of cases) {
    const message = new RegExp(`state 'm\\.outer\\.inner' uses .*${advice.source}`);
    t.throws(() => define(inner), { code: 'USAGE', message }, advice.source);
    t.throws(() => define(inner), /defineSystem of 'conclave\/system'/);
  }
  const context = ({ spawn }: { spawn: (logic: unknown) => unknown }) => ({ ref: spawn(child) });
  t.throws(() => define({}, { context }), /state 'm' uses 'spawn'/);
  t.end();
});

test('defineActor: assign and emit are accepted, also with data that is called spawn', (t) => {
  const entry = [
    assign(({ context }) => ({ spawn: context['spawn'], at: context['world'].spawn() })),
    xstate.emit(event),
    enqueueActions(({ enqueue }) => enqueue.emit(event)),
  ];
  t.doesNotThrow(() => define({ entry }));
  t.end();
});

test('stepper: a spawn that the definition does not show throws when it runs', (t) => {
  const entry = assign({ ref: ({ spawn: start }) => start(child) });
  const stepper = createStepper(machineWith({ entry }));
  const [state] = stepper.initial(undefined);
  t.throws(() => stepper.step(state, event), /spawned a child in the state .*inner/);
  t.end();
});

test('defineActor: a plain or unimplemented action is accepted, and throws when it runs', (t) => {
  for (const entry of [function touchDisk() {}, 'touchDisk']) {
    t.doesNotThrow(() => define({ entry }));
    const stepper = createStepper(machineWith({ entry }));
    const [state] = stepper.initial(undefined);
    t.throws(() => stepper.step(state, event), /touchDisk/);
  }
  t.end();
});
