/**
 * The statechart of one incoming shard move, run by the new owner's leader. The leader copies a
 * snapshot while the source keeps serving the shard, and catches up on the entries applied since.
 * It then asks the source to freeze the shard, fetches the rest, and asks the source to delete it.
 *
 * This state is not replicated. A new leader starts at `queued` and repeats the idempotent steps.
 */
import { setup } from 'xstate';
import { limit } from '../limits.js';
import { type Reduced, reducerFor, unchanged } from '../reducer.js';
import type { ChunkKind, ShardContext } from './shard.js';

type Micros = number;

/** One chunk of a copy of a shard. */
export interface Chunk {
  /** The copy's id, which is unique across all leaders of the source group. */
  readonly copy: number;
  readonly at: number;
  readonly kind: ChunkKind;
  /** Snapshot bytes for `content` chunks. For `entries` chunks, see `shard-copy.ts`. */
  readonly bytes: Uint8Array;
}

export interface MoveLimits {
  readonly retryMicros: Micros;
  readonly windowChunks: number;
}

interface MoveContext extends MoveLimits {
  /** The id of the copy being fetched; 0 before the source has started one. */
  readonly copy: number;
  /** The next chunk to request, the next chunk to propose, and the number of applied chunks. */
  readonly nextRequested: number;
  readonly nextProposed: number;
  readonly applied: number;
  /** The chunks that arrived out of order. The window bounds their number. */
  readonly early: readonly Chunk[];
  /** When a request was last in flight, or a chunk was last proposed or applied. */
  readonly progressAt: Micros;
  /** The end of the current backoff. */
  readonly retryAt: Micros;
  /** The size of the snapshot chunks proposed so far. */
  readonly contentBytes: number;
  /** The number of catch-up rounds (chunks of entries), and the size and start of the latest. */
  readonly rounds: number;
  readonly roundBytes: number;
  readonly roundAt: Micros;
  /** The time that each earlier short round took to commit. */
  readonly shortRoundsMicros: readonly Micros[];
}

export type MoveEvent = { readonly now: Micros } & (
  | { readonly type: 'started' }
  /** One turn of the leader. */
  | {
      readonly type: 'tick';
      /** The chunks that the group has applied. */
      readonly log: Pick<ShardContext, 'copy' | 'chunks'>;
      /** A request to the source is in flight. */
      readonly isBusy: boolean;
      /** The rate limit delays requests for snapshot chunks. */
      readonly isPaced: boolean;
    }
  | { readonly type: 'copyOpened'; readonly copy: number }
  | { readonly type: 'chunkReceived'; readonly chunk: Chunk }
  /** The source has dropped the copy, for example in a leader change. */
  | { readonly type: 'copyLost' }
  /** The source did not reply, or is not ready. */
  | { readonly type: 'requestFailed' }
  | { readonly type: 'sourceFrozen' }
  /** The group has applied the whole shard. */
  | { readonly type: 'shardCommitted' }
  | { readonly type: 'sourceDeleted' }
);

export type MoveEffect =
  | {
      readonly type: 'pull';
      readonly copy: number;
      readonly at: number;
      readonly isContent: boolean;
    }
  | { readonly type: 'freeze'; readonly copy: number; readonly at: number }
  | { readonly type: 'delete' }
  | { readonly type: 'proposeChunk'; readonly chunk: Chunk }
  | { readonly type: 'proposeDeleted' };

type Result = Reduced<MoveContext, MoveEffect>;
type On<T extends MoveEvent['type']> = Extract<MoveEvent, { type: T }>;

/** The backoff after a failed request is `retryMicros` divided by this. */
const BACKOFF_SHARE = 20;
/** A round of at most this many bytes is short: it takes a few milliseconds. */
const SHORT_ROUND_BYTES = limit('move.shortRoundBytes', 64 * 1024, [1, 256]);
/**
 * A shard that is written faster than it can be copied is frozen after this many rounds, plus one
 * for every `CONTENT_BYTES_PER_ROUND` of its snapshot. More entries pile up during a longer copy,
 * and clients would wait for those that remain at the freeze.
 */
const ROUNDS_MAX = limit('move.rounds', 256, [1, 4]);
const CONTENT_BYTES_PER_ROUND = limit('move.contentBytesPerRound', 128 * 1024, [64, 1024]);
/** The number of short rounds before the freeze, if the last one was fast and if it was slow. */
const SHORT_ROUNDS_MIN = 3;
const SHORT_ROUNDS_MAX = limit('move.shortRounds', 16, [3, 4]);
/** A round is fast if it takes at most this multiple of the fastest round. */
const FAST_RATIO = 1.5;

const NO_COPY = {
  copy: 0,
  nextRequested: 1,
  nextProposed: 0,
  applied: 0,
  early: [],
  contentBytes: 0,
  rounds: 0,
  roundBytes: 0,
  shortRoundsMicros: [],
} as const;

