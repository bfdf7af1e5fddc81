/**
 * Measures the cost of one event in `step()`, compared with XState's `transition()`,
 * `createActor().send`, and the plain reducer that the machine wraps. The machine is a small
 * election with three states, a guard and an `always` transition. As in a real run, most events do
 * not change the state.
 */
import { createActor, initialTransition, setup, transition } from 'xstate';
import { type Reduced, reducerFor } from '../machines/reducer.js';
import { createStepper } from '../machines/step.js';
import type { Benchmark, Row } from './framework/benchmark.js';

interface Context {
  readonly term: number;
  readonly votes: number;
  readonly received: number;
}
type Event =
  | { readonly type: 'heartbeat'; readonly term: number }
  | { readonly type: 'vote' }
  | { readonly type: 'timeout' }
  | { readonly type: 'higherTerm'; readonly term: number };
type Effect = { readonly type: 'acknowledge'; readonly term: number };

/** A cycle of seven events, most of which do not change the active state. */
const EVENTS: readonly Event[] = [
  { type: 'heartbeat', term: 1 },
  { type: 'heartbeat', term: 1 },
  { type: 'timeout' },
  { type: 'vote' },
  { type: 'vote' },
  { type: 'heartbeat', term: 1 },
  { type: 'higherTerm', term: 2 },
];

function acknowledge(context: Context, event: { readonly term: number }): Reduced<Context, Effect> {
  const next = { ...context, received: context.received + 1 };
  return [next, [{ type: 'acknowledge', term: event.term }]];
}

function countVote(context: Context): Reduced<Context, Effect> {
  return [{ ...context, votes: context.votes + 1 }, []];
}

function campaign(context: Context): Reduced<Context, Effect> {
  return [{ ...context, term: context.term + 1, votes: 1 }, []];
}

const on = reducerFor<Context, Event, Effect>();
const machine = setup({
  types: {} as { context: Context; events: Event; emitted: Effect },
  guards: { hasQuorum: ({ context }) => context.votes >= 3 },
  actions: {
    acknowledge: on(['heartbeat', 'higherTerm'], acknowledge),
    countVote: on('vote', countVote),
    campaign: on('timeout', campaign),
  },
}).createMachine({
  id: 'bench',
  initial: 'follower',
  context: { term: 0, votes: 0, received: 0 },
  on: {
    heartbeat: { actions: 'acknowledge' },
    vote: { actions: 'countVote' },
    higherTerm: { target: '.follower', actions: 'acknowledge' },
  },
  states: {
    follower: { on: { timeout: 'candidate' } },
    candidate: { entry: 'campaign', always: { guard: 'hasQuorum', target: 'leader' } },
    leader: {},
  },
});

/** The same logic without a statechart, to show the chart's overhead. */
function reduce(context: Context, event: Event): Reduced<Context, Effect> {
  switch (event.type) {
    case 'heartbeat':
    case 'higherTerm':
      return acknowledge(context, event);
    case 'vote':
      return countVote(context);
    case 'timeout':
      return campaign(context);
  }
}

/** Events that leave the active states unchanged. */
const STEADY = EVENTS.filter(({ type }) => type === 'heartbeat');

/** Runs all events `rounds` times and returns the microseconds per event. */
function time(rounds: number, advance: (event: Event) => void, events = EVENTS): number {
  const started = performance.now();
  for (let round = 0; round < rounds; round++) {
    for (const event of events) advance(event);
  }
  return ((performance.now() - started) * 1000) / (rounds * events.length);
}

function measureStep(rounds: number, events = EVENTS): number {
  const stepper = createStepper(machine);
  let [state] = stepper.initial(undefined);
  const step = (event: Event) => {
    [state] = stepper.step(state, event);
  };
  return time(rounds, step, events);
}

function measureTransition(rounds: number): number {
  let [state] = initialTransition(machine);
  return time(rounds, (event) => {
    [state] = transition(machine, state, event);
  });
}

function measureActor(rounds: number): number {
  const actor = createActor(machine).start();
  const cost = time(rounds, (event) => actor.send(event));
  actor.stop();
  return cost;
}

function measureReducer(rounds: number): number {
  let context: Context = { term: 0, votes: 0, received: 0 };
  return time(rounds, (event) => {
    [context] = reduce(context, event);
  });
}

export const stepBenchmark: Benchmark = {
  name: 'step',
  description: 'the cost of an event: step(), transition(), createActor().send, a plain reducer',
  options: [
    {
      name: 'events',
      unit: 'events',
      description: 'events per method and run',
      value: 350_000,
      quick: 70_000,
    },
  ],
  runs: { full: 7, quick: 3 },
  run: ({ option }): readonly Row[] => {
    const rounds = Math.ceil(option('events') / EVENTS.length);
    const row = (name: string, value: number): Row => ({ name, unit: 'µs', value });
    return [
      row('step()', measureStep(rounds)),
      {
        ...row('step() that stays', measureStep(rounds, STEADY)),
        cell: { case: 'step(), no change of state', column: '' },
      },
      row('transition()', measureTransition(Math.ceil(rounds / 5))),
      row('createActor().send', measureActor(rounds)),
      row('plain reducer', measureReducer(rounds * 20)),
    ];
  },
  comparisons: [
    { of: 'step()', to: 'transition()', atMost: 0.5 },
    { of: 'step()', to: 'createActor().send' },
    { of: 'step()', to: 'plain reducer' },
  ],
};
