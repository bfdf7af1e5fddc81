/**
 * The keys of the calls that were undone after a crash. Their plain actions may have run, so the
 * instance stores their idempotency keys with a mark, and rejects a call that repeats such a key.
 *
 * A separate commit undoes the calls. A host that was only slow can then no longer commit, because
 * the caller may already have used a new key. If the instance was never created, an invisible
 * record keeps the keys until `create` or `delete`.
 *
 * The undo waits until other work needs the instance, or the holder is known to be gone
 * (`departures.ts`). Meanwhile the lock is _overdue_: it keeps its token, reads show the state
 * before it, and timers and messages wake the instance.
 */

import { marked, type View } from '../../../../actors/durable/protocol.js';
import type { Request } from './calls.js';

export function wasInterrupted(request: Request, { idempotencyKeys }: View): boolean {
  const key = 'idempotencyKey' in request ? request.idempotencyKey : undefined;
  if (key === undefined) return false;
  // A host with `repeatActions` may have applied the event since.
  return idempotencyKeys.includes(marked(key)) && !idempotencyKeys.includes(key);
}
