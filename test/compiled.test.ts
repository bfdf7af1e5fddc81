/** The V8 code cache is used only where it cannot crash the process. */
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Script } from 'node:vm';
import { test } from 'tap';

interface Compiled {
  (module: object, name: string): void;
  wrapped(text: string): string;
  encodeCache(source: Buffer, data: Buffer): Buffer;
}

const compiled = createRequire(import.meta.url)('../src/platform/compiled.cjs') as Compiled;
const SOURCE = Buffer.from("module.exports = 'cached';");
const DATA = new Script(compiled.wrapped(SOURCE.toString())).createCachedData();

/** Records the cache as a Node.js whose `process` differs in one property. */
function recordedWith(property: keyof NodeJS.Process, value: unknown): Buffer {
  const original = Object.getOwnPropertyDescriptor(process, property) as PropertyDescriptor;
  Object.defineProperty(process, property, { value, configurable: true });
  try {
    return compiled.encodeCache(SOURCE, DATA);
  } finally {
    Object.defineProperty(process, property, original);
  }
}

test('code cache: is used only if intact, for the same source and Node.js build', async (t) => {
  const name = join(t.testdir(), 'bundle');
  writeFileSync(`${name}.code.cjs`, SOURCE);
  const load = (cache: Buffer): unknown => {
    writeFileSync(`${name}.cache`, cache);
    const module = { exports: {}, require: () => 'compiled' };
    compiled(module, name);
    return module.exports;
  };
  const valid = compiled.encodeCache(SOURCE, DATA);
  t.equal(load(valid), 'cached');
  const invalid = {
    'another patch release': recordedWith('versions', { ...process.versions, node: '20.0.1' }),
    'other build options': recordedWith('config', {}),
    'another executable': recordedWith('execPath', `${name}.code.cjs`),
    'another architecture': recordedWith('arch', 'other'),
    'other source of the same length': compiled.encodeCache(Buffer.from(SOURCE).reverse(), DATA),
    truncated: valid.subarray(0, -1),
    'no header': DATA,
    empty: Buffer.alloc(0),
  };
  for (const [why, cache] of Object.entries(invalid)) t.equal(load(cache), 'compiled', why);
});
