/** Finds an app and determines its traits, without running a user's module in this process. */
import type { AppOptions, AppReference } from '../../../machines/mapreduce/job-spec.js';
import { inspectModule } from '../../runtime/loader/inspect.js';
import { codeOf, usage } from '../../runtime/support/errors.js';
import { typescriptFlags } from '../../runtime/support/user-module.js';
import { type AppTraits, traitsOf } from './app.js';
import { findApp, loadApp } from './app-loader.js';
import type { JobEnvironment } from './job-environment.js';

interface LoadOptions {
  readonly signal?: AbortSignal | undefined;
  /** The environment in which a module loads; default: that of this process. */
  readonly environment?: JobEnvironment | undefined;
}

/**
 * Throws `USAGE` for an unknown app, a module with missing or invalid exports, or `grep` without a
 * pattern. Throws `APP` if the module fails to load.
 */
export async function prepareApp(
  app: string | URL,
  options: AppOptions,
  { signal, environment = process.env }: LoadOptions = {},
): Promise<{ reference: AppReference; traits: AppTraits }> {
  const reference = findApp(app, options);
  if (reference.type === 'builtin') {
    return { reference, traits: traitsOf(await loadApp(reference, options)) };
  }
  const inspect = () =>
    inspectModule<AppTraits>(reference.url, {
      inspector: new URL('./app-inspector.js', import.meta.url),
      prefix: `cannot run '${String(app)}'`,
      code: (thrown) => thrown ?? 'APP',
      flags: typescriptFlags(),
      env: environment,
      signal,
    });
  try {
    return { reference, traits: await inspect() };
  } catch (error) {
    if (codeOf(error) !== 'E2BIG') throw error;
    throw usage('the environment is too large to start a process; pass large data in a file');
  }
}
