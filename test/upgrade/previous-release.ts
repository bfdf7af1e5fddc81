/**
 * Builds earlier releases from the git history into `dist/releases`. The user's cache folder keeps
 * a copy of each build for other clones.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { envWithCertificates } from '../extra-certificates.js';

/** The last commit of each release. A clone may have no tags, so the tests do not use them. */
export const COMMITS = {
  '0.1.0': 'ede24f2b',
  // This release reports its version as 0.1.0.
  '0.1.1': 'ee09b06c',
  '0.2.0': '1916c732',
  '0.3.0': 'e779ca13',
  '0.4.0': '97d1adbc',
  '0.5.0': '47c69311',
  '0.6.0': '047f2a96',
  '0.7.0': '2ecb715a',
  '0.8.0': '6748ab9e',
  '0.9.0': '7f2f91f6',
} as const;
export type Release = keyof typeof COMMITS;

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/** It is inside the project, so that the release finds our `node_modules`. */
const RELEASES = join(ROOT, 'dist', 'releases');
const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'conclave-releases');
/** The number of builds of each release in the cache. A build takes about 40 MB. */
const CACHED_BUILDS_MAX = 3;
const SOURCES = ['machines', 'actors', 'src', 'build', 'tsconfig.json', 'package.json'];
/** A release bundles this development dependency. */
const LUA = 'wasmoon-lua5.1';
/** The steps after the compiler, in order. An older release lacks some of them. */
const BUILD_SCRIPTS = ['msgpackr.mjs', 'thread-modules.mjs', 'lua.mjs', 'bundles.mjs'];

const INSTALL_FLAGS = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];

/** The reason to skip a test that needs the release, or false. */
export const skip: string | false =
  spawnSync('git', ['cat-file', '-e', `${COMMITS['0.2.0']}^{commit}`], { cwd: ROOT }).status !==
    0 && 'needs git and a clone that has the earlier releases: run git fetch --unshallow';

/** Returns the path of a built file of the release, such as `src/index.js`. */
export function previousRelease(file: string, release: Release = '0.1.1'): string {
  const folder = join(RELEASES, COMMITS[release]);
  if (!existsSync(folder)) install(folder, COMMITS[release]);
  return join(folder, 'dist', file);
}

function install(folder: string, commit: string): void {
  // A build contains code from our packages, and depends on the steps in this file.
  const inputs = [join(ROOT, 'package-lock.json'), fileURLToPath(import.meta.url)];
  const hash = createHash('sha256').update(inputs.map((path) => readFileSync(path)).join());
  const cached = join(CACHE, commit, hash.digest('hex'));
  const copy = (from: string) => (to: string) => {
    cpSync(from, to, { recursive: true, verbatimSymlinks: true });
  };
  if (existsSync(cached)) {
    createFolder(folder, copy(cached));
    return;
  }
  createFolder(folder, (cwd) => build(cwd, commit));
  try {
    createFolder(cached, copy(folder));
    removeOldEntries(dirname(cached));
  } catch {
    // Without a writable cache, the next clone builds the release again.
  }
}

/** Creates a folder atomically, because test files in other processes may want it too. */
function createFolder(folder: string, fill: (temporary: string) => void): void {
  mkdirSync(dirname(folder), { recursive: true });
  const temporary = mkdtempSync(`${folder}-`);
  try {
    fill(temporary);
    renameSync(temporary, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(temporary, { recursive: true, force: true });
  }
}

/** Clones with different packages have different entries, so the newest few are kept. */
function removeOldEntries(folder: string): void {
  const paths = readdirSync(folder).map((name) => join(folder, name));
  paths.sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  for (const path of paths.slice(CACHED_BUILDS_MAX)) rmSync(path, { recursive: true });
}

function build(cwd: string, commit: string): void {
  const env = envWithCertificates();
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { cwd, env });
  const archive = join(cwd, 'sources.tar');
  execFileSync('git', ['archive', '-o', archive, commit, ...SOURCES], { cwd: ROOT });
  run('tar', '-xf', 'sources.tar');
  rmSync(archive);
  const missing = missingDependencies(cwd);
  if (missing.length > 0) {
    // In a folder without the release's manifest, npm installs only the named packages.
    run('npm', 'install', '--prefix', 'packages', ...INSTALL_FLAGS, ...missing);
    renameSync(join(cwd, 'packages/node_modules'), join(cwd, 'node_modules'));
  }
  const tsc = join(ROOT, 'node_modules', 'typescript-7', 'bin', 'tsc');
  const omitted = ['--composite', '--declaration', '--sourceMap', '--inlineSources'];
  run(process.execPath, tsc, '--noCheck', ...omitted.flatMap((flag) => [flag, 'false']));
  for (const script of BUILD_SCRIPTS) {
    if (existsSync(join(cwd, 'build', script))) run(process.execPath, `build/${script}`);
  }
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
