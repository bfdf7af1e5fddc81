/**
 * Loads the machines of a user's module. The restricted load runs a bundle with stand-ins, in a
 * process that cannot write. The real load follows only if it may give other charts.
 */
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { COMPONENT_FILE } from '../../../runtime/loader/assets.js';
import { describeLoadFailure } from '../../../runtime/loader/diagnosis.js';
import { type InspectOptions, inspectModule } from '../../../runtime/loader/inspect.js';
import { manifestsAbove } from '../../../runtime/loader/project-layout.js';
import { ImportResolver } from '../../../runtime/loader/resolver.js';
import { sourceText } from '../../../runtime/loader/sources.js';
import { ConclaveError, codeOf, messageOf } from '../../../runtime/support/errors.js';
import { browserGlobals } from '../../viz/play/browser-globals.js';
import type { Bundle } from '../../viz/play/bundle.js';
import type { FoundChart } from '../../viz/play/exports.js';
import { replacementLines } from '../../viz/play/stand-in-report.js';
import { shapeOf } from '../../viz/play/transitions.js';
import type { Output } from '../output.js';
import { bundleModule } from './bundle-module.js';
import type { StandInCharts } from './stand-in-inspector.js';

export interface LoadOptions {
  readonly signal: AbortSignal;
  readonly output: Output;
}

type RestrictedLoad = StandInCharts & { readonly bundle: Bundle };

/** These failures of the real load say no more than the list of stand-ins does. */
const EXPECTED_FAILURE = /Cannot find (module|package)|exports no XState machine/;
/** The real load describes these failures better than the restricted load does. */
const PRECISE_FAILURE = /an XState \d machine|did not finish loading.*\n {2}at /;

export async function loadCharts(file: string, options: LoadOptions): Promise<FoundChart[]> {
  const { signal, output } = options;
  const loaded = await restrictedLoad(file, signal).catch(inputError);
  // The real load of TypeScript would accept a missing export, and draw a wrong chart.
  if (!(loaded instanceof Error) && loaded.missingExport) throw refusal(file, loaded.missingExport);
  const notices = loaded instanceof Error ? [] : [...loaded.warnings];
  const reason = COMPONENT_FILE.test(file) ? undefined : reasonForRealLoad(loaded);
  const notice = `Node.js runs the file for real, with your permissions, because ${reason}`;
  if (reason) notices.push(notice);
  for (const text of notices) output.warn(`${file}: ${text}`);
  const real = reason ? await realLoad(file, signal).catch(inputError) : [];
  const warnOf = (error: Error, load: string): void =>
    output.warn(error.message.replace(`cannot draw '${file}':`, `${file}: ${load},`));
  if (loaded instanceof Error) {
    if (!reason) throw loaded;
    if (real instanceof Error) {
      const isUnrelated = !/machine|xstate|export .* from/i.test(sourceText(file));
      throw isUnrelated || PRECISE_FAILURE.test(real.message) ? real : loaded;
    }
    warnOf(loaded, 'with stand-ins');
    return real.map(({ model }) => ({ model, notices }));
  }
  // Stand-ins can hide a mistake, such as a wrong call of `node:fs`.
  const isUnexpected = real instanceof Error && !EXPECTED_FAILURE.test(real.message);
  if (isUnexpected) warnOf(real, 'without stand-ins');
  const charts = real instanceof Error || !reason ? loaded.charts : merged(real, loaded.charts);
  const gaps = charts.flatMap((it) => it.gaps ?? []);
  for (const text of gaps) output.warn(text);
  const lines = [`${file} runs with stand-ins for:`, ...replacementLines(loaded.replaced)];
  if (lines.length > 1) output[gaps.length > 0 ? 'note' : 'detail'](lines.join('\n  '));
  return charts.map((it) => ({ ...it, module: loaded, notices }));
}

/** Returns undefined if the real load cannot improve on the restricted one. */
function reasonForRealLoad(loaded: RestrictedLoad | Error): string | undefined {
  if (loaded instanceof Error) return 'the restricted load failed';
  // The real load finds only exported machines.
  if (!/\bexports\b/.test(loaded.bundle[0]?.code ?? '')) return undefined;
  return loaded.firstUse && `it uses a stand-in for ${loaded.firstUse} while it loads`;
}

