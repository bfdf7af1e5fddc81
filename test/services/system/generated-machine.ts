/** Generates random machines with the features of XState that the actors of a system support. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import type { AnyStateMachine } from 'xstate';
import type { Prng } from '../../../src/runtime/random/prng.js';

export const EVENTS = ['a', 'b', 'c', 'd'];

/** Two of these constants differ only in their identity. */
const MODES = ['open', 'open', 'shut'].map((it) => Object.freeze({ labels: Object.freeze([it]) }));

export interface Surroundings {
  /** The target of `sendTo`. */
  readonly other: unknown;
  readonly promise: unknown;
  act(text: string): void;
}

export function generateMachine(x: any, random: Prng, around: Surroundings): AnyStateMachine {
  const states: any[] = [];
  // Half of the machines seldom use the features that the fast path leaves to XState.
  const rarity = random.pick([1, 30]);
  const root = generateStates(random, 'm', states, rarity);
  let labels = 0;
  const note = () => {
    const label = labels++;
    return x.assign(({ context: { n, trail }, event }: any) => ({
      n: n + 1,
      trail: [...trail.slice(-8), `${label} ${event.type} ${event.output ?? event.error}`],
    }));
  };
  const action = () => generateAction(x, random, around, rarity);
  // A guard that runs twice, or in another order, changes the list of actions.
  const isEven = ({ context }: any) => {
    around.act(`guard ${context.n} in mode ${MODES.indexOf(context.mode)}`);
    return context.n % 2 === 0;
  };
  const transition = () => ({
    ...(random.bernoulli(3, 4) && { target: `#${random.pick(states.slice(1)).id}` }),
    ...(random.bernoulli(1, 3) && { guard: random.pick([isEven, x.not(isEven)]) }),
    reenter: random.bernoulli(1, 4),
    actions: [action(), note(), action()],
  });
  for (const state of states.slice(1).filter(({ type }) => type !== 'history')) {
    state.entry = [note(), action()];
    state.exit = random.pick([[], note(), action()]);
    state.tags = random.pick([[], [state.id]]);
    if (state.initial) state.initial = { target: state.initial, actions: note() };
    if (state.type === 'final') continue;
    const events = EVENTS.filter(() => random.bernoulli(1, 2));
    state.on = Object.fromEntries(events.map((type) => [type, transition()]));
    const delay = random.bernoulli(1, 3 * rarity) ? 'dynamic' : random.pick([10, 25]);
    if (random.bernoulli(1, 3)) state.after = { [delay]: transition() };
    if (state.states) state.onDone = { actions: note() };
    if (random.bernoulli(1, 4 * rarity)) {
      const guard = ({ context }: any) => context.n % 17 === 0 && context.n < 500;
      state.always = { ...transition(), guard };
    }
    if (!random.bernoulli(1, 3 * rarity)) continue;
    const input = ({ context }: any) => `${state.id} ${context.n}`;
    state.invoke = { src: 'promise', input, onDone: transition(), onError: transition() };
  }
  const delays = { dynamic: ({ context }: any) => 5 + 10 * (context.n % 4) };
  const actions = {
    act: (_: unknown, text: string) => around.act(text),
    add: x.assign({ n: ({ context }: any, count: number) => context.n + count }),
  };
  return x.setup({ actors: { promise: around.promise }, actions, delays }).createMachine({
    ...root,
    context: { n: 1, trail: [], mode: MODES[0] },
    output: ({ context }: any) => context.n,
    on: { a: transition(), b: transition(), '*': { actions: note() } },
  });
}

/** Returns a list that gains the type of each event for which XState takes the step. */
export function watchInterpreter(machine: AnyStateMachine): string[] {
  const types: string[] = [];
  const original = machine.transition;
  const transition: typeof original = (snapshot, event, scope) => {
    types.push(event.type);
    return original(snapshot, event, scope);
  };
  // With another name than XState's own bound method, the function would turn the fast path off.
  machine.transition = transition.bind(machine);
  return types;
}

function generateStates(random: Prng, id: string, all: any[], rarity: number): object {
  const state: any = { id };
  all.push(state);
  if (id.length > 3 || (id.length > 1 && random.bernoulli(1, 2))) return state;
  state.states = Object.fromEntries(
    [...'pq'].map((it) => [it, generateStates(random, id + it, all, rarity)]),
  );
  if (random.bernoulli(1, 3)) return Object.assign(state, { type: 'parallel' });
  const history = { type: 'history', history: random.pick(['deep', 'shallow']) };
  const isAdded = () => random.bernoulli(id.length, 3 * rarity);
  for (const extra of [history, { type: 'final' }].filter(isAdded)) {
    state.states[extra.type] = { id: id + extra.type, ...extra };
    all.push(state.states[extra.type]);
  }
  return Object.assign(state, { initial: 'p' });
}

function generateAction(x: any, random: Prng, around: Surroundings, rarity: number): unknown {
  const { other, act } = around;
  const type = random.pick(EVENTS);
  const event = ({ context }: any) => ({ type, n: context.n });
  const later = { id: random.pick(['x', 'y', undefined]), delay: random.pick([1, 15, 'dynamic']) };
  const ordinary = [
    {
      type: 'act',
      params: ({ context }: any) => `named ${context.n} ${MODES.indexOf(context.mode)}`,
    },
    { type: 'add', params: 2 },
    // The list needs a copy, and the constant next to it does not.
    x.assign({ mode: random.pick(MODES), ...(random.bernoulli(1, 2) && { trail: ['reset'] }) }),
    x.cancel(random.pick(['x', 'y'])),
    x.emit(event),
    x.sendTo(other, event),
    x.sendTo(other, event, later),
    x.sendTo(({ self }: any) => self, { type: 'own' }),
    x.sendTo(({ self }: any) => self, event, later),
    ({ self }: any) => self.send({ type: 'direct' }),
    ({ context, self }: any) => act(`${context.n} ${self.getSnapshot().context.n}`),
  ];
  const unusual = [
    x.raise({ type: 'raised' }),
    x.raise(event, later),
    x.enqueueActions(({ enqueue, check }: any) => {
      if (check(x.stateIn('#mp'))) enqueue.sendTo(other, event);
      enqueue(() => act('enqueued'));
    }),
  ];
  return random.pick(random.bernoulli(1, 4 * rarity) ? unusual : ordinary);
}
