import { test } from 'tap';
import { CHECK_MS, PartitionWatch } from '../../src/store/topology/partition-watch.js';

/** The notifications within 20 s, with their times. */
async function toldWhile(isAway: boolean, isUnserved: (ms: number) => boolean): Promise<string[]> {
  const told: string[] = [];
  let ms = 0;
  const watch = new PartitionWatch({
    isAnyAway: () => isAway,
    whyUnserved: async () => (isUnserved(ms) ? 'no leader' : undefined),
    electionMs: 1_200,
    report: (why) => told.push(`${ms} ${why ?? 'over'}`),
  });
  for (; ms <= 20_000; ms += CHECK_MS) await watch.check(ms);
  return told;
}

test('partition watch: clients are turned away only while the server is partitioned', async (t) => {
  t.same(await toldWhile(true, (ms) => ms < 15_000), [
    '3000 no leader',
    '13000 no leader',
    '15000 over',
  ]);
  t.same(await toldWhile(true, (ms) => ms % 5_000 < 2_500), [], 'elections');
  t.same(await toldWhile(false, () => true), [], 'busy replicas');
});
