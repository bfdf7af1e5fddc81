/** Builds earlier releases from the git history, and keeps the builds in `dist/releases`. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { envWithCertificates } from '../extra-certificates.js';

/** The last commit of each release. A clone may have no tags, so the tests do not use them. */
export const COMMITS = {
  '0.1.0': 'ede24f2b',
  // This release reports its version as 0.1.0.
  '0.1.1': 'ee09b06c',
  '0.2.0': '1916c732',
  '0.3.0': 'e779ca13',
} as const;
export type Release = keyof typeof COMMITS;

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/** It is inside the project, so that the release finds our `node_modules`. */
const RELEASES = join(ROOT, 'dist', 'releases');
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
  if (!existsSync(folder)) build(folder, COMMITS[release]);
  return join(folder, 'dist', file);
}

function build(folder: string, commit: string): void {
  mkdirSync(RELEASES, { recursive: true });
  const cwd = mkdtempSync(`${folder}-`);
  const env = envWithCertificates();
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { cwd, env });
  try {
    execFileSync('git', ['archive', '-o', join(cwd, 'sources.tar'), commit, ...SOURCES], {
      cwd: ROOT,
    });
    run('tar', '-xf', 'sources.tar');
    const missing = missingDependencies(cwd);
    if (missing.length > 0) {
      // In a folder without the release's manifest, npm installs only the named packages.
      run('npm', 'install', '--prefix', 'packages', ...INSTALL_FLAGS, ...missing);
      renameSync(join(cwd, 'packages/node_modules'), join(cwd, 'node_modules'));
    }
    const tsc = join(ROOT, 'node_modules', 'typescript-7', 'bin', 'tsc');
    run(process.execPath, tsc, '--noCheck', '--declaration', 'false', '--sourceMap', 'false');
    for (const script of BUILD_SCRIPTS) {
      if (existsSync(join(cwd, 'build', script))) run(process.execPath, `build/${script}`);
    }
    renameSync(cwd, folder);
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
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
