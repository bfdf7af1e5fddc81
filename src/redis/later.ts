/** Replies that are not there when their command is looked at. */
import type { Reply } from '../../actors/redis/reply.js';

/** Others have to give it first, while later commands of the client wait. */
export class Later {
  readonly #begin: (done: (reply: Reply) => void) => void;
  /** See `StoreRequest.isTransaction`. */
  readonly isTransaction: boolean;

  constructor(begin: (done: (reply: Reply) => void) => void, isTransaction = false) {
    this.#begin = begin;
    this.isTransaction = isTransaction;
  }

  /** Has the reply made. `done` is called once; at once, perhaps. */
  begin(done: (reply: Reply) => void): void {
    this.#begin(done);
  }
}

/**
 * Made when all before it have been given: others see what the command does, and who hears of it
 * must find what the client had changed before.
 */
export class InTurn {
  readonly make: () => Reply;

  constructor(make: () => Reply) {
    this.make = make;
  }
}

/** The reply to `EXEC` when a watched key has changed: a null array. */
export const NOT_EXECUTED = new InTurn(() => null);
