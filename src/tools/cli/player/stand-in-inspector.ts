/** Runs a bundle with stand-ins in the child process of `inspectModule`, and returns its charts. */
import dgram from 'node:dgram';
import net from 'node:net';
import { parse } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { COMPONENT_FILE } from '../../../runtime/loader/assets.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { checkDrawable } from '../../charts/limits.js';
import type { Bundle } from '../../viz/play/bundle.js';
import { type FoundChart, modelOfFound } from '../../viz/play/exports.js';
import { MachineWatch, type WatchResult } from '../../viz/play/machine-watch.js';
import { standInUses } from '../../viz/play/stand-in.js';
import { UNDECLARED } from '../../viz/play/stand-in-host.js';
import { gapsText } from '../../viz/play/stand-in-report.js';
import { modelOf, shapeOf } from '../../viz/play/transitions.js';

const REVERSED_MS = 3000;

export interface StandInCharts extends Omit<WatchResult, 'machines'> {
  readonly charts: readonly FoundChart[];
}

export async function inspect(url: string, bundle: Bundle): Promise<StandInCharts> {
  blockNetwork();
  // A library that finds the real `process` must not find credentials in it.
  process.env = {};
  // Background work of the application often fails with stand-ins, and does not affect the chart.
  process.on('unhandledRejection', () => {});
  process.removeAllListeners('uncaughtException').on('uncaughtException', () => {});
  const files = bundle.map((it, at) => {
    return at === 0 ? { ...it, code: `${it.code}\n//# sourceURL=${url}` } : it;
  });
  const { machines, ...result } = await MachineWatch.run(files).catch((cause) => {
    throw new Error(`the module failed to load: ${messageOf(cause)}`, { cause });
  });
  const reversed = result.replaced.length > 0 ? await reversedShapes(files) : undefined;
  const warnings = [...result.warnings];
  for (const { name, reason } of result.replaced) {
    // The compiler of a framework declares further names in a component.
    const isSuspect = reason === UNDECLARED && !COMPONENT_FILE.test(url);
    if (isSuspect) warnings.push(`the name ${name} is not declared; check its spelling`);
  }
  const charts = machines.flatMap((it): FoundChart | [] => {
    const { key, name, isFurther, missingExport } = it;
    try {
      if (missingExport) throw new Error(missingExport);
      const model = modelOfFound(it, parse(fileURLToPath(url)).name);
      if (isFurther) checkDrawable(model);
      const isConditional = reversed?.has(key) && reversed.get(key) !== shapeOf(model);
      return { model, key, isFurther, gaps: gapsText(model.name, { ...it, isConditional }) };
    } catch (error) {
      if (!isFurther) throw error;
      warnings.push(`the machine '${name}' is not shown: ${messageOf(error)}`);
      return [];
    }
  });
  return { ...result, charts, warnings };
}

/** No code can observe a condition on a stand-in, so the bundle runs again with them reversed. */
async function reversedShapes(bundle: Bundle): Promise<Map<string, string> | undefined> {
  standInUses.isReversed = true;
  for (const stream of [process.stdout, process.stderr]) stream.write = () => true;
  const shapes = MachineWatch.run(bundle).then(({ machines }) => {
    return new Map(machines.map((it) => [it.key, shapeOf(modelOf(it.machine))]));
  });
  // A reversed condition can lead to an error, or to an `await` that never ends.
  return await Promise.race([shapes, setTimeout(REVERSED_MS, undefined)]).catch(() => undefined);
}

/**
 * The bundle gets no built-in module and no `fetch`, but a library can find the real global object.
 * The permission model of Node.js covers the network only from version 25.
 */
function blockNetwork(): void {
  const refuse = (): never => {
    throw new Error('the network is blocked while Conclave looks for machines');
  };
  net.Socket.prototype.connect = refuse;
  net.Server.prototype.listen = refuse;
  dgram.Socket.prototype.bind = refuse;
}
