/**
 * One shard of durable statecharts, driven through its encoded operations. Every command also runs
 * on a replica that has just restored a snapshot, and both must behave alike.
 */
import assert from 'node:assert/strict';
import { ALL_WORKERS, clientAddress } from '../../../actors/client-address.js';
import { concatenate } from '../../../actors/codec/bytes.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import { payloadOf, withEnvelope, withTime } from '../../../actors/durable/messages.js';
import {
  DELIVER,
  decodeReply,
  encodeRequest,
  HAND_OVER,
  HEADERS,
  type Operation,
  PLAIN_COMMIT,
  READ,
  type RequestOf,
  TRACKED_COMMIT,
  TRACKED_POLL,
  TRACKED_SYNC,
  WATCH,
} from '../../../actors/durable/protocol.js';
import type { Shortage } from '../../../actors/rsm/shortage.js';
import { withLimitValues } from '../../limit-values.js';

/** Unless a test says otherwise, host `a` sends a request about this instance, with this lease. */
export const KEY = 'm/1';
export const LEASE = 100;
export const COMMIT_DEFAULTS = {
  ...PLAIN_COMMIT,
  host: 'a',
  leaseMicros: LEASE,
  key: KEY,
  expected: 0,
  record: 'record',
};
export const SYNC_DEFAULTS = {
  host: 'a',
  leaseMicros: LEASE,
  machines: ['m'],
  claimsMax: 100,
  lastNotice: 0,
  delivered: [],
};
export const CALLER = `${clientAddress('caller', 'c')} 1`;
export const WORKERS = `${ALL_WORKERS} `;
export const { open: OPEN, locked: LOCKED, backoff: BACKOFF, failed: FAILED } = HEADERS;

export type CommitFields = Partial<RequestOf<typeof TRACKED_COMMIT>>;
type SyncFields = Partial<RequestOf<typeof TRACKED_SYNC>>;

export const keysOf = (views: readonly { key: string }[]) => views.map(({ key }) => key);
export const snapshotOf = (machine: DurableMachine) => concatenate([...machine.snapshot()]);

/** It is shard 1, and its clock starts at 1,000 µs, which is Unix time 7,001 ms. */
export class Shard {
  now = 1000;
  shortage: Shortage | undefined;
  /** The hosts that the shard has sent a hint to. */
  readonly notified: string[] = [];
  readonly machine = new DurableMachine(1, (host) => this.notified.push(host));
  readonly #limits: Record<string, number>;
  readonly #nextMessage = new Map<number, number>();
  readonly #lastNotice = new Map<string, number>();
  #appliedMicros = 0;

  constructor(limits: Record<string, number> = {}) {
    this.#limits = limits;
  }

  get heapBytes(): number {
    return this.machine.memoryUse().heapBytes;
  }

  at(now: number): this {
    this.now = now;
    return this;
  }

  apply(command: Uint8Array): Uint8Array {
    this.#appliedMicros = this.now;
    const context = { ...this.#context, ...(this.shortage && { shortage: this.shortage }) };
    const applyTo = (machine: DurableMachine) => ({
      reply: machine.apply(command, context),
      snapshot: snapshotOf(machine),
      dueMicros: machine.dueMicros(),
      heapBytes: machine.memoryUse().heapBytes,
    });
    return withLimitValues(this.#limits, () => {
      const replica = new DurableMachine(1, () => {});
      replica.restore(snapshotOf(this.machine));
      const result = applyTo(this.machine);
      assert.deepEqual(applyTo(replica), result, 'a restored replica behaves differently');
      return result.reply;
    });
  }

  read(query: Uint8Array): Uint8Array {
    const context = { ...this.#context, nowMicros: this.now };
    return withLimitValues(this.#limits, () => this.machine.read(query, context));
  }

  /** Applies an entry that only advances the time. */
  advance(now: number): this {
    this.at(now).apply(Uint8Array.of());
    return this;
  }

  run<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: NoInfer<Request>,
    revision?: number,
  ): Reply {
    const bytes = encodeRequest(operation, request, revision);
    return decodeReply(operation, operation.isQuery ? this.read(bytes) : this.apply(bytes));
  }

  view(key = KEY, host = 'a') {
    return this.run(READ, { key, host });
  }

  /** By default, the commit expects the current version. */
  commit(fields: CommitFields = {}, revision?: number) {
    const { record, version } = this.view(fields.key);
    const expected = record === '' ? 0 : version;
    return this.run(TRACKED_COMMIT, { ...COMMIT_DEFAULTS, expected, ...fields }, revision);
  }

  handOver(fields: Partial<RequestOf<typeof HAND_OVER>> = {}) {
    const expected = this.view(fields.key).version;
    const defaults = { host: 'a', key: KEY, expected, record: '', keepsJobs: false, events: [] };
    return this.run(HAND_OVER, { ...defaults, ...fields });
  }

  sync(fields: SyncFields = {}, revision?: number) {
    return this.run(TRACKED_SYNC, { ...SYNC_DEFAULTS, ...fields }, revision);
  }

  claim(fields: SyncFields = {}): string[] {
    return keysOf(this.sync(fields).claims);
  }

  /** The events of each new notice, or `lost` for a report of lost notices. */
  notices(host: string, machines = ['m']) {
    const lastNotice = this.#lastNotice.get(host) ?? 0;
    const { notices } = this.sync({ host, machines, lastNotice });
    this.#lastNotice.set(host, notices.at(-1)?.number ?? lastNotice);
    return notices.map(({ views, events }) => (views.length === 0 ? 'lost' : events));
  }

  watch(host: string, { key = KEY, isOn = true } = {}) {
    return this.run(WATCH, { host, leaseMicros: LEASE, key, isOn });
  }

  dueIn({ host = 'a', machines = ['m'] } = {}): number {
    return this.run(TRACKED_POLL, { host, machines }).dueInMicros;
  }

  full(): readonly string[] {
    return this.run(TRACKED_POLL, { host: 'a', machines: [] }).full;
  }

  /** Delivers the next message of another shard. Its envelope has 21 bytes. */
  receive(
    payload: string,
    { key = KEY, from = 2, sentAt = this.now, creates = false, operation = DELIVER } = {},
  ) {
    const body = withTime(withEnvelope(payload, from, creates), this.now - sentAt);
    const first = this.#nextMessage.get(from) ?? 0;
    const reply = this.run(operation, { from, to: 1, first, messages: [{ shard: 1, key, body }] });
    this.#nextMessage.set(from, reply.next);
    return reply;
  }

  inbox(key = KEY): string[] {
    return this.view(key).inbox.map(payloadOf);
  }

  get #context() {
    return { index: 1, timeMicros: this.#appliedMicros, offsetMicros: 7_000_000 };
  }
}

/** A shard after these commits. */
export function shardWith(...commits: CommitFields[]): Shard {
  const shard = new Shard();
  for (const fields of commits) assert.equal(shard.commit(fields).status, 'done');
  return shard;
}
