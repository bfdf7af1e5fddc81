import { t as file, test } from 'tap';
import { ask, Fleet, until } from '../bootstrap/fleet.js';
import { WireClient } from '../redis/wire-client.js';
import { KEY_OF_1, KEY_OF_2 } from './two-keys.js';

file.setTimeout(0);

const SCRIPTS = [
  'while true do end',
  "while true do redis.call('INCR', KEYS[1]) end",
  "return string.find(string.rep('a', 100000), '.-.-.-b')",
];
/** Twice the longest election timeout of a cluster. */
const BLOCKED_MS = 2_400;

test('shared threads: a long script deposes no neighbour', async (t) => {
  const words = ['--groups', '2', '--shards', '2', '--threads', '1'];
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], ...words);
  const servers = ['a', 'b', 'c'].map((name) => fleet.start(name));
  const [port = 0] = await Promise.all(servers.map((it) => it.ready()));
  const client = new WireClient(port);
  t.teardown(() => client.close());
  /** The status lacks the groups that are too busy to answer. */
  const termOf2 = async (): Promise<number> => {
    let term = 0;
    await until(async () => {
      const { groups } = JSON.parse(String(await ask(port, 'CONCLAVE.ADMIN', 'status')));
      term = groups.find(({ gid }: { gid: number }) => gid === 2)?.term ?? 0;
      return term > 0;
    });
    return term;
  };
  await ask(port, 'SET', KEY_OF_2, 'before');
  const term = await termOf2();

  // One transaction blocks each server's thread for all of its scripts.
  const started = performance.now();
  for (const script of SCRIPTS) await client.ask('EVAL', script, '1', KEY_OF_1);
  const rounds = Math.ceil(BLOCKED_MS / (performance.now() - started));
  await client.ask('MULTI');
  for (let round = 0; round < rounds; round++) {
    for (const script of SCRIPTS) await client.ask('EVAL', script, '1', KEY_OF_1);
  }
  await ask(port, 'SET', KEY_OF_2, 'awake');
  await client.ask('EXEC');
  for (const server of servers) await ask(server.port, 'SET', KEY_OF_2, 'after');
  t.equal(await termOf2(), term);
});
