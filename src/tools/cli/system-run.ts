/** Runs `conclave run`: starts a user's system with the live visualizer, and prints its steps. */

import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inspectModule } from '../../runtime/loader/inspect.js';
import { hasDisplay } from '../../runtime/platform/system.js';
import { removeTree } from '../../runtime/storage/files/held-files.js';
import { untilAborted } from '../../runtime/support/aborted.js';
import { plural } from '../../runtime/support/counts.js';
import { hasCode, usage } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { startSystem } from '../../services/system/index.js';
import type { RunningSystem } from '../../services/system/options.js';
import { DEFAULT_HTTP_PORT, LivePage } from '../live/live-page.js';
import { livesOf } from '../live/visualize.js';
import type { ExitCode } from './command.js';
import type { RunInvocation } from './commands/run.js';
import { atFirstFree, portsFrom } from './demo/ports.js';
import { openBrowser } from './serve-page.js';
import { SystemLog } from './system-log.js';
import type { ModuleFacts } from './system-module.js';
import { answerRequest } from './system-requests.js';

/** A signal is the normal way to stop the command, even before the actors have started. */
export function runSystem(invocation: RunInvocation): Promise<ExitCode> {
  return loadAndRun(invocation).catch((error: unknown) => {
    if (invocation.signal.aborted && hasCode(error, 'INTERRUPTED')) return 0;
    throw error;
  });
}

async function loadAndRun(invocation: RunInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const [file = ''] = operands;
  output.isJsonLines = true;
  if (!existsSync(file)) throw usage(`there is no file '${file}'; check the path`);
  if (values.data === '') throw usage('--data is empty; name a directory, or leave it out');
  if (!values.http && (values.open || values.httpPort !== undefined)) {
    throw usage('--no-http cannot be combined with --open or --http-port; remove one of them');
  }
  const names = await inspectModule<ModuleFacts>(pathToFileURL(file).href, {
    inspector: new URL('./system-module.js', import.meta.url),
    prefix: `cannot run '${file}'`,
    code: () => 'APP',
    signal,
  });
  const dataDir = values.data ?? mkdtempSync(join(tmpdir(), 'conclave-run-'));
  const removeData = (): void => {
    if (values.data === undefined) removeTree(dataDir);
  };
  // An uncaught exception ends the process without running the `finally` below.
  process.once('exit', removeData);
  let page: LivePage | undefined;
  try {
    if (values.http) page = await listen(invocation);
    return await runActors({ file, dataDir, page, names }, invocation);
  } finally {
    await page?.close();
    process.off('exit', removeData);
    removeData();
  }
}

async function listen({ values, output }: RunInvocation): Promise<LivePage> {
  const onFailure = ({ message }: Error): void =>
    output.warn(`the visualizer restarts: ${message}`);
  const page = await atFirstFree(portsFrom(values.httpPort, DEFAULT_HTTP_PORT), (port) => {
    return LivePage.listen({ port, allowFaults: true, hasHistory: true, onFailure });
  });
  output.report({ type: 'visualizer', address: page.address });
  output.print(`Visualizer: ${page.address}`);
  return page;
}

interface Launch {
  readonly file: string;
  readonly dataDir: string;
  readonly page: LivePage | undefined;
  readonly names: ModuleFacts;
}

async function runActors(
  { file, dataDir, page, names }: Launch,
  { values, output, signal }: RunInvocation,
): Promise<ExitCode> {
  const isWatched = page !== undefined && (output.isTerminal || values.open === true);
  const { keep = isWatched, open = isWatched && hasDisplay(), durationSeconds } = values;
  const ended = new AbortController();
  const log = new SystemLog(file, names, output, {
    onEnd: (reason) => {
      output.note(keep ? `${reason} Press Ctrl-C to stop.` : reason);
      if (!keep) ended.abort();
    },
    onException: (actor, text) => page?.reportException(actor, text),
  });
  const { actors, families } = names;
  const counts = [
    actors.length > 0 && plural(actors.length, 'actor'),
    families.length > 0 && plural(families.length, 'family', 'families'),
  ];
  output.note(`Starting ${counts.filter(Boolean).join(' and ')}. Press Ctrl-C to stop.`);
  const systemActors = [...actors, ...families];
  // The module also loads in this thread, and its output must stay out of the JSON lines.
  const redirectsOutput = output.settings.json;
  if (redirectsOutput) globalThis.console = new console.Console(process.stderr);
  let running: RunningSystem | undefined;
  running = await startSystem({
    module: pathToFileURL(file),
    dataDir,
    isDataTemporary: values.data === undefined,
    redirectsOutput,
    signal,
    // Every exception counts, so that the command ends if an actor keeps failing.
    supervision: {},
    shareThreads: values.shareThreads,
    ...(values.threads !== undefined && { threads: values.threads }),
    onEvent: (event) => {
      // The signal kills the threads that are still starting, which is not a fault.
      const isCancelled =
        signal.aborted && event.type === 'exited' && event.death.cause === 'killed';
      if (!isCancelled) log.event(event);
    },
    onSnapshot: (actor, snapshot) => log.snapshot(actor, snapshot),
    onSummary: (name, summary) => log.summary(name, summary),
    onEmit: (actor, event) => log.emitted(actor, event),
    beforeStart: (system) =>
      page?.show({
        title: basename(file),
        system,
        lives: livesOf(system),
        systemActors,
        askSystem: (request) => answerRequest(running, names, request),
      }),
  });
  if (open && page !== undefined) openBrowser(page.address);
  const timer =
    durationSeconds === undefined
      ? undefined
      : setTimeout(() => ended.abort(), durationSeconds * 1000);
  await Promise.race([signal, ended.signal].map(untilAborted));
  clearTimeout(timer);
  await page?.close();
  await running.close();
  log.close();
  return log.hasFailed ? 1 : 0;
}
