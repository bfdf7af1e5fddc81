/**
 * Part of `npm run check`: enforces the determinism rules (docs/inside/rules.md) on every file that
 * the simulator imports, directly or not. A new import is therefore covered without a list to edit.
 * `--list` prints the files.
 *
 * An `import type` loads nothing, and does not count. The simulations of users' code never run in a
 * browser, and may use `Buffer` and a few deterministic `node:` modules. This script also keeps
 * `node:` modules and libraries other than XState out of the visualizer.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { EXCEPTIONS, HOST_MODULES } from './determinism-exceptions.mjs';

/** The simulator, and the code that it can load at run time. All of it runs in browsers too. */
const SIMULATOR =
  /^(machines|actors|src\/tools\/(sim|sim-api|scenarios|system-sim|labs|checker)|src\/services\/redis\/(store|lua))\//;
/** The simulations of users' code run only in Node.js. */
const NODE_SIMULATOR = /^src\/tools\/(durable|replicated)-sim\//;
/** The simulator does not load these files. They order, store and trace the messages of threads. */
const THREAD_PARTS =
  /^src\/runtime\/(router\/(held-)?frames?\.|storage\/log\/memory-|trace\/(event-ring|trace-file))/;
/** The visualizer's imports must run in a browser, but need not be deterministic. */
const VISUALIZER = /^src\/tools\/viz\//;

const TIME = 'Take the time from the turn or from an EventLoop.';
const LATER = 'Emit an effect or use an EventLoop, so that the simulator schedules the work.';
const PORT = 'Reach the environment through a port.';
const COLLECTOR = 'Its behavior depends on the garbage collector.';
const BROWSER = 'This code also runs in a browser.';

/** The forbidden globals, each with advice. */
const GLOBALS = {
  Date: TIME,
  Temporal: TIME,
  performance: TIME,
  setTimeout: LATER,
  setInterval: LATER,
  setImmediate: LATER,
  queueMicrotask: LATER,
  requestAnimationFrame: LATER,
  Promise: LATER,
  process: PORT,
  global: PORT,
  globalThis: PORT,
  require: PORT,
  fetch: PORT,
  crypto: "Use the actor's random port or an EventLoop.",
  WeakRef: COLLECTOR,
  FinalizationRegistry: COLLECTOR,
  Atomics: 'This code runs on one thread.',
  Intl: "It depends on the machine's language.",
  structuredClone: 'A context is read-only, and a copy hides a mutation.',
  Buffer: `${BROWSER} Use Uint8Array.`,
};
/** These names and modules are deterministic, so code that never runs in a browser may use them. */
const NODE_ONLY = ['Buffer', 'createHash', 'node:util', 'node:async_hooks'];

const IMPORT = /^(?:import|export) (?!type )(?:([^;]*?) from )?'([^']+)';|\bimport\('([^']+)'\)/gm;
/** The formatter starts top-level statements in the first column. */
const MODULE_STATE = /^(export )?(let|var)\s/gm;
/** A longer command line would fail on Windows. */
const FILES_PER_RUN = 500;

const sources = new Map();
for (const folder of ['machines', 'actors', 'src'].filter(existsSync)) {
  for (const entry of readdirSync(folder, { recursive: true })) {
    const file = `${folder}/${entry.replaceAll('\\', '/')}`;
    if (/\.c?ts$/.test(file) && !/\.d\.c?ts$/.test(file)) {
      sources.set(file, readFileSync(file, 'utf8'));
    }
  }
}

function lineAt(file, offset) {
  return sources.get(file).slice(0, offset).split('\n').length;
}

/** Returns the modules that a file loads, each with the imported names. Types load nothing. */
function importsOf(file) {
  return Array.from(sources.get(file).matchAll(IMPORT), (match) => {
    const path = match[2] ?? match[3];
    const isLocal = path.startsWith('.');
    const local = posix.join(posix.dirname(file), path).replace(/js$/, 'ts');
    const names = /^\{([^}]*)\}$/.exec(match[1] ?? '')?.[1].split(',') ?? [path];
    return {
      module: isLocal ? local : path,
      isForeign: isLocal ? HOST_MODULES.includes(local) : path !== 'xstate',
      names: names.map((it) => it.trim().split(' ')[0]).filter((it) => it !== '' && it !== 'type'),
      offset: match.index,
    };
  });
}

/** Returns the files of these folders and all that they load, each with its first importer. */
function loadedBy(...folders) {
  const roots = [...sources.keys()].filter((file) => folders.some((it) => it.test(file)));
  const importers = new Map(roots.map((file) => [file, undefined]));
  for (const file of importers.keys()) {
    for (const { module, isForeign } of importsOf(file)) {
      if (!isForeign && sources.has(module) && !importers.has(module)) importers.set(module, file);
    }
  }
  return importers;
}

