/**
 * Records a change log, and a cursor from before its changes. A store drops changes after an hour,
 * including downtime, so this program runs with `machine-clocks.cts` and sets its clock far ahead.
 */
import { writeFileSync } from 'node:fs';
import { PLACES, SHARED_VALUE, TEN_YEARS_MS } from '../runtime/storage/released-contents.js';

declare const suspend: (seconds: number) => void;

suspend(TEN_YEARS_MS / 1000);
// The library captures the clock when it is imported.
const { startStore } = await import('../../src/entry/lazy.js');
const store = await startStore({ dataDir: 'changes-data', groups: 1 });
const clerk = store.clerk();
for await (const { cursor } of clerk.watch({ prefix: '{a}watched/', transactions: true })) {
  writeFileSync('changes-cursor', cursor);
  break;
}
const held = await clerk.lock('{a}lock').acquire({ ttlMs: TEN_YEARS_MS });
for (const place of PLACES) {
  const key = `{a}watched/${place}`;
  await clerk.put(`{a}unwatched/${place}`, SHARED_VALUE);
  await clerk.put(key, SHARED_VALUE, { ttlMs: TEN_YEARS_MS });
  await clerk.append(key, '!');
  const puts = [
    { key, value: 'small', keepTtl: true },
    { key: `${key}-copy`, value: SHARED_VALUE },
  ];
  await clerk.atomic({ checks: [held], puts }, { returnRevision: true });
  if (place === 'snapshot') await store.admin().snapshot(1);
}
await store.close();
