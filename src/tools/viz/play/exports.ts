/** Finds machines among a module's exports, in the same way in both loads and in the player. */
import type { AnyStateMachine } from 'xstate';
import { ANONYMOUS_ID, chartModel, isMachine } from '../../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../../runtime/chart-model/model.js';
import { unsupportedVersionOf } from '../../../runtime/chart-model/xstate-version.js';
import type { Bundle } from './bundle.js';
import { isStandIn, STAND_IN_TEXT } from './stand-in.js';
import type { Replacement } from './stand-in-host.js';

export interface FoundChart {
  readonly model: ChartModel;
  /** The machine's key in `MachineWatch`. Without a key, the player runs no code. */
  readonly key?: string | undefined;
  /** True if the file exports other machines, but not this one. */
  readonly isFurther?: boolean;
  /** The warning that stand-ins may have shaped the chart. */
  readonly gaps?: string | undefined;
  /** The result of the restricted load. */
  readonly module?: { readonly bundle: Bundle; readonly replaced: readonly Replacement[] };
  /** The warnings about the file, for the page. Absent for a built-in chart and for JSON. */
  readonly notices?: readonly string[];
}

export interface FoundMachine {
  /** Identifies the machine in each load of the same file. */
  readonly key: string;
  /** The name of its export, variable or function. */
  readonly name: string;
  readonly machine: AnyStateMachine;
}

/** An export can be a machine, an actor or actor definition with a machine, or a list of these. */
export function exportedMachines(entries: readonly [string, unknown][]): FoundMachine[] {
  // A named export gives a machine a better name than the default export does.
  const isDefault = (name: string): boolean => name === 'default' || name === 'module.exports';
  return entries
    .toSorted(([a], [b]) => Number(isDefault(a)) - Number(isDefault(b)))
    .flatMap(([exported, value]) => {
      const name = isDefault(exported) ? 'default' : exported;
      return [value].flat().flatMap((it, at) => {
        // The fields of a default export count as exports, and a machine's `root` is not an actor.
        if (isStandIn(it) || Object(it).machine?.root === it) return [];
        const candidates = [it, Object(it).machine ?? Object(it).logic];
        const unsupported = candidates.map(unsupportedVersionOf).find(Boolean);
        if (unsupported) throw new Error(`the export '${name}' is ${unsupported}`);
        const machine = candidates.find(isMachine);
        return machine === undefined ? [] : { key: `${name} ${at}`, name, machine };
      });
    })
    .filter(({ machine }, at, all) => all.findIndex((it) => it.machine === machine) === at);
}

/** Names the chart after the machine's id, or else after its export or its file. */
export function modelOfFound({ name, machine }: FoundMachine, fileName: string): ChartModel {
  const hasId = machine.id !== ANONYMOUS_ID && !STAND_IN_TEXT.test(machine.id);
  const fallback = name === 'default' ? fileName : name;
  return chartModel({ name: hasId ? machine.id : fallback, machine });
}
