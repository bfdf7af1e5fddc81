/** Runs `conclave charts --watch`: serves the gallery, and redraws it after each save. */
import { randomBytes } from 'node:crypto';
import { dirname, join, resolve } from 'node:path';
import { sourcesOf } from '../../../runtime/loader/sources.js';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import type { Content } from '../../live/page-server.js';
import { chartsNamed, isPath, requireFile } from '../chart-sources.js';
import type { ExitCode } from '../command.js';
import type { ChartsInvocation } from '../commands/charts.js';
import { drawOnThread } from '../draw-thread.js';
import { servePage } from '../serve-page.js';
import { FileChanges } from './file-changes.js';
import { type WatchStatus, watchPage } from './watch-page.js';

const HTML = 'text/html; charset=utf-8';

export async function runWatch(invocation: ChartsInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const files = await watchedFiles(invocation);
  // The random path keeps other users of this machine from reading the charts.
  const path = `${randomBytes(16).toString('hex')}/`;
  const contents = new Map<string, Content>([
    [`/${path}`, { type: HTML, body: await watchPage() }],
  ]);
  let version = 0;
  const publish = (text: string, isError = false): void => {
    const status: WatchStatus = { version, text, isError };
    contents.set(`/${path}status`, { type: 'application/json', body: JSON.stringify(status) });
  };
  const redraw = async (outdated: AbortSignal): Promise<void> => {
    publish('Drawing…');
    try {
      const models = (await chartsNamed(operands, outdated)).map(({ model }) => model);
      const body = await drawOnThread(models, 'gallery', outdated);
      outdated.throwIfAborted();
      contents.set(`/${path}gallery`, { type: HTML, body });
      version++;
      publish(`Watching ${files.join(', ')}`);
      output.note(`Drew ${models.map(({ name }) => name).join(', ')}.`);
    } catch (error) {
      if (outdated.aborted) return;
      publish(messageOf(error), true);
      output.warn(messageOf(error));
    }
  };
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

/** Returns the operands that are files. Throws for the mistakes that no save can fix. */
async function watchedFiles({ operands, given, signal }: ChartsInvocation): Promise<string[]> {
  const other = ['list', 'format', 'view', 'out'].find((name) => given.has(name));
  if (other !== undefined) {
    throw usage(`--watch serves a page with all views and writes no files; remove --${other}`);
  }
  const files = operands.filter(isPath);
  if (files.length === 0) throw usage('--watch needs a file: conclave charts ./order.ts --watch');
  for (const file of files) requireFile(file);
  const builtIn = operands.filter((it) => !isPath(it));
  await chartsNamed(builtIn, signal);
  return files;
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
