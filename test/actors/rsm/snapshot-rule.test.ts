import { test } from 'tap';
import { SnapshotRule } from '../../../actors/rsm/snapshot-rule.js';

const MIB = 1024 * 1024;

/** After how many MiB of entries the next one is due; undefined: not within 1 000. */
function dueAfter(logBytesMax: number, snapshotBytes: number): number | undefined {
  const rule = new SnapshotRule(logBytesMax);
  for (let count = 1; count <= 1000; count++) {
    rule.applied(MIB);
    if (rule.isDue(() => ({ logBytes: count * MIB, snapshotBytes }))) return count;
  }
  return undefined;
}

test('snapshot rule: startup replays at most about as much log as the snapshot it reads', async (t) => {
  t.equal(dueAfter(64 * MIB, 30 * MIB), 31);
  t.equal(dueAfter(64 * MIB, 0), 5, 'a small state is not written all the time');
  t.equal(dueAfter(64 * MIB, 300 * MIB), 65, 'the bound of the log holds');
  t.equal(dueAfter(-1, 0), undefined);
});
