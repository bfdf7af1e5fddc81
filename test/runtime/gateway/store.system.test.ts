import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { t as file, type Test } from 'tap';
import type { RsmEndpoint } from '../../../src/store/clients/rsm-endpoint.js';
import { repeatTest, test } from '../../repeats.js';
import { HERE, serverOf } from './pair.js';
import { clientOf, replicaOf, SERVERS, type Server, spawnReplica } from './replica.js';
import { type WireTap, wireTap } from './wire-tap.js';

file.setTimeout(0);

const PROCESS = fileURLToPath(new URL('../../fixtures/replica-server.js', import.meta.url));

/** Three processes with a replica each, which can be killed and started again. */
class Processes {
  readonly places = new Map<string, string>();
  readonly #children = new Map<Server, ChildProcess>();
  readonly #folder: string;

  constructor(t: Test) {
    this.#folder = t.testdir();
    t.teardown(() => {
      for (const child of this.#children.values()) child.kill('SIGKILL');
    });
  }

  /** Starts a server at its previous address, if any. `introduce` notifies the others. */
  async start(name: Server): Promise<void> {
    const args = [PROCESS, name, this.places.get(name) ?? HERE, join(this.#folder, name)];
    const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    child.stdin.on('error', () => {});
    this.#children.set(name, child);
    const [line] = (await once(child.stdout, 'data')) as [Buffer];
    this.places.set(name, `127.0.0.1:${line.toString().trim()}`);
  }

  introduce(name: Server): void {
    for (const [other, place] of this.places) {
      if (other !== name) this.#children.get(name)?.stdin?.write(`${other} ${place}\n`);
    }
  }

  async kill(name: Server): Promise<void> {
    const child = this.#children.get(name) as ChildProcess;
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
}

// The system suite kills complete servers in `store/bootstrap/kills.system.test.ts`.
repeatTest(
  'gateway: a store on three servers loses nothing when any of them is killed',
  async (t) => {
    const processes = new Processes(t);
    let client: RsmEndpoint | undefined;
    const { system, place } = await serverOf(t, 'client', {
      onServer: ({ server, isConnected }) => {
        if (!isConnected) client?.nodeDied(replicaOf(server));
      },
    });
    processes.places.set('client', place);
    await Promise.all(SERVERS.map((name) => processes.start(name)));
    for (const name of SERVERS) {
      processes.introduce(name);
      system.servers.add(name, processes.places.get(name) as string);
    }
    const asked = clientOf(system);
    const { clerk } = asked;
    client = asked.client;
    t.teardown(() => clerk.close());

    let count = 0;
    const append = async (times: number): Promise<void> => {
      for (let at = 0; at < times; at++) await clerk.append('log', `${++count} `);
    };
    await append(20);
    for (const victim of [...SERVERS, asked.client.client.target.split('@')[1] as Server]) {
      const writing = append(20);
      await processes.kill(victim);
      await writing;
      await append(20);
      await processes.start(victim);
      processes.introduce(victim);
    }
    const expected = Array.from({ length: count }, (_, at) => `${at + 1} `).join('');
    t.equal(await clerk.get('log'), expected, `${count} writes, each once and in order`);
  },
);

test('gateway: writes continue while the link between the leader and one follower is cut', async (t) => {
  const servers = await Promise.all(SERVERS.map((name) => serverOf(t, name)));
  const taps = new Map<string, WireTap>();
  for (const [at, { system }] of servers.entries()) {
    for (const [to, other] of SERVERS.entries()) {
      if (to === at) continue;
      const tap = await wireTap(t, servers[to]?.system.servers.port as number);
      taps.set(`${SERVERS[at]}${other}`, tap);
      system.servers.add(other, `127.0.0.1:${tap.port}`);
    }
  }
  await Promise.all(servers.map(({ system }, at) => spawnReplica(system, SERVERS[at] as string)));
  const [first] = servers as [(typeof servers)[0]];
  const { client, clerk } = clientOf(first.system);
  t.teardown(() => clerk.close());
  await clerk.put('key', 'before');
  const leader = client.client.target.split('@')[1] as Server;
  // The client is on server a, and must reach the leader.
  const deaf = SERVERS.findLast((name) => name !== leader) as Server;
  const noticed = servers[SERVERS.indexOf(deaf)]?.next(({ isConnected }) => !isConnected);
  for (const way of [`${leader}${deaf}`, `${deaf}${leader}`]) taps.get(way)?.silence(true);
  // This takes longer than the election timeout of the follower that is cut off.
  await noticed;
  await clerk.put('key', 'during');
  for (const way of [`${leader}${deaf}`, `${deaf}${leader}`]) taps.get(way)?.silence(false);
  await servers[SERVERS.indexOf(deaf)]?.system.servers.connected(leader);
  await clerk.append('key', ' and after');
  t.equal(await clerk.get('key'), 'during and after');
});
