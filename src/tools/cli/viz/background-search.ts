/**
 * Runs the seeds of `conclave sim` for the playground. A separate process gives the same result as
 * that command, with the module's real imports, and the next save can end it at any point. The
 * exhaustive search is left out, because it would add seconds to each save.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { onAbort } from '../../../runtime/support/aborted.js';
import { plural } from '../../../runtime/support/counts.js';
import { messageOf } from '../../../runtime/support/errors.js';
import type { SystemSearch } from '../../viz/model/build-status.js';
import type { Output } from '../output.js';
import { DRAFT_ADVICE } from '../sim-requests.js';
import { IDLE_ADVICE, NOTHING_TESTED, type SearchSummary } from '../sim-system.js';

const MAIN = fileURLToPath(new URL('../../../cli/main.js', import.meta.url));

/** The fields of `sim --json` that the playground shows. */
interface SimReport extends Partial<SearchSummary> {
  readonly error?: { readonly message: string };
  readonly lastSeed: number;
  readonly failures?: readonly { readonly detail: string }[];
  /** The page that `shrunk.link` names. */
  readonly recording?: Buffer;
  readonly shrunk?: {
    readonly seed: number;
    readonly keep?: string;
    readonly variant?: number;
    readonly detail: string;
    readonly story: readonly string[];
    readonly sentences: readonly string[];
    readonly link: string;
    readonly replay: string;
  };
}

export class BackgroundSearch {
  readonly #file: string;
  readonly #output: Output;
  #stopping = new AbortController();
  #ended: Promise<void> | undefined;

  constructor(file: string, output: Output) {
    this.#file = file;
    this.#output = output;
  }

  /** `publish` is not called after `stop`. */
  start(publish: (result: SystemSearch, recording?: Buffer) => void): void {
    this.#stopping = new AbortController();
    const { signal } = this.#stopping;
    this.#ended = runSim(this.#file, signal)
      .catch((error): SimReport => ({ error: { message: messageOf(error) }, lastSeed: 0 }))
      .then((report) => {
        if (signal.aborted) return;
        const result = resultOf(report);
        publish(result, report.recording);
        this.#output.note(`${result.type === 'failed' ? 'Found a failure: ' : ''}${result.text}`);
      });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#ended;
  }
}

async function runSim(file: string, signal: AbortSignal): Promise<SimReport> {
  // Otherwise each failing save would leave the page of its failure behind.
  const folder = await mkdtemp(join(tmpdir(), 'conclave-playground-'));
  try {
    signal.throwIfAborted();
    const child = spawn(process.execPath, [MAIN, 'sim', '--json', '--no-exhaustive', '--', file], {
      env: { ...process.env, TMPDIR: folder, TEMP: folder },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    onAbort(signal, () => child.kill());
    const [json] = await Promise.all([text(child.stdout), once(child, 'close')]);
    if (json === '') throw new Error(`run 'conclave sim ${file}' to see why`);
    const report: SimReport = JSON.parse(json);
    return report.shrunk
      ? { ...report, recording: await readFile(new URL(report.shrunk.link)) }
      : report;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function resultOf(report: SimReport): SystemSearch {
  const { error, lastSeed, failures, unmet = [], warnings = [], unreached = [], shrunk } = report;
  if (shrunk !== undefined) {
    const { seed, keep, variant, detail, story, sentences, replay } = shrunk;
    return {
      type: 'failed',
      text: detail,
      story: [...story, '', `Replay: ${replay}`],
      sentences: [...sentences, `Replay: ${replay}`],
      run: { seed, keep, variant },
    };
  }
  // A failure that does not replay has no story.
  const problem = error?.message ?? failures?.[0]?.detail;
  if (problem !== undefined) return { type: 'stopped', text: `The search has stopped: ${problem}` };
  const list = (heading: string, items: readonly string[] = []): string =>
    items.length === 0 ? '' : `${heading}: ${items.join('; ')}`.replace(/(?<!\?)$/, '.');
  const draft = report.requestsDraft?.replace(/\n */g, ' ');
  const sentences = [
    list('The search has failed', unmet),
    report.isIdle ? NOTHING_TESTED : `No violation in ${lastSeed.toLocaleString('en-US')} runs.`,
    ...(report.assumption ?? []),
    unreached.length > 0 &&
      `Never reached: ${plural(unreached.length, 'state')}, dotted in the charts.`,
    list('Events handled but never sent', report.unsent),
    draft ? `${DRAFT_ADVICE} ${draft}` : report.isIdle && IDLE_ADVICE,
    list('Warning', warnings),
    list('Events never taken', report.untaken),
    list('Stubs never called', report.uncalledStubs),
    report.cutShort,
    report.caveat,
  ];
  const type = unmet.length === 0 && !report.isIdle ? 'passed' : 'stopped';
  return { type, text: sentences.filter(Boolean).join(' '), unreached };
}
