/**
 * The lifecycle of a store on one server. Readiness, the lifecycle events in the log, and the pause
 * of the replicas during a conflict all follow this chart.
 */
import { assign, setup } from 'xstate';
import type { Ignored } from '../chart.js';

/** The states in which a server is not in conflict and not shutting down, in their order. */
export type Stage = 'bootstrapping' | 'joining' | 'catchingUp' | 'serving';
export type StoreState = Stage | 'inConflict' | 'draining' | 'stopped';

export type StoreEvent =
  | { readonly type: 'opened' | 'replicasBooted' | 'caughtUp' }
  | { readonly type: 'conflictFound'; readonly reason: string }
  | { readonly type: 'conflictEnded' | 'stopRequested' | 'threadsStopped' };

interface StoreContext {
  /** How far the start has come. The server returns to this state when a conflict ends. */
  readonly stage: Stage;
  /** The reason why the server must not serve. It stays set during a shutdown. */
  readonly conflict: string | undefined;
}

const meta = { source: 'docs/inside/replicas.md#lifecycle' };

export const storeMachine = setup({
  types: {} as { context: StoreContext; events: StoreEvent },
  actions: {
    reachJoining: assign({ stage: 'joining' }),
    reachCatchingUp: assign({ stage: 'catchingUp' }),
    reachServing: assign({ stage: 'serving' }),
    recordConflict: assign({
      conflict: ({ event }) => (event.type === 'conflictFound' ? event.reason : undefined),
    }),
  },
  guards: {
    wasJoining: ({ context }) => context.stage === 'joining',
    wasCatchingUp: ({ context }) => context.stage === 'catchingUp',
    wasServing: ({ context }) => context.stage === 'serving',
  },
}).createMachine({
  id: 'store',
  description: 'A store on one server, from its start to its shutdown.',
  context: { stage: 'bootstrapping', conflict: undefined },
  initial: 'running',
  states: {
    running: {
      description: 'Has no conflict with another cluster.',
      meta,
      initial: 'bootstrapping',
      on: {
        conflictFound: { target: 'inConflict', description: 'finds a conflict' },
        stopRequested: { target: 'draining', description: 'is closed' },
      },
      states: {
        bootstrapping: {
          description: 'Finds or creates its cluster, and opens its data directory.',
          meta,
          on: { opened: { target: 'joining', description: 'opens its layout' } },
        },
        joining: {
          description: 'Starts its replicas, and connects to the other servers.',
          meta,
          entry: 'reachJoining',
          on: { replicasBooted: { target: 'catchingUp', description: 'replicas have booted' } },
        },
        catchingUp: {
          description: 'Waits until every shard has a leader, and the service has started.',
          meta,
          entry: 'reachCatchingUp',
          on: { caughtUp: { target: 'serving', description: 'accepts writes' } },
        },
        serving: { description: 'Serves clients.', meta, entry: 'reachServing' },
      },
    },
    inConflict: {
      description: 'Pauses its replicas and refuses clients, because another cluster may serve.',
      meta: { source: 'docs/inside/identity.md' },
      entry: 'recordConflict',
      on: {
        opened: { actions: 'reachJoining' },
        replicasBooted: { actions: 'reachCatchingUp' },
        caughtUp: { actions: 'reachServing' },
        conflictFound: { actions: 'recordConflict' },
        conflictEnded: (
          [
            ['wasServing', 'serving'],
            ['wasCatchingUp', 'catchingUp'],
            ['wasJoining', 'joining'],
            [undefined, 'bootstrapping'],
          ] as const
        ).map(([guard, stage]) => ({
          ...(guard && { guard }),
          target: `running.${stage}`,
          actions: 'recordConflict' as const,
          description: 'the conflict ends',
        })),
        stopRequested: { target: 'draining', description: 'is closed' },
      },
    },
    draining: {
      description: 'Is not ready. Hands over its leaderships, and answers pending requests.',
      meta,
      on: { threadsStopped: { target: 'stopped', description: 'threads have stopped' } },
    },
    stopped: { description: 'Has released its data directory and its ports.', meta, type: 'final' },
  },
});

const early = 'The start has not come this far.';
const done = 'The start is past this step.';
const running = {
  conflictEnded: 'There is no conflict.',
  threadsStopped: 'A shutdown drains first.',
};
const stopping = 'The server is shutting down.';

export const ignoredByStore: Ignored = {
  'running.bootstrapping': { ...running, replicasBooted: early, caughtUp: early },
  'running.joining': { ...running, opened: done, caughtUp: early },
  'running.catchingUp': { ...running, opened: done, replicasBooted: done },
  'running.serving': { ...running, opened: done, replicasBooted: done, caughtUp: done },
  inConflict: { threadsStopped: running.threadsStopped },
  draining: Object.fromEntries(
    ['opened', 'replicasBooted', 'caughtUp', 'conflictFound', 'conflictEnded', 'stopRequested'].map(
      (event) => [event, stopping],
    ),
  ),
};
