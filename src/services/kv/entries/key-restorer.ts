/**
 * The option `restore` of `keepAlive`: regains a key that its owner could not renew in time.
 *
 * During the outage the owner sends only renewals, which cannot create the key, so an owner that
 * closes meanwhile leaves no put behind. The first answer decides the next step. A key that has
 * survived is kept, and a key that may have expired is put again if it is missing.
 */
import { NOT_A_COMMAND } from '../../../../actors/kv/commands.js';
import { decodeCommit } from '../../../../actors/kv/entry-commands.js';
import type { Outcome } from '../../../../actors/rsm/requests.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import type { BaseClient, Pending } from '../../../store/clients/base-client.js';
import type { ClerkRuntime } from '../clerk-runtime.js';
import { KeyLease } from './key-lease.js';
import { msToRenewal } from './renewer.js';

/** The backoff after a request that has failed, or that a full store has refused. */
const RETRY_MS = 500;

interface RestorerContext {
  readonly storeClient: BaseClient;
  readonly runtime: Pick<ClerkRuntime, 'loop' | 'elapsedMs'>;
  /** Throws while the key's shard refuses writes that add data. */
  readonly assertCapacity?: () => void;
}

export class KeyRestorer {
  /** The lease of the owner's latest put. */
  lease: KeyLease;
  readonly #claim: Uint8Array;
  readonly #context: RestorerContext;
  #done: (isHeld: boolean) => void = () => {};
  #timer: Timer | undefined;
  #put: Pending | undefined;
  /** Until this time, an existing key may come from an own put whose result was lost. */
  #uncertainUntilMs = -Infinity;
  /** Set by `release`, after which nothing is restored. */
  #deleteKey: (() => void) | undefined;

  /** `claim` is the transaction that puts the key if it is missing. */
  constructor(lease: KeyLease, claim: Uint8Array, context: RestorerContext) {
    this.lease = lease;
    this.#claim = claim;
    this.#context = context;
  }

  /** Calls `done` in a later turn, with false if another client has written or deleted the key. */
  restore(done: (isHeld: boolean) => void): void {
    this.#done = done;
    this.#continueAfter(0);
  }

  /** Stops restoring, and deletes the key. A put in flight must first return its revision. */
  release(timeoutMs: number, done: () => void): void {
    const { storeClient, runtime } = this.#context;
    const endMs = runtime.elapsedMs() + timeoutMs;
    const put = this.#put;
    runtime.loop.cancel(this.#timer);
    this.#deleteKey = () => {
      runtime.loop.cancel(this.#timer);
      this.lease.release(endMs - runtime.elapsedMs(), done);
    };
    if (put === undefined || put.isOver) this.#deleteKey();
    else this.#timer = runtime.loop.after(timeoutMs, () => storeClient.giveUp(put));
  }

  #continueAfter(delayMs: number): void {
    if (this.#deleteKey !== undefined) return;
    this.#timer = this.#context.runtime.loop.after(delayMs, () => this.#continue());
  }

  #continue(): void {
    const { lease } = this;
    if (lease.loss === 'changed') this.#done(false);
    else if (lease.loss === 'mayHaveExpired') this.#putIfMissing();
    else if (msToRenewal(lease.remainingMs(), lease.ttlMs) > 0) this.#done(true);
    else lease.renew((isHeld) => this.#continueAfter(isHeld || lease.loss ? 0 : RETRY_MS));
  }

  #putIfMissing(): void {
    const { storeClient, runtime, assertCapacity } = this.#context;
    try {
      assertCapacity?.();
    } catch {
      this.#continueAfter(RETRY_MS);
      return;
    }
    const askedMs = runtime.elapsedMs();
    this.#put = storeClient.requestWithin('once', this.#claim, undefined, (outcome) => {
      this.#putEnded(outcome, askedMs);
    });
  }

  #putEnded(outcome: Outcome, askedMs: number): void {
    const { storeClient, runtime } = this.#context;
    const revision = outcome.ok ? decodeCommit(outcome.result)?.revision : undefined;
    if (revision !== undefined) {
      this.lease = new KeyLease({ ...this.lease.grant, revision, askedMs }, storeClient, runtime);
    } else if (!outcome.ok && outcome.isUnknown) {
      this.#uncertainUntilMs = runtime.elapsedMs() + this.lease.ttlMs + RETRY_MS;
    }
    const wasExecuted = outcome.ok && outcome.result[0] !== NOT_A_COMMAND;
    if (this.#deleteKey !== undefined) this.#deleteKey();
    else if (revision !== undefined) this.#continue();
    else if (wasExecuted && askedMs > this.#uncertainUntilMs) this.#done(false);
    else this.#continueAfter(RETRY_MS);
  }
}
