/** Runs `conclave viz FILE` and `charts --watch`: serves the player, and rebuilds it on save. */
import { randomBytes } from 'node:crypto';
import { dirname, join, resolve } from 'node:path';
import { sourcesOf } from '../../../runtime/loader/sources.js';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import type { Content } from '../../live/page-server.js';
import { type BuildStatus, STATUS_PATH } from '../../viz/model/build-status.js';
import { chartsNamed, isPath, type NamedChart, requireFile } from '../chart-sources.js';
import type { ExitCode } from '../command.js';
import type { ChartsInvocation } from '../commands/charts.js';
import { servePage } from '../serve-page.js';
import { FileChanges } from './file-changes.js';
import { playerPage } from './player-page.js';

type Invocation = Pick<ChartsInvocation, 'operands' | 'output' | 'signal'> & {
  readonly values: Pick<ChartsInvocation['values'], 'port' | 'open'>;
};

export async function runWatch(invocation: ChartsInvocation): Promise<ExitCode> {
  const { operands, given, signal } = invocation;
  const other = ['list', 'format', 'view', 'out'].find((name) => given.has(name));
  if (other !== undefined) {
    throw usage(`--watch serves a page with all views and writes no files; remove --${other}`);
  }
  if (!operands.some(isPath))
    throw usage('--watch needs a file: conclave charts ./order.ts --watch');
  // No save can fix an unknown name.
  const builtIn = operands.filter((it) => !isPath(it));
  await chartsNamed(builtIn, signal);
  return await servePlayer(invocation);
}

export async function servePlayer(invocation: Invocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const files = operands.filter(isPath);
  for (const file of files) requireFile(file);
  // The random path keeps other users of this machine from reading the code.
  const token = randomBytes(16).toString('hex');
  const path = `${token}/`;
  const contents = new Map<string, Content>();
  let version = 0;
  const publishStatus = (error?: BuildStatus['error']): void => {
    const body = JSON.stringify({ version: String(version), error });
    contents.set(`/${token}${STATUS_PATH}`, { type: 'application/json', body });
  };
  const publishPage = async (charts: readonly NamedChart[]): Promise<void> => {
    const body = await playerPage(charts, output, String(version + 1));
    contents.set(`/${path}`, { type: 'text/html; charset=utf-8', body });
    version++;
    publishStatus();
  };
  const redraw = async (outdated: AbortSignal): Promise<void> => {
    try {
      const charts = await chartsNamed(operands, outdated);
      await publishPage(charts);
      output.note(`Drew ${charts.map(({ name }) => name).join(', ')}.`);
    } catch (error) {
      if (outdated.aborted) return;
      publishStatus({ title: 'The file does not load. Fix it and save.', text: messageOf(error) });
      output.warn(messageOf(error));
    }
  };
  await publishPage([]);
  const server = await servePage({ port: values.port, open: values.open, contents, path }, output);
  while (!signal.aborted) {
    const changes = changesOf(files);
    const outdated = new AbortController();
    const drawn = redraw(outdated.signal);
    await changes.next(signal);
    outdated.abort();
    await drawn;
  }
  await server.close();
  return 0;
}

/** Watches the files, their imports, and the configuration that affects how imports resolve. */
function changesOf(files: readonly string[]): FileChanges {
  const changes = new FileChanges();
  for (const file of files) {
    for (let path = resolve(file); path !== dirname(path); path = dirname(path)) {
      for (const name of ['tsconfig.json', 'package.json']) changes.add(join(dirname(path), name));
    }
    const sources = sourcesOf(resolve(file), (path) => changes.add(path));
    for (const missing of sources.flatMap((it) => it.unresolved)) {
      changes.addCheck(() => missing.resolve() !== undefined);
    }
  }
  return changes;
}
