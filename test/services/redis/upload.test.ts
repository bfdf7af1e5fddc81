import { test } from 'tap';
import type { Done } from '../../../actors/rsm/requests.js';
import { THREAD_LOOP } from '../../../src/runtime/support/event-loop.js';
import type { ClientState } from '../../../src/services/redis/clients/client-state.js';
import { uploadAndExecute } from '../../../src/services/redis/dispatch/upload.js';
import { LONG_WORD_BYTES } from '../../../src/services/redis/protocol/limits.js';
import type { Store } from '../../../src/services/redis/requests/store.js';
import { StoreRequest } from '../../../src/services/redis/requests/store-request.js';

test('upload: after each part it yields the log for as long as the part took, up to a limit', (t) => {
  let nowMs = 0;
  const tookMs = [3, 500, 1, 7];
  const pauses: number[] = [];
  const after = (delayMs: number, run: () => void): object => {
    pauses.push(delayMs);
    run();
    return {};
  };
  const ask = (_kind: string, _bytes: Uint8Array, done: Done): void => {
    nowMs += tookMs.shift() ?? 0;
    done({ ok: true, result: new Uint8Array(), isRepeated: false });
  };
  const request = { argv: [new Uint8Array(LONG_WORD_BYTES() + 1)], random: 0 };
  const asked = new StoreRequest({ request, isRead: false, shard: 0 });
  const loop = { ...THREAD_LOOP, elapsedMs: () => nowMs, after };
  uploadAndExecute({ client: { ask } } as unknown as Store, {} as ClientState, asked, loop).begin(
    () => {},
  );
  t.same(pauses, [3, 20, 1, 7]);
  t.end();
});
