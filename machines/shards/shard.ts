/**
 * The life of one shard in one group, from the group's point of view. Every event is an entry of
 * the group's log, so that all replicas agree on it and a new leader goes on from the log alone
 * (J11). The destination drives: it copies the shard's content while the source serves it, then
 * what was executed there since, has the source freeze it for the last of that, serves as soon as
 * it has all, and tells the source to delete what it has.
 *
 * Events carry the number of the configuration that they belong to; what belongs to another is a
 * copy of something old and changes nothing (J5).
 */
import { setup } from 'xstate';
import { type Reduced, reducerFor } from '../reducer.js';
import { createResolver, createStepper } from '../step.js';
import { type GroupId, NOBODY } from './configuration.js';

export interface ShardContext {
  /** The configuration in which it came here or leaves; 0 when it was never here. */
  readonly number: number;
  /** The group that it came from or goes to. */
  readonly peer: GroupId;
  /** While it arrives: the copy of it that is being taken, and how many chunks are in the log. */
  readonly copy: number;
  readonly chunks: number;
}

/** What a chunk of a copy holds, in the order in which they come. */
export type ChunkKind =
  /** A part of the content, as it was when the copy was begun. */
  | 'content'
  /** The last part of it. */
  | 'contentEnd'
  /** What the source has executed since the chunk before. */
  | 'entries'
  /** … and it is frozen there: nothing follows. */
  | 'entriesEnd';

export type ShardEvent =
  /** The group's next configuration gives it to this group. */
  | { readonly type: 'gained'; readonly number: number; readonly from: GroupId }
  /** … or to another. */
  | { readonly type: 'lost'; readonly number: number; readonly to: GroupId }
  /** Its new owner has nearly all of it. */
  | { readonly type: 'freezeAsked'; readonly number: number }
  /** The next chunk of a copy of it; `at` is the chunk's place there. */
  | {
      readonly type: 'chunkCame';
      readonly number: number;
      readonly copy: number;
      readonly at: number;
      readonly kind: ChunkKind;
    }
  /** The source has deleted its copy. */
  | { readonly type: 'sourceDeleted'; readonly number: number }
  /** The new owner has committed all of it. */
  | { readonly type: 'deleteAsked'; readonly number: number }
  /** All shards of the group are settled, and the next configuration begins. */
  | { readonly type: 'configurationEnded' };

export type ShardEffect =
  /** It is new: nobody had it. */
  | { readonly type: 'create' }
  /** From now on its content does not change. */
  | { readonly type: 'freeze' }
  /** What has come of an earlier copy is worth nothing. */
  | { readonly type: 'discard' }
  /** Keeps the chunk at hand. */
  | { readonly type: 'stage' }
  /** What was kept is the content; executes the entries at hand. */
  | { readonly type: 'replay' }
  | { readonly type: 'drop' };

type Result = Reduced<ShardContext, ShardEffect>;
type EventOf<T extends ShardEvent['type']> = Extract<ShardEvent, { type: T }>;

const on = reducerFor<ShardContext, ShardEvent, ShardEffect>();

const NOTHING_CAME = { copy: 0, chunks: 0 } as const;

function gain(_: ShardContext, { number, from }: EventOf<'gained'>): Result {
  const isNew = from === NOBODY;
  return [{ number, peer: from, ...NOTHING_CAME }, isNew ? [{ type: 'create' }] : []];
}

function lose(_: ShardContext, { number, to }: EventOf<'lost'>): Result {
  return [{ number, peer: to, ...NOTHING_CAME }, []];
}

function stage(context: ShardContext, { copy, at, kind }: EventOf<'chunkCame'>): Result {
  const effects: ShardEffect[] = at === 0 && context.chunks > 0 ? [{ type: 'discard' }] : [];
  const isContent = kind === 'content' || kind === 'contentEnd';
  effects.push({ type: isContent ? 'stage' : 'replay' });
  return [{ ...context, copy, chunks: at + 1 }, effects];
}

interface Guarded {
  readonly context: ShardContext;
  readonly event: ShardEvent;
}

function isCurrent({ context, event }: Guarded): boolean {
  return 'number' in event && event.number === context.number;
}

/** The chunk that is missing, or the first of a later copy; of this configuration. */
function isNextChunk({ context, event }: Guarded): boolean {
  if (event.type !== 'chunkCame' || event.number !== context.number) return false;
  if (event.copy === context.copy) return event.at === context.chunks;
  return event.copy > context.copy && event.at === 0;
}

function isLastChunk(it: Guarded): boolean {
  return isNextChunk(it) && (it.event as EventOf<'chunkCame'>).kind === 'entriesEnd';
}

