/** How the server handles replicas with a corrupt disk. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { t as file, test } from 'tap';
import type { SystemEvent } from '../../../src/runtime/host/system-options.js';
import { startServer } from '../../../src/services/redis/index.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

test('corruption: the server rebuilds replicas while a majority of their group is intact', async (t) => {
  const dataDir = t.testdir();
  const logOf = (node: string): string => {
    const directory = join(dataDir, 'actors', node);
    const [name = ''] = readdirSync(directory).sort();
    return join(directory, name);
  };
  /** Returns the file, as it is then. */
  const damage = (node: string): [path: string, bytes: Buffer] => {
    const path = logOf(node);
    const bytes = readFileSync(path);
    bytes[20] = ~(bytes[20] as number);
    writeFileSync(path, bytes);
    return [path, bytes];
  };
  const events: SystemEvent[] = [];
  const start = () =>
    startServer({
      dataDir,
      port: 0,
      groups: 1,
      onEvent: (event) => events.push(event),
    });
  const ask = async (port: number, ...words: string[]): Promise<unknown> => {
    const client = new WireClient(port);
    const reply = await client.ask(...words);
    client.close();
    return reply;
  };

  const first = await start();
  t.equal(await ask(first.port, 'SET', 'k', 'v'), 'OK');
  await first.close();

  const [path, rotten] = damage('g1n2');
  damage('c1');
  const second = await start();
  t.equal(await ask(second.port, 'GET', 'k'), 'v');
  const log = events.flatMap((it) => (it.type === 'log' ? [it.message] : [])).join('\n');
  t.match(log, /c1.*is damaged.*rebuilt from c[23]/);
  const [, kept = ''] = /g1n2.*rebuilt from g1n[13].* stay in (.*) until/.exec(log) ?? [];
  t.ok(readFileSync(join(kept, basename(path))).equals(rotten), 'the corrupt file is kept');
  t.equal(await ask(second.port, 'SET', 'k', 'w'), 'OK');
  await second.close();

  damage('g1n1');
  const third = await start();
  t.equal(await ask(third.port, 'GET', 'k'), 'w', 'the rebuilt replica counts as intact');
  await third.close();
  damage('g1n1');
  damage('g1n3');
  await t.rejects(start(), { code: 'DATA_CORRUPT', message: /is damaged at byte/ });
});
