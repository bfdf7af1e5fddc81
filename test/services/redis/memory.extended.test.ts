/** How the server behaves when its memory is nearly full, and that it can restart. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { served } from '../../tools/cli/served.js';
import { asArray, type Shown, WireClient } from './wire-client.js';

file.setTimeout(0);

const OOM = "OOM command not allowed when used memory > 'maxmemory'.";
const AT_ONCE = 20;

interface Bound {
  readonly name: string;
  readonly flags: readonly string[];
  readonly heapMb: number;
  /** How long each is. */
  readonly keyBytes: number;
  readonly valueBytes: number;
}

const BOUNDS: readonly Bound[] = [
  {
    name: '--max-memory',
    flags: ['--max-memory', '20mb'],
    heapMb: 500,
    keyBytes: 10,
    valueBytes: 50_000,
  },
  {
    name: 'more than a heap has, which keys do not need',
    flags: ['--replicas', '1', '--max-memory', '60mb'],
    heapMb: 40,
    keyBytes: 60_000,
    valueBytes: 10,
  },
];

for (const { name, flags, heapMb, keyBytes, valueBytes } of BOUNDS) {
  test(`memory: a full server still reads and deletes, and loses nothing on kill -9 (${name})`, async (t) => {
    const data = join(t.testdir(), 'data');
    const runtime = [process.execPath, `--max-old-space-size=${heapMb}`] as const;
    const words = ['--no-http', '--port', '0', '--data', data, ...flags];
    const first = await served([...words, '--groups', '1', '--shards', '2'], undefined, runtime);
    t.teardown(() => first.child.kill('SIGKILL'));
    const client = new WireClient(first.port);
    // V8 hashes a long string by its length alone, so these keys would collide in a `Map`.
    const acknowledged: (readonly [key: string, value: string])[] = [];
    let count = 0;
    /** Writes until it is refused, and returns how many were not. */
    const fill = async (): Promise<number> => {
      const before = acknowledged.length;
      for (;;) {
        const sent = Array.from({ length: AT_ONCE }, () => {
          const key = String(count++);
          return [key.padStart(keyBytes, 'k'), key.padStart(valueBytes, 'v')] as const;
        });
        client.send(Buffer.concat(sent.map(([key, value]) => asArray(['SET', key, value]))));
        const replies: Shown[] = [];
        for (const [key, value] of sent) {
          const reply = await client.reply();
          replies.push(reply);
          if (reply === 'OK') acknowledged.push([key, value]);
        }
        const refused = replies.filter((it) => it !== 'OK');
        for (const reply of refused) t.match(reply, { message: OOM });
        if (refused.length > 0) return acknowledged.length - before;
      }
    };
    const isAllThere = async (from: WireClient): Promise<boolean> => {
      from.send(Buffer.concat(acknowledged.map(([key]) => asArray(['GET', key]))));
      for (const [, value] of acknowledged) if ((await from.reply()) !== value) return false;
      return (await from.ask('DBSIZE')) === acknowledged.length;
    };

    const filled = await fill();
    t.ok(filled > 50, `${filled} keys`);
    t.match(await client.ask('INFO', 'memory'), /memory_is_short:1/);
    const [[key, value] = []] = acknowledged;
    t.equal(await client.ask('GET', String(key)), value, 'reads still work');
    const gone = acknowledged.splice(0, Math.floor(filled / 2));
    client.send(Buffer.concat(gone.map(([key]) => asArray(['DEL', key]))));
    for (const _ of gone) t.equal(await client.reply(), 1);
    while ((await client.ask('APPEND', 'last', '.')) instanceof Error) {
      // The Redis server learns of a deletion after a short delay.
    }
    t.equal(await client.ask('DEL', 'last'), 1);
    const refilled = await fill();
    t.ok(refilled > filled / 4, `${refilled} keys more after ${gone.length} were deleted`);

    const { stderr } = await first.stop('SIGKILL');
    t.match(stderr, /writes that add data are refused; delete keys, or /);
    t.notMatch(stderr, /failed/, 'no replica has died');
    const second = await served(words, undefined, runtime);
    t.teardown(() => second.child.kill('SIGKILL'));
    const again = new WireClient(second.port);
    t.ok(await isAllThere(again), 'acknowledged writes survive');
    t.equal(await again.ask('FLUSHALL'), 'OK');
    while ((await again.ask('SET', 'k', 'v')) !== 'OK') {
      // The Redis server learns of a deletion after a short delay.
    }
    t.notMatch((await second.stop('SIGTERM')).stderr, /failed/);
  });
}