const on = reducerFor<MoveContext, MoveEvent, MoveEffect>();
const meta = { source: 'docs/inside/shards.md#driving-a-move' };
const shardCommitted = { description: 'whole shard commits', target: 'releasing' } as const;

export const moveMachine = setup({
  types: {} as { context: MoveContext; events: MoveEvent; emitted: MoveEffect; input: MoveLimits },
  guards: {
    mayRequest: ({ context, event }) => mayRequest(context, event),
    isRoundOver: ({ context, event }) => isRoundOver(context, event),
    isCaughtUp: ({ context, event }) => isRoundOver(context, event) && isCaughtUp(context, event),
    endsSnapshot: ({ context, event }) =>
      event.type === 'chunkReceived' &&
      inOrder(context, event.chunk).some(({ kind }) => kind === 'contentEnd'),
  },
  actions: {
    requestCopy: on('tick', (it) => [it, [{ type: 'pull', copy: 0, at: 0, isContent: true }]]),
    noteCopy: on('copyOpened', (it, { copy }) => [{ ...it, copy }, []]),
    forgetCopy: on('copyLost', (it) => [{ ...it, ...NO_COPY }, []]),
    trackProgress: on('tick', trackProgress),
    fillWindow: on('tick', fillWindow),
    proposeChunks: on('chunkReceived', proposeChunks),
    requestEntries: on('tick', requestEntries),
    requestFreeze: on('tick', (it) => [
      it,
      [{ type: 'freeze', copy: it.copy, at: it.nextProposed }],
    ]),
    requestDelete: on('tick', (it) => [it, [{ type: 'delete' }]]),
    proposeDeleted: on('sourceDeleted', (it, { now }) => [
      { ...it, retryAt: now + it.retryMicros },
      [{ type: 'proposeDeleted' }],
    ]),
    backOff: on('*', (it, { now }) => [
      { ...it, retryAt: now + Math.ceil(it.retryMicros / BACKOFF_SHARE) },
      [],
    ]),
  },
}).createMachine({
  id: 'move',
  meta: { labels: 'descriptions' },
  description: "One shard's migration, as the new owner's leader drives it.",
  context: ({ input }) => ({ ...input, ...NO_COPY, progressAt: 0, retryAt: 0, roundAt: 0 }),
  initial: 'queued',
  on: { requestFailed: { actions: 'backOff' } },
  states: {
    queued: {
      description: 'Waits for other moves from the same source.',
      meta,
      on: { started: { description: 'source has capacity', target: 'opening' }, shardCommitted },
    },
    opening: {
      description: 'Asks the source to start a copy of the shard.',
      meta,
      on: {
        tick: { guard: 'mayRequest', actions: 'requestCopy' },
        copyOpened: {
          description: 'source takes snapshot',
          target: 'fetching',
          actions: 'noteCopy',
        },
        shardCommitted,
      },
    },
    fetching: {
      description: "Fetches the copy's chunks and proposes them in order.",
      meta,
      initial: 'copying',
      on: {
        tick: { actions: 'trackProgress' },
        chunkReceived: { actions: 'proposeChunks' },
        copyLost: {
          description: 'source loses copy',
          target: 'opening',
          actions: ['forgetCopy', 'backOff'],
        },
        shardCommitted,
      },
      states: {
        copying: {
          description: 'Fetches the snapshot, a few chunks ahead of the log.',
          meta,
          on: {
            tick: { actions: ['trackProgress', 'fillWindow'] },
            chunkReceived: {
              description: 'snapshot is copied',
              guard: 'endsSnapshot',
              target: 'catchingUp',
              actions: 'proposeChunks',
            },
          },
        },
        catchingUp: {
          description: 'Fetches the entries applied since the snapshot, in rounds.',
          meta,
          on: {
            tick: [
              {
                description: 'few writes remain',
                guard: 'isCaughtUp',
                target: 'freezing',
                actions: 'requestFreeze',
              },
              { guard: 'isRoundOver', actions: 'requestEntries' },
            ],
          },
        },
        freezing: {
          description: 'Has asked the source to stop serving the shard.',
          meta: { source: 'docs/inside/rules.md#known-faults, J14' },
          on: {
            sourceFrozen: { description: 'source freezes shard', target: 'draining' },
            requestFailed: {
              description: 'freeze fails',
              target: 'catchingUp',
              actions: 'backOff',
            },
          },
        },
        draining: {
          description: 'Fetches and commits the last entries while clients wait.',
          meta,
          on: { tick: { guard: 'isRoundOver', actions: 'requestEntries' } },
        },
      },
    },
    releasing: {
      description: 'The shard is committed here. Asks the source to delete its copy.',
      meta: { source: 'docs/inside/rules.md#known-faults, J6' },
      on: {
        tick: { guard: 'mayRequest', actions: 'requestDelete' },
        sourceDeleted: {
          description: 'source deletes shard',
          target: 'finishing',
          actions: 'proposeDeleted',
        },
      },
    },
    finishing: {
      description: 'Has proposed the entry that ends the move.',
      meta,
      on: {
        tick: {
          description: 'commit times out',
          guard: 'mayRequest',
          target: 'releasing',
          actions: 'requestDelete',
        },
      },
    },
  },
});

