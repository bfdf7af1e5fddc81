/**
 * The same random scripts to a real Redis and to ours; replies are compared byte for byte.
 *
 *     node dist/test/services/redis/differential/compare-scripts.js [scripts] [seed]
 */
import { pathToFileURL } from 'node:url';
import { stream } from '../../../../src/runtime/random/prng.js';
import type { Difference } from './differential.js';
import { MachineServer } from './machine-server.js';
import { RandomScripts } from './random-scripts.js';
import { type RedisServer, startRedis } from './servers.js';

const DIFFERENCES_MAX = 20;
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

const ADDRESS = /(table|function|thread|userdata): 0x[0-9a-f]+/g;

/**
 * Removes addresses, which may differ between the servers, and the string lengths that they affect.
 */
function withoutAddresses(reply: string): string {
  return reply.search(ADDRESS) >= 0 ? reply.replace(ADDRESS, '$1').replace(/\$\d+/g, '$') : reply;
}

export async function compareScripts(
  ours: RedisServer,
  theirs: RedisServer,
  { scripts, seed }: { readonly scripts: number; readonly seed: number },
): Promise<readonly Difference[]> {
  const differences: Difference[] = [];
  const [here, there] = [await ours.connect(), await theirs.connect()];
  const random = new RandomScripts(stream(seed, 'scripts'));
  for (let count = 0; count < scripts && differences.length < DIFFERENCES_MAX; count++) {
    const script = random.draw();
    const argv = [latin1('eval'), Buffer.from(script), latin1('0')];
    const [a, b] = await Promise.all([here.send(argv), there.send(argv)]);
    const [mine, its] = [a, b].map(({ raw }) => withoutAddresses(raw.toString('latin1')));
    if (mine !== its) differences.push({ argv: script, ours: mine ?? '', theirs: its ?? '' });
  }
  return differences;
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const [scripts = 10_000, seed = 1] = process.argv.slice(2).map(Number);
  const redis = await startRedis();
  const found = await compareScripts(new MachineServer(), redis, { scripts, seed });
  for (const it of found) console.log(it);
  console.log(`${found.length} differences`);
  await redis.stop();
}
