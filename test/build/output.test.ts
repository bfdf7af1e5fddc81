/** Checks the build step that splits a bundle into chunks. */
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire, SourceMap, type SourceMapping } from 'node:module';
import { join } from 'node:path';
import { test } from 'tap';
import { BUNDLED_ACTORS } from '../../src/runtime/platform/bundle.js';
import { ROOT } from '../installation/forms.js';

const BUNDLES = join(ROOT, 'dist/bundles');
const chunks = readdirSync(BUNDLES).filter((name) => /-[A-Z\d]{8}\.cjs$/.test(name));
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');

test('every chunk loads, and there is one for each bundled actor', async (t) => {
  const loaded = chunks.map((name) => createRequire(import.meta.url)(join(BUNDLES, name)));
  t.equal(loaded.filter((it) => 'actor' in it).length, BUNDLED_ACTORS.length);
});

test('no chunk exports a variable, whose changes other chunks would miss', async (t) => {
  const sources: string[] = chunks.flatMap((it) => JSON.parse(read(BUNDLES, `${it}.map`)).sources);
  const own = sources.filter((it) => it.endsWith('.ts'));
  t.ok(own.length > 100);
  t.same(
    own.filter((it) => /^export (let|var) /m.test(read(BUNDLES, it))),
    [],
  );
});

test("the bundle for a system's threads has no second copy of the classes that users import", async (t) => {
  const sources: string[] = JSON.parse(read(BUNDLES, 'system.mjs.map')).sources;
  t.ok(sources.some((it) => it.endsWith('/stepping/stepper.ts')));
  t.same(
    sources.filter((it) =>
      /node_modules|msgpackr|\/(support\/errors|loader\/compiled)\.ts$/.test(it),
    ),
    [],
  );
});

test('no bundle has the tables of multi-byte encodings, which UTF-8 does not need', async (t) => {
  const maps = readdirSync(BUNDLES).filter((name) => name.endsWith('.map'));
  const sources = maps.flatMap((it) => JSON.parse(read(BUNDLES, it)).sources).join();
  t.ok(sources.includes('@exodus/bytes/'));
  t.notOk(sources.includes('multi-byte'));
});

test('the source maps of modules and chunks lead to the exact column', async (t) => {
  const files = ['../src/runtime/host/task-pool.js', ...chunks].map((it) => join(BUNDLES, it));
  const found = new Set<string | undefined>();
  for (const file of files) {
    const map = new SourceMap(JSON.parse(read(`${file}.map`)));
    for (const [line, code] of read(file).split('\n').entries()) {
      const column = code.search(/new (Piscina|ConclaveError)\(/);
      if (column < 0) continue;
      const entry = map.findEntry(line, column) as SourceMapping;
      const original = read(file, '..', entry.originalSource).split('\n')[entry.originalLine];
      found.add(original?.slice(entry.originalColumn).split('(')[0]);
    }
  }
  t.same([...found], ['new Piscina', 'new ConclaveError']);
});
