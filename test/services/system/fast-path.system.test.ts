import { deepStrictEqual } from 'node:assert';
import { test } from 'tap';
import * as x from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { peer } from '../../../src/services/system/index.js';
import { threadNames } from '../../../src/services/system/messaging/addresses.js';
import { MachineStepper, type Step } from '../../../src/services/system/stepping/stepper.js';
import { EVENTS, generateMachine, watchInterpreter } from './generated-machine.js';

const SEEDS = Number(process.env['SEEDS'] ?? 60);
const STEPS = 40;
/** XState leaves a state active without its parent, and still takes that parent's `always`. */
const IRREGULAR_SEED = 491;

function startStepper(
  machine: x.AnyStateMachine,
  log = (_: unknown): unknown => 0,
): MachineStepper {
  const names = threadNames({ actors: { me: {}, other: {} } }, '');
  const stepper = new MachineStepper({
    name: 'me',
    spec: { machine },
    host: { names, log: (_, ...values) => log(values), unixMs: () => 0 },
    sendLate() {},
  });
  stepper.initial();
  return stepper;
}

/** The text also has the order of the keys, which decides the bytes of a record. */
function textOf(snapshot: x.AnyMachineSnapshot): string {
  const { _nodes: states, children } = snapshot;
  const json = { ...(snapshot.toJSON() as object), children: Object.keys(children) };
  const text = JSON.stringify(json, (key, value) => {
    return key === 'historyValue' ? Object.entries(value).map(idsOfEntry) : value;
  });
  return `${text} ${states.map(({ id }) => id)} ${Object.keys(snapshot)}`;
}

function idsOfEntry([key, states]: [string, unknown]): string {
  return `${key} ${(states as x.AnyStateNode[]).map(({ id }) => id)}`;
}

function outcomeOf(stepper: MachineStepper, type: string): unknown {
  const before = stepper.snapshot;
  let step: Step;
  try {
    step = stepper.step({ type });
  } catch (error) {
    return String(error);
  }
  const effects = step[1].map((it) => {
    return it.type === 'microstep' ? { ...it, snapshot: textOf(it.snapshot) } : it;
  });
  return { snapshot: textOf(step[0]), isNew: step[0] !== before, effects };
}

/** Takes each step with and without the fast path. `calls` receives the calls of user code. */
function compare(machine: x.AnyStateMachine, types: readonly string[], calls: unknown[]): void {
  const log = (values: unknown): unknown => calls.push(values);
  // A wrapper never takes the fast path.
  const steppers = [startStepper(machine, log), startStepper(Object.create(machine), log)];
  calls.length = 0;
  for (const type of types) {
    if (steppers[0]?.snapshot.status !== 'active') return;
    const [fast, plain] = steppers.map((it) => [outcomeOf(it, type), calls.splice(0)]);
    deepStrictEqual(fast, plain);
  }
}

test('fast path: generated machines have the same snapshots, effects and microsteps', async () => {
  for (const seed of [...Array.from({ length: SEEDS }, (_, at) => at + 1), IRREGULAR_SEED]) {
    const calls: string[] = [];
    const promise = x.fromPromise(async () => {});
    const around = { other: peer('other'), promise, act: (text: string) => calls.push(text) };
    const random = stream(seed, 'steps');
    const types = Array.from({ length: STEPS }, () => random.pick(EVENTS));
    try {
      compare(generateMachine(x, stream(seed, 'machine'), around), types, calls);
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause });
    }
  }
});

test('fast path: a failing step has the same error, after the same calls', async (t) => {
  const calls: unknown[] = [];
  const note = (): unknown => calls.push('action');
  const fail = (): never => {
    throw new Error(`failure ${calls.push('fail')}`);
  };
  const spawns = x.assign(({ spawn }) => ({ child: spawn(x.fromPromise(async () => {})) }));
  const on = {
    guard: { guard: fail },
    missingGuard: { guard: 'missing' },
    action: { actions: [note, fail, note] },
    params: { actions: [note, { type: 'named', params: fail }] },
    assign: { actions: [note, x.assign({ count: fail })] },
    spawn: { actions: [note, spawns] },
    sendTo: { actions: [note, x.sendTo(() => 'child', { type: 'lost' })] },
    log: { actions: x.log('text', 'label') },
    entry: { target: '.b', actions: note },
  };
  const states = { a: { exit: note }, b: { entry: fail } };
  const machine = x.createMachine({ on, initial: 'a', states } as never, {
    actions: { named: note },
  });
  const interpreted = watchInterpreter(machine);
  const types = [...Object.keys(on), 'unknown'];
  compare(machine, types, calls);
  t.same(interpreted, types, 'only the wrapper has used the interpreter');
});

test('fast path: it runs enqueued actions, and the steps of timers', async (t) => {
  const calls: unknown[] = [];
  const actions = x.enqueueActions(({ enqueue }) => {
    enqueue.assign({ isCounted: true });
    enqueue(({ context }) => calls.push(context));
  });
  const a = { on: { count: { actions } }, after: { later: { target: 'b', actions } } };
  const config = { id: 'm', context: {}, initial: 'a', states: { a, b: {} } };
  const machine = x.createMachine(config as never, { delays: { later: 5 } });
  const interpreted = watchInterpreter(machine);
  const types = ['count', 'xstate.after.later.m.a'];
  compare(machine, types, calls);
  t.same(interpreted, types, 'only the wrapper has used the interpreter');
});

