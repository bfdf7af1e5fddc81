/**
 * Runs `conclave playground FILE`: serves the visualizer with a user's Raft, and reloads on save.
 */
import { randomBytes } from 'node:crypto';
import { basename, join, resolve } from 'node:path';
import { sourcesOf } from '../../../runtime/loader/sources.js';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import { RAFT_TESTS } from '../../labs/catalog.js';
import { OWN_RAFT } from '../../labs/own/own-bed.js';
import type { UserCode } from '../../labs/user-raft.js';
import type { Content } from '../../live/page-server.js';
import { type BuildStatus, STATUS_PATH } from '../../viz/model/build-status.js';
import type { ExitCode } from '../command.js';
import type { PlaygroundInvocation } from '../commands/playground.js';
import { FileChanges } from '../player/file-changes.js';
import { servePage } from '../serve-page.js';
import { compileRaft, requireRaftFile } from './compile-raft.js';
import { buildGoRaft } from './go/build-raft.js';
import { folderOf, goFilesIn, isGoPath, requireGoPath } from './go/course-folder.js';
import { LabPool } from './lab-pool.js';
import { raftPage } from './raft-page.js';

export async function serveRaft(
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
  let code: UserCode | undefined;
  let builds = 0;
  const build = async (): Promise<FileChanges> => {
    const changes = isGo ? new FileChanges() : changesOf(file);
    let error: BuildStatus['error'];
    try {
      code = await (isGo ? buildForPage(file, changes, signal) : compileRaft(file));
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
    const body = raftPage({ name: basename(resolve(file)), code, version });
    contents.set(`/${token}/`, { type: 'text/html; charset=utf-8', body });
    contents.set(`/${token}${STATUS_PATH}`, {
      type: 'application/json',
      body: JSON.stringify({ version, error }),
    });
    return changes;
  };
  if (isGo)
    output.note(`Building ${file}. The page will contain your solution, so do not publish it.`);
  let changes = await build();
  const path = `${token}/${seed === undefined ? '' : `#scenario=${OWN_RAFT}&seed=${seed}`}`;
  const server = await servePage({ port, open, contents, path }, output);
  for (await changes.next(signal); !signal.aborted; await changes.next(signal))
    changes = await build();
  await server.close();
  return 0;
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
