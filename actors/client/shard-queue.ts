/**
 * A client's state for one shard: the queued requests, the session, and the group to send to. An
 * unsharded group has one such queue, whose route never changes.
 */

import { limit } from '../../machines/limits.js';
import { type GroupId, NO_GROUP, type Shard } from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';
import type { RequestKind } from '../rsm/requests.js';
import { SECRET_SESSIONS } from '../rsm/sessions.js';
import { type BatchStatus, type CommandResult, decodeSession } from '../rsm/wire.js';
import { Request, Session } from './request.js';
import { type Route, WritePipeline } from './write-pipeline.js';

/** Requests of one shard, kind and session, which the shard executes as one batch. */
export interface Batch {
  readonly queue: ShardQueue;
  readonly kind: Request['kind'];
  readonly session: Session | undefined;
  /** In the order of their results. */
  readonly requests: Request[];
  /** The total size of the requests, without headers. */
  sizeBytes: number;
}

const BATCH_REQUESTS_MAX = limit('client.batchRequests', 4096, [1, 4]);
export const BATCH_BYTES_MAX = limit('client.batchBytes', 1024 * 1024, [1, 256]);
/** The work of a command apart from its bytes, as a size. */
export const COMMAND_COST_BYTES = 512;
const NO_BYTES = new Uint8Array(0);

export class ShardQueue {
  readonly shard: Shard;
  /** The group to send to. `Routes` maintains this field and the next two. */
  gid: GroupId = NO_GROUP;
  /** The shard's owner is unknown, so the client must ask the controller. */
  isLost = false;
  /** Until this time, the shard is expected to arrive at `gid`, so redirects back are ignored. */
  dueUntil: Micros = 0;
  /** The queue sends nothing for a while after a `misrouted` reply. */
  isBackingOff = false;
  /** The number of consecutive `misrouted` replies. */
  redirects = 0;
  /** The queue is on the client's list for the next flush. */
  isScheduled = false;
  /** The last call of `takeWrites` used its whole budget. */
  hasBacklog = false;
  #session: Session | undefined;
  #isOpeningSession = false;
  /** Each list is in the order of the calls, so retries come first. */
  readonly #queued: Record<RequestKind, Request[]> = { once: [], plain: [], read: [] };
  #callCount = 0;
  /** An upper bound on the abandoned requests that are still queued. */
  #abandonedCount = 0;
  /** The `plain` commands have their own pipeline, so that a renewal waits for no other write. */
  readonly #pipelines = { once: new WritePipeline(), plain: new WritePipeline() };

  constructor(shard: Shard) {
    this.shard = shard;
  }

  get hasWork(): boolean {
    return this.countOf(true) + this.countOf(false) > 0;
  }

