/** Checks that the keys of an earlier release can be listed, watched and used in transactions. */
import type { Test } from 'tap';
import type { Clerk, Entry } from '../../src/index.js';

/** The store has `count` keys, from `key-0` on. */
export async function checkRevisions(t: Test, clerk: Clerk, count: number): Promise<void> {
  const entries: Entry[] = [];
  for await (const entry of clerk.list({ prefix: 'key-' })) entries.push(entry);
  const keys = Array.from({ length: count }, (_, at) => `key-${at}`);
  t.strictSame(
    entries.map(({ key }) => key),
    keys.sort(),
  );
  const first = entries[0] as Entry;
  const watch = clerk.watch({ prefix: first.key });
  t.match((await watch.next()).value, first);
  await watch.next();
  const rewrite = async () => (await clerk.atomic({ checks: [first], puts: [first] })).ok;
  t.strictSame([await rewrite(), await rewrite()], [true, false]);
  t.ok((await watch.next()).value.revision > first.revision);
  await watch.return?.();
}
