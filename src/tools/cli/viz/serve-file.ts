/**
 * Runs `conclave playground FILE`: serves the visualizer with a user's Raft or system, and reloads
 * it on save.
 */
import { randomBytes } from 'node:crypto';
import { basename, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inspectModule } from '../../../runtime/loader/inspect.js';
import { sourcesOf, sourceText } from '../../../runtime/loader/sources.js';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import { RAFT_TESTS } from '../../labs/catalog.js';
import { OWN_RAFT } from '../../labs/own/own-bed.js';
import type { Content } from '../../live/page-server.js';
import {
  type BuildStatus,
  FAILURE_PAGE,
  type OwnCodeData,
  STATUS_PATH,
  VARIABLES_FILE,
  type Variables,
} from '../../viz/model/build-status.js';
import { SYSTEM } from '../../viz/model/scenarios.js';
import type { Bundle } from '../../viz/play/bundle.js';
import type { ExitCode } from '../command.js';
import type { PlaygroundInvocation } from '../commands/playground.js';
import { compileRaft, requireRaftFile } from '../lab/compile-raft.js';
import { buildGoRaft } from '../lab/go/build-raft.js';
import { folderOf, goFilesIn, isGoPath, requireGoPath } from '../lab/go/course-folder.js';
import { LabPool } from '../lab/lab-pool.js';
import { pageWithCode } from '../lab/raft-page.js';
import { bundleModule } from '../player/bundle-module.js';
import { FileChanges } from '../player/file-changes.js';
import { servePage } from '../serve-page.js';
import { BackgroundSearch } from './background-search.js';

const HTML = 'text/html; charset=utf-8';
const JSON_TYPE = 'application/json';
const SYSTEM_IMPORT = /^(?!\s*(\/[/*]|\*)).*(from|require\(|import\()\s*['"]conclave\/system['"]/m;

export async function serveFile(
  file: string,
  { values, output, signal }: PlaygroundInvocation,
): Promise<ExitCode> {
  const { scenario, seed, port, open } = values;
  if (scenario !== undefined)
    throw usage(
      "--scenario cannot be combined with a file; click the run's title to choose a test",
    );
  const isGo = isGoPath(file);
  if (isGo) requireGoPath(file);
  else requireRaftFile(file);
  // The random path keeps other users of this machine from reading the code.
  const token = randomBytes(16).toString('hex');
  const contents = new Map<string, Content>();
  let code: Compiled | undefined;
  const search = new BackgroundSearch(file, output);
  let builds = 0;
  const build = async (): Promise<FileChanges> => {
    await search.stop();
    const changes = isGo ? new FileChanges() : changesOf(file);
    let error: BuildStatus['error'];
    try {
      code = await compile(file, code, changes, signal);
      output.note(builds++ === 0 ? `Watching ${file}.` : `Reloaded ${file}.`);
    } catch (cause) {
      if (signal.aborted) return changes;
      const rest =
        code === undefined ? 'Fix it and save.' : 'The page still runs the previous code.';
      error = {
        title: `Your ${isGo ? 'Raft' : 'file'} does not load. ${rest}`,
        text: messageOf(cause),
      };
      output.warn(error.text);
    }
    const version = String(builds);
    const { variables = {}, ...embedded } = code ?? {};
    const body = pageWithCode({ name: basename(resolve(file)), ...embedded, version });
    contents.set(`/${token}/${VARIABLES_FILE}`, {
      type: JSON_TYPE,
      body: JSON.stringify(variables),
    });
    contents.set(`/${token}/`, { type: HTML, body });
    const publish = (result?: BuildStatus['search'], recording?: Buffer): void => {
      if (recording) contents.set(`/${token}/${FAILURE_PAGE}`, { type: HTML, body: recording });
      const body = JSON.stringify({ version, error, search: result });
      contents.set(`/${token}${STATUS_PATH}`, { type: JSON_TYPE, body });
    };
    publish(code?.system && error && { type: 'stopped', text: 'The search waits for the fix.' });
    if (code?.system && error === undefined) search.start(publish);
    return changes;
  };
  if (isGo)
    output.note(`Building ${file}. The page will contain your solution, so do not publish it.`);
  let changes = await build();
  const free = !isGo && importsSystem(file) ? SYSTEM.calm : OWN_RAFT;
  const path = `${token}/${seed === undefined ? '' : `#scenario=${free}&seed=${seed}`}`;
  try {
    const server = await servePage({ port, open, contents, path }, output);
    for (await changes.next(signal); !signal.aborted; await changes.next(signal))
      changes = await build();
    await server.close();
  } finally {
    await search.stop();
  }
  return 0;
}

type Compiled = Pick<OwnCodeData, 'code' | 'system'> & { readonly variables?: Variables };

async function compile(
  file: string,
  previous: Compiled | undefined,
  changes: FileChanges,
  signal: AbortSignal,
) {
  if (isGoPath(file)) return { code: await buildForPage(file, changes, signal) };
  if (sourceText(resolve(file)).trim() === '') throw usage(`${file} is empty`);
  // A system that has lost its import is a draft of that system, and not a Raft.
  if (!previous?.system && !importsSystem(file)) return { code: await compileRaft(file) };
  // A real load reports a mistake with its line, and survives an endless loop.
  const read = await inspectModule<Variables>(pathToFileURL(file).href, {
    inspector: new URL('./system-inspector.js', import.meta.url),
    prefix: `cannot load ${file}`,
    code: () => 'INPUT',
    signal,
  });
  const system = await bundleModule(file, { hasStandIns: true, skipsWatch: true, signal });
  return { system, variables: namedIn(system, read) };
}

/**
 * Keeps the variables that the project's own files name. Node.js and packages read others, and
 * `{ ...process.env }` reads all of them.
 */
function namedIn(bundle: Bundle, read: Variables): Variables {
  const words = new Set(bundle.flatMap(({ isOwn, code }) => (isOwn && code.match(/\w+/g)) || []));
  // Shells set this variable, and code uses the same name for an unused parameter.
  words.delete('_');
  return Object.fromEntries(Object.entries(read).filter(([name]) => words.has(name)));
}

/** Reads the text, because a Raft must not run outside its sandbox, and a draft may not load. */
function importsSystem(file: string): boolean {
  return sourcesOf(resolve(file)).some(({ path }) => SYSTEM_IMPORT.test(sourceText(path)));
}

/** A short test runs here first, to learn which environment variables the page needs. */
async function buildForPage(file: string, changes: FileChanges, signal: AbortSignal) {
  const watch = (folder: string): void => {
    const files = goFilesIn(folder);
    for (const path of [...files, join(folder, '../go.mod')]) changes.add(path);
    changes.addCheck(() => goFilesIn(folder).length !== files.length);
  };
  watch(folderOf(file));
  const code = await buildGoRaft(file, signal, watch);
  const pool = new LabPool({ code }, 1, signal);
  const tests = RAFT_TESTS.filter(({ name }) => code.tester.tests.includes(name));
  const test = tests.find(({ part }) => part === 'B') ?? tests[0];
  if (test !== undefined) await pool.call('search', test, [1]).finally(() => pool.destroy());
  return pool.codeForPage();
}

function changesOf(file: string): FileChanges {
  const changes = new FileChanges();
  const sources = sourcesOf(resolve(file), (path) => changes.add(path));
  for (const missing of sources.flatMap((it) => it.unresolved))
    changes.addCheck(() => missing.resolve() !== undefined);
  return changes;
}
