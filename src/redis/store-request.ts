/** What the port asks of the store for a command: of one shard, of several, or of all in one. */
import { type Pipelined, pipelinedBytes } from '../../actors/redis/pipeline.js';
import type { Reply } from '../../actors/redis/reply.js';
import { InTurn, Later } from './later.js';

export interface StoreRequestOptions {
  /** Words are views of what was received. */
  readonly request: Pipelined;
  readonly isRead: boolean;
  /** The shard that it concerns, or one of them. */
  readonly shard: number;
  /**
   * It may concern other shards, too, and is executed in one step if one group has them all. If
   * not, this is what becomes of it. Default: it concerns its shard alone.
   */
  readonly apart?: (() => AnyRequest | Reply) | undefined;
  /** It is refused if it cannot be executed in one step. */
  readonly isWhole?: boolean;
  /** Makes the client's reply of the store's. */
  readonly finish?: ((reply: Reply) => Reply) | undefined;
  /** Its reply is that of `EXEC`: null is a null array. */
  readonly isTransaction?: boolean;
  /** To finish it concerns others, whether or not the client is still there. */
  readonly isHeard?: boolean;
}

/** A request that is executed in one step. */
export class StoreRequest {
  readonly request: Pipelined;
  readonly isRead: boolean;
  readonly shard: number;
  readonly apart: (() => AnyRequest | Reply) | undefined;
  readonly isWhole: boolean;
  readonly finish: ((reply: Reply) => Reply) | undefined;
  readonly isTransaction: boolean;
  /** To finish it concerns others, whether or not the client is still there. */
  readonly isHeard: boolean;

  constructor(options: StoreRequestOptions) {
    this.request = options.request;
    this.isRead = options.isRead;
    this.shard = options.shard;
    this.apart = options.apart;
    this.isWhole = options.isWhole ?? false;
    this.finish = options.finish;
    this.isTransaction = options.isTransaction ?? false;
    this.isHeard = options.isHeard ?? false;
  }

  get sizeBytes(): number {
    return pipelinedBytes(this.request);
  }
}

export interface SpreadPart {
  readonly shard: number;
  readonly bytes: Uint8Array;
}

/** One command on several shards: each does its part by itself. */
export class SpreadRequest {
  /** At most one for each shard. */
  readonly parts: readonly SpreadPart[];
  readonly isRead: boolean;
  /** Makes the client's reply of theirs, in the order of the parts; none of them is an error. */
  readonly join: (replies: readonly Reply[]) => Reply;
  readonly sizeBytes: number;

  constructor(options: {
    readonly parts: readonly SpreadPart[];
    readonly isRead: boolean;
    readonly join: (replies: readonly Reply[]) => Reply;
  }) {
    this.parts = options.parts;
    this.isRead = options.isRead;
    this.join = options.join;
    this.sizeBytes = options.parts.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }
}

export type AnyRequest = StoreRequest | SpreadRequest;

/** A reply that is there already, one that comes later, or what the store has to say. */
export type Step = Reply | AnyRequest | InTurn | Later;

export function isRequest(step: Step): step is AnyRequest {
  return step instanceof StoreRequest || step instanceof SpreadRequest;
}

/** Whether the step is there already. */
export function isReply(step: Step): step is Reply {
  return !(isRequest(step) || step instanceof InTurn || step instanceof Later);
}
