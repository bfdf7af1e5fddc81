/** Installs Conclave in each supported form, and uses every command, port and entry point. */
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import ts from 'typescript';
import { firstOrAll, HAS_REPEATS, HAS_SAMPLE, repeatTest, scaledTest, test } from '../repeats.js';
import { fingerprint } from '../runtime/storage/file-faults.js';
import { TSC } from '../suites.js';
import {
  commitWorkingTree,
  type Installation,
  installClone,
  installGitUrl,
  installOwnTarball,
  ROOT,
  run,
} from './forms.js';
import { useCommands, useTools } from './use-commands.js';

file.setTimeout(0);

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const subpaths = Object.keys(manifest.exports).filter((path) => path !== './package.json');
/** The folder is outside the project, so that an installation cannot find our `node_modules`. */
const temporary = mkdtempSync(join(tmpdir(), 'conclave-installed-'));
const [clone, tarball, git] = [
  join(temporary, 'clone'),
  join(temporary, 'tarball'),
  join(temporary, 'git'),
];
file.teardown(() => rmSync(temporary, { recursive: true, force: true }));

async function useCommandsAndLibrary(t: Test, { project, entry }: Installation): Promise<void> {
  await useCommands(t, entry, join(project, 'commands'));
  await useLibrary(t, project);
}

async function useLibrary(t: Test, project: string): Promise<void> {
  const cwd = join(project, 'library');
  mkdirSync(cwd);
  cpSync(new URL('./use-library.js', import.meta.url), join(cwd, 'main.js'));
  const names = Object.keys(await import('../../src/index.js')).join();
  t.equal(await run(cwd, process.execPath, 'main.js'), `${names}\n`, 'the library');
}

// Each of these two forms builds the project again. Without them, the tarball has the tested build.
if (HAS_REPEATS) {
  await commitWorkingTree(clone);

  scaledTest('a clone works after npm ci', { timeout: 0 }, async (t) => {
    const installation = await installClone(clone);
    await useCommandsAndLibrary(t, installation);
    await useTools(t, installation.entry, join(clone, 'tools'));
  });

  // A git URL installs the same files as the tarball, so one command and the library are enough.
  scaledTest('a git URL works', { timeout: 0 }, async (t) => {
    const { project, entry } = await installGitUrl(clone, git);
    t.match(await run(project, entry, 'charts', 'task'), /^<svg /);
    await useLibrary(t, project);
  });
}

scaledTest('a tarball works', { timeout: 0 }, async (t) => {
  const installation = await installOwnTarball(HAS_REPEATS ? clone : ROOT, tarball);
  if (HAS_SAMPLE) await useCommandsAndLibrary(t, installation);
  if (!HAS_REPEATS) return;
  await useTools(t, installation.entry, join(tarball, 'tools'));
  await t.resolves(run(tarball, installation.entry, 'demo'));
});

// So the commands and the projects of `init` need tests in only one of the two forms. npm packs
// the git URL, so this also shows that the tarball has the files that `npm pack` selects.
repeatTest('a git URL and a tarball install the same files', async (t) => {
  const filesIn = (project: string) => fingerprint(join(project, 'node_modules/conclave'));
  t.same(filesIn(git), filesIn(tarball));
});

