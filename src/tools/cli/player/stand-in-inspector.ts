/**
 * Runs a bundle with stand-ins in the child process of `inspectModule`, and returns its charts.
 *
 * A chart gets a warning if a stand-in names or hides a state, an event or a target, or if a
 * stand-in or an environment variable decides a condition with which the machine's file builds the
 * chart. It also gets one if, before the machine is created, a file of the project iterates over a
 * stand-in, calculates with one, or runs an import that is not bundled.
 *
 * Finally, it gets one if its states, events or transitions change in a second run. That run sets
 * all variables and removes the globals that the project tests for. It also replaces a stand-in
 * with undefined if the first run neither called it nor read one of its fields.
 */
import { parse } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { COMPONENT_FILE } from '../../../runtime/loader/assets.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { checkDrawable } from '../../charts/limits.js';
import type { Bundle } from '../../viz/play/bundle.js';
import { type FoundChart, type FoundMachine, modelOfFound } from '../../viz/play/exports.js';
import { MachineWatch, type WatchResult } from '../../viz/play/machine-watch.js';
import { standInUses } from '../../viz/play/stand-in.js';
import { UNDECLARED } from '../../viz/play/stand-in-host.js';
import { gapsText } from '../../viz/play/stand-in-report.js';
import { modelOf, shapeOf } from '../../viz/play/transitions.js';

const RERUN_MS = 3000;

export interface StandInCharts extends Omit<WatchResult, 'machines' | 'firstMissing'> {
  readonly charts: readonly FoundChart[];
  /** The error message if a main machine uses a missing export. There are no charts then. */
  readonly missingExport?: string;
}

export async function inspect(url: string, bundle: Bundle): Promise<StandInCharts> {
  // A library that finds the real `process` must not find credentials in it.
  process.env = {};
  // Background work of the application often fails with stand-ins, and does not affect the chart.
  process.on('unhandledRejection', () => {});
  process.removeAllListeners('uncaughtException').on('uncaughtException', () => {});
  const files = bundle.map((it, at) => {
    return at === 0 ? { ...it, code: `${it.code}\n//# sourceURL=${url}` } : it;
  });
  const { machines, firstMissing, ...result } = await MachineWatch.run(files).catch((cause) => {
    throw new Error(`the module failed to load: ${messageOf(cause)}`, { cause });
  });
  const needingMissing = firstMissing ? await changedIn('withoutMissing', files, machines) : [];
  const conditional = await changedIn('reversed', files, machines);
  // The project's own uses are known, so only a package can have changed an exported machine.
  if (conditional.some((it) => it.isExported)) result.firstUse ??= "a package's environment";
  const warnings = [...result.warnings];
  for (const { name, reason } of result.replaced) {
    // The compiler of a framework declares further names in a component.
    const isSuspect = reason === UNDECLARED && !COMPONENT_FILE.test(url);
    if (isSuspect) warnings.push(`the name ${name} is not declared; check its spelling`);
  }
  const charts: FoundChart[] = [];
  for (const found of machines) {
    const isFurther = !found.isExported && machines.some((it) => it.isExported);
    const missingExport = found.missingExport ?? (needingMissing.includes(found) && firstMissing);
    if (missingExport && !isFurther) return { ...result, charts: [], missingExport };
    try {
      if (missingExport) throw new Error(missingExport);
      const model = modelOfFound(found, parse(fileURLToPath(url)).name);
      if (isFurther) checkDrawable(model);
      const gaps = gapsText(model.name, { ...found, isConditional: conditional.includes(found) });
      charts.push({ model, key: found.key, isFurther, gaps });
    } catch (error) {
      if (!isFurther) throw error;
      warnings.push(`the machine '${found.name}' is not shown: ${messageOf(error)}`);
    }
  }
  return { ...result, charts, warnings };
}

/**
 * A stand-in cannot detect that a condition tests it. This function runs the bundle again with
 * other values, and returns the machines whose shape is different in that run.
 */
async function changedIn<T extends FoundMachine>(
  mode: typeof standInUses.mode,
  bundle: Bundle,
  machines: readonly T[],
): Promise<T[]> {
  standInUses.mode = mode;
  for (const stream of [process.stdout, process.stderr]) stream.write = () => true;
  const shape = (it: FoundMachine): string => shapeOf(modelOf(it.machine));
  const changed = MachineWatch.run(bundle).then(({ machines: others }) => {
    return machines.filter((a) => others.some((b) => a.key === b.key && shape(a) !== shape(b)));
  });
  // The other branch of a condition can throw, or await a promise that never settles.
  return await Promise.race([changed, setTimeout(RERUN_MS, [])]).catch(() => []);
}
