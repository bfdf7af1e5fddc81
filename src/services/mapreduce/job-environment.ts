/**
 * The environment of a job's module. A job copies it when it is called, so that jobs which run
 * together can have different parameters. `src/entry/lazy.ts` loads this file before the engine.
 */
import { usage } from '../../runtime/support/errors.js';
import type { MapReduceOptions } from './options.js';

/** A variable whose value is undefined is not set. */
export type JobEnvironment = Readonly<Record<string, string | undefined>>;

/** Returns a copy of `process.env` with the changes of `env`. Throws `USAGE`. */
export function copyEnvironment({ env = {} }: Pick<MapReduceOptions, 'env'>): JobEnvironment {
  if (Object.prototype.toString.call(env) !== '[object Object]') {
    throw usage("env must be an object of variables, such as { MIN_MS: '100' }");
  }
  // These errors leave out the values, which may be secrets.
  for (const [name, value] of Object.entries(env)) {
    if (!/^[^=\0]+$/.test(name)) throw usage("a name in env is empty or contains '=' or NUL");
    if (value === undefined || (typeof value === 'string' && !value.includes('\0'))) continue;
    throw usage(`env.${name} must be a string without NUL; convert it with JSON.stringify`);
  }
  return { ...process.env, ...env };
}
