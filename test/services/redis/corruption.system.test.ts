/** How the server handles replicas with a corrupt disk. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import type { SystemEvent } from '../../../src/runtime/host/system-options.js';
import { startServer } from '../../../src/services/redis/index.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

test('corruption: the store starts if a majority of the group is intact, and gives advice', async (t) => {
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
  const deaths = events.filter((it) => it.type === 'exited' && it.death.cause === 'failed');
  t.match(
    new Set(deaths.map((it) => it.type === 'exited' && it.actor)),
    new Set(['c1', 'g1n2']),
    'no replica has restarted',
  );
  t.match(
    deaths.find((it) => it.type === 'exited' && it.actor === 'g1n2'),
    { death: { error: { code: 'DATA_CORRUPT', message: path } }, restartInMs: undefined },
  );
  const advice = 'replace it: conclave admin remove-replica 1 g1n2, then add-replica 1';
  t.ok(events.some((it) => it.type === 'log' && it.message === advice));
  t.ok(readFileSync(path).equals(rotten), 'nothing was changed');
  t.equal(await ask(second.port, 'CONCLAVE.ADMIN', 'remove-replica', '1', 'g1n2'), 'OK');
  t.equal(await ask(second.port, 'CONCLAVE.ADMIN', 'add-replica', '1'), 'OK');
  t.same(second.groups[0]?.nodes, ['g1n1', 'g1n3', 'g1n4']);
  t.equal(await ask(second.port, 'SET', 'k', 'w'), 'OK');
  await second.close();

  damage('g1n1');
  const third = await start();
  t.equal(await ask(third.port, 'GET', 'k'), 'w', 'the new replica has all');
  await third.close();
  const [last] = damage('g1n3');
  await t.rejects(start(), { code: 'DATA_CORRUPT', message: /is damaged at byte/ });
  t.ok(last);
});
