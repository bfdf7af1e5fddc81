import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'tap';
import { COMMANDS } from '../../src/services/redis/store/commands.js';
import { MachineServer } from '../services/redis/differential/machine-server.js';
import type { Value } from '../services/redis/differential/resp2.js';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const DOCUMENT = readFileSync(join(ROOT, 'docs/reference/redis.md'), 'utf8');

/** As redis-cli prints it. */
function printed(value: Value): string {
  if (value === null) return '(nil)';
  if (typeof value === 'number' || typeof value === 'bigint') return `(integer) ${value}`;
  if (typeof value === 'string') return value;
  if (value instanceof Buffer) return `"${value.toString()}"`;
  if (Array.isArray(value)) return value.map((it, at) => `${at + 1}) ${printed(it)}`).join('\n');
  return 'error' in value ? `(error) ${value.error}` : '';
}

/** Words, of which one may stand between quotes. */
function wordsOf(line: string): Buffer[] {
  return [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, plain]) => {
    return Buffer.from(quoted ?? plain ?? '');
  });
}

test('docs/reference/redis.md: each command is answered as the page says', async (t) => {
  const blocks = [...DOCUMENT.matchAll(/^```redis\n([\s\S]*?)^```$/gm)];
  t.ok(blocks.length >= 2);
  const connection = await new MachineServer().connect();
  for (const [, block = ''] of blocks) {
    for (const step of block.split(/^> /m).filter((it) => it !== '')) {
      const [line = '', ...expected] = step.trimEnd().split('\n');
      const { value } = await connection.send(wordsOf(line));
      t.equal(printed(value), expected.join('\n'), line);
    }
  }
});

test('docs/reference/redis.md: every supported command is listed', (t) => {
  for (const name of COMMANDS.keys()) t.match(DOCUMENT, name.toUpperCase(), name);
  t.end();
});
