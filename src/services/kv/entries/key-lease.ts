/**
 * The requests that keep one key alive. Each names the revision of the owner's put, so none affects
 * the key after another client has written it.
 */
import { OK } from '../../../../actors/kv/commands.js';
import { encodeOperation } from '../../../../actors/kv/entry-commands.js';
import type { Done } from '../../../../actors/rsm/requests.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import type { BaseClient, Pending } from '../../../store/clients/base-client.js';
import { GUARANTEED_SHARE, type Lease } from './renewer.js';

/** A successful put with a TTL. */
export interface KeyGrant {
  readonly key: string;
  readonly revision: number;
  readonly ttlMicros: number;
  /** When the put was requested, by the lease's clock. */
  readonly askedMs: number;
}

export class KeyLease implements Lease {
  readonly subject = 'the key';
  readonly ttlMs: number;
  readonly grant: KeyGrant;
  /**
   * Set when a renewal finds that the key no longer has this revision. If the answer arrives within
   * the TTL, the key cannot have expired, so another client has `changed` it.
   */
  loss: 'changed' | 'mayHaveExpired' | undefined;
  readonly #client: BaseClient;
  readonly #clock: Pick<EventLoop, 'elapsedMs'>;
  /** When the last confirmed put or renewal was requested. */
  #askedMs: number;
  #renewal: Pending | undefined;

  constructor(grant: KeyGrant, client: BaseClient, clock: Pick<EventLoop, 'elapsedMs'>) {
    this.ttlMs = grant.ttlMicros / 1000;
    this.grant = grant;
    this.#client = client;
    this.#clock = clock;
    this.#askedMs = grant.askedMs;
  }

  remainingMs(): number {
    return this.#askedMs + GUARANTEED_SHARE * this.ttlMs - this.#clock.elapsedMs();
  }

  renew(done: (isHeld: boolean) => void, timeoutMs = this.ttlMs): void {
    const askedMs = this.#clock.elapsedMs();
    const command = encodeOperation({ type: 'renew', ...this.grant });
    // A duplicate only extends the key's life, and a `plain` command overtakes queued writes.
    this.#renewal = this.#client.requestWithin('plain', command, timeoutMs, (outcome) => {
      const isHeld = outcome.ok && outcome.result[0] === OK;
      if (isHeld) this.#askedMs = Math.max(this.#askedMs, askedMs);
      else if (outcome.ok) this.loss ??= this.remainingMs() > 0 ? 'changed' : 'mayHaveExpired';
      done(isHeld);
    });
  }

  /** Deletes the key, unless it has a later owner. A duplicate fails the check. */
  release(timeoutMs: number, done: Done): void {
    if (this.#renewal?.isOver === false) this.#client.giveUp(this.#renewal);
    const transaction = { checks: [this.grant], puts: [], deletes: [this.grant.key] };
    const command = encodeOperation({ type: 'atomic', ...transaction });
    this.#client.requestWithin('plain', command, timeoutMs, done);
  }
}