/** Whether this `Promise` is only a type or a test. An actor's ports may not even have the type. */
function createsNoPromise(file, { line, column }) {
  if (!file.startsWith('src/')) return false;
  const text = sources.get(file).split('\n')[line - 1];
  const before = text.slice(0, column - 1);
  const isType = text.startsWith('Promise<', column - 1) && !/(new|extends) $/.test(before);
  return isType || before.endsWith('instanceof ');
}

/** Finds the forbidden globals, and the patterns of `deterministic.grit`. */
function* runBiome(files) {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-lint-'));
  const config = join(folder, 'biome.json');
  const noRestrictedGlobals = { level: 'error', options: { deniedGlobals: GLOBALS } };
  const plugins = [fileURLToPath(new URL('deterministic.grit', import.meta.url))];
  const linter = { rules: { preset: 'none', style: { noRestrictedGlobals } } };
  writeFileSync(config, JSON.stringify({ plugins, linter }));
  process.on('exit', () => rmSync(folder, { recursive: true }));
  const biome = createRequire(import.meta.url).resolve('@biomejs/biome/bin/biome');
  const flags = [`--config-path=${config}`, '--reporter=json', '--max-diagnostics=none'];
  for (let at = 0; at < files.length; at += FILES_PER_RUN) {
    const some = files.slice(at, at + FILES_PER_RUN);
    const { stdout, stderr } = spawnSync(process.execPath, [biome, 'lint', ...flags, ...some]);
    const { summary, diagnostics } = JSON.parse(String(stdout) || '{}');
    if (summary?.unchanged !== some.length) throw new Error(`Biome has failed: ${stderr}`);
    for (const { category, message, location } of diagnostics) {
      // The comments that suppress other rules have no effect in this run.
      if (category === 'suppressions/unused') continue;
      const global = /global variable (\w+)/.exec(message)?.[1];
      const file = location.path.replaceAll('\\', '/');
      if (global === 'Promise' && createsNoPromise(file, location.start)) continue;
      const [name, advice] = global ? [global, GLOBALS[global]] : message.split(/: (.*)/);
      yield { file, line: location.start.line, name, advice };
    }
  }
}

/** Finds what the linter cannot: imports that the simulator does not control, and module state. */
function* searchFile(file) {
  for (const { module, isForeign, names, offset } of importsOf(file)) {
    if (!isForeign) continue;
    const advice = `The simulator cannot control ${module}, and a browser may lack it. ${PORT}`;
    for (const name of names) yield { file, line: lineAt(file, offset), name, module, advice };
  }
  for (const { index } of sources.get(file).matchAll(MODULE_STATE)) {
    const advice = 'The variable would outlive a run, and change the next. Keep it in an object.';
    yield { file, line: lineAt(file, index), name: 'module state', advice };
  }
}

const simulated = loadedBy(SIMULATOR, NODE_SIMULATOR, THREAD_PARTS);
const inBrowser = loadedBy(SIMULATOR, VISUALIZER, THREAD_PARTS);

function findProblems() {
  const onlyInBrowser = [...inBrowser.keys()].filter((file) => !simulated.has(file));
  const uses = [
    ...runBiome([...simulated.keys()]),
    ...[...simulated.keys()].flatMap((file) => [...searchFile(file)]),
    ...onlyInBrowser
      .flatMap((file) => [...searchFile(file)])
      .filter(({ module }) => module !== undefined && !HOST_MODULES.includes(module)),
  ];
  const allowed = EXCEPTIONS.flatMap(({ files, names }) =>
    files.flatMap((file) => names.map((name) => `${name} in ${file}`)),
  );
  const problems = [];
  for (const { file, line, name, module, advice } of uses) {
    if (allowed.includes(`${name} in ${file}`)) continue;
    if (!inBrowser.has(file) && NODE_ONLY.some((it) => it === name || it === module)) continue;
    const importer = simulated.get(file) ?? inBrowser.get(file);
    const origin = importer === undefined ? '' : ` (imported by ${importer})`;
    problems.push(`${file}:${line}: ${name} is not allowed here${origin}. ${advice}`);
  }
  const used = new Set(uses.map(({ name, file }) => `${name} in ${file}`));
  for (const entry of allowed) {
    if (used.has(entry) || !sources.has(entry.split(' ').at(-1))) continue;
    problems.push(`lint/determinism-exceptions.mjs: remove the unused exception for ${entry}.`);
  }
  return problems;
}

if (process.argv.includes('--list')) console.log([...simulated.keys()].sort().join('\n'));
else {
  const problems = findProblems();
  for (const problem of problems) console.error(problem);
  process.exitCode = problems.length > 0 ? 1 : 0;
}