/**
 * Every request outside the snapshot window waits until all earlier requests have ended. A reply
 * about an abandoned copy therefore arrives before the next copy is opened.
 */
function mayRequest(context: MoveContext, event: MoveEvent): event is On<'tick'> {
  return event.type === 'tick' && !event.isBusy && event.now >= context.retryAt;
}

function appliedOf(context: MoveContext, { log }: On<'tick'>): number {
  return log.copy === context.copy ? log.chunks : 0;
}

function isRoundOver(context: MoveContext, event: MoveEvent): boolean {
  return mayRequest(context, event) && appliedOf(context, event) >= context.nextProposed;
}

/** The durations of the short rounds, including the round that has just ended. */
function shortRounds(context: MoveContext, now: Micros): readonly Micros[] {
  const { rounds, roundBytes, roundAt, shortRoundsMicros } = context;
  if (rounds === 0 || roundBytes > SHORT_ROUND_BYTES()) return shortRoundsMicros;
  return [...shortRoundsMicros, now - roundAt].slice(-SHORT_ROUNDS_MAX());
}

/**
 * Whether to freeze now. Clients wait from the freeze until the last chunk commits, so prefer a
 * moment when few entries remain and the last round shows no disk or thread stall.
 */
function isCaughtUp(context: MoveContext, { now }: MoveEvent): boolean {
  const { rounds, roundBytes, roundAt, contentBytes } = context;
  if (rounds === 0 || roundBytes > SHORT_ROUND_BYTES()) {
    return rounds >= ROUNDS_MAX() + Math.floor(contentBytes / CONTENT_BYTES_PER_ROUND());
  }
  const durations = shortRounds(context, now);
  const isFast = now - roundAt <= FAST_RATIO * Math.min(...durations);
  return roundBytes === 0 || durations.length >= (isFast ? SHORT_ROUNDS_MIN : SHORT_ROUNDS_MAX());
}

/** Rewinds to the last applied chunk if the move stalls, because a proposal can be lost. */
function trackProgress(context: MoveContext, event: On<'tick'>): Result {
  const applied = appliedOf(context, event);
  const next = { ...context, applied, progressAt: event.now };
  if (event.isBusy || applied !== context.applied) return [next, []];
  if (event.now < context.progressAt + context.retryMicros) return unchanged(context);
  return [{ ...next, early: [], nextRequested: applied, nextProposed: applied }, []];
}

function fillWindow(context: MoveContext, { isPaced }: On<'tick'>): Result {
  const { copy, nextRequested, applied, windowChunks } = context;
  const length = isPaced ? 0 : Math.max(0, applied + windowChunks - nextRequested);
  return [
    { ...context, nextRequested: nextRequested + length },
    Array.from({ length }, (_, i) => ({
      type: 'pull',
      copy,
      at: nextRequested + i,
      isContent: true,
    })),
  ];
}

function requestEntries(context: MoveContext, { now }: On<'tick'>): Result {
  return [
    { ...context, roundAt: now, shortRoundsMicros: shortRounds(context, now) },
    [{ type: 'pull', copy: context.copy, at: context.nextProposed, isContent: false }],
  ];
}

/** Returns the chunks that can be proposed now that `chunk` has arrived. */
function inOrder({ early, nextProposed }: MoveContext, chunk: Chunk): readonly Chunk[] {
  const ready: Chunk[] = [];
  for (const it of [chunk, ...early].sort((a, b) => a.at - b.at)) {
    if (it.at === nextProposed + ready.length) ready.push(it);
  }
  return ready;
}

function proposeChunks(context: MoveContext, { chunk, now }: On<'chunkReceived'>): Result {
  if (chunk.at > context.nextProposed) {
    // The bytes are a view of the reply, which is reused after this turn.
    const kept = { ...chunk, bytes: new Uint8Array(chunk.bytes) };
    return [{ ...context, early: [...context.early, kept] }, []];
  }
  const ready = inOrder(context, chunk);
  const nextProposed = context.nextProposed + ready.length;
  const early = context.early.filter(({ at }) => at >= nextProposed);
  const isRound = chunk.kind === 'entries' || chunk.kind === 'entriesEnd';
  const round = isRound && { rounds: context.rounds + 1, roundBytes: chunk.bytes.length };
  const readyBytes = isRound ? 0 : ready.reduce((sum, it) => sum + it.bytes.length, 0);
  const contentBytes = context.contentBytes + readyBytes;
  return [
    { ...context, ...round, contentBytes, nextProposed, early, progressAt: now },
    ready.map((it) => ({ type: 'proposeChunk', chunk: it })),
  ];
}
