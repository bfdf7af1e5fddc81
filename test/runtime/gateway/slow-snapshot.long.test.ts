import { t as file, test } from 'tap';
import { BYTES_PER_SECOND, sendSnapshot } from './slow-snapshot.js';

file.setTimeout(0);

test('gateway: a 1 GB snapshot transfers at 10 Mbit/s with a disconnect every minute', async (t) => {
  const sizeBytes = 1_000_000_000;
  const passed = await sendSnapshot(t, { sizeBytes, cutBytes: 60 * BYTES_PER_SECOND });
  t.ok(passed < 1.25 * sizeBytes, 'little of it passes twice');
});
