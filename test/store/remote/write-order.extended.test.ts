/**
 * Three real servers are 20 ms apart, and clients append without waiting for the replies. The
 * scenario `write-order` tries many more schedules, but has no relay and no sockets.
 */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { t as file, type Test, test } from 'tap';
import { type Clerk, type KvStore, startStore } from '../../../src/entry/lazy.js';
import { until } from '../../until.js';
import { freePorts } from '../bootstrap/fleet.js';
import { open } from './servers.js';

file.setTimeout(0);

const DELAY_RELAY = new URL('../../../bench/systems/delay-relay.js', import.meta.url);
const ONE_WAY_MS = 10;
const WRITE_INTERVAL_MS = 5;
/** Enough writes to fill a client's pipeline. */
const WRITES_PER_STEP = 40;
/** A handover that times out may reorder writes, so a busy machine must not cause one. */
const ELECTION_MS: [number, number] = [20_000, 40_000];
const GROUP = 1;

/** The returned addresses have no delay. The server at index `n` has the name `s<n>`. */
async function startDistantServers(t: Test) {
  const [folder, ports, relayPorts] = [t.testdir(), await freePorts(3), await freePorts(3)];
  const routes = ports.map((port, at) => `${relayPorts[at]}:${port}`);
  const relay = spawn(process.execPath, [fileURLToPath(DELAY_RELAY), `${ONE_WAY_MS}`, ...routes]);
  t.teardown(() => void relay.kill());
  const members = relayPorts.map((port) => `127.0.0.1:${port}`);
  const start = (peerPort: number, at: number): Promise<KvStore> => {
    const name = `s${at}`;
    const identity = { join: members, name, peerPort, advertise: members[at] as string };
    const dataDir = join(folder, name);
    return startStore({ ...identity, dataDir, groups: 1, shards: 2, electionMs: ELECTION_MS });
  };
  const stores = await Promise.all(ports.map(start));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));
  return { stores, addresses: ports.map((port) => `127.0.0.1:${port}`) };
}

/** Each clerk appends to its own key, so the version of the key must equal the call's number. */
class Writers {
  readonly misplaced: string[] = [];
  readonly #rounds: Promise<unknown>[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(clerks: readonly Clerk[]) {
    this.#timer = setInterval(() => {
      const call = this.#rounds.length + 1;
      const append = async (clerk: Clerk, at: number): Promise<void> => {
        const version = await clerk.append(`log/${at}`, 'x', { timeoutMs: 120_000 }).catch(String);
        if (version !== call) this.misplaced.push(`clerk ${at}, append ${call}: ${version}`);
      };
      this.#rounds.push(Promise.all(clerks.map(append)));
    }, WRITE_INTERVAL_MS);
  }

  /** Resolves when all earlier writes, and some later ones, have their replies. */
  async progress(): Promise<void> {
    const count = this.#rounds.length + WRITES_PER_STEP;
    await until(() => this.#rounds.length >= count);
    await Promise.all(this.#rounds);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#rounds);
  }
}

test('write order: writes keep the order of their calls when the leader changes', async (t) => {
  const { stores, addresses } = await startDistantServers(t);
  const [first, second, third] = stores as [KvStore, KvStore, KvStore];
  const remote = await Promise.all(addresses.map((it) => open(t, [it])));
  const writers = new Writers([first, second, ...remote].map((it) => it.clerk()));
  t.teardown(() => writers.stop());
  const check = async (fault: string): Promise<void> => {
    await writers.progress();
    t.same(writers.misplaced.splice(0).slice(0, 5), [], fault);
  };
  const { groups } = await first.admin().query();
  const replicas = groups.find(({ gid }) => gid === GROUP)?.servers ?? [];
  const handOverTo = async (server: string): Promise<void> => {
    await first.admin().transfer(GROUP, replicas.find((it) => it.endsWith(`@${server}`)) ?? '');
    await check(`a handover to ${server}`);
  };
  await check('no fault');
  for (const server of ['s2', 's0', 's1']) await handOverTo(server);

  await second.kill(await second.leader(GROUP));
  await check('a kill');
  await second.restart(replicas.find((it) => it.endsWith('@s1')) ?? '');
  await check('a restart');

  await handOverTo('s2');
  await third.close();
  await check('a stop');
  await writers.stop();
});
