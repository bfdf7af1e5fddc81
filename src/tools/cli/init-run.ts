/** `conclave init`: copies `template/` to a folder, and adds a manifest and a packed Conclave. */
import { closeSync, lstatSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeFile } from '../../runtime/storage/files/held-files.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import type { ExitCode, Invocation } from './command.js';
import { pack } from './init-pack.js';
import { quoted } from './sim-story.js';

/** The path is relative to this module's place in `dist/`. */
const ROOT = fileURLToPath(new URL('../../../../', new URL(import.meta.url)));
const TEMPLATE = [
  'src/shop.ts',
  'src/main.ts',
  'src/cluster.ts',
  'src/shop.test.ts',
  'tsconfig.json',
];
const GITIGNORE = `node_modules/
dist/
data/
cluster-data/
backups/
# Commit the packed Conclave, even if an enclosing repository ignores such files.
!/vendor/
!/vendor/*.tgz
`;
/**
 * npm sends SIGTERM only to the script's shell, so the server must replace that shell. A shell
 * without `exec`, such as cmd.exe, runs the second command instead.
 */
const serverScript = (file: string): string => `exec node ${file} || node ${file}`;
export const PROJECT_SCRIPTS = {
  start: serverScript('src/main.ts'),
  cluster: serverScript('src/cluster.ts'),
  test: 'node --test src/*.test.ts',
  search: 'conclave sim src/shop.ts',
  play: 'conclave playground src/shop.ts',
  check: 'tsc --noEmit',
};

type Files = Record<string, string | Uint8Array>;

/** The fields of Conclave's own package.json that a project needs. */
interface Manifest {
  readonly version: string;
  readonly engines: Readonly<Record<string, string>>;
  readonly files: readonly string[];
  readonly dependencies: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

export async function runInit({
  operands,
  output,
  signal,
}: Invocation<unknown>): Promise<ExitCode> {
  const [folder = ''] = operands;
  if (folder === '') throw usage("init needs the name of a folder, as in 'conclave init shop'");
  const own: Manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const tarball = `vendor/conclave-${own.version}.tgz`;
  const files: Files = {
    ...Object.fromEntries(TEMPLATE.map((it) => [it, readFileSync(join(ROOT, 'template', it))])),
    'package.json': `${JSON.stringify(manifestOf(folder, tarball, own), null, 2)}\n`,
    // npm would leave this file out of the packed template.
    '.gitignore': GITIGNORE,
  };
  const names = [...Object.keys(files), tarball];
  const existing = names.filter((it) => exists(join(folder, it)));
  if (existing.length > 0) {
    const problem = `${folder} already has ${listOf(existing)}, and init overwrites nothing`;
    throw new ConclaveError('OUTPUT', `${problem}; choose another folder`);
  }
  output.note(`Packing Conclave ${own.version}…`);
  const packed = await pack(ROOT, own.files).catch((cause: unknown) => {
    const problem = `cannot pack Conclave from ${ROOT}: ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', `${problem}; install Conclave again`, { cause });
  });
  signal.throwIfAborted();
  writeAll(folder, { ...files, [tarball]: packed });
  output.report({ folder: resolve(folder), files: names });
  const changeFolder = resolve(folder) === resolve('.') ? '' : `  cd ${quoted(folder)}\n`;
  output.print(`Created a project in ${folder}. Its system is in src/shop.ts. Next:

${changeFolder}  npm install       # install the dependencies
  npm test          # run the unit test, in virtual time
  npm run search    # search for bugs under faults
  npm run play      # step through the system in a browser
  npm start         # run it on threads, and serve it over HTTP
  npm run cluster   # run it on three servers, and kill one

The guide: ${join(ROOT, 'docs/guides/actor-applications.md')}`);
  return 0;
}

function manifestOf(folder: string, tarball: string, own: Manifest): object {
  const words =
    basename(resolve(folder))
      .toLowerCase()
      .match(/[a-z\d]+/g) ?? [];
  const name = words.join('-');
  return {
    // A project with the name `conclave` could not depend on that package.
    name: name === '' || name === 'conclave' ? 'shop' : name,
    private: true,
    type: 'module',
    engines: own.engines,
    scripts: PROJECT_SCRIPTS,
    dependencies: {
      conclave: `file:${tarball}`,
      xstate: own.dependencies['xstate'],
    },
    devDependencies: {
      '@types/node': own.devDependencies['@types/node'],
      typescript: own.devDependencies['typescript-7']?.replace('npm:typescript@', ''),
    },
    // npm warns of Conclave's `prepare` script, which only a clone needs.
    allowScripts: { [`file:${tarball}`]: false },
  };
}

/** A broken link exists too. If the path cannot be read, the write reports the reason. */
function exists(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return false;
  }
}

/** After a failure, this deletes the files that it has written, so that a second attempt works. */
function writeAll(folder: string, files: Files): void {
  const written: string[] = [];
  try {
    for (const [name, contents] of Object.entries(files)) {
      const path = join(folder, name);
      mkdirSync(dirname(path), { recursive: true });
      const file = openSync(path, 'wx');
      written.push(path);
      try {
        writeFileSync(file, contents);
      } finally {
        closeSync(file);
      }
    }
  } catch (cause) {
    for (const path of written) removeFile(path);
    const problem = `cannot write the project to ${folder}: ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', `${problem}; choose another folder`, { cause });
  }
}
