/** One server of a system cannot write, because a file size limit acts as a full disk. */
import { execFileSync, spawnSync } from 'node:child_process';
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';
import { BANK, Transfers } from './transfers.js';

file.setTimeout(0);

const skip = spawnSync('prlimit', ['--version']).error ? 'needs prlimit, of util-linux' : false;

function limitFileSize({ child }: Server, bytes: number | 'unlimited'): void {
  execFileSync('prlimit', [`--pid=${child.pid}`, `--fsize=${bytes}:`]);
}

/** The code and the reason with which the server refuses a call, if it does. */
function refusalOn(server: Server): Promise<string | undefined> {
  return server.run(({ system, FOREVER }) => {
    const sent = system.families.account.get('0').send({ type: 'unknown' }, FOREVER);
    return sent.catch(({ code, reason }: Record<string, string>) => `${code} ${reason}`);
  });
}

for (const role of ['active', 'standby'] as const) {
  test(`a full disk on the ${role} server refuses calls, and loses nothing`, {
    skip,
  }, async (t) => {
    const cluster = await clusterOf(t, { bank: BANK });
    const all = await cluster.startAll('bank');
    const [active, standby, other] = await cluster.roles(all[0] as Server);
    const full = { active, standby }[role];
    const transfers = new Transfers();
    for (const server of all) await transfers.start(server);
    await transfers.progress(other);

    limitFileSize(full, 1);
    for (const server of all)
      await until(async () => (await refusalOn(server)) === 'DISK_FULL full');
    for (const server of all) await transfers.stop(server);
    for (const server of all) {
      t.same(await transfers.accountsOn(server), transfers.expected, 'messages and reads continue');
    }

    await transfers.start(other);
    if (role === 'standby') await full.kill();
    else limitFileSize(full, 'unlimited');
    await transfers.progress(other);
    // Further commits need the replica whose disk was full.
    if (role === 'standby') await cluster.start(full.name, 'bank').started();
    await (role === 'standby' ? active : standby).kill();
    await transfers.progress(other);
    await transfers.stop(other);
    t.same(await transfers.accountsOn(other), transfers.expected);
  });
}