  /** All queued requests, possibly including some that have ended. */
  get requests(): readonly Request[] {
    return Object.values(this.#queued).flat();
  }

  /** The number of queued queries (or commands). */
  countOf(isRead: boolean): number {
    const { once, plain, read } = this.#queued;
    return isRead ? read.length : once.length + plain.length;
  }

  add(kind: RequestKind, request: Request): void {
    request.position = this.#callCount++;
    this.#queued[kind].push(request);
  }

  /** Queues the requests of a failed batch again. A session is requested anew if still needed. */
  requeue({ kind, requests }: Batch): void {
    if (kind === 'open') {
      this.#isOpeningSession = false;
      return;
    }
    // Batches can fail in any order. Both lists are sorted, so the sort only merges them.
    const pending = [...requests, ...this.#queued[kind]].filter((it) => !it.isOver);
    this.#queued[kind] = pending.sort((a, b) => a.position - b.position);
  }

  /** Counts an abandoned request. They are purged at half of the queue, which bounds its memory. */
  abandonRequest(): void {
    if (2 * ++this.#abandonedCount < this.countOf(true) + this.countOf(false)) return;
    this.#abandonedCount = 0;
    for (const kind of ['once', 'plain', 'read'] as const) {
      this.#queued[kind] = this.#queued[kind].filter((it) => !it.isOver);
    }
  }

  /** Moves the queued queries into `batches`. */
  takeReads(batches: Batch[]): void {
    this.#take('read', batches, () => true);
  }

  /**
   * Moves the queued commands into `batches`, and requests a session if one is needed. A session
   * last used before `usedSince` is replaced, because it could expire before a command arrives.
   * The `once` commands beyond `budgetBytes` stay queued. So do the commands that could overtake
   * an earlier one (see `WritePipeline`).
   */
  takeWrites(batches: Batch[], route: Route, usedSince: Micros, budgetBytes = Infinity): void {
    const { once, plain } = this.#pipelines;
    if (this.#session !== undefined && this.#session.usedAt < usedSince) this.#session = undefined;
    this.#take('plain', batches, () => plain.admit(route));
    const usedBytes = this.#take('once', batches, () => once.admit(route), budgetBytes);
    this.hasBacklog = usedBytes >= budgetBytes;
    if (this.#queued.once.length === 0 || this.#session !== undefined) return;
    if (!this.#isOpeningSession && once.admit(route)) batches.push(this.#openSession());
  }

  /** Records that a batch is no longer in flight. Without a `status`, its message has failed. */
  returned({ kind }: Batch, status: BatchStatus | undefined): void {
    if (kind !== 'read') this.#pipelines[kind === 'open' ? 'once' : kind].returned(status);
  }

  /**
   * Ends the requests of a batch. Only the session of a remote client drops results that the client
   * still needs. Any other missing result was too large to send.
   */
  complete({ session, requests }: Batch, results: readonly CommandResult[]): void {
    this.redirects = 0;
    const whyMissing = (session?.id ?? 0) >= SECRET_SESSIONS ? 'expired' : 'replyTooLarge';
    let at = 0;
    for (const request of requests) {
      const result = results[at++];
      if (session !== undefined) session.usedAt = Math.max(session.usedAt, request.sentAt);
      if (result === undefined) request.fail(whyMissing);
      else request.succeed(result);
    }
  }

  /** Ends a batch whose session has expired. An earlier copy may have been executed. */
  expire({ session, requests }: Batch): void {
    if (session === this.#session) this.#session = undefined;
    for (const request of requests) request.fail('expired');
  }

  /** Calls `admit` before it starts a batch. Returns the part of the budget that it has used. */
  #take(kind: RequestKind, batches: Batch[], admit: () => boolean, budgetBytes = Infinity): number {
    const queued = this.#queued[kind];
    if (queued.length === 0) return 0;
    let usedBytes = 0;
    let batch: Batch | undefined;
    let taken = 0;
    for (; taken < queued.length && usedBytes < budgetBytes; taken++) {
      const request = queued[taken] as Request;
      if (request.isOver) continue;
      // A new `once` command waits until there is a session with space in its window.
      const needsSession = kind === 'once' && request.session === undefined;
      if (needsSession && this.#session?.add(request) !== true) break;
      if (batch === undefined || !fits(request, batch)) {
        if (!admit()) break;
        batch = { queue: this, kind, session: request.session, requests: [], sizeBytes: 0 };
        batches.push(batch);
      }
      batch.requests.push(request);
      batch.sizeBytes += request.bytes.length;
      usedBytes += COMMAND_COST_BYTES + request.bytes.length;
    }
    if (taken > 0) this.#queued[kind] = queued.slice(taken);
    return usedBytes;
  }

  #openSession(): Batch {
    this.#isOpeningSession = true;
    const request: Request = new Request(this.shard, 'open', NO_BYTES, (outcome) => {
      this.#isOpeningSession = false;
      if (outcome.ok) this.#session = new Session(decodeSession(outcome.result), request.sentAt);
    });
    return { queue: this, kind: 'open', session: undefined, requests: [request], sizeBytes: 0 };
  }
}

function fits({ session, bytes }: Request, batch: Batch): boolean {
  if (session !== batch.session || batch.requests.length >= BATCH_REQUESTS_MAX()) return false;
  return batch.sizeBytes + bytes.length <= BATCH_BYTES_MAX();
}
