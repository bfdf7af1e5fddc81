/**
 * The steps of the build. When a step succeeds, it stores a hash of its inputs in `dist/stamps/`.
 * It runs again if that hash differs or an output is missing. The hash covers contents and not file
 * times, so a restored or copied file cannot hide a change. All messages go to standard error.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { compile, TSC } from './compiler.mjs';
import { withLock } from './lock.mjs';
import { COMPILED, contentOf, hashOf, ROOT, sourcesIn, versionOf } from './sources.mjs';
import { outputsOf, removeOrphans } from './tidy.mjs';

const STAMPS = 'dist/stamps/';
const INCREMENTAL_STATE = 'dist/tsconfig.tsbuildinfo';
/** This file exists while the compiler runs. */
const COMPILING = `${ROOT}${STAMPS}compiling`;
/** Every step depends on these files and on `build/`. */
const SETTINGS = ['package.json', 'package-lock.json', 'tsconfig.json'];
/** npm's list of the installed packages. After a pull, it is older than `package-lock.json`. */
const INSTALLED = 'node_modules/.package-lock.json';
const FOLDERS = ['build', ...COMPILED];
const NO_COMPILER =
  'The build is out of date, and the compiler is not installed.\n' +
  "Run 'npm ci --include=dev' in Conclave's folder.\n" +
  "To use an existing build as it is, run 'node dist/src/cli/main.js'.";

const COMPILER = {
  name: 'compiler',
  inputs: /(ts|\.go)$/,
  outputs: ['dist/actors/codec/msgpackr.cjs', 'dist/.npmignore'],
};
/** These scripts of `build/` run in parallel, after the compiler. */
const SCRIPTS = [
  { name: 'page', inputs: /^(machines|actors|src)\//, outputs: ['dist/playground/index.html'] },
  {
    name: 'bundles',
    inputs: /^(machines|actors|src|bench)\/(?!tools\/viz\/page\/)/,
    outputs: ['dist/bundles/serve.cjs'],
  },
  { name: 'lua', inputs: /^src\//, outputs: ['dist/lua/lua5.1.wasm'] },
  {
    name: 'tap',
    inputs: /^test\/(tap-module|strict-comparisons)\.ts$/,
    outputs: ['dist/test/node_modules/tap/package.json'],
  },
];

const exists = (path) => existsSync(ROOT + path);
/** A copy of a build may lack hidden files. A deployment without the compiler needs none. */
const isMissing = (path) => !exists(path) && (exists(TSC) || !path.includes('/.'));
const remove = (path) => rmSync(ROOT + path, { force: true });

/** The contents of all sources at one moment. */
class Snapshot {
  paths = [...SETTINGS, ...sourcesIn(FOLDERS)];
  #lines = this.paths.map((path) => `${path} ${hashOf(contentOf(path))}`);
  /** Ends each stamp. It is empty after `npm prune --omit=dev`, which keeps a build valid. */
  #packages = exists(TSC) ? hashOf(contentOf(INSTALLED)) : '';

  get isCompiled() {
    return outputsOf(this.paths).every(exists);
  }

  stampOf(step) {
    const isInput = (it) => SETTINGS.includes(it) || /^build\//.test(it) || step.inputs?.test(it);
    const lines = this.#lines.filter((_, at) => isInput(this.paths[at]));
    // The compiler may have run alone, on sources that have since been restored.
    if (step === COMPILER) lines.push(hashOf(contentOf(INCREMENTAL_STATE)));
    return `${hashOf(lines.join())} ${this.#packages}`;
  }

  staleSteps() {
    return [COMPILER, ...SCRIPTS].filter((step) => {
      if (step.outputs.some(isMissing) || (step === COMPILER && !this.isCompiled)) return true;
      return !String(contentOf(STAMPS + step.name)).startsWith(this.stampOf(step));
    });
  }
}

async function runScripts(names) {
  const options = { cwd: ROOT, stdio: ['ignore', 2, 2] };
  const children = names.map((name) => spawn(process.execPath, [`build/${name}.mjs`], options));
  const ends = await Promise.all(children.map((child) => once(child, 'close')));
  const failed = ends.findIndex(([code]) => code !== 0);
  if (failed >= 0) throw new Error(`build/${names[failed]}.mjs failed.`);
}

async function runCompiler() {
  // An interrupted compiler may have written output that its incremental state does not describe.
  if (existsSync(COMPILING)) remove(INCREMENTAL_STATE);
  writeFileSync(COMPILING, '');
  removeOrphans();
  const errors = await compile('tsconfig.json');
  rmSync(COMPILING);
  if (errors !== '') throw new Error(errors);
}

async function runStaleSteps() {
  const version = versionOf(FOLDERS);
  const before = new Snapshot();
  const steps = before.staleSteps();
  for (const { name } of steps) remove(STAMPS + name);
  if (steps.includes(COMPILER)) {
    await runCompiler();
    if (!before.isCompiled) {
      // The compiler replaces deleted output only if it has no incremental state.
      remove(INCREMENTAL_STATE);
      await runCompiler();
    }
    await runScripts(['msgpackr', 'thread-modules', 'go-shims', 'package-files']);
  }
  await runScripts(steps.filter((it) => it !== COMPILER).map(({ name }) => name));
  // After a save during the build, it is unknown which version each step has read.
  if (versionOf(FOLDERS) !== version) return;
  for (const step of steps) writeFileSync(ROOT + STAMPS + step.name, before.stampOf(step));
}

/** Brings `dist/` up to date. Rejects with a message for the user. */
export async function buildIfStale() {
  if (new Snapshot().staleSteps().length === 0) return;
  if (!exists(TSC)) throw new Error(NO_COMPILER);
  console.error('Building…');
  mkdirSync(ROOT + STAMPS, { recursive: true });
  await withLock(`${STAMPS}lock`, runStaleSteps);
}
