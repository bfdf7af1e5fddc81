/**
 * Lets the clerks of a store share one client, so that their concurrent requests form one batch and
 * one log entry. Each clerk can still be closed separately.
 */
import type { Done, Outcome, RequestKind } from '../../../actors/rsm/requests.js';
import type { ConclaveError } from '../../runtime/support/errors.js';
import { BaseClient, type Pending } from '../../store/clients/base-client.js';
import type { KeyRouter } from './key-router.js';

/** One clerk's view of the shared router. */
export class SharedRouter implements KeyRouter {
  readonly #router: KeyRouter;
  readonly #clients = new Map<BaseClient, OwnClient>();
  #isClosed = false;

  constructor(router: KeyRouter) {
    this.#router = router;
  }

  get shards(): number {
    return this.#router.shards;
  }

  of(key: string): BaseClient {
    return this.#own(this.#router.of(key));
  }

  shard(shard: number): BaseClient {
    return this.#own(this.#router.shard(shard));
  }

  #own(shared: BaseClient): BaseClient {
    let own = this.#clients.get(shared);
    if (own === undefined) {
      own = new OwnClient(shared);
      if (this.#isClosed) own.close();
      this.#clients.set(shared, own);
    }
    return own;
  }

  /** Fails this clerk's pending requests with `closed`. Other clerks are not affected. */
  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients.values()) client.close();
  }
}

const REFUSED: Outcome = { ok: false, error: 'closed', isUnknown: false };
const OVER: Pending = { isOver: true };

class OwnClient extends BaseClient {
  readonly #shared: BaseClient;
  readonly #open = new Set<Pending>();
  #isClosed = false;

  constructor(shared: BaseClient) {
    super(shared.Promise);
    this.#shared = shared;
  }

  override get closeReason(): ConclaveError | undefined {
    return this.#shared.closeReason;
  }

  requestWithin(
    kind: RequestKind,
    bytes: Uint8Array,
    timeoutMs: number | undefined,
    done: Done,
  ): Pending {
    if (this.#isClosed) {
      done(REFUSED);
      return OVER;
    }
    let request: Pending | undefined;
    request = this.#shared.requestWithin(kind, bytes, timeoutMs, (outcome) => {
      if (request !== undefined) this.#open.delete(request);
      done(this.#isClosed && !outcome.ok ? { ...outcome, error: 'closed' } : outcome);
    });
    if (!request.isOver) this.#open.add(request);
    return request;
  }

  giveUp(request: Pending): void {
    if (!request.isOver) this.#shared.giveUp(request);
  }

  /** Calls the listener when this clerk or the store closes. */
  override onClose(listener: () => void): () => void {
    const ends = [super.onClose(listener), this.#shared.onClose(listener)];
    return () => {
      for (const end of ends) end();
    };
  }

  close(): void {
    this.#isClosed = true;
    for (const request of this.#open) this.#shared.giveUp(request);
    this.notifyClosed();
  }
}
