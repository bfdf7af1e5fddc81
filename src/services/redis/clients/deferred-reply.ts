/** Replies that are not available at the time their command is dispatched. */
import type { Reply } from '../store/reply.js';

/** A reply that is computed asynchronously. The client's later commands wait for it. */
export class DeferredReply {
  /** Starts the work. `done` is called exactly once, possibly synchronously. */
  readonly begin: (done: (reply: Reply) => void) => void;
  /** See `StoreRequest.isTransaction`. */
  readonly isTransaction: boolean;

  constructor(begin: (done: (reply: Reply) => void) => void, isTransaction = false) {
    this.begin = begin;
    this.isTransaction = isTransaction;
  }
}

/**
 * A reply that is computed only after all earlier replies. Used for commands such as `PUBLISH`: a
 * subscriber that receives the message must see the publisher's earlier writes.
 */
export class OrderedReply {
  readonly make: () => Reply;

  constructor(make: () => Reply) {
    this.make = make;
  }
}

/** The reply to `EXEC` when a watched key has changed: a null array. */
export const NOT_EXECUTED = new OrderedReply(() => null);
