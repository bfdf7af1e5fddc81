/**
 * The statechart of a replicated state machine client. It tracks which node to send to and whether
 * the client has a session. The host keeps the requests; the chart sees only batch ids.
 *
 * The client retries each batch until it gets a reply or the host abandons it. Retries are safe
 * because the replicas deduplicate the commands of a session (Raft thesis §6.3).
 */
import { setup } from 'xstate';
import { type Reduced, reducerFor, unchanged } from '../reducer.js';
import {
  afterAnswer,
  afterMiss,
  afterMove,
  endsRound,
  firstRoute,
  type Miss,
  type Pauses,
  pauseMicros,
  type Route,
} from './route.js';

type NodeId = string;
/** A batch id, assigned by the host. */
type Batch = number;

export interface RsmClientOptions extends Pauses {
  /** The replicas of the group. There must be at least one. */
  readonly nodes: readonly NodeId[];
}

export interface RsmClientContext extends RsmClientOptions, Route {
  /** The batches in flight, each with the node that it was sent to. */
  readonly out: readonly (readonly [batch: Batch, node: NodeId])[];
  /** The batches that wait for the backoff to end. */
  readonly backlog: readonly Batch[];
}

export type RsmClientEvent =
  /** The host has a new batch to send. */
  | { readonly type: 'submitted'; readonly batch: Batch }
  /** A node executed the batch. */
  | { readonly type: 'answered'; readonly batch: Batch; readonly from: NodeId }
  /** A node rejected the batch. `leader` is its hint about the current leader. */
  | {
      readonly type: 'refused';
      readonly batch: Batch;
      readonly from: NodeId;
      readonly leader: NodeId | null;
    }
  /** The group's list of replicas has changed. */
  | { readonly type: 'moved'; readonly nodes: readonly NodeId[] }
  /** The request got no reply: a message was lost, or the node is down or slow. */
  | { readonly type: 'noReply'; readonly batch: Batch }
  /** The host has abandoned the batch. */
  | { readonly type: 'givenUp'; readonly batch: Batch }
  /** A request for an abandoned batch got no reply from node `from`. */
  | { readonly type: 'unheard'; readonly from: NodeId }
  | { readonly type: 'pauseTimer' }
  /** There are commands that need a session. */
  | { readonly type: 'sessionWanted' }
  | { readonly type: 'sessionOpened' }
  /** The session has expired or is about to. */
  | { readonly type: 'sessionLost' };

export type RsmClientEffect =
  | { readonly type: 'send'; readonly batch: Batch; readonly to: NodeId }
  | { readonly type: 'openSession' }
  /** The session is open, so the host can send commands. */
  | { readonly type: 'useSession' }
  | { readonly type: 'setTimer'; readonly timer: 'pause'; readonly delayMicros: number };

type Result = Reduced<RsmClientContext, RsmClientEffect>;
type EventOf<T extends RsmClientEvent['type']> = Extract<RsmClientEvent, { type: T }>;

const on = reducerFor<RsmClientContext, RsmClientEvent, RsmClientEffect>();

/** Copies the context with changes. Listing each field is faster in V8 than an object spread. */
function change(context: RsmClientContext, changes: Partial<RsmClientContext>): RsmClientContext {
  const copy: RsmClientContext = {
    nodes: context.nodes,
    pauseMicrosMin: context.pauseMicrosMin,
    pauseMicrosMax: context.pauseMicrosMax,
    target: context.target,
    turn: context.turn,
    misses: context.misses,
    out: context.out,
    backlog: context.backlog,
  };
  return Object.assign(copy, changes);
}

function dispatch(context: RsmClientContext, batch: Batch): Result {
  const { target: to, out } = context;
  const others = out.filter(([it]) => it !== batch);
  return [change(context, { out: [...others, [batch, to]] }), [{ type: 'send', batch, to }]];
}

function submit(context: RsmClientContext, { batch }: EventOf<'submitted'>): Result {
  return dispatch(context, batch);
}

function queue(context: RsmClientContext, { batch }: EventOf<'submitted'>): Result {
  return [change(context, { backlog: [...context.backlog, batch] }), []];
}

function settle(context: RsmClientContext, { batch, from }: EventOf<'answered'>): Result {
  const { target, turn, misses } = afterAnswer(context, from);
  const out = context.out.filter(([it]) => it !== batch);
  return [change(context, { out, target, turn, misses }), []];
}

function giveUp(context: RsmClientContext, { batch }: EventOf<'givenUp'>): Result {
  const out = context.out.filter(([it]) => it !== batch);
  return [change(context, { out, backlog: context.backlog.filter((it) => it !== batch) }), []];
}

/**
 * Resends a failed batch. If the batch failed at the current target, the client first switches to
 * another node.
 */
function resend(context: RsmClientContext, event: EventOf<'refused' | 'noReply'>): Result {
  const { batch } = event;
  const sent = context.out.find(([it]) => it === batch);
  if (sent === undefined) return unchanged(context);
  return dispatch(moveOn(context, event, sent[1]), batch);
}

/** Like `resend`, but queues the batch until the backoff ends. */
function hold(context: RsmClientContext, event: EventOf<'refused' | 'noReply'>): Result {
  const { batch } = event;
  const sent = context.out.find(([it]) => it === batch);
  if (sent === undefined) return unchanged(context);
  const moved = moveOn(context, event, sent[1]);
  const out = moved.out.filter(([it]) => it !== batch);
  return [change(moved, { out, backlog: [...moved.backlog, batch] }), []];
}

