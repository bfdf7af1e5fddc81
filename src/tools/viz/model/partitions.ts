/**
 * On threads, a family runs as several partitions. This rewrites their events, so that the family
 * appears as one actor. The family is down, or paused, while any of its partitions is.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { type MemberCounts, membersIn, sumOfCounts } from '../../../runtime/trace/samples.js';
import { ownerOf } from '../../../services/system/messaging/addresses.js';
import type { ActorState } from './actor-state.js';

interface Partition {
  status: ActorState['status'];
  incarnation: number;
  members?: MemberCounts | undefined;
}

const STATUS_AFTER: Partial<Record<TraceEvent['type'], Partition['status']>> = {
  spawn: 'up',
  restart: 'up',
  resume: 'up',
  pause: 'paused',
  exit: 'down',
};

export class PartitionMerger {
  readonly #families = new Map<Address, Map<Address, Partition>>();
  #lastFault = '';

  /** Returns undefined if the event says nothing new about its family. */
  merge(event: TraceEvent): TraceEvent | undefined {
    const actor = ownerOf(event.actor);
    if ('from' in event && event.type !== 'transition') {
      const [from, to] = [ownerOf(event.from), ownerOf(event.to)];
      return from === event.from && to === event.to ? event : { ...event, actor, from, to };
    }
    if (event.type === 'fault') return this.#mergeFault({ ...event, actor });
    if (actor === event.actor) return event;
    // The only step of a partition itself is its boot.
    if (event.type === 'transition') return undefined;
    const family = getOrAdd(this.#families, actor, () => new Map<Address, Partition>());
    const before = family.size === 0 ? undefined : statusOf([...family.values()]);
    const own = getOrAdd(family, event.actor, (): Partition => ({ status: 'up', incarnation: 0 }));
    if ('incarnation' in event) own.incarnation = event.incarnation;
    own.status = STATUS_AFTER[event.type] ?? own.status;
    const all = [...family.values()];
    if (event.type in STATUS_AFTER && statusOf(all) === before) return undefined;
    if (!('incarnation' in event)) return { ...event, actor };
    const incarnation = Math.max(...all.map((it) => it.incarnation));
    if (event.type !== 'state') return { ...event, actor, incarnation };
    own.members = membersIn(event.shown);
    return {
      ...event,
      actor,
      incarnation,
      shown: {
        ...Object(event.shown),
        type: 'system',
        members: sumOfCounts(all.flatMap((it) => it.members ?? [])),
      },
    };
  }

  /** A fault on a link of a family has one event for each partition. */
  #mergeFault(event: Extract<TraceEvent, { type: 'fault' }>): TraceEvent | undefined {
    const detail = withFamilies(event.detail);
    const fault = JSON.stringify([event.fault, detail]);
    const isRepeated = fault === this.#lastFault;
    this.#lastFault = fault;
    if (fault === JSON.stringify([event.fault, event.detail])) return event;
    return isRepeated ? undefined : { ...event, detail };
  }
}

/** The detail of a fault has the two ends of a link, or the groups of a network partition. */
function withFamilies(detail: unknown): unknown {
  if (typeof detail === 'string') return ownerOf(detail);
  if (Array.isArray(detail)) return [...new Set(detail.map(withFamilies))];
  const { from, to } = Object(detail);
  return from === undefined
    ? detail
    : { ...Object(detail), from: withFamilies(from), to: withFamilies(to) };
}

function statusOf(partitions: readonly Partition[]): Partition['status'] {
  const has = (status: Partition['status']) => partitions.some((it) => it.status === status);
  return (['down', 'paused'] as const).find(has) ?? 'up';
}
