/**
 * The chart of a client of a replicated state machine: whom it asks, and whether it has a session.
 * What it asks stays with its host; here batches of requests are numbers. Every batch is sent again
 * until it is answered or its host gives it up: the replicas see to it that a command of a session
 * is executed once (thesis §6.3).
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
/** The number of a batch, by its host. */
type Batch = number;

export interface RsmClientOptions extends Pauses {
  /** Whom to ask; at least one. */
  readonly nodes: readonly NodeId[];
}

export interface RsmClientContext extends RsmClientOptions, Route {
  /** Batches that are out, each with the node that it was sent to. */
  readonly out: readonly (readonly [batch: Batch, node: NodeId])[];
  /** Batches that wait for the pause to end. */
  readonly backlog: readonly Batch[];
}

export type RsmClientEvent =
  /** A batch is to be executed. */
  | { readonly type: 'submitted'; readonly batch: Batch }
  /** A node did what was asked. */
  | { readonly type: 'answered'; readonly batch: Batch; readonly from: NodeId }
  /** A node did not; `leader` is whom it takes for the one who would. */
  | {
      readonly type: 'refused';
      readonly batch: Batch;
      readonly from: NodeId;
      readonly leader: NodeId | null;
    }
  /** Others are to be asked from now on. */
  | { readonly type: 'moved'; readonly nodes: readonly NodeId[] }
  /** Nothing came back: lost, or the node is gone, or it takes long. */
  | { readonly type: 'noReply'; readonly batch: Batch }
  /** The host does not wait for it any more. */
  | { readonly type: 'givenUp'; readonly batch: Batch }
  /** Nothing came back from that node of a batch that had been given up. */
  | { readonly type: 'unheard'; readonly from: NodeId }
  | { readonly type: 'pauseTimer' }
  /** There are commands that need a session. */
  | { readonly type: 'sessionWanted' }
  | { readonly type: 'sessionOpened' }
  /** It has been forgotten, or will be before long. */
  | { readonly type: 'sessionLost' };

export type RsmClientEffect =
  | { readonly type: 'send'; readonly batch: Batch; readonly to: NodeId }
  | { readonly type: 'openSession' }
  /** Commands may leave now. */
  | { readonly type: 'useSession' }
  | { readonly type: 'setTimer'; readonly timer: 'pause'; readonly delayMicros: number };

type Result = Reduced<RsmClientContext, RsmClientEffect>;
type EventOf<T extends RsmClientEvent['type']> = Extract<RsmClientEvent, { type: T }>;

const on = reducerFor<RsmClientContext, RsmClientEvent, RsmClientEffect>();

/** Names every field, as `changeContext` of `raft/state.ts` does, and for its reason. */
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

/** It is sent again, to another node if the one that failed is the one that is asked. */
function resend(context: RsmClientContext, event: EventOf<'refused' | 'noReply'>): Result {
  const { batch } = event;
  const sent = context.out.find(([it]) => it === batch);
  if (sent === undefined) return unchanged(context);
  return dispatch(moveOn(context, event, sent[1]), batch);
}

/** The same, but it waits until the pause is over. */
function hold(context: RsmClientContext, event: EventOf<'refused' | 'noReply'>): Result {
  const { batch } = event;
  const sent = context.out.find(([it]) => it === batch);
  if (sent === undefined) return unchanged(context);
  const moved = moveOn(context, event, sent[1]);
  const out = moved.out.filter(([it]) => it !== batch);
  return [change(moved, { out, backlog: [...moved.backlog, batch] }), []];
}

/**
 * Whoever gives up before a node is known to be silent must not leave it to the next one to find
 * out: with little patience nobody ever would.
 */
function skip(context: RsmClientContext, event: EventOf<'unheard'>): Result {
  return [moveOn(context, event, event.from), []];
}

/** What is out there already comes back from there. */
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

/** Everybody has been asked, and is asked again after a while that grows. */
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
  description: 'A client that finds the leader and asks until it is answered.',
  type: 'parallel',
  context: ({ input }) => ({ ...input, ...firstRoute(input.nodes), out: [], backlog: [] }),
  states: {
    route: {
      description: 'Whom it asks.',
      initial: 'asking',
      on: {
        givenUp: { actions: 'giveUp' },
        moved: { actions: 'move' },
      },
      states: {
        asking: {
          description: 'Sends everything to one node, and to another when that one fails.',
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
          description: 'Nobody did what was asked: waits before another round.',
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
      description: 'Whether its commands are told apart from copies of them.',
      initial: 'none',
      states: {
        none: {
          description: 'It has sent no command, or was forgotten.',
          meta: { source: 'thesis §6.3' },
          on: { sessionWanted: 'opening' },
        },
        opening: {
          description: 'Has asked for a session; commands wait.',
          meta: { source: 'thesis §6.3' },
          entry: 'open',
          on: { sessionOpened: { target: 'open', actions: 'use' } },
        },
        open: {
          description: 'Its commands are numbered, and each is executed once.',
          meta: { source: 'thesis §6.3' },
          on: { sessionLost: 'none' },
        },
      },
    },
  },
});
