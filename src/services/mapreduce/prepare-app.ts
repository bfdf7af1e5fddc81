/** Finds an app and determines its traits, without running a user's module in this process. */
import type { AppOptions, AppReference } from '../../../machines/mapreduce/job-spec.js';
import { inspectModule } from '../../runtime/loader/inspect.js';
import { typescriptFlags } from '../../runtime/support/user-module.js';
import { type AppTraits, traitsOf } from './app.js';
import { findApp, loadApp } from './app-loader.js';

/**
 * Throws `USAGE` for an unknown app, a module with missing or invalid exports, or `grep` without a
 * pattern. Throws `APP` if the module fails to load.
 */
export async function prepareApp(
  app: string | URL,
  options: AppOptions,
  signal?: AbortSignal,
): Promise<{ reference: AppReference; traits: AppTraits }> {
  const reference = findApp(app, options);
  if (reference.type === 'builtin') {
    return { reference, traits: traitsOf(await loadApp(reference, options)) };
  }
  const traits = await inspectModule<AppTraits>(reference.url, {
    inspector: new URL('./app-inspector.js', import.meta.url),
    prefix: `cannot run '${String(app)}'`,
    code: (thrown) => thrown ?? 'APP',
    flags: typescriptFlags(),
    signal,
  });
  return { reference, traits };
}
