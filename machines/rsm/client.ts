/**
 * The statechart of a client's connection to one replica group. Every batch of requests passes
 * through it: the chart decides whether the batch is sent now, and to which replica (Raft §8).
 *
 * The client sends to the presumed leader. After a failure it follows the replica's hint or tries
 * the next replica, and it backs off once every replica has failed. A frozen leader causes no
 * failure until a long timeout. A client that gets no replies therefore probes the other replicas,
 * and resends its requests as soon as one of them proves to be the leader. A probe also makes a
 * follower check its leader, even in a sleeping group.
 */
import { setup } from 'xstate';
import { limit } from '../limits.js';
import { type Reduced, reducerFor, unchanged } from '../reducer.js';

type NodeId = string;

export interface RsmClientOptions {
  /** The replicas of the group. There must be at least one. */
  readonly nodes: readonly NodeId[];
  /** The first backoff, and the first interval between probes. */
  readonly pauseMicrosMin: number;
  /** The longest backoff, and the longest interval between probes. */
  readonly pauseMicrosMax: number;
  /**
   * Replaces `pauseMicrosMin` in the search for a leader. A client that is notified of elections
   * can search slowly, which leaves the CPU to the election.
   */
  readonly searchMicrosMin?: number;
  /**
   * While no request has failed, the interval between probes grows quickly to this value. Set it
   * only if each election causes `rerouted`: the leader is then most likely just slow.
   */
  readonly slowProbeMicros?: number | undefined;
}

export interface RsmClientContext extends RsmClientOptions {
  /** The replica that receives requests. A hint can name a new member that is not in `nodes`. */
  readonly target: NodeId;
  /** The round-robin position in `nodes`. Without a leader hint, the next replica is tried. */
  readonly turn: NodeId;
  /** The number of failed attempts since the last reply. */
  readonly failures: number;
  /** The number of rounds of probes since the last reply or new route. */
  readonly probes: number;
  /** With `slowProbeMicros`: the last reply came late, but from the presumed leader. */
  readonly isLeaderSlow: boolean;
  /** A leader that has replied `busy`. Finding this leader does not end a backoff. */
  readonly overloaded: NodeId | null;
}

export type RsmClientEvent =
  /** Requests are queued for the group. */
  | { readonly type: 'batchReady' }
  /** A replica executed a batch. */
  | { readonly type: 'answered'; readonly node: NodeId }
  /** A replica rejected a batch or did not reply. `leader` is the replica's hint. */
  | {
      readonly type: 'failed';
      readonly node: NodeId;
      readonly reason: 'refused' | 'busy' | 'noReply';
      readonly leader: NodeId | null;
    }
  /** A replica has confirmed that it is the leader. */
  | { readonly type: 'leaderFound'; readonly node: NodeId }
  /** The group's list of replicas has changed. */
  | { readonly type: 'moved'; readonly nodes: readonly NodeId[] }
  /** Some group has elected a leader, or the client uses another server. */
  | { readonly type: 'rerouted' }
  | { readonly type: 'backoffTimer' }
  /** The progress timer fired, and a reply has arrived since the timer was set. */
  | { readonly type: 'progressed' }
  /** Requests are waiting without a reply, and the progress timer fired or a route is new. */
  | { readonly type: 'stalled' }
  /** The progress timer fired, and no request is waiting. */
  | { readonly type: 'drained' };

export type RsmClientEffect =
  /** Send the queued requests. */
  | { readonly type: 'send'; readonly to: NodeId }
  /** Ask these replicas whether they are the leader. */
  | { readonly type: 'probe'; readonly nodes: readonly NodeId[] }
  /** Resend the batches that are in flight to other replicas, and send the queued requests. */
  | { readonly type: 'resend'; readonly to: NodeId }
  /** Every replica has failed, so the list of replicas may be out of date. */
  | { readonly type: 'unreachable' }
  | { readonly type: 'setTimer'; readonly timer: Timer; readonly delayMicros: number };

type Timer = 'backoff' | 'progress';
type Result = Reduced<RsmClientContext, RsmClientEffect>;
type EventOf<T extends RsmClientEvent['type']> = Extract<RsmClientEvent, { type: T }>;

/** The client starts to probe after waiting between once and twice this long for a reply. */
export const STALL_MICROS = 50_000;
/** The interval between probes grows by `searchMicrosMin` after this many rounds. */
const PROBES_PER_STEP = limit('client.probesPerStep', 256, [4, 16]);
/** The factor by which the interval between probes grows toward `slowProbeMicros`. */
const SLOW_PROBE_GROWTH = 4;

