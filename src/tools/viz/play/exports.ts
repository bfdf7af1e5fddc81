/** Finds machines among a module's exports, in the same way in Node.js and in the player. */
import type { AnyStateMachine } from 'xstate';
import { isMachine } from '../../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../../runtime/chart-model/model.js';
import { unsupportedVersionOf } from '../../../runtime/chart-model/xstate-version.js';
import type { Bundle } from './bundle.js';
import type { Replacement } from './stand-in-host.js';
import type { ChartGaps } from './stand-in-report.js';

/** The name of an export, and the machine's position if the export is a list. */
interface ExportPlace {
  readonly key: string;
  readonly index: number;
}

export interface FoundChart extends ChartGaps {
  readonly model: ChartModel;
  /** Absent for a built-in chart and for JSON. */
  readonly exported?: ExportPlace | undefined;
  /** Present if the file loads only with stand-ins. `exported` is then a `MachineWatch` key. */
  readonly standIns?: { readonly bundle: Bundle; readonly replaced: readonly Replacement[] };
}

/** An export can be a machine, an actor or actor definition with a machine, or a list of these. */
export function candidatesIn(value: unknown): unknown[] {
  return (Array.isArray(value) ? value : [value]).map((it) => {
    if (isMachine(it) || unsupportedVersionOf(it) !== undefined) return it;
    // The fields of a default export count as exports, and a machine's `root` is not an actor.
    return it?.machine?.root === it ? undefined : (it?.machine ?? it?.logic);
  });
}

export function machineAt(exports: unknown, { key, index }: ExportPlace): AnyStateMachine {
  const named = Object(exports);
  const values = [named[key], named.default?.[key], exports];
  const machine = values.map((it) => candidatesIn(it)[index]).find(isMachine);
  if (machine === undefined) throw new Error(`the export '${key}' is not a machine`);
  return machine;
}