/**
 * Switches away from an unresponsive node, even though the batch that was sent to it was abandoned.
 * Otherwise a client whose callers all use short timeouts would keep sending to a dead node.
 */
function skip(context: RsmClientContext, event: EventOf<'unheard'>): Result {
  return [moveOn(context, event, event.from), []];
}

/** Updates the list of replicas. Batches in flight are not resent. */
function move(context: RsmClientContext, { nodes }: EventOf<'moved'>): Result {
  const route = afterMove(context, nodes);
  return route === context ? unchanged(context) : [change(context, route), []];
}

type Missed = EventOf<'refused' | 'noReply' | 'unheard'>;

function missOf(event: Missed, asked: NodeId): Miss {
  const isRefusal = event.type === 'refused';
  return { asked, isRefusal, leader: isRefusal ? event.leader : null };
}

function moveOn(context: RsmClientContext, event: Missed, asked: NodeId): RsmClientContext {
  return change(context, afterMiss(context, missOf(event, asked)));
}

/** Starts the exponential backoff after a round in which every attempt failed. */
function pause(context: RsmClientContext): Result {
  const delayMicros = pauseMicros(context, context);
  return [context, [{ type: 'setTimer', timer: 'pause', delayMicros }]];
}

function release(context: RsmClientContext): Result {
  let next: RsmClientContext = change(context, { backlog: [] });
  const effects: RsmClientEffect[] = [];
  for (const batch of context.backlog) {
    const [after, sent] = dispatch(next, batch);
    next = after;
    effects.push(...sent);
  }
  return [next, effects];
}

function isRoundOver(context: RsmClientContext, event: RsmClientEvent): boolean {
  const isMissing = event.type === 'refused' || event.type === 'noReply';
  if (!isMissing && event.type !== 'unheard') return false;
  const asked = isMissing ? context.out.find(([it]) => it === event.batch)?.[1] : event.from;
  return asked !== undefined && endsRound(context, missOf(event, asked));
}

interface Guarded {
  readonly context: RsmClientContext;
  readonly event: RsmClientEvent;
}

const failed = [
  { guard: 'isRoundOver', target: 'pausing', actions: 'hold' },
  { actions: 'resend' },
] as const;

export const rsmClientMachine = setup({
  types: {} as {
    context: RsmClientContext;
    events: RsmClientEvent;
    emitted: RsmClientEffect;
    input: RsmClientOptions;
  },
  guards: {
    isRoundOver: ({ context, event }: Guarded) => isRoundOver(context, event),
  },
  actions: {
    giveUp: on('givenUp', giveUp),
    move: on('moved', move),
    hold: on(['refused', 'noReply'], hold),
    open: on('*', (context) => [context, [{ type: 'openSession' }]]),
    pause: on('*', pause),
    queue: on('submitted', queue),
    release: on('*', release),
    resend: on(['refused', 'noReply'], resend),
    settle: on('answered', settle),
    skip: on('unheard', skip),
    submit: on('submitted', submit),
    use: on('*', (context) => [context, [{ type: 'useSession' }]]),
  },
}).createMachine({
  id: 'rsm-client',
  description: 'A client that finds the leader and retries until it gets a reply.',
  type: 'parallel',
  context: ({ input }) => ({ ...input, ...firstRoute(input.nodes), out: [], backlog: [] }),
  states: {
    route: {
      description: 'Chooses the node that receives requests.',
      initial: 'asking',
      on: {
        givenUp: { actions: 'giveUp' },
        moved: { actions: 'move' },
      },
      states: {
        asking: {
          description: 'Sends all requests to one node, and switches node on a failure.',
          meta: { source: 'Raft §8' },
          on: {
            submitted: { actions: 'submit' },
            answered: { actions: 'settle' },
            refused: failed,
            noReply: failed,
            unheard: [
              { guard: 'isRoundOver', target: 'pausing', actions: 'skip' },
              { actions: 'skip' },
            ],
          },
        },
        pausing: {
          description: 'A whole round of attempts failed. Backs off before the next round.',
          meta: { source: 'Raft §8', timers: { pause: 'P..max' } },
          entry: 'pause',
          exit: 'release',
          on: {
            submitted: { actions: 'queue' },
            answered: { target: 'asking', actions: 'settle' },
            refused: { actions: 'hold' },
            noReply: { actions: 'hold' },
            unheard: { actions: 'skip' },
            pauseTimer: 'asking',
          },
        },
      },
    },
    session: {
      description: 'The session that lets replicas deduplicate retried commands.',
      initial: 'none',
      states: {
        none: {
          description: 'No command has needed a session yet, or the session expired.',
          meta: { source: 'thesis §6.3' },
          on: { sessionWanted: 'opening' },
        },
        opening: {
          description: 'Has requested a session. Commands wait.',
          meta: { source: 'thesis §6.3' },
          entry: 'open',
          on: { sessionOpened: { target: 'open', actions: 'use' } },
        },
        open: {
          description: 'Commands carry sequence numbers and execute exactly once.',
          meta: { source: 'thesis §6.3' },
          on: { sessionLost: 'none' },
        },
      },
    },
  },
});
