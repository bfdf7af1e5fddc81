/**
 * Decides whether `mapBytes`, `reduce` and `combine` receive the argument `{ count }`.
 *
 * Earlier releases passed nothing in that position, so an existing module may have its own
 * parameter there, such as an optional separator. An object would change that module's result. Only
 * the function's source shows what the parameter is for.
 */
import type { UserModule } from '../../runtime/support/user-module.js';

/** The number of arguments before `{ count }`. */
const ARGUMENTS: Readonly<Record<string, number>> = { mapBytes: 3, reduce: 2, combine: 2 };

/** Matches `(key, values, { count })`, also with a default value. */
const DESTRUCTURES_COUNT = /^[^)]*,\s*\{\s*count\b/;
/** Matches `(key, values, context) => context.count(…)`, also with `?.` or a default value. */
const CALLS_COUNT = /^[^)]*,\s*(\w+)\b.*\b\1\??\.count\b/s;

function usesCount(module: UserModule, name: string): boolean {
  const source = module.sourceOf(name);
  return DESTRUCTURES_COUNT.test(source) || CALLS_COUNT.test(source);
}

/** Returns an export in the form that the engine calls. The engine always passes `{ count }`. */
export function callable(module: UserModule, name: string): unknown {
  const value = module.named(name);
  const length = ARGUMENTS[name];
  if (typeof value !== 'function' || length === undefined || usesCount(module, name)) return value;
  if (length === 2) return (key: unknown, values: unknown) => value(key, values);
  return (file: unknown, bytes: unknown, emit: unknown) => value(file, bytes, emit);
}

/** Warns of each function that has a parameter for `{ count }`, but does not receive it. */
export function countingWarnings(module: UserModule, names: readonly string[]): string[] {
  return names.flatMap((name) => {
    const value = module.named(name);
    const length = ARGUMENTS[name];
    if (typeof value !== 'function' || length === undefined) return [];
    if (value.length <= length || usesCount(module, name)) return [];
    return (
      `${name} receives only ${length} arguments; to add to counters, write the next parameter ` +
      'as { count }'
    );
  });
}
