/** Builds the previous release from the git history into `dist/releases`. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Conclave from '../../src/entry/lazy.js';
import { ROOT, TSC } from '../suites.js';

/** A clone may have no tags, so the tests name the release's last commit. */
export const PREVIOUS = { version: '0.10.0', commit: '5f4126ce', clusterVersion: 7 };

/** It is inside the project, so that the release finds our `node_modules`. */
const FOLDER = join(ROOT, 'dist', 'releases', PREVIOUS.commit);
const SOURCES = ['machines', 'actors', 'src', 'build', 'tsconfig.json', 'package.json'];
/** The release bundles this development dependency. */
const LUA = 'wasmoon-lua5.1';
/** The steps after the compiler, in order. */
const BUILD_SCRIPTS = ['msgpackr.mjs', 'thread-modules.mjs', 'lua.mjs', 'bundles.mjs'];

const INSTALL_FLAGS = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];

/** The reason to skip a test that needs the release, or false. */
export const skip: string | false =
  spawnSync('git', ['cat-file', '-e', `${PREVIOUS.commit}^{commit}`], { cwd: ROOT }).status !== 0 &&
  'needs git and a clone that has the previous release: run git fetch --unshallow';

/** Returns the path of a built file of the release, such as `src/cli/main.js`. */
export function previousRelease(file: string): string {
  if (!existsSync(FOLDER)) install();
  return join(FOLDER, 'dist', file);
}

/** Imports a built module of the release, by default the library. */
export function importPrevious<Module = typeof Conclave>(
  file = 'src/entry/lazy.js',
): Promise<Module> {
  return import(pathToFileURL(previousRelease(file)).href);
}

/** Creates the folder atomically, because test files in other processes may want it too. */
function install(): void {
  mkdirSync(dirname(FOLDER), { recursive: true });
  const temporary = mkdtempSync(`${FOLDER}-`);
  try {
    build(temporary);
    renameSync(temporary, FOLDER);
  } catch (error) {
    if (!existsSync(FOLDER)) throw error;
  } finally {
    rmSync(temporary, { recursive: true, force: true });
  }
}

function build(cwd: string): void {
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { cwd });
  const archive = join(cwd, 'sources.tar');
  execFileSync('git', ['archive', '-o', archive, PREVIOUS.commit, ...SOURCES], { cwd: ROOT });
  run('tar', '-xf', 'sources.tar');
  rmSync(archive);
  const missing = missingDependencies(cwd);
  if (missing.length > 0) {
    // In a folder without the release's manifest, npm installs only the named packages.
    run('npm', 'install', '--prefix', 'packages', ...INSTALL_FLAGS, ...missing);
    renameSync(join(cwd, 'packages/node_modules'), join(cwd, 'node_modules'));
  }
  const omitted = ['--composite', '--declaration', '--sourceMap', '--inlineSources'];
  run(process.execPath, TSC, '--noCheck', ...omitted.flatMap((flag) => [flag, 'false']));
  for (const script of BUILD_SCRIPTS) run(process.execPath, `build/${script}`);
}

/** The packages that the release runs with, and that we no longer install in the same version. */
function missingDependencies(folder: string): string[] {
  const [theirs, ours] = [folder, ROOT].map((it) => {
    return JSON.parse(readFileSync(join(it, 'package.json'), 'utf8'));
  });
  const needed = { ...theirs.dependencies, [LUA]: theirs.devDependencies[LUA] };
  const installed = { ...ours.dependencies, ...ours.devDependencies };
  return Object.entries(needed)
    .filter(([name, version]) => version !== installed[name])
    .map(([name, version]) => `${name}@${version}`);
}
