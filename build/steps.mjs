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
/** Every step depends on these files and on `build/`. */
const SETTINGS = ['package.json', 'package-lock.json', 'tsconfig.json'];
/** npm's list of the installed packages. After a pull, it is older than `package-lock.json`. */
const INSTALLED = 'node_modules/.package-lock.json';
const NO_COMPILER =
  'The build is out of date, and the compiler is not installed.\n' +
  "Run 'npm ci --include=dev' in Conclave's folder.\n" +
  "To use an existing build as it is, run 'node dist/src/cli/main.js'.";

/**
 * Each compiler step builds one TypeScript project, and has its own incremental `state`. `sources`
 * matches the files that the step compiles.
 */
const COMPILER = {
  name: 'compiler',
  project: 'tsconfig.json',
  state: 'dist/tsconfig.tsbuildinfo',
  sources: /^(?!test\/)/,
  inputs: /^(?!test\/).*(ts|\.go)$/,
  outputs: ['dist/actors/codec/msgpackr.cjs', 'dist/.npmignore'],
};
/** The tests are checked against the declarations that `COMPILER` writes, so they come second. */
const TEST_COMPILER = {
  name: 'test-compiler',
  project: 'test/tsconfig.json',
  state: 'dist/test/tsconfig.tsbuildinfo',
  sources: /^test\//,
  inputs: /ts$|^test\/tsconfig\.json$/,
  outputs: [],
};
const COMPILERS = [COMPILER, TEST_COMPILER];
/** These scripts of `build/` run in parallel, after the compiler. */
const SCRIPTS = [
  { name: 'page', inputs: /^(machines|actors|src)\//, outputs: ['dist/playground/index.html'] },
  {
    name: 'bundles',
    inputs: /^(machines|actors|src|bench)\/(?!tools\/viz\/page\/)/,
    outputs: ['dist/bundles/cli.cjs'],
  },
  { name: 'lua', inputs: /^src\//, outputs: ['dist/lua/lua5.1.wasm'] },
];
const TAP = {
  name: 'tap',
  inputs: /^test\/(tap-module|strict-comparisons)\.ts$/,
  outputs: ['dist/test/node_modules/tap/package.json'],
};

const WITHOUT_TESTS = {
  folders: ['build', ...COMPILED.filter((it) => it !== 'test')],
  steps: [COMPILER, ...SCRIPTS],
};
const WITH_TESTS = {
  folders: ['build', ...COMPILED],
  steps: [...COMPILERS, ...SCRIPTS, TAP],
};

const exists = (path) => existsSync(ROOT + path);
/** A copy of a build may lack hidden files. A deployment without the compiler needs none. */
const isMissing = (path) => !exists(path) && (exists(TSC) || !path.includes('/.'));
const remove = (path) => rmSync(ROOT + path, { force: true });

/** The contents of a target's sources at one moment. */
class Snapshot {
  #steps;
  #lines;
  /** Ends each stamp. It is empty after `npm prune --omit=dev`, which keeps a build valid. */
  #packages = exists(TSC) ? hashOf(contentOf(INSTALLED)) : '';

  constructor({ folders, steps }) {
    this.paths = [...SETTINGS, ...sourcesIn(folders)];
    this.#steps = steps;
    this.#lines = this.paths.map((path) => `${path} ${hashOf(contentOf(path))}`);
  }

  isCompiled({ sources }) {
    return outputsOf(this.paths.filter((it) => sources.test(it))).every(exists);
  }

  stampOf(step) {
    const isInput = (it) => SETTINGS.includes(it) || /^build\//.test(it) || step.inputs?.test(it);
    const lines = this.#lines.filter((_, at) => isInput(this.paths[at]));
    // The compiler may have run alone, on sources that have since been restored.
    if (COMPILERS.includes(step)) lines.push(hashOf(contentOf(step.state)));
    return `${hashOf(lines.join())} ${this.#packages}`;
  }

  staleSteps() {
    return this.#steps.filter((step) => {
      if (step.outputs.some(isMissing)) return true;
      if (COMPILERS.includes(step) && !this.isCompiled(step)) return true;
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

async function runCompiler({ name, project, state }) {
  // An interrupted compiler may have written output that its incremental state does not describe.
  const running = `${STAMPS}${name}-running`;
  if (exists(running)) remove(state);
  writeFileSync(ROOT + running, '');
  const errors = await compile(project);
  remove(running);
  if (errors !== '') throw new Error(errors);
}

async function runStaleSteps(target) {
  const version = versionOf(target.folders);
  const before = new Snapshot(target);
  const steps = before.staleSteps();
  for (const { name } of steps) remove(STAMPS + name);
  const compilers = steps.filter((it) => COMPILERS.includes(it));
  if (compilers.length > 0) {
    removeOrphans();
    for (const compiler of compilers) {
      await runCompiler(compiler);
      if (before.isCompiled(compiler)) continue;
      // The compiler replaces deleted output only if it has no incremental state.
      remove(compiler.state);
      await runCompiler(compiler);
    }
    await runScripts(['msgpackr', 'thread-modules', 'go-shims', 'package-files']);
  }
  await runScripts(steps.filter((it) => !COMPILERS.includes(it)).map(({ name }) => name));
  // After a save during the build, it is unknown which version each step has read.
  if (versionOf(target.folders) !== version) return;
  for (const step of steps) writeFileSync(ROOT + STAMPS + step.name, before.stampOf(step));
}

/** Brings `dist/` up to date. Rejects with a message for the user. */
export async function buildIfStale({ withTests }) {
  const target = withTests ? WITH_TESTS : WITHOUT_TESTS;
  if (new Snapshot(target).staleSteps().length === 0) return;
  if (!exists(TSC)) throw new Error(NO_COMPILER);
  console.error('Building…');
  mkdirSync(ROOT + STAMPS, { recursive: true });
  await withLock(`${STAMPS}lock`, () => runStaleSteps(target));
}

export function exitWithFailure(error) {
  console.error(`${error.message}\nThe build failed.`);
  process.exit(1);
}
