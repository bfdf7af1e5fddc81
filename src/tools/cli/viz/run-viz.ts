/** Runs `conclave viz`: serves the visualizer and opens a browser, or exports it to a file. */

import { randomBytes } from 'node:crypto';
import { pathToFileURL } from 'node:url';
import { hasDisplay } from '../../../runtime/platform/system.js';
import { untilAborted } from '../../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import { scenarioNamed } from '../../labs/catalog.js';
import { readPage } from '../../live/page-file.js';
import type { Content } from '../../live/page-server.js';
import { LABS, usualNodes } from '../../sim-api/index.js';
import type { ExitCode } from '../command.js';
import type { VizInvocation } from '../commands/viz.js';
import { readTraceFile } from '../replay-run.js';
import { openBrowser, servePage } from '../serve-page.js';

export async function runViz(invocation: VizInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  if (operands.length > 0) return await playFiles(invocation);
  const { replay, port, live } = values;
  if (values.export !== undefined) return exportPage(values.export, { values, output, signal });
  if (live !== undefined) return openLive(live, { values, output, signal });
  // Validate the trace, so that a bad line is reported here and not in the browser.
  const trace = replay === undefined ? undefined : readTraceFile(replay).text;
  const chosen = hashOf(values);
  const contents = new Map<string, Content>([['/', readPage()]]);
  // The token goes in the URL fragment, so only a user who has the URL can fetch the trace.
  const token = randomBytes(16).toString('hex');
  if (trace !== undefined) {
    contents.set(`/trace-${token}.jsonl`, { type: 'application/jsonl', body: trace });
  }
  const path = trace === undefined ? chosen : `#trace=${token}`;
  const server = await servePage({ port, open: values.open, contents, path }, output);
  await untilAborted(signal);
  await server.close();
  return 0;
}

async function playFiles(invocation: VizInvocation): Promise<ExitCode> {
  const { given } = invocation;
  const { isPath } = await import('../chart-sources.js');
  const { isFolder, servePlayer } = await import('../player/run-watch.js');
  const operands = invocation.operands.map((it) => (!isPath(it) && isFolder(it) ? `${it}/` : it));
  const name = operands.find((it) => !isPath(it));
  if (name !== undefined) {
    throw usage(`'${name}' is not a path; give a file such as ./order.ts, or use --scenario`);
  }
  if (given.has('export')) {
    throw usage(`to save the player, run: conclave charts ${operands.join(' ')} --format html`);
  }
  const other = ['scenario', 'seed', 'live', 'replay'].find((it) => given.has(it));
  if (other !== undefined)
    throw usage(`--${other} cannot be combined with a file; remove one of them`);
  return await servePlayer({ ...invocation, operands });
}

type Asked = Pick<VizInvocation, 'values' | 'output' | 'signal'>;

/** Writes the visualizer to a file. The printed URL's fragment selects the run. */
function exportPage(file: string, { values, output }: Asked): ExitCode {
  if (values.live !== undefined || values.replay !== undefined) {
    const message = '--export cannot be combined with --live or --replay; remove one of them';
    throw usage(message);
  }
  const hash = hashOf(values);
  output.writeFile('visualizer', file, readPage().body);
  const address = `${pathToFileURL(file)}${hash}`;
  output.report({ file, address });
  output.print(address);
  return 0;
}

/**
 * Opens the visualizer of a running server. The server already serves the page, so this function
 * only starts a browser.
 */
async function openLive(address: string, { values, output }: Asked): Promise<ExitCode> {
  const { scenario, seed, replay, open = hasDisplay() } = values;
  if ([scenario, seed, replay].some((it) => it !== undefined)) {
    throw usage('--live cannot be combined with --scenario, --seed or --replay; remove them');
  }
  if (!/^http:\/\/(127\.0\.0\.1|localhost):\d+\/#t=[0-9a-f]{32}$/.test(address)) {
    const how = "pass the whole http address that 'conclave serve' printed, in quotes";
    throw usage(`'${address}' is not a live visualizer address: ${how}`);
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

type RunChoice = Pick<VizInvocation['values'], 'scenario' | 'seed' | 'replay'>;

/** Returns the URL fragment that selects the run. Throws `USAGE` for an unknown scenario. */
export function hashOf({ scenario, seed, replay }: RunChoice): string {
  if (scenario === undefined && seed === undefined) return '';
  if (replay !== undefined) {
    throw usage('--replay cannot be combined with --scenario or --seed; remove them');
  }
  const { name, isScripted } = scenarioNamed(scenario ?? 'raft-lab');
  const parts = new URLSearchParams({ scenario: name, seed: String(seed ?? 7) });
  // These scenarios keep their default size and run without random faults.
  if (isScripted || LABS.some((lab) => lab.name === name)) return `#${parts}`;
  parts.set('faults', 'on');
  // Use the same number of nodes as `conclave sim`, so that the seed gives the same run.
  const nodes = usualNodes(name, seed ?? 7);
  if (nodes !== undefined) parts.set('nodes', String(nodes));
  return `#${parts}`;
}
