/**
 * The lifecycle of one server of a replicated system. Each epoch gets new drivers, so the user's
 * module sees a failover as a crash of all its actors.
 *
 * `src/services/system/cluster/server.ts` performs the effects, and sends their results as events.
 */
import { type SnapshotFrom, setup } from 'xstate';
import { reducerFor } from '../reducer.js';

/** The summary of a server's state that the other servers get. */
export type ServerRole = 'idle' | 'standby' | 'starting' | 'active' | 'leaving';

/** `free`: no server holds the table. `stalled`: the holder has not committed for a whole lease. */
export type Vacancy = 'free' | 'stalled';

export type ServerEvent =
  | { readonly type: 'driversLoaded' | 'backoffEnded' | 'claimWon' | 'claimLost' | 'driversBooted' }
  | { readonly type: 'tableVacant'; readonly vacancy: Vacancy }
  /** `deployFailed`: the drivers of a new version did not boot, usually for a stored state. */
  | { readonly type: 'loadFailed' | 'bootFailed' | 'deployFailed'; readonly error: Error }
  | { readonly type: 'handoverNeeded' | 'closeRequested' | 'leaseExpired' | 'epochReplaced' }
  | { readonly type: 'promisesFinished' | 'callsPaused' | 'driversDrained' | 'repliesFlushed' }
  | { readonly type: 'driversStopped' | 'tableReleased' };

/** A change for the operator's log. `unfit` means that the server has given up its version. */
export type ServerReport =
  | { readonly type: 'standby' | 'activated' | 'handedOver' | 'replaced' | 'expired' }
  | { readonly type: 'failed' | 'unfit'; readonly error: Error };

/** The effects that have no arguments. */
export type ServerTask =
  | 'loadDrivers'
  | 'startBackoff'
  /** Cancels the timer and the request of the state that the server leaves. */
  | 'cancelWait'
  | 'bootDrivers'
  | 'serveCalls'
  | 'finishPromises'
  | 'pauseCalls'
  | 'drainDrivers'
  | 'flushReplies'
  | 'endEpoch'
  | 'stopDrivers'
  | 'releaseTable'
  | 'finishClose';

export type ServerEffect =
  | { readonly type: ServerTask }
  | { readonly type: 'claimTable'; readonly vacancy: Vacancy }
  | { readonly type: 'report'; readonly report: ServerReport };

interface ServerContext {
  /** True once the region `eligibility` has left `eligible`. */
  readonly isWithdrawn: boolean;
  /** The drivers of the current epoch did not boot, so a backoff follows the release. */
  readonly hasBootFailed: boolean;
}

const on = reducerFor<ServerContext, ServerEvent, ServerEffect>();
const meta = { source: 'docs/inside/actors.md#server-lifecycle' };

const perform = (type: ServerTask) => on('*', (it) => [it, [{ type }]]);
const report = (type: Exclude<ServerReport, { error: Error }>['type']) =>
  on('*', (it) => [it, [{ type: 'report', report: { type } }]]);
const reportError = (type: 'failed' | 'unfit') =>
  on(['loadFailed', 'bootFailed', 'deployFailed'], (it, { error }) => [
    it,
    [{ type: 'report', report: { type, error } }],
  ]);

const STOPPING = '#system-server.role.stopping';

