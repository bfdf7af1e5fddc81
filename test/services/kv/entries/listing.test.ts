/** A list requests pages ahead of its caller, which must not change when the list times out. */
import { test } from 'tap';
import type { Done, RequestKind } from '../../../../actors/rsm/requests.js';
import { Listing } from '../../../../src/services/kv/entries/listing.js';
import { BaseClient, type Pending } from '../../../../src/store/clients/base-client.js';
import { ShardDriver } from '../../../actors/kv/shard-driver.js';
import { withLimitValues } from '../../../limit-values.js';
import { ManualLoop } from '../../../store/clients/manual-loop.js';

/** Answers only the first request, until `outageEndMs`. */
class FailingStore extends BaseClient {
  readonly shard = new ShardDriver();
  readonly loop = new ManualLoop();
  outageEndMs = 0;
  #requestCount = 0;

  requestWithin(_kind: RequestKind, bytes: Uint8Array, timeoutMs: number, done: Done): Pending {
    const { loop } = this;
    const outageMs = this.#requestCount++ === 0 ? 0 : this.outageEndMs - loop.elapsedMs();
    loop.after(Math.max(0, Math.min(outageMs, timeoutMs)), () => {
      if (outageMs > timeoutMs) done({ ok: false, error: 'timeout', isUnknown: false });
      else done({ ok: true, result: this.shard.read(bytes) as Uint8Array, isRepeated: false });
    });
    return { isOver: false };
  }

  giveUp(): void {}
}

/** The caller pauses before the first key, and then waits for the second page for one timeout. */
function secondKey(pauseMs: number, outageEndMs: number): string | undefined {
  const store = Object.assign(new FailingStore(), { outageEndMs });
  store.shard.apply({ type: 'start', history: 0, historyBytes: 0 });
  for (const key of 'ab') store.shard.put(key, 'v');
  const router = { shards: 1, shard: () => store, of: () => store, close() {} };
  const listing = new Listing({ router, loop: store.loop, timeoutMs: 1000 }, {}, () => {});
  store.loop.advance(pauseMs);
  listing.take();
  store.loop.advance(1000);
  return listing.take()?.key;
}

test("a page's timeout starts when the caller needs that page", async (t) => {
  withLimitValues({ 'kv.listedKeys': 1 }, () => {
    for (const pauseMs of [0, 900, 5000]) {
      t.equal(secondKey(pauseMs, pauseMs + 999), 'b');
      t.throws(() => secondKey(pauseMs, pauseMs + 1001), { code: 'TIMEOUT' });
    }
  });
});
