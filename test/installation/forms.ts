/** Installs the working tree in the three forms that users get, with the commands that they run. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { pack } from '../../src/tools/cli/init-pack.js';

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const QUICKLY = ['--prefer-offline', '--no-audit', '--no-fund'];

export interface Installation {
  /** The folder in which programs can import `conclave`. */
  readonly project: string;
  /** The file that runs the command line. */
  readonly entry: string;
}

/** Resolves with the standard output. The test runner's options must not reach the program. */
export async function run(cwd: string, program: string, ...words: string[]): Promise<string> {
  const options = { cwd, env: { ...process.env, NODE_OPTIONS: '' }, maxBuffer: 2 ** 24 };
  return (await promisify(execFile)(program, words, options)).stdout;
}

export async function copyWorkingTree(folder: string): Promise<void> {
  const listed = await run(ROOT, 'git', 'ls-files', '-z', '-co', '--exclude-standard');
  for (const file of listed.split('\0')) {
    if (file === '' || !existsSync(join(ROOT, file))) continue;
    cpSync(join(ROOT, file), join(folder, file));
  }
}

/** Gives a copy of the working tree the packages and the build that `npm ci` would. */
export function copyInstallation(folder: string): void {
  copyBuild(folder);
  for (const name of ['drawings', 'stamps', 'tsconfig.tsbuildinfo']) {
    cpSync(join(ROOT, 'dist', name), join(folder, 'dist', name), { recursive: true });
  }
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
}

/** Commits the working tree, with its uncommitted changes, to a new repository. */
export async function commitWorkingTree(repository: string): Promise<void> {
  await copyWorkingTree(repository);
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  await run(repository, 'git', 'init');
  await run(repository, 'git', 'add', '.');
  await run(repository, 'git', ...author, 'commit', '--quiet', '--no-gpg-sign', '-m', 'test');
}

export async function installClone(clone: string): Promise<Installation> {
  await run(clone, 'npm', 'ci', ...QUICKLY);
  return { project: clone, entry: join(clone, 'dist/src/cli/start.js') };
}

/** `clone` must have been installed. */
export async function installTarball(clone: string, project: string): Promise<Installation> {
  const printed = await run(clone, 'npm', 'pack', '--silent');
  return await installPackage(join(clone, printed.trim().split('\n').at(-1) as string), project);
}

/** Packs as `conclave init` does, which is several times faster than `npm pack`. */
export async function installOwnTarball(root: string, project: string): Promise<Installation> {
  const { files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  writeFileSync(`${project}.tgz`, await pack(root, files));
  return await installPackage(`${project}.tgz`, project);
}

/** Copies the package's manifest and its built files. */
function copyBuild(folder: string): void {
  const included = readFileSync(join(ROOT, 'dist/.npmignore'), 'utf8').matchAll(/^!\/(\w+)$/gm);
  const built = [...included].map(([, name]) => `dist/${name}`);
  for (const path of ['package.json', 'dist/.npmignore', ...built]) {
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  }
}

/** Packs the current build into `folder`. `npm pack` may rebuild it while other tests run. */
export async function packBuild(folder: string): Promise<string> {
  copyBuild(join(folder, 'package'));
  for (const path of ['build/hooks.mjs', 'build/if-stale.mjs']) {
    cpSync(join(ROOT, path), join(folder, 'package', path));
  }
  await run(folder, 'tar', 'czf', 'conclave.tgz', 'package');
  return join(folder, 'conclave.tgz');
}

export function installGitUrl(repository: string, project: string): Promise<Installation> {
  return installPackage(`git+${pathToFileURL(repository).href}`, project);
}

async function installPackage(source: string, project: string): Promise<Installation> {
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{"type":"module"}');
  await run(project, 'npm', 'install', ...QUICKLY, source, 'xstate@5');
  return { project, entry: join(project, 'node_modules/.bin/conclave') };
}
