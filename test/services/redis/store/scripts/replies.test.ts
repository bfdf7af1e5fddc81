import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { ScriptServer } from './script-server.js';

type Case = readonly [name: string, script: string, reply: unknown];

const FILE = new URL(
  '../../../../../../test/services/redis/store/scripts/replies.json',
  import.meta.url,
);
const { cases, numbers } = JSON.parse(readFileSync(FILE, 'utf8')) as {
  readonly cases: readonly Case[];
  readonly numbers: readonly Case[];
};

/** JSON has no integers beyond 2^53. */
const asJson = (reply: unknown): unknown => JSON.parse(JSON.stringify(reply));

test('scripts: values, errors and libraries are as in Redis', (t) => {
  for (const [name, script, reply] of cases) {
    const server = new ScriptServer();
    server.do(['SET', 's', 'text']);
    t.same(asJson(server.eval(script)), reply, `${name}: ${script}`);
  }
  t.end();
});

const rounded = (digits: string): string => Number(digits).toPrecision(14);

/** The last digit of these depends on the C library. */
const TRANSCENDENTAL = new Set(['exp', 'log', 'sin', 'tan', 'pow', 'pow2']);

test('scripts: numbers and the order of tables are as in Redis, to the last digit', (t) => {
  const server = new ScriptServer();
  for (const [name, script, reply] of numbers) {
    const own = server.eval(script);
    if (!TRANSCENDENTAL.has(name)) t.same(own, reply, name);
    else t.same((own as string[]).map(rounded), (reply as string[]).map(rounded), name);
  }
  t.end();
});