const arriving = {
  chunkCame: [
    { guard: 'isLastChunk', target: 'claiming', actions: 'stage' },
    { guard: 'isNextChunk', target: 'installing', actions: 'stage' },
  ],
} as const;

export const shardMachine = setup({
  types: {} as {
    context: ShardContext;
    events: ShardEvent;
    emitted: ShardEffect;
    /** `serves`: operations are executed. `settled`: the configuration is true of it. */
    tags: 'serves' | 'settled';
  },
  guards: {
    isCurrent,
    isNextChunk,
    isLastChunk,
    isFromNobody: ({ event }: Guarded) => event.type === 'gained' && event.from === NOBODY,
    isToNobody: ({ event }: Guarded) => event.type === 'lost' && event.to === NOBODY,
  },
  actions: {
    gain: on('gained', gain),
    lose: on('lost', lose),
    stage: on('chunkCame', stage),
    freeze: on('*', (context) => [context, [{ type: 'freeze' }]]),
    drop: on('*', (context) => [context, [{ type: 'drop' }]]),
  },
}).createMachine({
  id: 'shard',
  description: 'A shard in a group, from its arrival to its deletion.',
  context: { number: 0, peer: NOBODY, ...NOTHING_CAME },
  initial: 'absent',
  states: {
    absent: {
      description: 'Another group has it, or nobody.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      tags: ['settled'],
      on: {
        gained: [
          { guard: 'isFromNobody', target: 'serving', actions: 'gain' },
          { target: 'pulling', actions: 'gain' },
        ],
      },
    },
    pulling: {
      description: 'It is to come; the source has it, and serves it until it is frozen there.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      on: arriving,
    },
    installing: {
      description: 'Some of its content is in the log, a bounded chunk at a time.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      on: arriving,
    },
    claiming: {
      description: 'Serves; the source is told to delete its copy, until it says that it has.',
      meta: { source: 'docs/inside/rules.md#known-faults, J6' },
      tags: ['serves'],
      on: { sourceDeleted: { guard: 'isCurrent', target: 'serving' } },
    },
    serving: {
      description: 'Serves, and nobody else has a copy.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      tags: ['serves', 'settled'],
      on: {
        lost: [
          { guard: 'isToNobody', target: 'absent', actions: ['lose', 'drop'] },
          { target: 'offered', actions: 'lose' },
        ],
      },
    },
    offered: {
      description: 'Another group is to have it; serves until that group has a copy of nearly all.',
      meta: { source: 'docs/inside/rules.md#known-faults, J14' },
      tags: ['serves'],
      on: { freezeAsked: { guard: 'isCurrent', target: 'frozen', actions: 'freeze' } },
    },
    frozen: {
      description: 'Refuses operations, and hands over what the new owner does not have yet.',
      meta: { source: 'docs/inside/rules.md#known-faults, J1, J6' },
      on: { deleteAsked: { guard: 'isCurrent', target: 'deleting', actions: 'drop' } },
    },
    deleting: {
      description: 'Its content is gone; until the configuration is over it says so when asked.',
      meta: { source: 'docs/inside/rules.md#known-faults, J6' },
      tags: ['settled'],
      on: { configurationEnded: 'absent' },
    },
  },
});

export const SHARD_VALUES = [
  'absent',
  'pulling',
  'installing',
  'claiming',
  'serving',
  'offered',
  'frozen',
  'deleting',
] as const;

export type ShardValue = (typeof SHARD_VALUES)[number];

/** A shard's chart as plain data: survives a snapshot. */
export interface ShardState {
  readonly value: ShardValue;
  readonly context: ShardContext;
}

/** Holds nothing between steps: the scope that it reuses is inert (`machines/step.ts`). */
const stepper = createStepper(shardMachine);
const resolve = createResolver(shardMachine);

export const ABSENT: ShardState = {
  value: 'absent',
  context: { number: 0, peer: NOBODY, ...NOTHING_CAME },
};

/** One entry of the log for one shard. An event that its state does not take changes nothing. */
export function stepShard(
  { value, context }: ShardState,
  event: ShardEvent,
): [ShardState, readonly ShardEffect[]] {
  const before = resolve(value, context);
  const [after, effects] = stepper.step(before, event);
  return [{ value: after.value as ShardValue, context: after.context }, effects];
}

const SERVES: ReadonlySet<ShardValue> = new Set(['claiming', 'serving', 'offered']);
const SETTLED: ReadonlySet<ShardValue> = new Set(['absent', 'serving', 'deleting']);

/** As the chart's tags say. */
export function serves({ value }: ShardState): boolean {
  return SERVES.has(value);
}

export function isSettled({ value }: ShardState): boolean {
  return SETTLED.has(value);
}
