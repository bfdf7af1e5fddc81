import { test } from 'tap';
import type { ClientState } from '../../src/redis/connection/client-state.js';
import type { StoreLink } from '../../src/redis/dispatch/store-link.js';
import { StoreRequest } from '../../src/redis/dispatch/store-request.js';
import { Upload } from '../../src/redis/dispatch/upload.js';
import { LONG_WORD_BYTES } from '../../src/redis/protocol/limits.js';
import { THREAD_LOOP } from '../../src/support/event-loop.js';

test('upload: after a part others have the log for as long as it took, up to a bound', (t) => {
  let nowMs = 0;
  const tookMs = [3, 500, 1, 7];
  const pauses: number[] = [];
  const after = (delayMs: number, run: () => void): object => {
    pauses.push(delayMs);
    run();
    return {};
  };
  const ask: StoreLink['ask'] = (_shard, _kind, _bytes, done) => {
    nowMs += tookMs.shift() ?? 0;
    done({ result: new Uint8Array() });
    return () => {};
  };
  const request = { argv: [new Uint8Array(LONG_WORD_BYTES + 1)], random: 0 };
  const asked = new StoreRequest({ request, isRead: false, shard: 0 });
  const loop = { ...THREAD_LOOP, elapsedMs: () => nowMs, after };
  Upload.later({ ask }, {} as ClientState, asked, loop).begin(() => {});
  t.same(pauses, [3, 20, 1, 7]);
  t.end();
});
