/** Runs plain actions after the commit, and reports an action that modifies the context. */
import { isDeepStrictEqual } from 'node:util';
import { copyOf, warnOnce } from '../values.js';
import type { Action } from './internals.js';

/** Actions are no longer checked after this many different ones. */
const CHECKED_MAX = 10_000;
const checked = new WeakSet<object>();
/** `enqueueActions` creates new functions in each step, so their source code identifies them. */
const checkedSources = new Set<string>();

/** The check copies the context, so only the first run of each action in a process is checked. */
export function runPlainAction(key: string, { type, exec, info, params }: Action): unknown {
  if (exec === undefined || !isFirstRun(exec)) return exec?.(info, params);
  const { context } = info as { readonly context: unknown };
  const before = copyOf(context);
  const result = exec(info, params);
  if (!isDeepStrictEqual(before, copyOf(context))) {
    const problem = `the action '${type}' of ${key} modified the context after the commit`;
    warnOnce(`${problem}, so a restart may lose the change; use assign instead`);
  }
  return result;
}

function isFirstRun(exec: object): boolean {
  if (checked.has(exec) || checkedSources.size >= CHECKED_MAX) return false;
  checked.add(exec);
  const source = String(exec);
  if (checkedSources.has(source)) return false;
  checkedSources.add(source);
  return true;
}
