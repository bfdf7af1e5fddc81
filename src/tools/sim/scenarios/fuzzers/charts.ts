/**
 * Fuzzes the stepper with random statecharts, because Conclave's own charts use few of XState's
 * features. Every step must match XState's interpreter, and a step that only runs reducers must
 * take the fast path.
 */
import {
  type AnyMachineSnapshot,
  type AnyStateMachine,
  assign,
  createActor,
  createMachine,
  emit,
  log,
  not,
  transition,
} from 'xstate';
import { BOUNDED, REDUCE, reducerFor } from '../../../../../machines/reducer.js';
import { createResolver, createStepper, type Stepper } from '../../../../../machines/step.js';
import type { Fuzzer, Ground, Move } from '../fuzzer.js';

type Counter = { readonly count: number };
type Given = { readonly context: Counter };
type Told = { readonly type: string };
type Shape = { always?: unknown; [field: string]: unknown };

const TYPES = ['x', 'y', 'z.z'] as const;
const STATES = ['p', 'q'] as const;
/** Each of these leaves some steps to the interpreter. A round has few of them, or none. */
const FORMS = ['target', 'wildcard', 'always', 'guard', 'action', 'end'] as const;

const on = reducerFor<Counter, Told, Told>();

/** Says its name and the count, so the order of actions shows; every other one counts, too. */
function saying(name: number) {
  return on(name % 3 === 0 ? '*' : [...TYPES, 'other'], (context) => {
    const said = { type: `${name} at ${context.count}` };
    const next = name % 2 === 0 ? context : { count: context.count + 1 };
    return [next, name % 5 === 4 ? [] : [said]];
  });
}

const isDue = ({ context }: Given) => context.count % 4 === 3;

/** Ends the `always` that runs it. Only the first region counts: four would make it due again. */
const ending = on('*', (context) => {
  const count = context.count + (isDue({ context }) ? 1 : 0);
  return [{ count }, [{ type: `always at ${context.count}` }]];
});

