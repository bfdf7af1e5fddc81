/** The actor scope of one actor in a tree, with its mailbox. The mailbox is empty between steps. */
import type { AnyEventObject } from 'xstate';
import type { Action } from '../../../runtime/xstate/internals.js';
import type { Child } from '../child-table.js';
import type { Peer } from '../messaging/peers.js';

/** The parts that all scopes of a tree share. */
export interface ScopeParts {
  readonly system: object;
  logger(...values: unknown[]): void;
  execute(scope: ChildScope, action: Action, mayLackTarget: boolean): void;
}

export class ChildScope {
  readonly number: number;
  readonly id: string;
  readonly sessionId: string;
  readonly logger: ScopeParts['logger'];
  readonly mailbox: AnyEventObject[] = [];
  /** The work that follows the current transition. */
  readonly deferred: (() => void)[] = [];
  /** Whether the actor has yet to start, or is handling an event. Its events then wait. */
  isBusy = false;
  /** Whether actions wait for the actor's start. */
  isNew = false;
  /** The child's last entry, once the table has dropped it. A closure may still refer to it. */
  dropped: Child | undefined;
  ref: Peer;
  readonly #parts: ScopeParts;
  /**
   * XState replaces an undefined target of `sendTo` with `self`. It is the only case in which it
   * reads `self` for an action without reading `system` afterward.
   */
  #wasSelfReadLast = false;

  constructor(number: number, ref: Peer, parts: ScopeParts) {
    const { id, sessionId } = ref as unknown as ChildScope;
    this.number = number;
    this.id = id;
    this.sessionId = sessionId;
    this.ref = ref;
    this.logger = parts.logger;
    this.#parts = parts;
  }

  get self(): Peer {
    this.#wasSelfReadLast = true;
    return this.ref;
  }

  get system(): object {
    this.#wasSelfReadLast = false;
    return this.#parts.system;
  }

  // XState and users' reducers call these without their object.
  readonly actionExecutor = (action: Action): void => {
    this.#parts.execute(this, action, this.#wasSelfReadLast);
  };
  readonly defer = (work: () => void): void => void this.deferred.push(work);
  /** Only `on` of a child would receive the event, and that is refused. */
  readonly emit = (): void => {};

  runDeferred(): void {
    // The list may grow meanwhile.
    for (const work of this.deferred) work();
    if (this.deferred.length > 0) this.deferred.length = 0;
  }

  clear(): void {
    this.mailbox.length = 0;
    this.deferred.length = 0;
    this.isBusy = false;
    this.isNew = false;
  }
}