export const serverMachine = setup({
  types: {} as { context: ServerContext; events: ServerEvent; emitted: ServerEffect },
  guards: {
    isWithdrawn: ({ context }) => context.isWithdrawn,
    hasBootFailed: ({ context }) => context.hasBootFailed,
  },
  actions: {
    loadDrivers: perform('loadDrivers'),
    startBackoff: perform('startBackoff'),
    cancelWait: perform('cancelWait'),
    claimTable: on('tableVacant', (it, { vacancy }) => [it, [{ type: 'claimTable', vacancy }]]),
    bootDrivers: on('*', (it) => [{ ...it, hasBootFailed: false }, [{ type: 'bootDrivers' }]]),
    serveCalls: perform('serveCalls'),
    finishPromises: perform('finishPromises'),
    pauseCalls: perform('pauseCalls'),
    drainDrivers: perform('drainDrivers'),
    flushReplies: perform('flushReplies'),
    endEpoch: perform('endEpoch'),
    stopDrivers: perform('stopDrivers'),
    releaseTable: perform('releaseTable'),
    finishClose: perform('finishClose'),
    noteBootFailure: on('bootFailed', (it) => [{ ...it, hasBootFailed: true }, []]),
    withdraw: on('*', (it) => [{ ...it, isWithdrawn: true }, []]),
    reportStandby: report('standby'),
    reportActivated: report('activated'),
    reportHandedOver: report('handedOver'),
    reportReplaced: report('replaced'),
    reportExpired: report('expired'),
    reportFailed: reportError('failed'),
    reportUnfit: reportError('unfit'),
  },
}).createMachine({
  id: 'system-server',
  meta: { labels: 'descriptions' },
  description: 'A server of a replicated system, as it takes over the actors and gives them up.',
  context: () => ({ isWithdrawn: false, hasBootFailed: false }),
  type: 'parallel',
  states: {
    role: {
      description: 'Whether this server runs the actors.',
      meta,
      initial: 'loading',
      states: {
        loading: {
          description: 'Loads the module on new threads.',
          meta,
          entry: 'loadDrivers',
          on: {
            driversLoaded: [
              { description: 'loads while withdrawn', guard: 'isWithdrawn', target: 'unloading' },
              { description: 'drivers have loaded', target: 'standby', actions: 'reportStandby' },
            ],
            loadFailed: [
              { description: 'fails while withdrawn', guard: 'isWithdrawn', target: 'retired' },
              { description: 'load fails', target: 'backingOff', actions: 'reportFailed' },
            ],
          },
        },
        backingOff: {
          description: 'Waits before it loads the module again.',
          meta,
          entry: 'startBackoff',
          exit: 'cancelWait',
          on: {
            backoffEnded: { description: 'backoff ends', target: 'loading' },
            closeRequested: { description: 'is closed', target: 'retired' },
          },
        },
        standby: {
          description: 'Is ready to take over, and passes its calls to the active server.',
          meta,
          initial: 'watching',
          on: { closeRequested: { description: 'is closed', target: 'unloading' } },
          states: {
            watching: {
              description: 'Watches the statuses of the other servers.',
              meta,
              on: {
                tableVacant: {
                  description: 'table is vacant',
                  target: 'claiming',
                  actions: 'claimTable',
                },
              },
            },
            claiming: {
              description: 'Asks the table for the next epoch.',
              meta,
              exit: 'cancelWait',
              on: {
                claimWon: { description: 'claim succeeds', target: '#system-server.role.holding' },
                claimLost: { description: 'claim fails', target: 'watching' },
              },
            },
          },
        },
        holding: {
          description: 'Holds an epoch of the table, and renews its lease.',
          meta,
          initial: 'starting',
          exit: 'endEpoch',
          on: {
            leaseExpired: {
              description: 'lease expires',
              target: 'stopping',
              actions: 'reportExpired',
            },
            epochReplaced: {
              description: 'another server claims',
              target: 'stopping',
              actions: 'reportReplaced',
            },
          },
          states: {
            starting: {
              description: 'Reads the rows, checks them, and boots the drivers.',
              meta,
              entry: 'bootDrivers',
              on: {
                driversBooted: { description: 'drivers have booted', target: 'active' },
                bootFailed: {
                  description: 'boot fails',
                  target: STOPPING,
                  actions: ['noteBootFailure', 'reportFailed'],
                },
                deployFailed: { description: 'deploy fails', target: STOPPING },
                closeRequested: { description: 'is closed', target: STOPPING },
              },
            },
            active: {
              description: 'Runs the actors, and answers the calls of all servers.',
              meta,
              entry: ['serveCalls', 'reportActivated'],
              on: {
                handoverNeeded: { description: 'deploy or drain', target: 'finishingPromises' },
                closeRequested: { description: 'is closed', target: 'finishingPromises' },
              },
            },
            // The next four states are a planned handover, which lets running work finish.
            finishingPromises: {
              description: 'Starts no promise, and serves until the running ones end.',
              meta,
              entry: 'finishPromises',
              on: { promisesFinished: { description: 'promises end', target: 'pausingCalls' } },
            },
            pausingCalls: {
              description: 'Asks all servers to hold back their calls.',
              meta,
              entry: 'pauseCalls',
              on: { callsPaused: { description: 'calls have paused', target: 'draining' } },
            },
            draining: {
              description: 'Lets the drivers empty their mailboxes.',
              meta,
              entry: 'drainDrivers',
              on: { driversDrained: { description: 'drivers are idle', target: 'flushing' } },
            },
            flushing: {
              description: 'Waits until the servers have received their replies.',
              meta,
              entry: 'flushReplies',
              on: {
                repliesFlushed: {
                  description: 'replies have arrived',
                  target: STOPPING,
                  actions: 'reportHandedOver',
                },
              },
            },
          },
        },
        stopping: {
          description: 'Stops the drivers, and aborts their invokes.',
          meta,
          entry: 'stopDrivers',
          on: { driversStopped: { description: 'drivers have stopped', target: 'releasing' } },
        },
        releasing: {
          description: 'Releases the table, so that the next server need not wait for the lease.',
          meta,
          entry: 'releaseTable',
          exit: 'cancelWait',
          on: {
            tableReleased: [
              { description: 'released while withdrawn', guard: 'isWithdrawn', target: 'retired' },
              {
                description: 'released after failure',
                guard: 'hasBootFailed',
                target: 'backingOff',
              },
              { description: 'table is released', target: 'loading' },
            ],
          },
        },
        unloading: {
          description: 'Stops drivers that have never booted.',
          meta,
          entry: 'stopDrivers',
          on: { driversStopped: { description: 'drivers have stopped', target: 'retired' } },
        },
        retired: {
          description: 'Only passes its calls to the active server.',
          meta,
          entry: 'finishClose',
          on: { closeRequested: { actions: 'finishClose' } },
        },
      },
    },
    eligibility: {
      description: 'Whether this server may take over again.',
      meta,
      initial: 'eligible',
      states: {
        eligible: {
          description: 'Counts toward the majority of its version.',
          meta,
          on: {
            closeRequested: { description: 'is closed', target: 'withdrawn' },
            // Each further attempt at this deploy would interrupt the version that works.
            deployFailed: {
              description: 'deploy fails',
              target: 'withdrawn',
              actions: 'reportUnfit',
            },
          },
        },
        withdrawn: { description: 'Never takes over until its restart.', meta, entry: 'withdraw' },
      },
    },
  },
});

export type ServerSnapshot = SnapshotFrom<typeof serverMachine>;

export function roleOf({ value: { role } }: ServerSnapshot): ServerRole {
  if (typeof role === 'string')
    return ['stopping', 'releasing'].includes(role) ? 'leaving' : 'idle';
  if ('standby' in role) return 'standby';
  return role.holding === 'starting' || role.holding === 'active' ? role.holding : 'leaving';
}
