/** Computes the version of a system's code. A cluster checks the stored states when it changes. */
import { hash } from 'node:crypto';
import { digestOf, type ModuleHash } from '../../../runtime/loader/module-hash.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import type { SystemActor, SystemDefinition } from '../define.js';

const VERSION_DIGITS = 12;

/**
 * Covers the user's files, the versions of the packages that they import, and the structure of the
 * system, which another package may have changed. Servers must agree on the result, so it covers no
 * values, such as contexts and delays: those may come from the environment.
 */
export function versionOf({ actors, families = {} }: SystemDefinition, code: ModuleHash): string {
  const parts = [digestOf(code), code.packages, structureOf(actors), structureOf(families)];
  return hash('sha256', JSON.stringify(parts)).slice(0, VERSION_DIGITS);
}

function structureOf(specs: Readonly<Record<string, SystemActor>>): string[] {
  const lines = Object.entries(specs).flatMap(([name, { machine, persist }]) => {
    const states = nodesOf(machine)
      .values()
      .map(({ id, path, type, history, invoke }) => {
        return [name, id, path, type, history, invoke.map((it) => [it.id, it.src])];
      });
    return [[name, persist === true, machine.id, machine.version], ...states];
  });
  return lines.map((line) => JSON.stringify(line)).sort();
}
