/** The second way to load a file: as a bundle with stand-ins, in a restricted process. */
import { pathToFileURL } from 'node:url';
import { describeLoadFailure } from '../../../runtime/loader/diagnosis.js';
import { inspectModule } from '../../../runtime/loader/inspect.js';
import { manifestsAbove } from '../../../runtime/loader/project-layout.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import type { FoundChart } from '../../viz/play/exports.js';
import { replacementLines } from '../../viz/play/stand-in-report.js';
import { bundleModule } from './bundle-module.js';
import type { StandInCharts } from './stand-in-inspector.js';

export async function chartsWithStandIns(file: string, signal: AbortSignal): Promise<FoundChart[]> {
  const prefix = `cannot draw '${file}'`;
  const refusal = (why: string): Error => new ConclaveError('INPUT', `${prefix}: ${why}`);
  const bundle = await bundleModule(file, { signal, hasStandIns: true }).catch((error) => {
    signal.throwIfAborted();
    const { message, stack = '' } = error.cause ?? { message: messageOf(error) };
    const why = describeLoadFailure(file, { type: 'failed', message, stack });
    throw refusal(`the module failed to load: ${why}`);
  });
  const version = declaredXState(file);
  if (version !== '5') {
    throw refusal(`its package.json asks for XState ${version}; migrate it to XState 5`);
  }
  const { charts, replaced } = await inspectModule<StandInCharts>(pathToFileURL(file).href, {
    inspector: new URL('./stand-in-inspector.js', import.meta.url),
    input: bundle,
    flags: restrictingFlags(),
    prefix,
    code: () => 'INPUT',
    signal,
  });
  if (charts.length > 0) return charts.map((it) => ({ ...it, standIns: { bundle, replaced } }));
  const lines = replacementLines(replaced);
  const why = 'the module creates no XState machine; name the file that calls createMachine()';
  throw refusal([lines.length > 0 ? `${why}. Stand-ins replaced:` : why, ...lines].join('\n  '));
}

/** The bundle runs on Conclave's XState, which would misread a machine for another version. */
function declaredXState(file: string): string {
  const range = manifestsAbove(file)
    .map((it) => it.dependencies?.['xstate'] ?? it.devDependencies?.['xstate'])
    .find(Boolean);
  return /^[~^]?(\d+)[^|]*$/.exec(range ?? '')?.[1] ?? '5';
}

/** Forbids writes, child processes and native addons. The watchdog needs a thread. */
function restrictingFlags(): string[] {
  const flag = ['--permission', '--experimental-permission'].find((it) => {
    return process.allowedNodeEnvironmentFlags.has(it);
  });
  return flag === undefined ? [] : [flag, '--allow-fs-read=*', '--allow-worker', '--no-warnings'];
}
