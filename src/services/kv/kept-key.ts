/** `Clerk.keepAlive`: a key that exists for as long as its owner runs. */

import {
  decodeCommit,
  decodePutRevision,
  encodeOperation,
} from '../../../actors/kv/entry-commands.js';
import { abortable, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { BOOLEAN, checkOptions, NUMBER } from '../../runtime/support/misspelt.js';
import { type AsyncBody, awaited } from '../../runtime/support/promises.js';
import type { RequestOptions } from '../../store/clients/base-client.js';
import { bytesOf, checkedKey, ttlMicrosOf, type Value } from './arguments.js';
import { KeyLease } from './entries/key-lease.js';
import { KeyRestorer } from './entries/key-restorer.js';
import { msToRenewal, Renewer } from './entries/renewer.js';
import { leaseSignal } from './lease-signal.js';
import type { LockContext } from './lock.js';
import { RELEASE_MS_MAX } from './lock-session.js';

/** The options of `Clerk.keepAlive`. The timeout and the signal apply until the call resolves. */
export interface KeepAliveOptions extends RequestOptions {
  /** The key is deleted this many milliseconds after its last renewal; default 5,000. */
  readonly ttlMs?: number | undefined;
  /**
   * After an outage, puts the key again if it is missing, and resumes the renewals; default true,
   * but false with `ifMissing`. The result then has a new `signal` and the current `revision`. A
   * deletion during the outage looks like an expiry, so it is undone too.
   */
  readonly restore?: boolean | undefined;
}

/** The options of a `Clerk.keepAlive` that must not replace the key of another owner. */
export interface ClaimOptions extends KeepAliveOptions {
  /** If the key exists, the call writes nothing and resolves with undefined. */
  readonly ifMissing: boolean;
}

/** A key that its clerk renews in the background. */
export interface KeptKey {
  readonly key: string;
  /** Renewals keep the revision, so `atomic` can check that the key still has this owner. */
  readonly revision: number;
  /**
   * Aborted before the key can expire, when a renewal finds it overwritten or deleted, and on
   * close. The renewals then end, unless `restore` resumes them with a new signal. The signal
   * checks the clock whenever its state is read.
   */
  readonly signal: AbortSignal;
  /**
   * Deletes the key, unless it has been written since. Never rejects: if the store does not answer
   * within 2 s, the key expires by its TTL.
   */
  close(): Promise<void>;
  /** Calls `close()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

const TTL_MS = 5_000;
/** The longest wait for a spare connection. Only hundreds of clients in one thread need seconds. */
const SPARE_WAIT_MS = 15_000;

/** `accepted` throws if a result says that the write was refused. */
export function* keepKey(
  { key, value, options }: { key: string; value: Value; options: Partial<ClaimOptions> },
  context: LockContext,
  accepted: (result: Uint8Array) => Uint8Array,
): AsyncBody<KeptKey | undefined> {
  checkOptions('keepAlive', options, {
    ttlMs: 0,
    ifMissing: BOOLEAN,
    restore: BOOLEAN,
    timeoutMs: NUMBER,
    signal: 0,
  });
  const { runtime, client } = context;
  const {
    ttlMs = TTL_MS,
    ifMissing,
    restore = !ifMissing,
    timeoutMs = context.timeoutMs,
  } = options;
  const signal = signalOf(options);
  const write = { key: checkedKey(key), ttlMicros: ttlMicrosOf(ttlMs) };
  const put = { ...write, value: bytesOf(value), keepsTtl: false };
  const claim = { checks: [{ key: put.key, revision: 0 }], locks: [], puts: [put], deletes: [] };
  const command = encodeOperation(
    ifMissing ? { type: 'transaction', ...claim } : { type: 'put', ...put },
  );
  // The caller may reuse the value's buffer, and an encoded command shares a short-lived one.
  const reclaim = restore && new Uint8Array(encodeOperation({ type: 'transaction', ...claim }));
  const askedMs = runtime.elapsedMs();
  const result = yield* awaited(client.result('once', command, accepted, timeoutMs, signal));
  const revision = ifMissing ? decodeCommit(result)?.revision : decodePutRevision(result);
  if (revision === undefined) return undefined;
  const lease = new KeyLease({ ...write, revision, askedMs }, context.storeClient, runtime);
  // The TTL counts from the request, so a put that was answered late is renewed before it is used.
  const leftMs = Math.min(ttlMs, askedMs + (timeoutMs ?? Infinity) - runtime.elapsedMs());
  const renew = () => new runtime.Promise<boolean>((resolve) => lease.renew(resolve, leftMs));
  const isFresh = msToRenewal(lease.remainingMs(), ttlMs) > 0;
  if (!isFresh && !(yield* awaited(abortable('keepAlive', signal, renew, runtime.Promise)))) {
    const message = `'${key}' was put, but not renewed in time: retry, or raise ttlMs or timeoutMs`;
    throw new ConclaveError('TIMEOUT', message);
  }
  const kept = reclaim
    ? startRestoring(key, new KeyRestorer(lease, reclaim, context), context)
    : { key, revision, ...startRenewing(key, lease, context) };
  // A remote client opens its spare connection now, so that the caller gets a protected key.
  const remainingMs = (timeoutMs ?? Infinity) - (runtime.elapsedMs() - askedMs);
  const ready = context.session.hub.prepareSpare?.(
    Math.min(SPARE_WAIT_MS, Math.max(1, remainingMs / 4)),
  );
  if (ready === undefined) return kept;
  // The key is already held, so an abort only ends the wait.
  yield* awaited(abortable('keepAlive', signal, () => ready, runtime.Promise).catch(() => {}));
  return kept;
}

function startRenewing(
  key: string,
  lease: KeyLease,
  { client, session, runtime }: LockContext,
): Omit<KeptKey, 'key' | 'revision'> {
  const renewer = new Renewer(lease, runtime.loop);
  const signal = leaseSignal(renewer, `'${key}' is no longer kept alive`, runtime, client);
  const released = new runtime.Promise<void>((resolve) => {
    // After any end, a late renewal could otherwise keep the key for another TTL.
    signal.addEventListener('abort', () => lease.release(RELEASE_MS_MAX, () => resolve()));
  }).then(() => session.delete(claim));
  const close = (): Promise<void> => {
    renewer.end('it was closed');
    return released;
  };
  const claim = { untilMs: Number.POSITIVE_INFINITY, abandon: close };
  session.add(claim);
  return { signal, close, [Symbol.asyncDispose]: close };
}

/** Like `startRenewing`, but the end of one lease starts the attempt to get the next. */
function startRestoring(key: string, restorer: KeyRestorer, context: LockContext): KeptKey {
  const { client, session, runtime } = context;
  let released: Promise<void> | undefined;
  const hold = (): { renewer: Renewer; signal: AbortSignal; revision: number } => {
    const renewer = new Renewer(restorer.lease, runtime.loop);
    const signal = leaseSignal(renewer, `'${key}' is no longer kept alive`, runtime, client);
    signal.addEventListener('abort', () => {
      restorer.restore((isHeld) => {
        if (isHeld) current = hold();
        else void release();
      });
    });
    return { renewer, signal, revision: restorer.lease.grant.revision };
  };
  const release = (): Promise<void> => {
    unsubscribe();
    released ??= new runtime.Promise<void>((resolve) => {
      restorer.release(RELEASE_MS_MAX, resolve);
    }).then(() => session.delete(claim));
    return released;
  };
  const close = (): Promise<void> => {
    current.renewer.end('it was closed');
    return release();
  };
  const claim = { untilMs: Number.POSITIVE_INFINITY, abandon: close };
  let current = hold();
  const unsubscribe = client.onClose(release);
  session.add(claim);
  return {
    key,
    get revision() {
      return current.revision;
    },
    get signal() {
      return current.signal;
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}
