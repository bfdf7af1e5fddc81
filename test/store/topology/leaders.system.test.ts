/** Leader balancing between real servers. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';
import { until } from '../../until.js';
import { freePorts } from '../bootstrap/fleet.js';

file.setTimeout(0);

test("leaders: the survivors of a failure balance around an operator's choice", async (t) => {
  const folder = t.testdir();
  const ports = await freePorts(3);
  // An election would end the operator's choice, so a stall of the machine must not cause one.
  const timeout = { electionMinMicros: 30_000_000, electionMaxMicros: 60_000_000 };
  const options = { ...timeout, heartbeatMicros: 100_000, silenceMicros: 0 };
  const common = { join: ports.map((port) => `127.0.0.1:${port}`), groups: 2, options };
  const start = (name: string, at: number) =>
    startStore({ ...common, name, peerPort: ports[at] as number, dataDir: join(folder, name) });
  const servers = await Promise.all([start('a', 0), start('b', 1), start('c', 2)]);
  await using a = servers[0];
  await using b = servers[1];
  await using c = servers[2];
  const leaders = async () => (await b.admin().status()).groups.map((it) => it.leader?.at(-1));
  // Server b would take the first group. The choice for the second group is lost with server c.
  await a.admin().transfer(1, 'g1n3@a');
  await c.admin().transfer(2, 'g2n2@a');
  await c.close();
  await until(async () => (await leaders()).includes('b'));
  t.same(await leaders(), ['a', 'b']);
});
