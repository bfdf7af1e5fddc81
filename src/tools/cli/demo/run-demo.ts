/** Runs the stages of the demo in order and prints the results. */

import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeTree } from '../../../runtime/storage/files/held-files.js';
import { aborted, untilAborted } from '../../../runtime/support/aborted.js';
import { plural } from '../../../runtime/support/counts.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { DEFAULT_PORT, type RedisServer } from '../../../services/redis/server/serve-redis.js';
import { DEFAULT_HTTP_PORT, LivePage } from '../../live/live-page.js';
import { exhibitOf } from '../../live/store-exhibit.js';
import type { ExitCode, Invocation } from '../command.js';
import type { demo } from '../commands/demo.js';
import { hanging } from '../hanging.js';
import type { ValuesOf } from '../options.js';
import type { Output } from '../output.js';
import { nextSteps } from '../overview.js';
import { formatDuration } from '../quantities.js';
import { type Columns, renderTable } from '../table.js';
import { type DemoStore, STORE_TITLE, startStage } from './demo-store.js';
import { indexAgain, indexStage, MAPREDUCE_TITLE } from './mapreduce-stage.js';
import { atFirstFree, portsFrom } from './ports.js';
import { RAFT_TITLE, raftStage } from './raft-stage.js';
import { RESULT_TITLE, resultStage } from './result-stage.js';
import { assertChecks, type StageContext, type StageReport } from './stage.js';
import { SYSTEM_TITLE, SystemStage } from './system-stage.js';

type DemoOptions = ValuesOf<typeof demo.options>;
type Stage = 'raft' | 'store' | 'mapreduce' | 'result' | 'system';
type Reports = Readonly<Record<Stage, StageReport>>;

export async function runDemo(invocation: Invocation<DemoOptions>): Promise<ExitCode> {
  const { output, signal, values } = invocation;
  if (!values.keep && (values.port ?? values.httpPort) !== undefined) {
    throw new ConclaveError('USAGE', '--port and --http-port need --keep; add it or remove them');
  }
  const startedMs = performance.now();
  const scratch = mkdtempSync(join(tmpdir(), 'conclave-demo-'));
  const context: StageContext = {
    scratch,
    output,
    signal,
    narrate: (text) => output.narrate(hanging('  ', text, output.columns)),
    nowMs: () => performance.now() - startedMs,
  };
  const systemStage = new SystemStage(context);
  let store: DemoStore | undefined;
  let page: LivePage | undefined;
  try {
    output.narrate(output.colours.bold(RAFT_TITLE));
    const raft = await raftStage(context);
    output.narrate(`\n${output.colours.bold(STORE_TITLE)}`);
    const started = await startStage(
      context,
      values.keep ? portsFrom(values.port, DEFAULT_PORT) : [0],
    );
    store = started.store;
    if (values.keep) {
      page = await openPage(started.store.server, context, values.httpPort);
      context.narrate(`watch it live in the visualizer: ${page.address}`);
    }
    const stages = runStages(context, started.store, page, systemStage);
    // After an abort, closing the store ends the pending work.
    const reports = await Promise.race([stages, aborted(signal)]);
    output.narrate(output.colours.bold(SYSTEM_TITLE));
    const system = await systemStage.run();
    output.narrate('');
    const { host, port } = store.server;
    const addresses = page === undefined ? {} : { resp: `${host}:${port}`, http: page.address };
    conclude({ raft, store: started.report, ...reports, system }, addresses, context);
    if (page !== undefined) await stayUp(port, page.address, context);
    else suggestNextSteps(output);
    return 0;
  } finally {
    output.close();
    await systemStage.close();
    await page?.close();
    await store?.server.close();
    removeTree(scratch);
  }
}

function suggestNextSteps(output: Output): void {
  // The package does not contain the built tests.
  const from = existsSync(new URL('../../../../test/', import.meta.url)) ? 'clone' : 'package';
  output.narrate(`\n${output.colours.bold('Try next:')}\n${output.pasteable(nextSteps(from))}`);
  const { bold, green } = output.colours;
  const command = from === 'clone' ? 'npm start -- --keep' : 'conclave demo --keep';
  output.narrate(`\n${bold('Watch this demo live in a browser, and kill a leader yourself:')}`);
  output.narrate(`\n  ${bold(green(output.pasteable(command)))}\n`);
}

/** Starts the live visualizer. */
async function openPage(
  server: RedisServer,
  context: StageContext,
  port: number | undefined,
): Promise<LivePage> {
  const page = await atFirstFree(portsFrom(port, DEFAULT_HTTP_PORT), (port) =>
    LivePage.listen({ port, allowFaults: true }),
  );
  const runJob = (): Promise<string> => indexAgain(context, server, page);
  page.show({ ...exhibitOf(server, undefined), runJob });
  return page;
}

/** Prints the addresses, then waits until a signal stops the demo. */
async function stayUp(port: number, http: string, { output, signal }: StageContext): Promise<void> {
  output.print(
    '\nThe store holds the index and keeps running until you press Ctrl-C:\n' +
      `  redis-cli -p ${port} get worker\n` +
      `Watch the store and inject faults:\n  ${http}`,
  );
  await untilAborted(signal);
}

async function runStages(
  context: StageContext,
  store: DemoStore,
  page: LivePage | undefined,
  systemStage: SystemStage,
): Promise<Pick<Reports, 'mapreduce' | 'result'>> {
  const { output } = context;
  const title = (text: string): void => output.narrate(`\n${output.colours.bold(text)}`);
  store.begin();
  title(MAPREDUCE_TITLE);
  const { index, report: mapreduce } = await indexStage(context, store, page);
  await systemStage.prepare();
  title(RESULT_TITLE);
  const result = await resultStage(context, store, index);
  output.narrate('');
  return { mapreduce, result };
}

/** Prints the table of results. Throws unless every check has passed. */
function conclude(reports: Reports, addresses: object, { output, nowMs }: StageContext): void {
  output.print(tableOf(Object.values(reports), output));
  const checks = Object.values(reports).flatMap((report) => report.checks);
  assertChecks(checks);
  const { green } = output.colours;
  output.print(green(`${plural(checks.length, 'check')} passed in ${formatDuration(nowMs())}`));
  const stages = Object.entries(reports).map(([name, report]) => ({ name, ...report }));
  output.report({ ok: true, wallSeconds: nowMs() / 1000, stages, ...addresses });
}

const COLUMNS: Columns = { at: 'right', what: 'left', took: 'right', outcome: 'left' };

function tableOf(reports: readonly StageReport[], output: Output): string {
  const rows = reports.flatMap((report) => report.rows).sort((a, b) => a.atMs - b.atMs);
  const cells = rows.map(({ atMs, what, outcome, durationMs }) => [
    `${(atMs / 1000).toFixed(1)} s`,
    what,
    durationMs === undefined ? '' : formatDuration(durationMs),
    outcome,
  ]);
  return renderTable(COLUMNS, cells, output.colours, output.columns);
}