scaledTest(
  'every form has the bundles of the tested build, and the package has no src/',
  async (t) => {
    const installed = join(tarball, 'node_modules/conclave');
    const paths = readdirSync(installed, { recursive: true }) as string[];
    const files = paths.filter((path) => statSync(join(installed, path)).isFile());
    t.ok(files.includes('dist/lua/LICENSE'));
    t.same(
      files.filter((path) => /^(src|test|dist\/test)\//.test(path)),
      [],
    );
    const bundles = (folder: string): string[] => readdirSync(join(folder, 'dist/bundles'));
    for (const other of firstOrAll([installed, clone])) {
      t.same(bundles(other), bundles(ROOT), other);
    }
  },
);

test('the package has no script that npm runs in a dependency', async (t) => {
  const packed = readFileSync(join(tarball, 'node_modules/conclave/package.json'), 'utf8');
  const names = Object.keys(JSON.parse(packed).scripts);
  t.same(
    names.filter((it) => /^(pre|post)?install$/.test(it)),
    [],
  );
});

test('the package has every file that its documents link to', async (t) => {
  const installed = join(tarball, 'node_modules/conclave');
  const paths = readdirSync(installed, { recursive: true }) as string[];
  const targets = paths
    .filter((path) => path.endsWith('.md') && !path.includes('node_modules'))
    .flatMap((path) => {
      const text = readFileSync(join(installed, path), 'utf8');
      const links = text.match(/(?<=\]\(|^\[.+\]: )[\w./-]+(?=[#)\n])/gm) ?? [];
      return links.map((link) => join(path, '..', link));
    });
  t.ok(targets.includes(join('machines/raft/append.ts')));
  t.same(
    targets.filter((it) => !existsSync(join(installed, it))),
    [],
  );
});

test('the package has every module that its modules import', async (t) => {
  const dist = join(tarball, 'node_modules/conclave/dist');
  const paths = readdirSync(dist, { recursive: true }) as string[];
  const targets = paths
    .filter((path) => path.endsWith('.js'))
    .flatMap((path) => {
      const { importedFiles } = ts.preProcessFile(readFileSync(join(dist, path), 'utf8'));
      const relative = importedFiles.filter((it) => it.fileName.startsWith('.'));
      return relative.map((it) => join(dist, path, '..', it.fileName));
    });
  t.ok(targets.some((it) => it.includes('/viz/')));
  t.same(
    targets.filter((it) => !existsSync(it)),
    [],
  );
});

test('every subpath of the package has types', async (t) => {
  const lines = subpaths.map((path, i) => `import * as part${i} from 'conclave${path.slice(1)}';`);
  const used = subpaths.map((_, i) => `part${i}`);
  const source = `${lines.join('\n')}
import type { Emit, MapFunction, MapReduceReport } from 'conclave/mapreduce';
import { ActorSystem, ConclaveError, type ErrorCode } from 'conclave';
import { DEFAULT_OPTIONS, type RaftOptions } from 'conclave/raft';
import type { RetryOptions } from 'conclave/durable';
import type { Transaction } from 'conclave/kv';
// A program can read these fields, although their options accept several types.
export const keys = ({ checks = [] }: Transaction): string[] => checks.map((it) => it.key);
export const delay = ({ backoff }: RetryOptions): number => backoff?.initialMs ?? 0;
export const tuned = (mine: RaftOptions): typeof DEFAULT_OPTIONS => mine;
const code: ErrorCode = new ConclaveError('INPUT', 'none').code;
// @ts-expect-error the types are not any
const wrong: number = code;
export const map = (_: string, text: string, emit: Emit) => emit(text, '1');
export const brief: MapFunction = (_, text, emit) => emit(text, 1);
export const slow: MapFunction = async (_, text, emit) => emit(text, 1);
export const words = (report: MapReduceReport): number => report.reduce.pairsOut;
export const system = await ActorSystem.start({ network: { seed: 1 } });
console.log(Object.keys({ ${used.join(', ')} }).length, code, wrong);
`;
  writeFileSync(join(tarball, 'use.mts'), source);
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    module: 'nodenext',
    target: 'es2025',
    skipLibCheck: false,
    types: ['node'],
    typeRoots: [join(ROOT, 'node_modules/@types')],
  };
  const config = { compilerOptions, files: ['use.mts'] };
  writeFileSync(join(tarball, 'tsconfig.json'), JSON.stringify(config));
  const flags = ['--listFiles', '--pretty', 'false'];
  const { stdout } = spawnSync(process.execPath, [TSC, ...flags], { cwd: tarball });
  const printed = `${stdout}`.split('\n');
  const ours = printed.filter((it) => /node_modules\/conclave\/.*\.d\.ts$/.test(it));
  t.ok(ours.length > subpaths.length, 'the declarations have been found');
  // The type errors in the declarations of dependencies are not ours.
  const foreign = /node_modules\/(?!conclave\/).*error TS2/;
  t.same(
    printed.filter((it) => it.includes('error TS') && !foreign.test(it)),
    [],
  );
});

test('the main entry point loads the simulator only when it is called', async (t) => {
  rmSync(join(tarball, 'node_modules/conclave/dist/src/tools/sim'), { recursive: true });
  const program =
    "const { startStore } = await import('conclave'); await (await startStore({ memory: true })).close();";
  await t.resolves(run(tarball, process.execPath, '--input-type=module', '-e', program));
});
