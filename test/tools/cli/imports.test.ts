/** Loading modules takes most of a short command's time, so each loads only what it runs. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { test } from 'tap';
import { ROOT } from '../../docs/documents.js';

const STATIC_IMPORT = /^(?:import|export) (?:[^;']*? from )?'(\.[^']+\.js)';/gm;
const NOT_IN_A_SEARCH = /\/(scenarios|sim-api|labs|store|redis|durable|durable-sim)\//;
const SERVER = /^src\/store\/(store\.js|bootstrap\/|topology\/)|\/raft\/(machine|raft-actor)\./;

const read = (path: string): string => readFileSync(join(ROOT, 'dist', path), 'utf8');

/** Returns the modules that these files of the CLI load at once, at any depth. */
function loadedBy(...names: string[]): string[] {
  const loaded = new Set(['run', 'commands', ...names].map((name) => `src/tools/cli/${name}.js`));
  for (const file of loaded) {
    for (const [, path = ''] of read(file).matchAll(STATIC_IMPORT)) {
      loaded.add(posix.join(file, '..', path));
    }
  }
  return [...loaded];
}

function matching(files: readonly string[], pattern: RegExp): string[] {
  return files.filter((file) => pattern.test(file));
}

test("imports: a system's search loads no scenario, lab, store or durable code", async (t) => {
  // The definitions of the commands import a few constants for their help.
  const help = loadedBy();
  const own = loadedBy('sim-run', 'sim-module').filter((file) => !help.includes(file));
  t.same(matching(own, NOT_IN_A_SEARCH), []);
  t.ok(own.includes('src/services/system/driver.js'));
  const { sources } = JSON.parse(read('bundles/search.mjs.map'));
  t.same(matching(sources, NOT_IN_A_SEARCH), [], 'nor do its threads');
  t.equal(matching(sources, /\/exhaustive\/explore\./).length, 1);
  t.not(matching(loadedBy('sim-built-in'), NOT_IN_A_SEARCH).length, 0);
});

test('imports: kv and mapreduce load no server, and serve does', async (t) => {
  t.same(matching(loadedBy('kv-run'), SERVER), []);
  t.same(matching(loadedBy('mapreduce-filter', 'mapreduce-job'), SERVER), []);
  t.not(matching(loadedBy('serve-run'), SERVER).length, 0);
});

test("imports: the check of a user's MapReduce app loads no built-in app", async (t) => {
  const loaded = loadedBy('../../services/mapreduce/app-inspector');
  t.same(matching(loaded, /\/mapreduce\/apps\//), []);
  t.equal(matching(loaded, /\/mapreduce\/app-exports\./).length, 1);
});

test('imports: the bundle of kv has no server, backup or other command', async (t) => {
  const { sources } = JSON.parse(read('bundles/kv.cjs.map'));
  t.same(matching(sources, /\/(store\/store\.|bootstrap\/|take-backup|cli-progress)/), []);
  t.match(matching(sources, /\/cli\/commands\//), { length: 1, 0: /kv\.[jt]s$/ });
  t.notMatch(read('bundles/kv.cjs'), /require\(\s*"node:tls"/);
});

test('imports: a search loads the TypeScript compiler only on demand', async (t) => {
  t.same(matching(loadedBy('sim-run', 'sim-module'), /\/loader\/typescript\./), []);
});
