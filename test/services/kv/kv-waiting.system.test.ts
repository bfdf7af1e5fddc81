/** Calls to a store without a majority end on a timeout, an abort signal or `close()`. */
import { test } from 'tap';
import { startStore } from '../../../src/services/kv/index.js';

test('store: without a majority, every lock call ends on its timeout or signal', async (t) => {
  const store = await startStore({ replicas: 3, memory: true });
  t.teardown(() => store.close());
  const held = await store.clerk().lock('held').acquire();
  const clerk = store.clerk({ timeoutMs: 2000 });
  const timed = await clerk.lock('timed').acquire();
  for (const _ of ['one', 'another']) await store.kill(store.leader());
  const signal = AbortSignal.timeout(10);
  const calls = {
    TIMEOUT: [
      clerk.lock('a').acquire({ timeoutMs: 10 }),
      clerk.lock('a').tryAcquire(),
      clerk.lock('a').holder(),
      clerk.election('b').leader(),
      timed.renew(),
      timed.release(),
    ],
    INTERRUPTED: [
      clerk.lock('a').acquire({ signal }),
      clerk.election('b').campaign({ value: 'me', signal }),
    ],
  };
  const ends = Object.entries(calls).flatMap(([code, all]) => {
    return all.map((call: Promise<unknown>) => t.rejects(call, { code }));
  });
  const untimed = t.rejects(held.release(), { code: 'CLOSED' });
  await Promise.all(ends);
  await store.close();
  await untimed;
});

test('store: closing fails a call that is searching dead replicas for a leader', async (t) => {
  const store = await startStore({ replicas: 1, memory: true });
  await store.kill(store.leader());
  const looked = t.rejects(store.leader(), { code: 'CLOSED' });
  await store.close();
  await looked;
});

test('store: a misspelt option of a clerk is refused', async (t) => {
  const store = await startStore({ replicas: 1, memory: true });
  t.teardown(() => store.close());
  t.throws(() => store.clerk({ timeout: 100 } as object), /did you mean 'timeoutMs'/);
});

test('store: a reply that arrived while the thread was stalled does not count as a timeout', async (t) => {
  const store = await startStore({ groups: 1, memory: true });
  t.teardown(() => store.close());
  await store.clerk().put('a', '1');
  const read = store.clerk({ timeoutMs: 2000 }).get('a');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2500);
  await t.resolves(read);
});

test('store: a leadership ends when its clerk or the store closes', async (t) => {
  for (const options of [{ replicas: 1 }, { replicas: 1, groups: 1 }]) {
    const store = await startStore({ ...options, memory: true });
    const clerks = [store.clerk(), store.clerk(), store.clerk({ ownEndpoint: true })];
    const leaderships = await Promise.all(
      clerks.map((it, at) => it.election(`e${at}`).campaign({ value: 'me', ttlMs: 600_000 })),
    );
    const ended = () => leaderships.map(({ signal }) => signal.aborted);
    void clerks[0]?.close();
    t.same(ended(), [true, false, false]);
    await store.close();
    t.same(ended(), [true, true, true]);
  }
});
