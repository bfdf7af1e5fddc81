/** Servers leave and rejoin while random servers are killed. */
import { rmSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import type { ServerReport } from '../../../src/store/topology/server-report.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from './fleet.js';
import { Writers } from './writers.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c', 'd'] as const;
const ROUNDS = Number(process.env['CONCLAVE_DRAINS'] ?? 30);

test('admin: drains end, and lose nothing, whichever server is killed meanwhile', async (t) => {
  const seed = Number(process.env['SEED'] ?? Date.now());
  const random = stream(seed, 'drains');
  const fleet = await Fleet.of(t, NAMES);
  const writers = new Writers();
  const start = async (name: string): Promise<void> => {
    void writers.write(new WireClient(await fleet.start(name).ready()));
  };
  const admin = (name: string, ...words: string[]) =>
    ask(fleet.get(name).port, 'CONCLAVE.ADMIN', ...words).catch((error: Error) => error);
  await Promise.all(NAMES.map(start));
  for (let round = 1; round <= ROUNDS; round++) {
    const [leaving, killed] = [random.pick(NAMES), random.pick(NAMES)];
    const asked = random.pick(NAMES.filter((name) => name !== leaving));
    const startMs = performance.now();
    const cutShort = admin(asked, 'drain', leaving);
    await pause(random.below(2_500));
    await fleet.get(killed).end('SIGKILL');
    await pause(random.below(2_000));
    await start(killed);
    await cutShort;
    await until(async () => (await admin(asked, 'replace', leaving, asked)) === 'OK');
    await fleet.get(leaving).end('SIGKILL');
    rmSync(fleet.dataOf(leaving), { recursive: true });
    await start(leaving);
    await writers.progress();
    const seconds = Math.round((performance.now() - startMs) / 1000);
    t.comment(`${asked} drains ${leaving}, ${killed} is killed: ${seconds} s`);
  }
  await until(async () => {
    const servers: readonly ServerReport[] = JSON.parse(String(await admin('a', 'servers')));
    return servers.flatMap(({ replicas }) => replicas).length === 6;
  });
  await fleet.get('b').end('SIGKILL');
  t.same(await writers.lost((...words) => ask(fleet.get('a').port, ...words)), [], `SEED=${seed}`);
});
