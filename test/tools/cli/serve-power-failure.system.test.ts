/** How `serve --fsync never` recovers when a power failure has left incomplete files. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { WireClient } from '../../services/redis/wire-client.js';
import { served } from './served.js';

file.setTimeout(120_000);

const BLOCK_BYTES = 4096;

interface Status {
  readonly groups: readonly {
    readonly replicas: readonly { readonly commitIndex: number; readonly lastIndex: number }[];
  }[];
}

/** Resolves when each replica has what was acknowledged: a majority of them had it first. */
async function allHaveAll(client: WireClient): Promise<void> {
  for (;;) {
    const { groups } = JSON.parse(String(await client.ask('CONCLAVE.STATUS'))) as Status;
    const replicas = groups.flatMap((group) => group.replicas);
    const last = Math.max(...replicas.map(({ lastIndex }) => lastIndex));
    // An entry is written in the turn in which it comes; that it is committed comes later.
    if (replicas.every(({ commitIndex }) => commitIndex === last)) return;
  }
}

test('serve --fsync never: after a power failure it recovers from the most complete disk', async (t) => {
  const dataDir = t.testdir();
  const words = ['--no-http', '--port', '0', '--groups', '1', '--fsync', 'never'];
  /** As if a block had not reached the disk. */
  const lose = (node: string, block: number): void => {
    const path = join(dataDir, 'actors', node, '00000001.log');
    const bytes = readFileSync(path);
    bytes.fill(0, block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
    writeFileSync(path, bytes);
  };
  const start = async () => {
    const server = await served([...words, '--data', dataDir]);
    return { ...server, client: new WireClient(server.port) };
  };

  const first = await start();
  for (let n = 1; n <= 30; n++) {
    t.equal(await first.client.ask('SET', `k${n}`, String(n).padEnd(1000, '.')), 'OK');
  }
  await allHaveAll(first.client);
  await first.stop('SIGKILL');

  lose('g1n1', 0);
  lose('g1n2', 3);
  lose('c2', 0);
  const second = await start();
  t.match(await second.client.ask('GET', 'k30'), /^30\./, 'one disk had all');
  t.equal(await second.client.ask('SET', 'k30', 'new'), 'OK');
  const { stderr } = await second.stop('SIGKILL');
  const cut = stderr.split('\n').filter((line) => line.includes('a power failure lost'));
  t.same(cut.map((line) => /\] (\w+): /.exec(line)?.[1]).sort(), ['c2', 'g1n1', 'g1n2'], stderr);

  for (const node of ['g1n1', 'g1n2', 'g1n3']) lose(node, 4);
  const third = await start();
  t.match(await third.client.ask('GET', 'k1'), /^1\./, 'writes before the hole survive');
  t.equal(await third.client.ask('GET', 'k30'), null, 'writes after the hole are gone');
  t.equal(await third.client.ask('SET', 'k30', 'newer'), 'OK');
  t.same(await third.stop('SIGTERM').then(({ code }) => code), 0);

  lose('g1n1', 0);
  const fourth = await start();
  const said = (await fourth.stop('SIGTERM')).stderr;
  t.match(said, /g1n1.*is damaged at byte 0/, 'closed cleanly, its files were whole');
});
