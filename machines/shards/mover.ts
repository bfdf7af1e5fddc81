/**
 * The statechart of a group's mover. The group's leader adopts the controller's configurations one
 * at a time (J4), and runs a `move` chart for each shard that a configuration brings.
 */
import { setup } from 'xstate';
import { reducerFor } from '../reducer.js';
import type { ShardConfiguration } from './configuration.js';

type Micros = number;

interface MoverContext {
  readonly retryMicros: Micros;
  /** When the next query, or the next retry of the proposal, is due. Null: no query is due. */
  readonly dueAt: Micros | null;
  /** The group's configuration number at the time of the latest query. */
  readonly current: number;
  /** The configuration that the leader last proposed. */
  readonly next: ShardConfiguration | null;
}

export type MoverEvent =
  | { readonly type: 'elected' }
  | { readonly type: 'steppedDown' }
  /** A turn of the leader in which the group has finished its moves in configuration `current`. */
  | { readonly type: 'groupSettled'; readonly now: Micros; readonly current: number }
  /** A turn of the leader in which a shard is arriving or leaving. */
  | { readonly type: 'shardsMoving' }
  | { readonly type: 'configurationFound'; readonly now: Micros; readonly next: ShardConfiguration }
  /** The controller has no newer configuration, and will announce the next. */
  | { readonly type: 'nothingFound' }
  /** The controller has a configuration that this group has not settled. */
  | { readonly type: 'announced' };

export type MoverEffect =
  | { readonly type: 'query'; readonly current: number }
  | { readonly type: 'propose'; readonly next: ShardConfiguration }
  | { readonly type: 'advanceMoves' }
  | { readonly type: 'forgetMoves' };

const on = reducerFor<MoverContext, MoverEvent, MoverEffect>();
const meta = { source: 'docs/inside/shards.md#driving-a-move' };

export const moverMachine = setup({
  types: {} as {
    context: MoverContext;
    events: MoverEvent;
    emitted: MoverEffect;
    input: Pick<MoverContext, 'retryMicros'>;
  },
  guards: {
    isDue: ({ context: { dueAt }, event }) =>
      'now' in event && dueAt !== null && event.now >= dueAt,
    isNewer: ({ context, event }) => 'next' in event && event.next.number > context.current,
    isAdopted: ({ context: { next }, event }) =>
      'current' in event && event.current >= (next?.number ?? 0),
  },
  actions: {
    queryAtOnce: on(['elected', 'announced'], (it) => [{ ...it, dueAt: 0 }, []]),
    awaitAnnouncement: on('nothingFound', (it) => [{ ...it, dueAt: null }, []]),
    query: on('groupSettled', (it, { current }) => [
      { ...it, current },
      [{ type: 'query', current }],
    ]),
    noteNext: on('configurationFound', (it, { next }) => [{ ...it, next }, []]),
    propose: on(['configurationFound', 'groupSettled'], (it, { now }) => [
      { ...it, dueAt: now + it.retryMicros },
      it.next === null ? [] : [{ type: 'propose', next: it.next }],
    ]),
    advanceMoves: on('shardsMoving', (it) => [it, [{ type: 'advanceMoves' }]]),
    forgetMoves: on('*', (it) => [it, [{ type: 'forgetMoves' }]]),
  },
}).createMachine({
  id: 'mover',
  meta: { labels: 'descriptions' },
  description: "A group's leader as it follows the controller's configurations.",
  context: ({ input }) => ({ ...input, dueAt: 0, current: 0, next: null }),
  initial: 'standby',
  states: {
    standby: {
      description: 'This replica is not the leader.',
      meta,
      on: { elected: { description: 'becomes leader', target: 'leading', actions: 'queryAtOnce' } },
    },
    leading: {
      description: 'Adopts one configuration at a time.',
      meta: { source: 'docs/inside/rules.md#known-faults, J4, J11' },
      initial: 'waiting',
      on: {
        steppedDown: { description: 'steps down', target: 'standby' },
        shardsMoving: {
          description: 'shards must move',
          meta: { from: ['waiting', 'querying', 'proposing'] },
          target: '.migrating',
          actions: 'advanceMoves',
        },
      },
      states: {
        waiting: {
          description: 'No shard is moving. Waits for the controller to announce a configuration.',
          meta,
          on: {
            announced: { actions: 'queryAtOnce' },
            groupSettled: {
              description: 'a query is due',
              guard: 'isDue',
              target: 'querying',
              actions: 'query',
            },
          },
        },
        querying: {
          description: 'Asks the controller for the next configuration.',
          meta,
          on: {
            configurationFound: {
              description: 'finds new configuration',
              guard: 'isNewer',
              target: 'proposing',
              actions: ['noteNext', 'propose'],
            },
            nothingFound: {
              description: 'no new configuration',
              target: 'waiting',
              actions: 'awaitAnnouncement',
            },
          },
        },
        proposing: {
          description: 'Proposes the configuration until the group has applied it.',
          meta,
          on: {
            groupSettled: [
              {
                description: 'no shard must move',
                guard: 'isAdopted',
                target: 'querying',
                actions: 'query',
              },
              { guard: 'isDue', actions: 'propose' },
            ],
          },
        },
        migrating: {
          description: 'Fetches the incoming shards, and waits for the outgoing shards to leave.',
          meta,
          exit: 'forgetMoves',
          on: {
            shardsMoving: { actions: 'advanceMoves' },
            groupSettled: { description: 'all moves finish', target: 'querying', actions: 'query' },
          },
        },
      },
    },
  },
});
