/** A sleeping group on real servers replaces its leader, although no client sends a request. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { until } from '../../until.js';
import { Machines, NAMES, type Name } from './machines.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

/** A leader that is awake sends 100 heartbeats/s. Pings take about 20 packets/s. */
const WORDS = ['--heartbeat', '20'];
const ASLEEP_PACKETS_MAX = 150;
/** Longer than the timeout of a connection that receives nothing. */
const QUIET_MS = 3_000;

const FAULTS: Readonly<Record<string, (machines: Machines) => void>> = {
  'is killed': (machines) => machines.get('a').child.kill('SIGKILL'),
  hangs: (machines) => machines.get('a').child.kill('SIGSTOP'),
  'is partitioned': (machines) => machines.cut('ab', 'ba', 'ac', 'ca'),
};

function sentPackets(machines: Machines, name: Name): number {
  const table = readFileSync(`/proc/${machines.get(name).child.pid}/net/dev`, 'utf8');
  return Number(/wire:(?:\s*\d+){9}\s+(\d+)/.exec(table)?.[1]);
}

for (const [what, inject] of Object.entries(FAULTS)) {
  test(`sleep: a leader whose server ${what} is replaced`, { skip }, async (t) => {
    const machines = new Machines(t, { words: WORDS });
    await machines.startAll();
    await machines.ask('b', 'SET', 'key', 'value');
    const logOf = (name: Name): string => machines.get(name).stderr;
    await until(async () => {
      const [node = ''] = /g1n\d@a/.exec(String(await machines.ask('b', 'CONCLAVE.STATUS'))) ?? [];
      await machines.ask('b', 'CONCLAVE.ADMIN', 'transfer', '1', node);
      await sleep(QUIET_MS / 2);
      const [packets, logs] = [sentPackets(machines, 'a'), NAMES.map(logOf).join()];
      await sleep(QUIET_MS);
      // An idle cluster logs nothing, so it has closed none of its idle connections.
      const isQuiet = sentPackets(machines, 'a') < packets + ASLEEP_PACKETS_MAX;
      const [group] = await machines.offices('b');
      return isQuiet && NAMES.map(logOf).join() === logs && group?.leader === node;
    });

    const before = logOf('b').length;
    inject(machines);
    const elected = /group 1: g1n\d@[bc] is the leader/;
    await machines.get('b').until(() => elected.test(logOf('b').slice(before)));
    t.equal(await machines.ask('b', 'GET', 'key'), 'value');
  });
}
