import { t as file, test } from 'tap';
import { BYTES_PER_SECOND, sendSnapshot } from './slow-snapshot.js';

file.setTimeout(0);

test('gateway: a snapshot transfer resumes after a disconnect', async (t) => {
  await sendSnapshot(t, { sizeBytes: 3_000_000, cutBytes: BYTES_PER_SECOND });
});
