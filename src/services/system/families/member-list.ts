/**
 * Computes a partition's part of `list`. It loads no member, and works in steps, between which the
 * partition handles calls. The result has each member that exists throughout the steps, in a state
 * that the member had during them.
 */
import { matchesState, type StateValue } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import type { MemberFilter, MemberStatus, TimeBounds } from '../host.js';
import type { MachineInstance } from '../instance.js';
import { memberAddress } from '../messaging/addresses.js';
import type { RowLog } from '../storage/row-log.js';
import type { Member } from './eviction.js';
import { MemberOrder, memberKey } from './member-order.js';
import { isDoneLabel, valueOfLabel } from './summaries.js';

export interface ListParts {
  readonly family: string;
  readonly loaded: ReadonlyMap<Address, Member>;
  /** Undefined for a family without `persist`. */
  readonly log: RowLog | undefined;
}

interface Found {
  readonly status: MemberStatus['status'];
  readonly state: StateValue | undefined;
  readonly createdMs: number;
  readonly updatedMs: number;
}

export class MemberList {
  readonly #parts: ListParts;
  /** Undefined until the first list with a filter, so that other families do not pay for it. */
  #order: MemberOrder | undefined;
  /** The members that the order still lacks. */
  #unordered: Iterator<Address> | undefined;

  constructor(parts: ListParts) {
    this.#parts = parts;
  }

  onCreation(name: Address): void {
    this.#order?.add(memberKey(name));
  }

  onRemoval(name: Address): void {
    this.#order?.delete(memberKey(name));
  }

  /** Selects the first `limit` members that match the filter. Each step examines one member. */
  *select(filter: MemberFilter | undefined): Generator<void, MemberStatus[]> {
    const members: MemberStatus[] = [];
    if (filter === undefined) {
      for (const name of this.#names()) {
        const { status } = this.#find(name) ?? {};
        if (status !== undefined) members.push({ key: memberKey(name), status });
        yield;
      }
      return members;
    }
    for (const key of (yield* this.#sort()).after(filter.after)) {
      if (members.length >= filter.limit) break;
      const found = this.#find(memberAddress(this.#parts.family, key));
      if (found !== undefined && matches(found, filter)) members.push({ key, ...found });
      yield;
    }
    return members;
  }

  *#sort(): Generator<void, MemberOrder> {
    if (this.#order === undefined) this.#unordered = this.#names();
    this.#order ??= new MemberOrder();
    for (let step = this.#unordered?.next(); step && !step.done; step = this.#unordered?.next()) {
      if (this.#find(step.value) !== undefined) this.#order.add(memberKey(step.value));
      yield;
    }
    this.#unordered = undefined;
    return this.#order;
  }

  #names(): IterableIterator<Address> {
    const { log, loaded } = this.#parts;
    return log?.keys('member') ?? [...loaded.keys()].values();
  }

  #find(name: Address): Found | undefined {
    const member = this.#parts.loaded.get(name);
    if (member !== undefined) {
      const { createdMs, updatedMs } = member;
      return { status: statusOf(member), state: member.lastSnapshot?.value, createdMs, updatedMs };
    }
    const summary = this.#parts.log?.get(name)?.[2];
    if (!summary?.label) return undefined;
    const { label, createdMs, updatedMs } = summary;
    const status = isDoneLabel(label) ? 'done' : 'active';
    return { status, state: valueOfLabel(label), createdMs, updatedMs };
  }
}

/** An unknown time matches no filter. */
function isWithin(ms: number, [since, before]: TimeBounds = []): boolean {
  if (since === undefined && before === undefined) return true;
  return ms > 0 && ms >= (since ?? 0) && ms < (before ?? Infinity);
}

function matches({ status, state, createdMs, updatedMs }: Found, filter: MemberFilter): boolean {
  if (!isWithin(createdMs, filter.created) || !isWithin(updatedMs, filter.updated)) return false;
  if (filter.status !== undefined && status !== filter.status) return false;
  if (filter.state === undefined) return true;
  // As in `count`, a failed member is in no state, unless the caller asks for failed members.
  const isInNoState = state === undefined || (status === 'failed' && filter.status === undefined);
  return !isInNoState && matchesState(filter.state, state);
}

function statusOf({ stage, lastSnapshot }: MachineInstance): MemberStatus['status'] {
  if (stage.name === 'failed' || stage.name === 'incompatible') return stage.name;
  return lastSnapshot?.status === 'done' ? 'done' : 'active';
}
