/** Prints a shrunk run: its size, its story, its replay command and a link to the visualizer. */

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { plural } from '../../runtime/support/counts.js';
import { PAGE, pageWithTrace } from '../live/page-file.js';
import type { RunSize } from '../sim/shrink.js';
import { fitted, LINE_CHARS } from '../sim/story/diagram.js';
import { toHash } from '../viz/model/run-hash.js';
import type { Output } from './output.js';
import { formatDuration } from './quantities.js';
import type { Explanation, SeedTask } from './run-seed.js';

const WAITING_ADVICE =
  "Requests stop when the faults stop. If the actors only wait for a request, 'eventually' must " +
  'accept that state.';

/** How the user named the scenario. */
export interface Spelling {
  readonly isModule: boolean;
  /** A system chooses its own nodes and duration, and its operations are requests. */
  readonly isSystem?: boolean;
  readonly hasRequests?: boolean;
  /** The value of `--from`. */
  readonly from?: string | undefined;
}

export function replayCommand(task: SeedTask, spelling: Spelling): string {
  const { isModule, isSystem } = spelling;
  const { scenario, seed, nodes, durationMicros, bug, variant, keep, path } = task;
  const words = [
    'conclave sim',
    isModule ? quoted(scenario) : `--scenario ${scenario}`,
    ...(spelling.from === undefined ? [] : [`--from ${quoted(spelling.from)}`]),
    path === undefined ? `--seed ${seed}` : `--path ${path}`,
  ];
  if (nodes !== undefined && !isSystem) words.push(`--nodes ${nodes}`);
  if (!isSystem) words.push(`--duration ${durationMicros / 1_000_000}`);
  if (bug !== undefined) words.push(`--bug ${bug}`);
  if (variant) words.push(`--variant ${variant}`);
  if (keep !== undefined) words.push(`--keep ${keep}`);
  return words.join(' ');
}

export function quoted(path: string): string {
  return /^[\w./\\:@+-]+$/.test(path) ? path : `"${path.replace(/["$`]/g, '\\$&')}"`;
}

export function sizeText({ faults, operations, nodes }: RunSize): string {
  const steps = `${plural(faults, 'fault')}, ${plural(operations, 'operation')}`;
  return `${steps} and ${plural(nodes, 'node')}`;
}

/** Returns the formatter for a system's runs. It counts requests if the original run has any. */
function systemSizeText(original: RunSize): (size: RunSize) => string {
  return ({ faults, operations }) => {
    const requests = original.operations > 0 ? ` and ${plural(operations, 'request')}` : '';
    return plural(faults, 'fault') + requests;
  };
}

export function storyWidth(output: Output): number {
  return Math.min(LINE_CHARS, output.columns);
}

/** Returns the same information for `--json`. */
export function printStory(explanation: Explanation, spelling: Spelling, output: Output): object {
  const { shrunk, story, threadMs } = explanation;
  if (shrunk !== undefined) {
    const effort = `${plural(shrunk.runs, 'run')}, ${formatDuration(threadMs)}`;
    const text = spelling.isSystem ? systemSizeText(shrunk.from) : sizeText;
    const summary = `Shrunk from ${text(shrunk.from)} to ${text(shrunk.to)} (${effort}).`;
    output.print(fitted(summary, 0, storyWidth(output)).join('\n'));
  }
  const report = storyReport(explanation, spelling, output);
  output.print(`\n${story.lines.join('\n')}\n`);
  if (spelling.hasRequests && story.violation.invariant === 'eventually') {
    output.print(fitted(WAITING_ADVICE, 0, storyWidth(output)).join('\n'));
  }
  output.print(`Replay: ${output.pasteable(report.replay)}`);
  output.print(`Visualizer: ${report.link}`);
  return report;
}

/** Describes an explained run for `--json`. It also writes the run's page. */
export function storyReport(
  explanation: Explanation,
  spelling: Spelling,
  output: Output,
): Readonly<Record<string, unknown>> & { readonly replay: string; readonly link: string } {
  const { task, shrunk, story } = explanation;
  const { seed, variant, keep, path } = task;
  return {
    ...shrunk?.to,
    from: shrunk?.from,
    ...story.violation,
    story: story.lines,
    sentences: story.sentences,
    ...(path === undefined ? { seed, variant, keep } : { seed: null, path }),
    replay: replayCommand(task, spelling),
    link: linkTo(explanation, output),
  };
}

function linkTo({ task, story, recording }: Explanation, output: Output): string {
  if (recording === undefined) {
    const { step, atMicros: at } = story.violation;
    const driven = { actions: [], end: { step, at } };
    return `${PAGE}#${toHash({ setup: task, driven })}&show=violation`;
  }
  const file = join(mkdtempSync(join(tmpdir(), 'conclave-sim-')), 'failure.html');
  output.writeFile('visualizer', file, pageWithTrace(recording));
  return pathToFileURL(file).href;
}