const on = reducerFor<RsmClientContext, RsmClientEvent, RsmClientEffect>();

function setTimer(context: RsmClientContext, timer: Timer, micros: number): Result {
  return [context, [{ type: 'setTimer', timer, delayMicros: micros }]];
}

/** Targets the replica that replied, because it is the leader or was a moment ago. */
function recordAnswer(context: RsmClientContext, { node }: EventOf<'answered'>): Result {
  const isSteady = node === context.target && context.failures + context.probes === 0;
  if (isSteady && context.overloaded === null && !context.isLeaderSlow) return unchanged(context);
  const isLeaderSlow = mayBeSlow(context) && node === context.target && context.probes > 0;
  return follow({ ...context, failures: 0, probes: 0, overloaded: null, isLeaderSlow }, node);
}

function mayBeSlow({ slowProbeMicros, failures }: RsmClientContext): boolean {
  return slowProbeMicros !== undefined && failures === 0;
}

function follow(context: RsmClientContext, node: NodeId): Result {
  const turn = context.nodes.includes(node) ? node : context.turn;
  return [{ ...context, target: node, turn }, [{ type: 'resend', to: node }]];
}

/** Picks the next target: the hinted leader, or else the next replica in round-robin order. */
function tryNext(context: RsmClientContext, event: EventOf<'failed'>): Result {
  const { nodes, target, turn } = context;
  const { node, leader, reason } = event;
  // Another failure has already moved the client on.
  if (node !== target) return unchanged(context);
  const failures = context.failures + (isCounted(context, event) ? 1 : 0);
  const counted = {
    ...context,
    failures,
    overloaded: reason === 'busy' ? node : context.overloaded,
  };
  if (leader !== null && leader !== node) return [{ ...counted, target: leader }, []];
  const after = nodes.indexOf(turn) + 1;
  const at = nodes[after % nodes.length] === node ? after + 1 : after;
  const next = nodes[at % nodes.length] as NodeId;
  return [{ ...counted, target: next, turn: next }, []];
}

/**
 * Whether a failure counts toward the current round. A timeout from a hinted replica that is not in
 * `nodes` does not count, so that each round tries every member.
 */
function isCounted({ nodes, target }: RsmClientContext, event: EventOf<'failed'>): boolean {
  return event.node === target && (event.reason !== 'noReply' || nodes.includes(target));
}

/** Applies a new list of replicas. Keeps the target if it is still a member. */
function updateNodes(context: RsmClientContext, { nodes }: EventOf<'moved'>): Result {
  if (nodes.join() === context.nodes.join()) return unchanged(context);
  const target = nodes.includes(context.target) ? context.target : (nodes[0] as NodeId);
  return [{ ...context, nodes, target, turn: target }, []];
}

/** The backoff doubles with each round in which every attempt failed. */
function backOff(context: RsmClientContext): Result {
  const { failures, nodes, overloaded, pauseMicrosMin, pauseMicrosMax } = context;
  const { searchMicrosMin = pauseMicrosMin } = context;
  const firstMicros = overloaded === null ? searchMicrosMin : pauseMicrosMin;
  const doublings = Math.min(20, Math.max(0, Math.floor(failures / nodes.length) - 1));
  return setTimer(context, 'backoff', Math.min(pauseMicrosMax, firstMicros * 2 ** doublings));
}

function scheduleProbe(context: RsmClientContext): Result {
  const { probes, pauseMicrosMin, searchMicrosMin = pauseMicrosMin, pauseMicrosMax } = context;
  if (mayBeSlow(context)) {
    const { slowProbeMicros = pauseMicrosMax, isLeaderSlow } = context;
    const growth = isLeaderSlow ? Infinity : SLOW_PROBE_GROWTH ** Math.max(0, probes - 1);
    return setTimer(context, 'progress', Math.min(slowProbeMicros, searchMicrosMin * growth));
  }
  const steps = 1 + Math.floor(probes / PROBES_PER_STEP());
  return setTimer(context, 'progress', Math.min(pauseMicrosMax, searchMicrosMin * steps));
}

function probe(context: RsmClientContext, except: NodeId | null): Result {
  const all = context.nodes.filter((node) => node !== except && node !== context.overloaded);
  // The first probe stays early even for a slow leader. One follower can wake a sleeping group.
  const onlyWakes = context.isLeaderSlow && context.probes + context.failures === 0;
  const nodes = onlyWakes ? all.slice(0, 1) : all;
  return [{ ...context, probes: context.probes + 1 }, [{ type: 'probe', nodes }]];
}

