/** Runs `conclave viz FILE` and `charts --watch`: serves the player, and rebuilds it on save. */
import { randomBytes } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { untilAborted } from '../../../runtime/support/aborted.js';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import type { Content } from '../../live/page-server.js';
import { type BuildStatus, STATUS_PATH } from '../../viz/model/build-status.js';
import { chartsNamed, isPath, reportingDelay, requireFile } from '../chart-sources.js';
import type { ExitCode } from '../command.js';
import type { ChartsInvocation } from '../commands/charts.js';
import { servePage } from '../serve-page.js';
import { FileChanges } from './file-changes.js';
import { fileListPage, machineFilesIn } from './machine-files.js';
import { playerPage } from './player-page.js';
import { watchSources } from './watch-sources.js';

type Invocation = Pick<ChartsInvocation, 'operands' | 'output' | 'signal'> & {
  readonly values: Pick<ChartsInvocation['values'], 'port' | 'open'>;
};

const HTML = 'text/html; charset=utf-8';

export async function runWatch(invocation: ChartsInvocation): Promise<ExitCode> {
  const { operands, given } = invocation;
  const other = ['list', 'format', 'view', 'out'].find((name) => given.has(name));
  if (other !== undefined) {
    throw usage(`--watch serves a page with all views and writes no files; remove --${other}`);
  }
  if (!operands.some(isPath))
    throw usage('--watch needs a file: conclave charts ./order.ts --watch');
  // No save can fix an unknown name.
  const builtIn = operands.filter((it) => !isPath(it));
  await chartsNamed(builtIn, invocation);
  return await servePlayer(invocation);
}

export async function servePlayer(invocation: Invocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  // The random path keeps other users of this machine from reading the code.
  const path = `${randomBytes(16).toString('hex')}/`;
  const contents = new Pages();
  const empty = { type: HTML, body: await playerPage([], output, '0') };
  const watches: Promise<void>[] = [];
  const play = (chosen: readonly string[], address: string): void => {
    contents.set(address, empty);
    watches.push(watch({ ...invocation, operands: chosen }, contents, address));
  };
  const files = operands.filter(isPath);
  const hasFolder = files.some(isFolder);
  for (const file of files) if (!isFolder(file)) requireFile(file);
  if (hasFolder) {
    const found = operands.flatMap((it) => (isPath(it) && isFolder(it) ? machineFilesIn(it) : it));
    output.note(['Choose a file in the browser. Only that file runs.', ...found].join('\n  '));
    contents.set(`/${path}`, { type: HTML, body: await fileListPage(found) });
    for (const [at, file] of found.entries()) {
      contents.onFirstRequest.set(`/${path}${at}/`, (address) => play([file], address));
    }
  }
  const server = await servePage({ port: values.port, open: values.open, contents, path }, output);
  if (!hasFolder) play(operands, `/${path}`);
  await untilAborted(signal);
  await Promise.all(watches);
  await server.close();
  return 0;
}

export function isFolder(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}

/** The server's responses, of which some are created when a browser first asks for them. */
class Pages extends Map<string, Content> {
  readonly onFirstRequest = new Map<string, (address: string) => void>();

  override get(address: string): Content | undefined {
    if (!this.has(address)) this.onFirstRequest.get(address)?.(address);
    return super.get(address);
  }
}

/** Publishes the player at this address, and again after each save. */
async function watch(invocation: Invocation, contents: Pages, address: string): Promise<void> {
  const { operands, output, signal } = invocation;
  let version = 0;
  const publishStatus = (error?: BuildStatus['error']): void => {
    const body = JSON.stringify({ version: String(version), error });
    contents.set(address + STATUS_PATH.slice(1), { type: 'application/json', body });
  };
  const reportDelay = (title: string): void => {
    publishStatus({ title, text: '', isPending: true });
    output.note(title);
  };
  const redraw = async (changes: FileChanges, outdated: AbortSignal): Promise<void> => {
    try {
      for (const file of operands.filter(isPath)) await watchSources(file, changes, outdated);
      const charts = await chartsNamed(operands, { output, signal: outdated });
      const body = await playerPage(charts, output, String(version + 1));
      contents.set(address, { type: HTML, body });
      version++;
      publishStatus();
      output.note(`Drew ${charts.map(({ name }) => name).join(', ')}.`);
    } catch (error) {
      if (outdated.aborted) return;
      const text = messageOf(error);
      const advice = /\bXState (?!5)\d/.test(text)
        ? 'The player needs XState 5.'
        : 'Fix it and save.';
      publishStatus({ title: `The file does not load. ${advice}`, text });
      output.warn(text);
    }
  };
  publishStatus();
  while (!signal.aborted) {
    const changes = new FileChanges();
    const outdated = new AbortController();
    const drawn = reportingDelay(operands, reportDelay, redraw(changes, outdated.signal));
    await changes.next(signal);
    outdated.abort();
    await drawn;
  }
}
