/** The requests that the Redis server sends to the store for one command. */

import { DeferredReply, OrderedReply } from '../clients/deferred-reply.js';
import { type Pipelined, pipelinedBytes } from '../store/pipeline.js';
import type { Reply } from '../store/reply.js';

export type StoreRequestOptions = Pick<StoreRequest, 'request' | 'isRead' | 'shard'> &
  Partial<StoreRequest>;

/** A request that executes atomically. */
export class StoreRequest {
  /** The command or its encoding. Arguments are views of the connection's input. */
  readonly request: Pipelined;
  readonly isRead: boolean;
  /** The target shard. For a cross-shard request, any one of its shards. */
  readonly shard: number;
  /**
   * Set if the request may span shards. It then executes atomically if one group owns all shards.
   * Otherwise this callback returns the fallback: another request, or an error reply.
   */
  readonly fallback: (() => AnyRequest | Reply) | undefined;
  /** The fallback is an error, so atomic execution must always be attempted. */
  readonly isWhole: boolean;
  /** Converts the store's reply into the client's reply. */
  readonly finish: ((reply: Reply) => Reply) | undefined;
  /** The request is an `EXEC`, so a null reply is encoded as a null array. */
  readonly isTransaction: boolean;
  /** `finish` affects other clients, so it must run even if this client disconnects. */
  readonly hasSideEffects: boolean;

  constructor(options: StoreRequestOptions) {
    this.request = options.request;
    this.isRead = options.isRead;
    this.shard = options.shard;
    this.fallback = options.fallback;
    this.isWhole = options.isWhole ?? false;
    this.finish = options.finish;
    this.isTransaction = options.isTransaction ?? false;
    this.hasSideEffects = options.hasSideEffects ?? false;
  }

  get sizeBytes(): number {
    return pipelinedBytes(this.request);
  }
}

export interface SpreadPart {
  readonly shard: number;
  readonly bytes: Uint8Array;
}

/** A command that is split across shards. Each shard executes its part independently. */
export class SpreadRequest {
  /** At most one part per shard. */
  readonly parts: readonly SpreadPart[];
  readonly isRead: boolean;
  /** Combines the replies, given in the order of `parts`. Not called if any is an error. */
  readonly join: (replies: readonly Reply[]) => Reply;
  readonly sizeBytes: number;

  constructor(options: Omit<SpreadRequest, 'sizeBytes'>) {
    this.parts = options.parts;
    this.isRead = options.isRead;
    this.join = options.join;
    this.sizeBytes = options.parts.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }
}

export type AnyRequest = StoreRequest | SpreadRequest;

/** The result of dispatching a command: a reply, a store request or a deferred reply. */
export type Step = Reply | AnyRequest | OrderedReply | DeferredReply;

export function isRequest(step: Step): step is AnyRequest {
  return step instanceof StoreRequest || step instanceof SpreadRequest;
}

/** Returns true if the step is an immediate reply. */
export function isReply(step: Step): step is Reply {
  return !(isRequest(step) || step instanceof OrderedReply || step instanceof DeferredReply);
}
