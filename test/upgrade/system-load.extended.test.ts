/** The processes of a system's cluster are upgraded one at a time, while all take transfers. */
import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { clusterOf, type Server } from '../services/system/cluster/processes.js';
import {
  BANK,
  holdersOn,
  replicaCountOn,
  Transfers,
} from '../services/system/cluster/transfers.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { PREVIOUS, previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const NAMES = [...'abcde'];

test('upgrade: balances stay exact, and five servers then survive two losses', {
  skip,
}, async (t) => {
  const modules = { bank: BANK };
  const releases = { old: await clusterOf(t, modules), new: await clusterOf(t, modules) };
  const installed = join(releases.old.folder, 'node_modules/conclave');
  rmSync(installed);
  symlinkSync(previousRelease('..'), installed);
  const ports = await freePorts(NAMES.length);
  const transfers = new Transfers();
  const start = async (release: 'old' | 'new', name: string) => {
    const server = releases[release].start(name, 'bank', {
      join: ports.map((port) => `127.0.0.1:${port}`),
      peerPort: ports[NAMES.indexOf(name)],
      dataDir: join(releases.old.folder, name),
    });
    await transfers.start(server);
    return server;
  };
  const servers = await Promise.all(NAMES.map((name) => start('old', name)));
  const progress = () => Promise.all(servers.map((it) => transfers.progress(it)));
  await progress();

  for (const [at, old] of servers.entries()) {
    // The controller and the table's group keep three replicas each until the last upgrade.
    if (PREVIOUS.clusterVersion < 8) t.equal(await replicaCountOn(servers[0] as Server), 6);
    await transfers.stop(old);
    await old.close();
    servers[at] = await start('new', old.name);
    await progress();
  }
  await until(async () => (await holdersOn(servers[0] as Server)) === NAMES.join(''));
  await progress();

  // Both the controller and the table's group began with replicas on these two servers.
  for (const lost of servers.splice(1, 2)) {
    await transfers.stop(lost);
    await lost.kill();
  }
  await progress();
  for (const server of servers) await transfers.stop(server);
  for (const server of servers) t.same(await transfers.accountsOn(server), transfers.expected);
});
