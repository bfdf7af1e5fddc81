/**
 * The statechart of one shard in one group. Every event is an entry in the group's log, so all
 * replicas agree on the state and a new leader can continue from the log alone (J11).
 *
 * The destination group drives a move. It copies the shard while the source keeps serving it, then
 * copies the entries applied since. It asks the source to freeze the shard, fetches the last
 * entries and starts serving. Finally it asks the source to delete its copy.
 *
 * Events carry their configuration number. An event with another number is a delayed duplicate and
 * has no effect (J5).
 */
import { setup } from 'xstate';
import { type Reduced, reducerFor } from '../reducer.js';
import { createResolver, createStepper } from '../step.js';
import { type GroupId, NO_GROUP } from './configuration.js';

export interface ShardContext {
  /**
   * The configuration in which the shard arrives or leaves; 0 if this group never had the shard.
   */
  readonly number: number;
  /** The source or destination group of that move. */
  readonly peer: GroupId;
  /** For an incoming shard, the id of the copy. `chunks` is the number of its chunks in the log. */
  readonly copy: number;
  readonly chunks: number;
}

/** The kinds of chunk in a copy, in the order in which they are sent. */
export type ChunkKind =
  /** Part of the shard's snapshot, taken when the copy started. */
  | 'content'
  /** The last part of that snapshot. */
  | 'contentEnd'
  /** The entries that the source has applied since the previous chunk. */
  | 'entries'
  /** The final entries. The shard is frozen at the source, so no chunk follows. */
  | 'entriesEnd';

export type ShardEvent =
  /** The next configuration assigns the shard to this group. */
  | { readonly type: 'gained'; readonly number: number; readonly from: GroupId }
  /** The next configuration assigns the shard to another group. */
  | { readonly type: 'lost'; readonly number: number; readonly to: GroupId }
  /** The new owner has almost caught up, and asks this group to freeze the shard. */
  | { readonly type: 'freezeAsked'; readonly number: number }
  /** A chunk of a copy. `at` is its sequence number within the copy. */
  | {
      readonly type: 'chunkCame';
      readonly number: number;
      readonly copy: number;
      readonly at: number;
      readonly kind: ChunkKind;
    }
  /** The source has deleted its copy. */
  | { readonly type: 'sourceDeleted'; readonly number: number }
  /** The new owner has committed the whole shard. */
  | { readonly type: 'deleteAsked'; readonly number: number }
  /** All shards of the group are settled, and the next configuration starts. */
  | { readonly type: 'configurationEnded' };

export type ShardEffect =
  /** Creates an empty shard, because it had no previous owner. */
  | { readonly type: 'create' }
  /** The shard's content must not change from now on. */
  | { readonly type: 'freeze' }
  /** Discards the chunks of an earlier, abandoned copy. */
  | { readonly type: 'discard' }
  /** Stores the event's snapshot chunk. */
  | { readonly type: 'stage' }
  /** Installs any stored snapshot chunks, then applies the event's entries. */
  | { readonly type: 'replay' }
  | { readonly type: 'drop' };

type Result = Reduced<ShardContext, ShardEffect>;
type EventOf<T extends ShardEvent['type']> = Extract<ShardEvent, { type: T }>;

const on = reducerFor<ShardContext, ShardEvent, ShardEffect>();

const NOTHING_CAME = { copy: 0, chunks: 0 } as const;

function gain(_: ShardContext, { number, from }: EventOf<'gained'>): Result {
  const isNew = from === NO_GROUP;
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

/** Whether this is the next chunk of the current copy, or the first chunk of a newer copy. */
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
    {
      description: 'last chunk commits',
      guard: 'isLastChunk',
      target: 'claiming',
      actions: 'stage',
    },
    { description: 'chunk commits', guard: 'isNextChunk', target: 'installing', actions: 'stage' },
  ],
} as const;

