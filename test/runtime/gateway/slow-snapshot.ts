/** A replica that needs a snapshot over a 10 Mbit/s link that is cut repeatedly. */

import { join } from 'node:path';
import type { Test } from 'tap';
import { Replicas } from '../../../src/store/replicas/replicas.js';
import { SingleGroupLayout } from '../../../src/store/topology/group-layout.js';
import { until } from '../../until.js';
import { serverOf } from './pair.js';
import { clientOf, replicaOf, spawnReplica } from './replica.js';
import { wireTap } from './wire-tap.js';

export const BYTES_PER_SECOND = 1_250_000;
const VALUE = 'v'.repeat(500_000);

/**
 * Resolves with the number of bytes transferred, once the snapshot has arrived. Each connection is
 * cut after `cutBytes`, so a transfer that restarted every time would never finish.
 */
export async function sendSnapshot(
  t: Test,
  { sizeBytes, cutBytes }: { readonly sizeBytes: number; readonly cutBytes: number },
): Promise<number> {
  const folder = t.testdir();
  const [leader, learner] = [replicaOf('a'), replicaOf('b')];
  const members = { voters: [leader], learners: [learner] };
  const a = await serverOf(t, 'a', { dataDir: join(folder, 'a') });
  const b = await serverOf(t, 'b', { dataDir: join(folder, 'b'), peers: { a: a.place } });
  const [here, there] = [a, b].map(({ system }) => {
    return new Replicas(system, new SingleGroupLayout(undefined, [leader], 'kv'), {
      dataDir: folder,
    });
  }) as [Replicas<SingleGroupLayout>, Replicas<SingleGroupLayout>];
  await spawnReplica(a.system, 'a', members);
  const { clerk } = clientOf(a.system, [leader]);
  for (let at = 0; at < sizeBytes; at += VALUE.length) await clerk.put(`key-${at}`, VALUE);
  clerk.close();
  // Writing the snapshot continues even if the request times out.
  await until(() =>
    here.snapshot([leader]).then(
      () => true,
      () => false,
    ),
  );
  // Restart, so that no transfer of an earlier, smaller snapshot is in progress.
  await here.restart(leader);
  await spawnReplica(b.system, 'b', members);
  const link = { bytesPerSecond: BYTES_PER_SECOND, cutBytes };
  const tap = await wireTap(t, b.system.servers.port, link);
  a.system.servers.add('b', `127.0.0.1:${tap.port}`);
  await until(() =>
    there.status(learner).then(
      (it) => it.snapshotIndex > 0,
      () => false,
    ),
  );
  t.ok(tap.passedBytes() > sizeBytes, `${tap.passedBytes()} bytes have passed`);
  return tap.passedBytes();
}
