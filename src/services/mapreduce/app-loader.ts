/**
 * Finds and loads apps: built-in apps by name, and user modules by path. `findApp` validates an app
 * without running user code. A job loads a user module only in an isolated thread
 * (attempt/attempt-worker.ts) or process (app-inspector.ts).
 */
import { existsSync, statSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { AppOptions, AppReference } from '../../../machines/mapreduce/job-spec.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { localPath, MODULE_FILE, moduleUrl } from '../../runtime/support/user-module.js';
import { type App, BUILTIN_APPS } from './app.js';
import { makeGrep } from './apps/grep.js';
import * as indexer from './apps/indexer.js';
import * as sort from './apps/sort.js';
import * as wc from './apps/wc.js';
import { AppError } from './attempt-errors.js';
import { loadModuleApp } from './module-app.js';

/**
 * Resolves `app`, which is a built-in name or the path or URL of a module. Throws `USAGE` if it is
 * none of these, or if `grep` has no valid pattern.
 */
export function findApp(app: string | URL, options: AppOptions): AppReference {
  if (typeof app === 'string' && BUILTIN_APPS.includes(app)) {
    if (app === 'grep') requirePatterns(options);
    return { type: 'builtin', name: app };
  }
  const path = pathOf(app);
  if (path !== undefined && !existsSync(path)) {
    throw usage(`there is no module ${path} for the app '${String(app)}'`);
  }
  if (path === undefined || !statSync(path).isFile()) {
    throw usage(
      `unknown app '${String(app)}': use one of ${BUILTIN_APPS.join(', ')}, or the path of a ` +
        'module (.js, .mjs, .cjs or .ts) that exports map and reduce',
    );
  }
  return { type: 'module', url: pathToFileURL(path).href };
}

function pathOf(app: string | URL): string | undefined {
  const text = String(app);
  if (text.startsWith('file:')) return localPath(text);
  return MODULE_FILE.test(text)
    ? localPath(moduleUrl(isAbsolute(text) ? text : resolve(text)))
    : undefined;
}

function requirePatterns({ pattern }: AppOptions): readonly string[] {
  const patterns = [pattern].flat();
  if (patterns.length === 0 || !patterns.every((it) => typeof it === 'string')) {
    throw usage("grep needs --pattern, a JavaScript regular expression: --pattern 'error|fail'");
  }
  try {
    for (const it of patterns) new RegExp(it, 'u');
  } catch (cause) {
    throw new ConclaveError('USAGE', `--pattern is not valid: ${messageOf(cause)}`, { cause });
  }
  return patterns;
}

/** Loads the app in this thread. Throws AppError when a module fails to load or lacks exports. */
export async function loadApp(reference: AppReference, options: AppOptions): Promise<App> {
  if (reference.type === 'builtin') return builtinApp(reference.name, options);
  return await loadModuleApp(reference.url);
}

function builtinApp(name: string, options: AppOptions): App {
  const defaults = { name, granularity: 'lines', output: 'pairs' } as const;
  switch (name) {
    case 'wc':
      return { ...defaults, ...wc };
    case 'indexer': {
      const shared = new Set(String(options['sharedNames'] ?? '').split('/'));
      const { mapBytes, nameOf, reduce } = indexer;
      return { ...defaults, mapBytes, valueOfFile: (file) => nameOf(file, shared), reduce };
    }
    case 'grep':
      return { ...defaults, granularity: 'chunks', ...makeGrep(requirePatterns(options)) };
    case 'sort':
      return { ...defaults, output: 'keys', ...sort };
    default:
      throw new AppError(`there is no built-in app '${name}'`);
  }
}
