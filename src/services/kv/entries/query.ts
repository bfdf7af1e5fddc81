/**
 * Sends a query that returns a page. The code in this folder uses callbacks and ports instead of
 * promises and timers, so that the simulator can run it. Its keys are byte strings.
 */
import { decode } from '../../../../actors/codec/schema.js';
import {
  CHANGES_DROPPED,
  NOT_STARTED,
  OK,
  OTHER_HISTORY,
  VALUE_TOO_LARGE,
} from '../../../../actors/kv/commands.js';
import {
  type EntryOperation,
  encodeOperation,
  HISTORY_BYTES_MAX,
  PAGE,
  type Page,
} from '../../../../actors/kv/entry-commands.js';
import type { RequestKind } from '../../../../actors/rsm/requests.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { failure, type Pending, withCloseReason } from '../../../store/clients/base-client.js';
import type { KeyRouter } from '../key-router.js';

export interface QueryPorts {
  readonly router: KeyRouter;
  readonly loop: EventLoop;
  /** The timeout of each query; default: none. */
  readonly timeoutMs?: number | undefined;
}

export type PageCallback = (result: Page | ConclaveError) => void;

/** A stream of items. Its creator passes a callback that says when to call `take` again. */
export interface Source<T> {
  /** Returns the next item, or undefined if none is ready. Throws if the source has failed. */
  take(): T | undefined;
  /** Whether all items have been taken. */
  readonly isDone?: boolean;
  close(): void;
}

export const OTHER_STORE =
  'the cursor is from another store, from before a restore or a loss of writes, or too old';

export function cursorExpired(why: string): ConclaveError {
  return new ConclaveError('CURSOR_EXPIRED', `${why}: watch again without a cursor`);
}

/**
 * Starts the shard's revisions, epoch or change log first, if the query needs that. Returns a
 * function that cancels the query, after which `done` is not called.
 */
export function queryPage(
  ports: QueryPorts,
  shard: number,
  query: EntryOperation,
  done: PageCallback,
): () => void {
  const { router, loop, timeoutMs } = ports;
  const client = router.shard(shard);
  const endMs = timeoutMs === undefined ? undefined : loop.elapsedMs() + timeoutMs;
  let pending: Pending | undefined;
  let isCancelled = false;
  const send = (kind: RequestKind, operation: EntryOperation): void => {
    const leftMs = endMs && endMs - loop.elapsedMs();
    pending = client.requestWithin(kind, encodeOperation(operation), leftMs, (outcome) => {
      if (isCancelled) return;
      if (!outcome.ok) return done(withCloseReason(failure(outcome, 'read'), client.closeReason));
      const status = outcome.result[0];
      if (status === NOT_STARTED) send('plain', startFor(query, ports));
      else if (status !== OK) done(errorOf(status));
      else if (operation !== query) send('read', query);
      else done(decode(PAGE, outcome.result.subarray(1)));
    });
  };
  send('read', query);
  return () => {
    isCancelled = true;
    if (pending?.isOver === false) client.giveUp(pending);
  };
}

function startFor(query: EntryOperation, ports: QueryPorts): EntryOperation {
  const { type } = query;
  const { router, loop } = ports;
  if (type === 'get' || type === 'list') return { type: 'start', history: 0, historyBytes: 0 };
  const history = 1 + loop.random() * 0x100 + (loop.random() & 0xff);
  // The shards share twice the limit of one shard, but each gets at least a 64th of that limit.
  const historyBytes = Math.ceil(HISTORY_BYTES_MAX() * Math.max(2 / router.shards, 1 / 64));
  const needsIndex = type === 'transactions';
  return { type: 'startWatch', history, historyBytes, prefixes: prefixesOf(query), needsIndex };
}

function prefixesOf(query: EntryOperation): readonly string[] {
  if ('prefixes' in query) return query.prefixes;
  return 'prefix' in query ? [query.prefix] : [];
}

function errorOf(status: number | undefined): ConclaveError {
  switch (status) {
    case CHANGES_DROPPED:
      return cursorExpired('the store no longer has all changes that this watch has missed');
    case OTHER_HISTORY:
      return cursorExpired(OTHER_STORE);
    case VALUE_TOO_LARGE:
      return new ConclaveError('LIMIT', 'the entries exceed 32 MiB: read fewer keys at once');
    default:
      return new ConclaveError('REFUSED', 'a server does not know this query: upgrade it');
  }
}
