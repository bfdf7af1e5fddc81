/**
 * The production client between a clerk and the store, on a simulated endpoint. It adds the faults
 * that only a client notices, and shows the checkers the requests that a clerk makes by itself.
 */
import { decode } from '../../../../actors/codec/schema.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { encodeShortageResult, OK } from '../../../../actors/kv/commands.js';
import {
  ENTRY_OPERATION,
  type EntryOperation,
  encodeOperation,
  isEntryOperation,
} from '../../../../actors/kv/entry-commands.js';
import { RequestNumbers } from '../../../runtime/router/request-numbers.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { checkKvOperation } from '../../../services/kv/operation-check.js';
import type { BaseClient } from '../../../store/clients/base-client.js';
import { RsmEndpoint } from '../../../store/clients/rsm-endpoint.js';
import { SimEndpoint } from '../sim-thread.js';
import type { SendRequest } from './bugs.js';
import type { ProcessContext } from './world.js';

/** These faults hit one in so many requests. */
const LOST_REPLY_ONE_IN = 4;
const LATE_REPLY_ONE_IN = 6;
const SHORTAGE_ONE_IN = 16;
const SHORT_PAGE_ONE_IN = 2;
/** The mean delay of a late reply is about the shortest TTL. */
const LATE_REPLY_MS = 50;

export class StoreConnection {
  readonly #process: ProcessContext;
  readonly #endpoint: SimEndpoint;
  readonly #client: RsmEndpoint;
  readonly #shards = new Map<number, BaseClient>();
  #isOpen = true;

  constructor(
    process: ProcessContext,
    name: string,
    promises: PromiseConstructor,
    onNotification: (payload: Uint8Array) => void,
  ) {
    const { loop, world } = process;
    const { sim, plan, nodes } = world;
    const { store, requestTimeoutMs } = plan;
    this.#process = process;
    this.#endpoint = new SimEndpoint(sim, loop, name, new RequestNumbers(0, ++world.endpointCount));
    this.#endpoint.onNotification = onNotification;
    if (plan.disturbsReplies) this.#disturbReplies();
    const options = { ...store.rsm, nodes, requestTimeoutMs, loop, Promise: promises };
    this.#client = new RsmEndpoint(this.#endpoint, () => sim.now, options);
  }

  shard(shard: number): BaseClient {
    return getOrAdd(this.#shards, shard, () => {
      const { plan, bug } = this.#process.world;
      const client: BaseClient = plan.isSharded ? this.#client.shard(shard) : this.#client;
      const send = this.#observed(shard, client.requestWithin.bind(client));
      client.requestWithin = bug?.send?.(send) ?? send;
      return client;
    });
  }

  close(): void {
    if (this.#isOpen) this.#client.close();
    this.#isOpen = false;
  }

  /** Closes the endpoint after a crash. */
  abandon(): void {
    if (this.#isOpen) this.#endpoint.abandon();
    this.#isOpen = false;
  }

  /**
   * After a lost reply, the client repeats a command that was executed. After a late one, a TTL has
   * partly passed. The network's faults cause both too rarely to reach every method of a clerk.
   */
  #disturbReplies(): void {
    const { loop, random } = this.#process;
    const call = this.#endpoint.call.bind(this.#endpoint);
    this.#endpoint.call = (request, waiter) => {
      const resolve: typeof waiter.resolve = (reply) => {
        const delayMs = random.exponential(LATE_REPLY_MS);
        if (this.#hasFault(LOST_REPLY_ONE_IN, 'reply', `loses a reply of ${reply.from}`)) {
          waiter.reject(new ConclaveError('TIMEOUT', `no reply from '${reply.from}'`));
        } else if (this.#hasFault(LATE_REPLY_ONE_IN, 'reply', `gets a reply ${delayMs} ms late`)) {
          loop.after(delayMs, () => waiter.resolve(reply));
        } else waiter.resolve(reply);
      };
      call(request, request.kind === 'rsmSubmit' ? { ...waiter, resolve } : waiter);
    };
  }

  #observed(shard: number, send: SendRequest): SendRequest {
    const { name, world } = this.#process;
    const origin = { address: name, shard, shards: world.plan.store.shards };
    return (kind, bytes, timeoutMs, done) => {
      // This is a server's check of a remote clerk. It throws for a key of another shard.
      const mayBeRefused = checkKvOperation(bytes, origin) && world.plan.hasShortages;
      if (mayBeRefused && this.#hasFault(SHORTAGE_ONE_IN, 'shortage', 'finds a server full')) {
        world.shortageCount++;
        done({ ok: true, result: encodeShortageResult('memory'), isRepeated: false });
        return { isOver: true };
      }
      if (!isEntryOperation(bytes)) return send(kind, bytes, timeoutMs, done);
      const operation = decode(ENTRY_OPERATION, bytes);
      const confirm = world.expiries.requested(operation);
      if (operation.type === 'changedKeys') world.sim.sometimes('entries: watches shared a probe');
      const changed = this.#withShortPage(operation) ?? this.#asOldStart(operation);
      return send(kind, changed ?? bytes, timeoutMs, (outcome) => {
        if (outcome.ok && outcome.result[0] === OK) confirm?.();
        done(outcome);
      });
    };
  }

  /** Large values end a page early. The scenario's values are too small for that. */
  #withShortPage(operation: EntryOperation): Uint8Array | undefined {
    if (operation.type !== 'list') return undefined;
    const keysMax = Math.min(operation.keysMax, this.#process.random.uniform(1, 2));
    if (!this.#hasFault(SHORT_PAGE_ONE_IN, 'page', 'gets a short page')) return undefined;
    return encodeOperation({ ...operation, keysMax });
  }

  /** Starts a log in the format of cluster version 4, which the leader upgrades. */
  #asOldStart(operation: EntryOperation): Uint8Array | undefined {
    if (operation.type !== 'startWatch' || operation.needsIndex) return undefined;
    if (!this.#process.world.plan.hasOldWatchers) return undefined;
    return encodeOperation({ ...operation, type: 'start' });
  }

  #hasFault(oneIn: number, source: string, text: string): boolean {
    const { name, world, random } = this.#process;
    if (world.isHealed || world.plan.isCalm) return false;
    return random.bernoulli(1, oneIn) && world.sim.allowsFault(source, name, text);
  }
}
