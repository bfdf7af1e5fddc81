/**
 * Loads a filter's app in the filter's own process, once and without a timeout. An engine starts a
 * filter for each task and has its own timeout, and an app may read a large table while it loads.
 */
import { fileURLToPath } from 'node:url';
import type { AppOptions, AppReference } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../../runtime/support/timers.js';
import type { App } from '../app.js';
import { loadApp } from '../app-loader.js';
import { WrongExportsError } from '../attempt-errors.js';

const WARNING_MS = 30_000;

/** Rejects with `USAGE` for missing or invalid exports, and otherwise with `APP`. */
export async function loadFilterApp(
  reference: AppReference,
  options: AppOptions,
  warn: (message: string) => void,
): Promise<App> {
  if (reference.type === 'builtin') return await loadApp(reference, options);
  const { describeLoadFailure } = await import('../../../runtime/loader/diagnosis.js');
  const path = fileURLToPath(reference.url);
  const warnUnfinished = (): void => {
    const { message, stack = '' } = new Error(`${path} has not finished loading`);
    warn(describeLoadFailure(path, { type: 'waiting', message, stack }));
  };
  const timer = setTimeout(warnUnfinished, WARNING_MS).unref();
  process.prependListener('exit', warnUnfinished);
  try {
    return await loadApp(reference, options);
  } catch (cause) {
    const message = messageOf(cause);
    if (cause instanceof WrongExportsError) throw usage(message);
    const stack = (cause as { cause?: Error }).cause?.stack ?? '';
    const described = describeLoadFailure(path, { type: 'failed', message, stack });
    throw new ConclaveError('APP', described, { cause });
  } finally {
    clearTimeout(timer);
    process.off('exit', warnUnfinished);
  }
}