export const shardMachine = setup({
  types: {} as {
    context: ShardContext;
    events: ShardEvent;
    emitted: ShardEffect;
    /** `serves`: the group executes operations. `settled`: no move is in progress. */
    tags: 'serves' | 'settled';
  },
  guards: {
    isCurrent,
    isNextChunk,
    isLastChunk,
    hasNoSource: ({ event }: Guarded) => event.type === 'gained' && event.from === NO_GROUP,
    hasNoDestination: ({ event }: Guarded) => event.type === 'lost' && event.to === NO_GROUP,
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
  meta: { labels: 'descriptions', details: 'onRequest' },
  description: 'One shard in one group, from its arrival to its deletion.',
  context: { number: 0, peer: NO_GROUP, ...NOTHING_CAME },
  initial: 'absent',
  states: {
    absent: {
      description: 'This group does not hold the shard.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      tags: ['settled'],
      on: {
        gained: [
          {
            description: 'gains unowned shard',
            guard: 'hasNoSource',
            target: 'serving',
            actions: 'gain',
          },
          { description: 'group gains shard', target: 'pulling', actions: 'gain' },
        ],
      },
    },
    pulling: {
      description: 'The shard is assigned to this group, but the source still serves it.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      on: arriving,
    },
    installing: {
      description: 'Part of the shard is in the log. It arrives in bounded chunks.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      on: arriving,
    },
    claiming: {
      description: 'Serves the shard, and asks the source to delete its copy until confirmed.',
      meta: { source: 'docs/inside/rules.md#known-faults, J6' },
      tags: ['serves'],
      on: {
        sourceDeleted: { description: 'old owner deletes', guard: 'isCurrent', target: 'serving' },
      },
    },
    serving: {
      description: 'Serves the shard. No other group has a copy.',
      meta: { source: 'docs/inside/shards.md#the-move-of-a-shard' },
      tags: ['serves', 'settled'],
      on: {
        lost: [
          {
            description: 'last group leaves',
            guard: 'hasNoDestination',
            target: 'absent',
            actions: ['lose', 'drop'],
          },
          { description: 'group loses shard', target: 'offered', actions: 'lose' },
        ],
      },
    },
    offered: {
      description: 'Assigned to another group. Keeps serving until that group almost catches up.',
      meta: { source: 'docs/inside/rules.md#known-faults, J14' },
      tags: ['serves'],
      on: {
        freezeAsked: {
          description: 'copy is almost done',
          guard: 'isCurrent',
          target: 'frozen',
          actions: 'freeze',
        },
      },
    },
    frozen: {
      description: 'Rejects operations, and sends the remaining entries to the new owner.',
      meta: { source: 'docs/inside/rules.md#known-faults, J1, J6' },
      on: {
        deleteAsked: {
          description: 'new owner has shard',
          guard: 'isCurrent',
          target: 'deleting',
          actions: 'drop',
        },
      },
    },
    deleting: {
      description: 'The data is deleted. Confirms repeated deletes until the configuration ends.',
      meta: { source: 'docs/inside/rules.md#known-faults, J6' },
      tags: ['settled'],
      on: { configurationEnded: { description: 'next configuration starts', target: 'absent' } },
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

/** The state of a shard's statechart as plain data, which can be stored in a snapshot. */
export interface ShardState {
  readonly value: ShardValue;
  readonly context: ShardContext;
}

/** Shared by all shards, which is safe because it keeps no state between steps. */
const stepper = createStepper(shardMachine);
const resolve = createResolver(shardMachine);

export const ABSENT: ShardState = {
  value: 'absent',
  context: { number: 0, peer: NO_GROUP, ...NOTHING_CAME },
};

/** Applies one event to one shard. An event that the state does not handle has no effect. */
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

/** Whether the state has the statechart's `serves` tag. */
export function serves({ value }: ShardState): boolean {
  return SERVES.has(value);
}

export function isSettled({ value }: ShardState): boolean {
  return SETTLED.has(value);
}
