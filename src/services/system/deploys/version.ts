/** Computes the version of a system's code. A cluster checks the stored states when it changes. */
import { hash } from 'node:crypto';
import type { AnyStateMachine } from 'xstate';
import { digestOf, type ModuleHash } from '../../../runtime/loader/module-hash.js';
import { isMachine, kindOf, nodesOf } from '../../../runtime/xstate/internals.js';
import type { SystemActor, SystemDefinition } from '../define.js';
import { logicsOf } from '../logics.js';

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
    const children = logicsOf(machine).flatMap(({ logic, within, src }) => {
      const place = [name, ...within, src];
      return isMachine(logic) ? linesOf(place, logic) : [[place, kindOf(logic)]];
    });
    return [[name, persist === true], ...linesOf([name], machine), ...children];
  });
  return lines.map((line) => JSON.stringify(line)).sort();
}

function linesOf(place: readonly string[], machine: AnyStateMachine): unknown[][] {
  const states = Array.from(nodesOf(machine).values(), ({ id, path, type, history, invoke }) => {
    return [place, id, path, type, history, invoke.map((it) => [it.id, it.src])];
  });
  return [[place, machine.id, machine.version], ...states];
}