const failed = [
  {
    guard: 'isRoundOver',
    target: '#rsm-client.searching.backingOff',
    actions: 'tryNext',
    description: 'every replica failed',
  },
  { actions: 'tryNext' },
] as const;

export const rsmClientMachine = setup({
  types: {} as {
    context: RsmClientContext;
    events: RsmClientEvent;
    emitted: RsmClientEffect;
    input: RsmClientOptions;
  },
  guards: {
    isRoundOver: ({ context, event }) =>
      event.type === 'failed' &&
      isCounted(context, event) &&
      (context.failures + 1) % context.nodes.length === 0,
  },
  actions: {
    backOff: on('*', backOff),
    follow: on('leaderFound', (context, { node }) => follow(context, node)),
    probeAll: on('stalled', (context) => probe(context, null)),
    probeOthers: on('stalled', (context) => probe(context, context.target)),
    recordAnswer: on('answered', recordAnswer),
    reportUnreachable: on('*', (context) => [context, [{ type: 'unreachable' }]]),
    restartProbes: on('rerouted', (context) => [
      { ...context, probes: 0, isLeaderSlow: false },
      [],
    ]),
    resume: on('backoffTimer', (context) => [context, [{ type: 'resend', to: context.target }]]),
    scheduleProbe: on('*', scheduleProbe),
    send: on('batchReady', (context) => [context, [{ type: 'send', to: context.target }]]),
    tryNext: on('failed', tryNext),
    updateNodes: on('moved', updateNodes),
    watchProgress: on('*', (context) => setTimer(context, 'progress', STALL_MICROS)),
  },
}).createMachine({
  id: 'rsm-client',
  meta: { labels: 'descriptions' },
  description: 'A client that finds the leader of a group and retries until it gets a reply.',
  context: ({
    input: {
      nodes,
      pauseMicrosMin,
      pauseMicrosMax,
      searchMicrosMin = pauseMicrosMin,
      slowProbeMicros,
    },
  }) => {
    const route = { target: nodes[0] as NodeId, turn: nodes[0] as NodeId, overloaded: null };
    return {
      nodes,
      pauseMicrosMin,
      pauseMicrosMax,
      searchMicrosMin,
      slowProbeMicros,
      ...route,
      failures: 0,
      probes: 0,
      isLeaderSlow: false,
    };
  },
  initial: 'idle',
  on: {
    answered: { actions: 'recordAnswer' },
    failed: { actions: 'tryNext' },
    leaderFound: { actions: 'follow' },
    moved: { actions: 'updateNodes' },
    rerouted: { actions: 'restartProbes' },
  },
  states: {
    idle: {
      description: 'No request is waiting, and no timer runs.',
      on: { batchReady: { target: 'sending', actions: 'send', description: 'a request arrives' } },
    },
    sending: {
      description: 'Sends every batch to the presumed leader.',
      meta: { source: 'Raft §8', timers: { progress: 'S' } },
      entry: 'watchProgress',
      on: {
        batchReady: { actions: 'send' },
        failed,
        progressed: { actions: 'watchProgress' },
        stalled: {
          target: 'searching',
          actions: 'probeOthers',
          description: 'replies have stopped',
        },
        drained: { target: 'idle', description: 'no requests left' },
      },
    },
    searching: {
      description: 'Gets no replies. Probes the replicas to find a new leader.',
      meta: { timers: { progress: 'P..max' } },
      entry: 'scheduleProbe',
      initial: 'waiting',
      on: {
        answered: { target: 'sending', actions: 'recordAnswer', description: 'replies resume' },
        leaderFound: { target: 'sending', actions: 'follow', description: 'leader confirmed' },
        drained: { target: 'idle', description: 'no requests left' },
      },
      states: {
        waiting: {
          description: 'Keeps sending to the presumed leader, which may only be slow.',
          meta: { source: 'Raft §8' },
          on: {
            batchReady: { actions: 'send' },
            failed,
            stalled: { actions: ['probeOthers', 'scheduleProbe'] },
          },
        },
        backingOff: {
          description:
            'A whole round of attempts failed. Sends no requests until the backoff ends.',
          meta: { source: 'Raft §8', timers: { backoff: 'P..max' } },
          entry: ['backOff', 'reportUnreachable'],
          on: {
            stalled: { actions: ['probeAll', 'scheduleProbe'] },
            backoffTimer: { target: 'waiting', actions: 'resume', description: 'backoff ends' },
          },
        },
      },
    },
  },
});
