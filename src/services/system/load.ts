/** Finds the system in a user's module. */
import { usage } from '../../runtime/support/errors.js';
import { isNear } from '../../runtime/support/misspelt.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import { defineSystem, isSystem, type SystemDefinition } from './define.js';

/** Other kinds of modules export these, so a user may expect that to work for a system too. */
const FIELDS = ['invariant', 'eventually', 'stubs', 'faults'] as const;
/** Modules that work may export a helper with one of these names, so only an object is refused. */
const OBJECT_FIELDS = ['sometimes', 'linearizable'] as const;

/** Returns the default export, or else the only exported system. Undefined if there is none. */
export function systemOf(module: UserModule): SystemDefinition | undefined {
  const exports = module.entries();
  const all = [...new Set(exports.map(([, value]) => value).filter(isSystem))];
  const main = module.whole(isSystem);
  if (!isSystem(main) && all.length > 1) {
    throw usage('it exports several systems; make one of them the default export');
  }
  const system = isSystem(main) ? main : all[0];
  if (system === undefined) return undefined;
  // The module may have spread a definition into an object with further fields.
  defineSystem(system);
  for (const field of FIELDS.filter((it) => !(it in system))) {
    const [name] = exports.find(([it]) => isNear(it, field)) ?? [];
    if (name !== undefined) throw usage(`it exports '${name}'; pass '${field}' to defineSystem`);
  }
  for (const field of OBJECT_FIELDS.filter((it) => !(it in system))) {
    const isExported = exports.some(([name, value]) => name === field && typeof value === 'object');
    if (isExported) throw usage(`it exports '${field}'; pass '${field}' to defineSystem`);
  }
  return system;
}

/** Like `systemOf`, but throws `USAGE` if there is none. */
export function requireSystem(module: UserModule): SystemDefinition {
  const system = systemOf(module);
  if (system !== undefined) return system;
  throw usage("it exports no system; add 'export default defineSystem({ actors })'");
}
