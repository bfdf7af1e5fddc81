/** Computes the version of a system's code. A cluster checks the stored states when it changes. */
import { hash } from 'node:crypto';
import type { AnyStateMachine } from 'xstate';
import { digestOf, type ModuleHash } from '../../../runtime/loader/module-hash.js';
import { isMachine, kindOf, nodesOf } from '../../../runtime/xstate/internals.js';
import type { SystemActor, SystemDefinition, SystemFamily } from '../define.js';
import { logicsOf, machinesOf } from '../logics.js';
import { RESTORED } from '../messaging/messages.js';
import { listOfFields } from '../storage/initial-fields.js';

const VERSION_DIGITS = 12;

/** Identifies the code that runs a family. */
export interface FamilyCode {
  /** The version of the module. */
  readonly version: string;
  /** Also covers the options and delays on which the summaries of members depend. */
  readonly fingerprint: string;
}

/**
 * Covers the user's files, the versions of the packages that they import, and the structure of the
 * system, which another package may have changed. Servers must agree on the result, so it covers no
 * values, such as contexts and delays: those may come from the environment.
 */
export function versionOf({ actors, families = {} }: SystemDefinition, code: ModuleHash): string {
  const parts = [digestOf(code), code.packages, structureOf(actors), structureOf(families)];
  return hash('sha256', JSON.stringify(parts)).slice(0, VERSION_DIGITS);
}

/**
 * The fingerprint adds the values on which the summaries of members depend, even those from the
 * environment. It also has the structure, because a thread's restart may load an edited module.
 * It has the initial contexts, because the version misses an edit in a rebuilt or indirect package.
 */
export function familyCodeOf(version: string, spec: SystemFamily): FamilyCode {
  const { machine, keepDeadlines, expireAfterMs, migrate } = spec;
  const nodes = machinesOf(machine).flatMap((it) => [...nodesOf(it).values()]);
  const states = nodes.map(({ id, after, transitions }) => {
    return [id, after.map(({ delay }) => delay), transitions.has(RESTORED)];
  });
  const options = [keepDeadlines, String(expireAfterMs), migrate !== undefined];
  const parts = [version, structureOf({ spec }), states, options, contextsOf(machine)];
  return { version, fingerprint: hash('sha256', JSON.stringify(parts)).slice(0, VERSION_DIGITS) };
}

/** For each machine of the tree: the names of its initial fields, or its `context` function. */
function contextsOf(root: AnyStateMachine): (string | undefined)[] {
  return machinesOf(root).map((machine) => {
    // The given machine may be a wrapper.
    const { context } = machine.root.machine.config;
    return typeof context === 'function' ? String(context) : listOfFields(context);
  });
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
