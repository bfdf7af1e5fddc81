/** Ordinary mistakes with data directories must not produce two clusters, or lose writes. */
import { cpSync, lstatSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { conclave } from '../../tools/cli/child.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { until } from '../../until.js';
import { ask, freePorts, ServerProcess } from '../bootstrap/fleet.js';

file.setTimeout(0);

interface Machine {
  readonly name: string;
  readonly data: string;
  readonly peer: number;
  readonly health: number;
  process: ServerProcess;
}

/** Returns a function that creates a machine with its own ports and directory. */
function machinesOf(t: Test) {
  const folder = t.testdir();
  return async (name: string, disk = name): Promise<Machine> => {
    const [peer = 0, health = 0] = await freePorts(2);
    const machine = { name, data: join(folder, disk), peer, health } as Machine;
    t.teardown(() => machine.process?.end('SIGKILL'));
    return machine;
  };
}

const addressOf = ({ peer }: Machine): string => `127.0.0.1:${peer}`;
const kill = (...all: Machine[]) => Promise.all(all.map((it) => it.process.end('SIGKILL')));
const admin = (it: Machine, ...words: string[]) =>
  conclaveHere(['admin', ...words, '--port', `${it.process.port}`]);

function start(machine: Machine, list: readonly Machine[]): ServerProcess {
  const { name, data, peer, health } = machine;
  const identityFlags = [
    '--name',
    name,
    '--peer-port',
    `${peer}`,
    '--join',
    `${list.map(addressOf)}`,
  ];
  const ports = ['--port', '0', '--health-port', `${health}`, '--no-http'];
  machine.process = new ServerProcess([...identityFlags, ...ports, '--data', data]);
  return machine.process;
}

async function startCluster(t: Test) {
  const machine = machinesOf(t);
  const all = [await machine('a'), await machine('b'), await machine('c')] as const;
  await Promise.all(all.map((it) => start(it, all).ready()));
  return { machine, all };
}

/** Resolves with the reason, or with `ready` if the server starts to serve instead. */
async function refusalOf(process: ServerProcess, reason: RegExp): Promise<string> {
  await process.until(() => process.port > 0 || reason.test(process.stderr));
  return process.port > 0 ? 'ready' : process.stderr;
}

async function get({ health }: Machine, path: string): Promise<string> {
  const reply = await fetch(`http://127.0.0.1:${health}${path}`);
  return `${reply.status} ${await reply.text()}`;
}

async function copyDisk(from: Machine, to: Machine): Promise<void> {
  from.process.child.kill('SIGSTOP');
  await until(async () => from.process.isPaused);
  cpSync(from.data, to.data, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
  from.process.child.kill('SIGCONT');
}

test('identity: a server that has lost its disk does not serve a second cluster', async (t) => {
  const { all } = await startCluster(t);
  const [a, b, c] = all;
  await ask(b.process.port, 'SET', 'lock', 'first');
  await kill(a);
  rmSync(a.data, { recursive: true });
  const expected = /expects a member of cluster (\w+) here.* Keep cluster \1: .*admin replace a a/;
  t.match(await refusalOf(start(a, [a]), expected), expected, 'it creates no cluster');
  t.match(await get(a, '/readyz'), /^503/);

  await kill(a, b, c);
  rmSync(a.data, { recursive: true });
  await start(a, [a]).ready();
  await Promise.all([b, c].map((it) => start(it, all).ready()));
  await a.process.until(() => expected.test(a.process.stderr));
  t.match(await get(a, '/readyz'), expected, 'a cluster that it created meanwhile stops');
  t.match(await get(a, '/metrics'), /^conclave_serving 0$/m);
  t.match(`${await ask(a.process.port, 'SET', 'lock', 'second', 'NX')}`, /CLUSTERDOWN Not serving/);
  t.match((await admin(a, 'status')).stdout, expected);
  await kill(a);
  t.match(await refusalOf(start(a, [a]), expected), expected, 'also after a restart');

  await kill(a);
  const replaced = admin(b, 'replace', 'a', 'a');
  rmSync(a.data, { recursive: true });
  await start(a, [a, b]).ready();
  t.equal((await replaced).code, 0);
  t.equal(await ask(a.process.port, 'GET', 'lock'), 'first', 'the advice works');
});

repeatTest('identity: a recovered cluster never serves next to the old one', async (t) => {
  const { all } = await startCluster(t);
  const [a, b, c] = all;
  const id = /^cluster (\w{16})$/m.exec((await admin(a, 'status')).stdout)?.[1];
  t.match(await get(b, '/metrics'), `conclave_cluster_info{cluster_id="${id}"} 1`);
  await admin(c, 'backup', `${c.data}.backup`);
  t.match(
    (await conclaveHere(['restore', `${c.data}.backup`, '--verify'])).stdout,
    `cluster ${id}`,
  );

  await kill(a);
  const recover = () => conclave(['recover', '--yes', '--data', a.data]);
  t.match(await recover(), { code: 1, stderr: /still runs on 'b' at .*, 'c' at .* is unchanged/ });

  for (const it of [b, c]) it.process.child.kill('SIGSTOP');
  t.match(await recover(), { code: 0, stdout: /Server 'b' at .* may still run/ });
  for (const it of [b, c]) it.process.child.kill('SIGCONT');
  await ask(b.process.port, 'GET', 'any');
  const stillRuns = /that cluster still runs.* Keep that cluster/;
  t.match(await refusalOf(start(a, [a]), stillRuns), stillRuns, 'the first start asks again');

  await kill(a, c);
  b.process.child.kill('SIGSTOP');
  await start(a, [a]).ready();
  b.process.child.kill('SIGCONT');
  await b.process.until(() =>
    /recovered as cluster .* Keep the new cluster/.test(b.process.stderr),
  );
  // With b it forms an old majority, so the advice depends on which server answers first.
  const replaced = /was restored or recovered as cluster .* [Kk]eep the new cluster/;
  t.match(await refusalOf(start(c, all), replaced), replaced, 'an old member does not start');
  t.equal(await ask(a.process.port, 'SET', 'lock', 'a', 'NX'), 'OK');
});

repeatTest('identity: two stores that list each other do not both serve', async (t) => {
  const machine = machinesOf(t);
  const [a, b] = [await machine('a'), await machine('b')];
  await Promise.all([a, b].map((it) => start(it, [it]).ready()));
  await kill(a, b);
  await start(a, [a, b]).ready();
  a.process.child.kill('SIGSTOP');
  await start(b, [a, b]).ready();
  a.process.child.kill('SIGCONT');
  for (const { process } of [a, b]) await process.until(() => /not serving/.test(process.stderr));
  t.match(await get(a, '/readyz'), /^503 .*configured to work with server 'b'/);

  await kill(b);
  rmSync(b.data, { recursive: true });
  await start(b, [a, b]).ready();
  t.match(await get(a, '/metrics'), /^conclave_serving 1$/m, 'the kept side resumes');
});

repeatTest('identity: a copy from before the cluster grew does not serve alone', async (t) => {
  const machine = machinesOf(t);
  const [a, b, copy] = [await machine('a'), await machine('b'), await machine('a', 'copy')];
  await start(a, [a]).ready();
  await copyDisk(a, copy);
  await start(b, [a, b]).ready();
  await kill(a);
  const old = start({ ...a, data: copy.data }, [a]);
  t.teardown(() => old.end('SIGKILL'));
  t.match(await refusalOf(old, /is an old copy/), /is an old copy: server 'b' .* joined cluster/);
});

repeatTest('identity: a staging copy never contacts production', async (t) => {
  const { machine, all } = await startCluster(t);
  const [a, b] = all;
  const staging = [await machine('a', 'a2'), await machine('b', 'b2'), await machine('c', 'c2')];
  const copies = staging.slice(0, 2);
  for (const [at, it] of [a, b].entries()) await copyDisk(it, copies[at] as Machine);
  await kill(...all);
  const contacted = new Promise<string>((resolve) => {
    for (const { peer, name } of all) {
      const trap = createServer((socket) => {
        socket.destroy();
        resolve(`production's ${name} was contacted`);
      });
      t.teardown(() => trap.close());
      trap.listen(peer, '127.0.0.1');
    }
  });
  // The second start has nothing but the directory to tell that the addresses are not its own.
  for (const round of ['first', 'second']) {
    const waits = /does not vote until it has reached .*@c/;
    const waiting = Promise.all(copies.map((it) => refusalOf(start(it, staging), waits)));
    t.match(`${await Promise.race([contacted, waiting])}`, waits, `${round} start`);
    await kill(...copies);
  }
});

repeatTest(
  'identity: an old copy at a new address cannot elect a leader that lacks writes',
  async (t) => {
    const { machine, all } = await startCluster(t);
    const [a, b, c] = all;
    const copy = await machine('a', 'copy');
    await copyDisk(a, copy);
    await kill(c);
    t.equal(await ask(b.process.port, 'SET', 'k', 'acknowledged'), 'OK');
    await kill(a, b);

    start(c, all);
    const waits = /may be an old copy.* until it has reached .*@b/;
    t.match(await refusalOf(start(copy, [copy, b, c]), waits), waits);
    await Promise.all([start(b, all), c.process, copy.process].map((it) => it.ready()));
    await kill(b);
    t.equal(await ask(copy.process.port, 'GET', 'k'), 'acknowledged', 'it votes once it caught up');
    await kill(copy);
    const moved = start({ ...copy, peer: a.peer }, [a, c]);
    t.teardown(() => moved.end('SIGKILL'));
    await moved.until(
      () => /has moved from/.test(moved.stderr) && moved.stderr.includes('waiting'),
    );
    await moved.end('SIGKILL');
    await start(copy, [copy, b, c]).ready();
    t.equal(
      await ask(c.process.port, 'DBSIZE'),
      1,
      'back at its address, it needs only a majority',
    );
  },
);