test('fast path: the guards of `always` run as often as in XState, and in its order', async (t) => {
  const calls: unknown[] = [];
  const note = (name: string) => () => calls.push(name);
  const multipleOf =
    (divisor: number) =>
    (args: { context: x.MachineContext }, params: unknown): boolean => {
      calls.push([divisor, args, params]);
      return args.context['n'] % divisor === 0;
    };
  const guards = { third: multipleOf(3) };
  const count = x.assign({ n: ({ context }) => context['n'] + 1 });
  const machineOf = (type: string, inner: object, outer: object) => {
    const always = (given: object) => ({ ...given, actions: [count, note('always')] });
    const states = { a: { id: 'a', always: inner }, b: { id: 'b' } };
    const history = { id: 'history', type: 'history' };
    const parent = { type, initial: 'a', always: always(outer), states: { ...states, history } };
    const on = { count: { actions: count }, back: { target: '#a', actions: count } };
    const config = { context: { n: 1 }, on, initial: 'parent', states: { parent, out: {} } };
    return x.createMachine(config as never, { guards } as never);
  };
  const types = Array.from({ length: 30 }, (_, at) => (at % 7 === 6 ? 'back' : 'count'));
  const outer = { guard: multipleOf(2), target: 'out' };
  const others = [x.not('third' as never), { type: 'third', params: 1 }];
  for (const type of ['compound', 'parallel']) {
    for (const guard of ['third', multipleOf(4), ...others]) {
      for (const target of ['#b', '#a', '#history', undefined]) {
        const machine = machineOf(type, { guard, target, actions: note('inner') }, outer);
        compare(machine, types, calls);
      }
    }
  }
  const never = { guard: multipleOf(100), target: 'out' };
  const machine = machineOf('compound', { guard: 'third', target: '#b' }, never);
  const interpreted = watchInterpreter(machine);
  const stepper = startStepper(machine);
  for (const _ of [2, 3, 4]) stepper.step({ type: 'count' });
  t.same([stepper.snapshot.value, interpreted], [{ parent: 'b' }, ['count']]);
});

test('fast path: a history state with a bad default works once it has a history', async () => {
  for (const h of [{ type: 'history' }, { type: 'history', target: 'gone' }] as const) {
    const inside = { initial: 'h', on: { out: 'outside' }, states: { h, a: {}, b: {} } };
    const states = { outside: { on: { first: 'inside.b', back: 'inside' } }, inside };
    compare(x.createMachine({ initial: 'outside', states }), ['first', 'out', 'back'], []);
  }
});

test('fast path: XState takes the steps for which a transition has no more plans', async (t) => {
  const keys = [...'abcdef'];
  const region = (key: string): [string, object] => {
    const states = { off: { on: { [key]: 'on' } }, on: { on: { [key]: 'off' } } };
    return [key, { initial: 'off', states }];
  };
  const machine = x.createMachine({
    type: 'parallel',
    states: Object.fromEntries(keys.map(region)),
  });
  const interpreted = watchInterpreter(machine);
  const random = stream(1, 'steps');
  const types = Array.from({ length: 800 }, () => random.pick(keys));
  compare(machine, types, []);
  t.ok(interpreted.length > types.length && interpreted.length < 2 * types.length);
});

const counter = { context: { count: 0 }, on: { add: { actions: x.assign({ count: 1 }) } } };

test("fast path: a machine's own `transition` sees each event", async (t) => {
  const seen: string[] = [];
  class Subclass extends x.StateMachine<
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never,
    never
  > {
    override transition(...given: [never, never, never]): never {
      seen.push('subclass');
      return super.transition(...given) as never;
    }
  }
  const replaced: x.AnyStateMachine = x.createMachine(counter);
  const { transition } = replaced;
  replaced.transition = (...given) => {
    seen.push('replaced');
    return transition(...given);
  };
  for (const machine of [new Subclass(counter as never), replaced]) {
    startStepper(machine as x.AnyStateMachine).step({ type: 'add' });
  }
  t.same(seen, ['subclass', 'replaced']);
});

test('fast path: XState takes every step if its internals differ', async (t) => {
  const { resolve } = x.assign({}) as unknown as { resolve(...given: unknown[]): object[] };
  // This `assign` stands for a later release, whose snapshots have one more field.
  const later = Object.assign(x.assign({ count: 1 }), {
    resolve: (...given: unknown[]) => [{ ...resolve(...given)[0], version: 6 }],
  });
  const same: x.AnyStateMachine = x.createMachine(counter);
  const different = x.createMachine({ ...counter, on: { add: { actions: later } } } as never);
  const interpreted = [same, different].map((machine) => {
    const types = watchInterpreter(machine);
    startStepper(machine).step({ type: 'add' });
    return types;
  });
  t.same(interpreted, [[], ['add']]);
});