/** Returns a failure of the user's module. Any other error, such as an abort, is thrown. */
function inputError(error: Error): Error {
  if (codeOf(error) === 'INPUT') return error;
  throw error;
}

/** A real chart replaces its restricted copy. The player runs that copy if both have one shape. */
function merged(real: readonly FoundChart[], restricted: readonly FoundChart[]): FoundChart[] {
  const others = new Set(restricted);
  const charts = real.map(({ model, key }) => {
    const copy =
      restricted.find((it) => it.key === key) ??
      [...others].find((it) => it.model.name === model.name);
    if (copy !== undefined) others.delete(copy);
    return { model, key: copy && shapeOf(copy.model) === shapeOf(model) ? copy.key : undefined };
  });
  return [...charts, ...[...others].map((it) => ({ ...it, isFurther: true }))];
}

function inspect<T>(file: string, options: Omit<InspectOptions, 'prefix' | 'code'>): Promise<T> {
  const prefix = `cannot draw '${file}'`;
  return inspectModule(pathToFileURL(file).href, { ...options, prefix, code: () => 'INPUT' });
}

async function realLoad(file: string, signal: AbortSignal): Promise<FoundChart[]> {
  const inspector = new URL('../chart-module.js', import.meta.url);
  try {
    return await inspect(file, { inspector, signal });
  } catch (error) {
    // Only a module that needs the globals gets them, because they make libraries assume a browser.
    const names = Object.keys(browserGlobals()).join('|');
    if (!new RegExp(`failed to load.*\\b(${names})\\b`, 's').test(messageOf(error))) throw error;
    return await inspect(file, { inspector: new URL('?browser', inspector), signal });
  }
}

function refusal(file: string, why: string): ConclaveError {
  return new ConclaveError('INPUT', `cannot draw '${file}': ${why}`);
}

async function restrictedLoad(file: string, signal: AbortSignal): Promise<RestrictedLoad> {
  const bundle = await bundleModule(file, { signal, hasStandIns: true }).catch((error) => {
    signal.throwIfAborted();
    const { message, stack = '' } = error.cause ?? { message: messageOf(error) };
    const why = describeLoadFailure(file, { type: 'failed', message, stack });
    throw refusal(file, `the module failed to load: ${why}`);
  });
  // The bundle runs on Conclave's XState, which would misread a machine for another version.
  const version = xstateVersions(file).find((it) => it !== '5');
  if (version && bundle.some((it) => /\(["']xstate["']\)/.test(it.code))) {
    throw refusal(file, `its project uses XState ${version}; migrate it to XState 5`);
  }
  const inspector = new URL('./stand-in-inspector.js', import.meta.url);
  const flags = restrictingFlags();
  const result = await inspect<StandInCharts>(file, { inspector, input: bundle, flags, signal });
  if (result.charts.length > 0 || result.missingExport) return { ...result, bundle };
  const why = 'the module creates no XState machine; name the file that calls createMachine()';
  throw refusal(file, [why, ...result.warnings, ...replacementLines(result.replaced)].join('\n  '));
}

/** Returns the major version that is installed, and the one that package.json asks for. */
function xstateVersions(file: string): string[] {
  const installed = new ImportResolver().resolve('xstate', resolve(file));
  const version = installed && manifestsAbove(installed).find((it) => it.version)?.version;
  const range = manifestsAbove(file)
    .map((it) => it.dependencies?.['xstate'] ?? it.devDependencies?.['xstate'])
    .find(Boolean);
  return [version, range].flatMap((it) => /^[~^]?(\d+)[^|]*$/.exec(it || '')?.[1] ?? []);
}

/** Forbids writes, the network, child processes and native addons. The watchdog needs a thread. */
function restrictingFlags(): string[] {
  // Bun and Deno lack the permission model of Node.js.
  if (!process.allowedNodeEnvironmentFlags.has('--permission')) return [];
  return ['--permission', '--allow-fs-read=*', '--allow-worker', '--no-warnings'];
}