export class ChartsFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #forms: readonly (typeof FORMS)[number][];
  readonly #machine: AnyStateMachine;
  readonly #stepper: Stepper<AnyStateMachine>;
  #state: AnyMachineSnapshot;
  #isInterpreted = false;
  #isLookedAt = false;
  /** The active states and the event of each step so far. */
  readonly #taken = new Set<string>();
  #actions = 0;

  readonly moves: readonly Move[] = [
    [10, () => this.#step(this.#ground.oneOf(...TYPES))],
    [1, () => this.#step('other')],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#forms = ground.some(3, () => ground.oneOf(...FORMS));
    const machine: AnyStateMachine = createMachine(
      { context: { count: 0 }, options: BOUNDED, ...this.#drawState(2) } as never,
      {
        actions: { named: saying(1) },
        guards: {
          isEven: ({ context }: Given) => context.count % 2 === 0,
          isNever: () => false,
        },
      } as never,
    );
    const watched: AnyStateMachine['transition'] = (...given) => {
      this.#isInterpreted = true;
      return machine.transition(...given);
    };
    this.#machine = machine;
    const root = (): unknown => {
      this.#isLookedAt = true;
      return machine.root;
    };
    const fields = { transition: { value: watched }, root: { get: root } };
    this.#stepper = createStepper(Object.create(machine, fields));
    [this.#state] = this.#stepper.initial(undefined);
  }

  /** What no host could perform, and what a chart's author has got wrong, stops the machine. */
  finish(): void {
    this.#checkOtherHosts();
    this.#step('xstate.stop');
    this.#step('x');
    const fails = (): never => {
      throw new Error('wrong');
    };
    const [what, wrong] = this.#ground.oneOf<readonly [string, Shape]>(
      ['an action that nobody performs', { on: { x: { actions: log('x') } } }],
      ['a reducer of another event', { on: { x: { actions: on('xy', (it) => [it, []]) } } }],
      ['a first state that throws', { context: fails }],
    );
    const run = (): void => {
      const stepper = createStepper<AnyStateMachine>(createMachine(wrong as never));
      const [state] = stepper.initial(undefined);
      if ('on' in wrong) stepper.step(state, { type: 'x' });
    };
    this.#ground.refuses(Error, run, what);
  }

  /** A chart may be kept as plain data, or be run by XState's own actor. */
  #checkOtherHosts(): void {
    const states = { p: { on: { x: { target: 'q', actions: saying(1) } } }, q: {} };
    const machine: AnyStateMachine = createMachine({
      context: { count: 0 },
      initial: 'p',
      states,
    } as never);
    const resolve = createResolver(machine);
    const [after, effects] = createStepper(machine).step(resolve('p', { count: 0 }), { type: 'x' });
    const actor = createActor(machine).start();
    const said: Told[] = [];
    actor.on('*', (it) => said.push(it));
    actor.send({ type: 'x' });
    this.#ground.same([seen(after), effects], [seen(actor.getSnapshot()), said], "an actor's step");
    this.#ground.expect(resolve('p', 1).tags === resolve('p', 2).tags, 'a name is looked for once');
  }

  #step(type: string): void {
    const [ground, before] = [this.#ground, this.#state];
    this.#isInterpreted = false;
    this.#isLookedAt = false;
    const [after, effects] = this.#stepper.step(before, { type });
    const key = `${before._nodes.map(({ id }) => id)} ${type}`;
    ground.expect(!this.#isLookedAt || !this.#taken.has(key), 'a kind of step is worked out once');
    this.#taken.add(key);
    const [wanted, actions] = transition(this.#machine, before, { type });
    const said = (actions as unknown as readonly { type: string; params: unknown }[]).flatMap(
      (it) => {
        return it.type === REDUCE ? it.params : (it.params as { event: Told }).event;
      },
    );
    ground.same([seen(after), effects], [seen(wanted), said], `the step after ${type}`);
    const isPlain = this.#forms.length === 0 && TYPES.includes(type as never);
    if (isPlain && before.status === 'active') {
      ground.expect(!this.#isInterpreted, 'a step of reducers needs no interpreter');
    }
    this.#state = after;
  }

  #has(form: (typeof FORMS)[number]): boolean {
    return this.#forms.includes(form) && this.#ground.oneIn(3);
  }

  #drawState(depth: number, sibling?: string): Shape {
    const ground = this.#ground;
    const types = [...TYPES, ...(this.#has('wildcard') ? [ground.oneOf('*', 'z.*')] : [])];
    const heard = types.filter(() => ground.oneIn(2));
    const tries = (type: string) => ground.some(2, () => this.#drawTransition(type, sibling));
    const state: Shape = { on: Object.fromEntries(heard.map((type) => [type, tries(type)])) };
    if (this.#has('always')) state.always = this.#drawAlways();
    else if (ground.oneIn(4)) state.always = { guard: 'isNever', actions: 'named' };
    if (depth === 0 || (depth === 1 && ground.oneIn(3))) return state;
    const isParallel = ground.oneIn(2);
    const children = STATES.map((name, at) => {
      const isEnd = !isParallel && at > 0 && this.#has('end');
      const other = isParallel ? undefined : STATES[1 - at];
      return [name, isEnd ? { type: 'final' } : this.#drawState(depth - 1, other)];
    });
    const kind = isParallel ? { type: 'parallel' } : { initial: STATES[0] };
    return { ...state, ...kind, states: Object.fromEntries(children) };
  }

  #drawAlways(): Shape {
    const guard = this.#ground.oneIn(2) ? isDue : not(((it: Given) => !isDue(it)) as never);
    return { guard, actions: ending };
  }

  #drawTransition(type: string, sibling: string | undefined): Shape {
    const ground = this.#ground;
    const isThird = ({ context }: Given) => context.count % 3 === 0;
    const plain = ground.oneOf<unknown>(undefined, 'isEven', isThird);
    const actions: unknown[] = ground.some(2, () => {
      if (type.includes('*')) return saying(6);
      return ground.oneIn(4) ? 'named' : saying(this.#actions++);
    });
    if (this.#has('action')) {
      const counts = assign(({ context }: Given) => ({ count: context.count + 1 }));
      actions.push(ground.oneOf<unknown>(emit({ type: 'emitted' }), counts));
    }
    const leaves = this.#has('target') || this.#has('end');
    const guard = this.#has('guard') ? not('isEven') : plain;
    return { guard, actions, target: leaves ? sibling : undefined };
  }
}

function seen({ value, context, status }: AnyMachineSnapshot): object {
  return { value, context, status };
}
