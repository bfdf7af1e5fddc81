/**
 * The lifecycle of a store on one server. Readiness, the lifecycle events in the log, and the pause
 * of the replicas during a conflict all follow this chart.
 */
import { assign, setup } from 'xstate';
import type { Ignored } from '../chart.js';

/** How far the start has come. The start continues during a conflict. */
type Stage = 'bootstrapping' | 'joining' | 'catchingUp' | 'serving';
export type StoreState = Stage | 'inConflict' | 'draining' | 'stopped';

export type StoreEvent =
  | { readonly type: 'opened' | 'replicasBooted' | 'caughtUp' }
  | { readonly type: 'conflictFound'; readonly reason: string }
  | { readonly type: 'conflictEnded' | 'stopRequested' | 'threadsStopped' };

interface StoreContext {
  /** Whether the start has finished. It stays true during a shutdown. */
  readonly hasServed: boolean;
  /** The reason why the server must not serve. */
  readonly conflict: string | undefined;
}

const meta = { source: 'docs/inside/topology.md#server-lifecycle' };
const identity = { source: 'docs/inside/topology.md#cluster-identity' };

export const storeMachine = setup({
  types: {} as { context: StoreContext; events: StoreEvent },
  actions: {
    recordStart: assign({ hasServed: true }),
    recordConflict: assign({
      conflict: ({ event }) => (event.type === 'conflictFound' ? event.reason : undefined),
    }),
  },
}).createMachine({
  id: 'store',
  meta: { labels: 'descriptions' },
  description: 'A store on one server, from its start to its shutdown.',
  context: { hasServed: false, conflict: undefined },
  type: 'parallel',
  states: {
    phase: {
      description: 'The start and the shutdown.',
      meta,
      initial: 'running',
      states: {
        running: {
          description: 'Is ready while it is serving and has no conflict.',
          on: { stopRequested: { target: 'draining', description: 'is closed' } },
          meta,
          initial: 'bootstrapping',
          states: {
            bootstrapping: {
              description: 'Finds or creates its cluster, and opens its data directory.',
              meta,
              on: { opened: { target: 'joining', description: 'opens its layout' } },
            },
            joining: {
              description: 'Starts its replicas, and connects to the other servers.',
              meta,
              on: { replicasBooted: { target: 'catchingUp', description: 'replicas have booted' } },
            },
            catchingUp: {
              description: 'Waits until every shard has a leader, and the service has started.',
              meta,
              on: { caughtUp: { target: 'serving', description: 'accepts writes' } },
            },
            serving: { description: 'Serves clients.', meta, entry: 'recordStart' },
          },
        },
        draining: {
          description: 'Is not ready. Hands over its leaderships, and answers pending requests.',
          meta,
          on: { threadsStopped: { target: 'stopped', description: 'threads have stopped' } },
        },
        stopped: { description: 'Has released its data directory and its ports.', meta },
      },
    },
    identity: {
      description: 'Whether another cluster may be serving.',
      meta: identity,
      initial: 'noConflict',
      states: {
        noConflict: {
          description: 'Knows of no other cluster.',
          meta: identity,
          on: { conflictFound: { target: 'inConflict', description: 'finds a conflict' } },
        },
        inConflict: {
          description: 'Pauses its replicas and refuses clients.',
          meta: identity,
          entry: 'recordConflict',
          on: {
            conflictFound: { actions: 'recordConflict' },
            conflictEnded: {
              target: 'noConflict',
              actions: 'recordConflict',
              description: 'the conflict ends',
            },
          },
        },
      },
    },
  },
});

const early = 'The start has not come this far.';
const done = 'The start is past this step.';
const stopping = 'The server is shutting down.';
const whileStopping = {
  opened: stopping,
  replicasBooted: stopping,
  caughtUp: stopping,
  stopRequested: stopping,
};

export const ignoredByStore: Ignored = {
  'phase.running': { threadsStopped: 'A shutdown drains first.' },
  'phase.running.bootstrapping': { replicasBooted: early, caughtUp: early },
  'phase.running.joining': { opened: done, caughtUp: early },
  'phase.running.catchingUp': { opened: done, replicasBooted: done },
  'phase.running.serving': { opened: done, replicasBooted: done, caughtUp: done },
  'identity.noConflict': { conflictEnded: 'There is no conflict.' },
  'phase.draining': whileStopping,
  'phase.stopped': { ...whileStopping, threadsStopped: stopping },
};
