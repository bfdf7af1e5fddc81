/** Serves the visualiser until it is stopped: which run, where, and a browser to look at it. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { ConclaveError, messageOf } from '../../errors.js';
import { readPage } from '../../live/page-file.js';
import { type Content, PageServer } from '../../live/page-server.js';
import { findScenario, LABS, usualNodes } from '../../sim/index.js';
import { browserCommand, hasDisplay } from '../../system.js';
import { readTrace } from '../../trace/trace-file.js';
import type { ExitCode } from '../command.js';
import type { VizInvocation } from '../commands/viz.js';
import { readInputText } from '../input-text.js';

export async function runViz({ values, output, signal }: VizInvocation): Promise<ExitCode> {
  const { replay, port, live } = values;
  if (values.export !== undefined) return exportPage(values.export, { values, output, signal });
  if (live !== undefined) return openLive(live, { values, output, signal });
  const trace = replay === undefined ? undefined : readChecked(replay);
  const chosen = hashOf(values);
  const contents = new Map<string, Content>([['/', readPage()]]);
  // Behind `#` in the page's address, which no request carries.
  const token = randomBytes(16).toString('hex');
  if (trace !== undefined) {
    contents.set(`/trace-${token}.jsonl`, { type: 'application/jsonl', body: trace });
  }
  const server = await PageServer.listen({ port, contents }).catch((cause: unknown) => {
    const message = `port ${port} cannot be used: ${messageOf(cause)}`;
    throw new ConclaveError('LISTEN', `${message}; choose another one with --port`, { cause });
  });
  const hash = trace === undefined ? chosen : `#trace=${token}`;
  const address = `${server.address}${hash}`;
  output.report({ address });
  output.print(address);
  output.note('Ctrl-C stops it.');
  if (values.open ?? hasDisplay()) openBrowser(address);
  await stopped(signal);
  await server.close();
  return 0;
}

type Asked = Pick<VizInvocation, 'values' | 'output' | 'signal'>;

/** The file is the page; what run it shows stands in its address. */
function exportPage(file: string, { values, output }: Asked): ExitCode {
  if (values.live !== undefined || values.replay !== undefined) {
    const message = '--export writes the page alone: leave --live and --replay out';
    throw new ConclaveError('USAGE', message);
  }
  const hash = hashOf(values);
  const { body } = readPage();
  try {
    writeFileSync(file, body);
  } catch (cause) {
    const message = `the page cannot be written: ${messageOf(cause)}; give another file`;
    throw new ConclaveError('OUTPUT', message, { cause });
  }
  const address = `${pathToFileURL(file)}${hash}`;
  output.report({ file, address });
  output.print(address);
  return 0;
}

/** The server hands out its own page: there is only a browser to open. */
async function openLive(address: string, { values, output }: Asked): Promise<ExitCode> {
  const { scenario, seed, replay, open = hasDisplay() } = values;
  if ([scenario, seed, replay].some((it) => it !== undefined)) {
    throw new ConclaveError('USAGE', '--live names a server: leave the other runs out');
  }
  if (!/^http:\/\/(127\.0\.0\.1|localhost):\d+\/#t=[0-9a-f]{32}$/.test(address)) {
    const how = "give all of the http address that 'conclave serve' has printed, in quotes";
    throw new ConclaveError('USAGE', `'${address}' is no address of a live page: ${how}`);
  }
  await fetch(address).catch((cause: unknown) => {
    const message = `no server answers at ${address}: is 'conclave serve' still running?`;
    throw new ConclaveError('UNREACHABLE', message, { cause });
  });
  output.report({ address });
  output.print(address);
  if (open) openBrowser(address);
  return 0;
}

/** What the address says of the run. Throws USAGE on a scenario that is not there. */
function hashOf({ scenario, seed, replay }: VizInvocation['values']): string {
  if (scenario === undefined && seed === undefined) return '';
  if (replay !== undefined) {
    throw new ConclaveError('USAGE', '--replay names a run: leave --scenario and --seed out');
  }
  const { name } = findScenario(scenario ?? 'raft-lab');
  const parts = new URLSearchParams({ scenario: name, seed: String(seed ?? 7) });
  // What is there to be watched is as large as suits the page, and calm.
  if (LABS.some((lab) => lab.name === name)) return `#${parts}`;
  parts.set('faults', 'on');
  // As many as the simulator's own command takes.
  const nodes = usualNodes(name, seed ?? 7);
  if (nodes !== undefined) parts.set('nodes', String(nodes));
  return `#${parts}`;
}

/** A file that the page would refuse is refused here, with the line that is wrong. */
function readChecked(file: string): string {
  const text = readInputText('trace', file);
  try {
    readTrace(text.split('\n'));
    return text;
  } catch (cause) {
    const message = `${file}: ${messageOf(cause)}; give a file that 'conclave sim --trace' wrote`;
    throw new ConclaveError('INPUT', message, { cause });
  }
}

/** The address is printed too: that nothing opens is no failure. */
function openBrowser(address: string): void {
  const [command, ...words] = browserCommand(address);
  const child = spawn(command, words, { stdio: 'ignore', detached: true });
  child.on('error', () => {});
  child.unref();
}

function stopped(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
