/** Generates random machines with the features of XState that the actors of a system support. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import type { AnyStateMachine } from 'xstate';
import type { Prng } from '../../../src/runtime/random/prng.js';

export const EVENTS = ['a', 'b', 'c', 'd'];

export interface Surroundings {
  /** The target of `sendTo`. */
  readonly other: unknown;
  readonly promise: unknown;
  act(text: string): void;
}

export function generateMachine(x: any, random: Prng, around: Surroundings): AnyStateMachine {
  const states: any[] = [];
  const root = generateStates(random, 'm', states);
  let labels = 0;
  const note = () => {
    const label = labels++;
    return x.assign(({ context: { n, trail }, event }: any) => ({
      n: n + 1,
      trail: [...trail.slice(-8), `${label} ${event.type} ${event.output ?? event.error}`],
    }));
  };
  const action = () => generateAction(x, random, around);
  const transition = () => ({
    ...(random.bernoulli(3, 4) && { target: `#${random.pick(states.slice(1)).id}` }),
    ...(random.bernoulli(1, 5) && { guard: x.not(({ context }: any) => context.n % 2 === 0) }),
    reenter: random.bernoulli(1, 4),
    actions: [action(), note(), action()],
  });
  for (const state of states.slice(1).filter(({ type }) => type !== 'history')) {
    state.entry = [note(), action()];
    state.exit = random.pick([[], note(), action()]);
    if (state.type === 'final') continue;
    const events = EVENTS.filter(() => random.bernoulli(1, 2));
    state.on = Object.fromEntries(events.map((type) => [type, transition()]));
    if (random.bernoulli(1, 3)) state.after = { [random.pick([10, 25, 'dynamic'])]: transition() };
    if (state.states) state.onDone = { actions: note() };
    if (random.bernoulli(1, 4)) {
      const guard = ({ context }: any) => context.n % 17 === 0 && context.n < 500;
      state.always = { ...transition(), guard };
    }
    if (!random.bernoulli(1, 3)) continue;
    const input = ({ context }: any) => `${state.id} ${context.n}`;
    state.invoke = { src: 'promise', input, onDone: transition(), onError: transition() };
  }
  const delays = { dynamic: ({ context }: any) => 5 + 10 * (context.n % 4) };
  return x.setup({ actors: { promise: around.promise }, delays }).createMachine({
    ...root,
    context: { n: 1, trail: [] },
    output: ({ context }: any) => context.n,
    on: { '*': { actions: note() } },
  });
}

function generateStates(random: Prng, id: string, all: any[]): object {
  const state: any = { id };
  all.push(state);
  if (id.length > 3 || (id.length > 1 && random.bernoulli(1, 2))) return state;
  state.states = Object.fromEntries(
    [...'pq'].map((it) => [it, generateStates(random, id + it, all)]),
  );
  if (random.bernoulli(1, 3)) return Object.assign(state, { type: 'parallel' });
  const history = { type: 'history', history: random.pick(['deep', 'shallow']) };
  for (const extra of [history, { type: 'final' }].filter(() => random.bernoulli(id.length, 3))) {
    state.states[extra.type] = { id: id + extra.type, ...extra };
    all.push(state.states[extra.type]);
  }
  return Object.assign(state, { initial: 'p' });
}

function generateAction(x: any, random: Prng, { other, act }: Surroundings): unknown {
  const type = random.pick(EVENTS);
  const event = ({ context }: any) => ({ type, n: context.n });
  const later = { id: random.pick(['x', 'y', undefined]), delay: random.pick([1, 15, 'dynamic']) };
  return random.pick([
    x.raise({ type: 'raised' }),
    x.raise(event, later),
    x.cancel(random.pick(['x', 'y'])),
    x.emit(event),
    x.sendTo(other, event),
    x.sendTo(other, event, later),
    x.sendTo(({ self }: any) => self, { type: 'own' }),
    x.sendTo(({ self }: any) => self, event, later),
    ({ self }: any) => self.send({ type: 'direct' }),
    ({ context, self }: any) => act(`${context.n} ${self.getSnapshot().context.n}`),
    x.enqueueActions(({ enqueue, check }: any) => {
      if (check(x.stateIn('#mp'))) enqueue.sendTo(other, event);
      enqueue(() => act('enqueued'));
    }),
  ]);
}
