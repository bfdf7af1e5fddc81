/** Runs a bundle with stand-ins in the child process of `inspectModule`, and returns its charts. */
import dgram from 'node:dgram';
import net from 'node:net';
import { parse } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ANONYMOUS_ID, chartModel } from '../../../runtime/chart-model/extract.js';
import { messageOf } from '../../../runtime/support/errors.js';
import type { Bundle } from '../../viz/play/bundle.js';
import type { FoundChart } from '../../viz/play/exports.js';
import { MachineWatch } from '../../viz/play/machine-watch.js';
import { STAND_IN_TEXT } from '../../viz/play/stand-in.js';
import type { Replacement } from '../../viz/play/stand-in-host.js';

export interface StandInCharts {
  readonly charts: readonly FoundChart[];
  readonly replaced: readonly Replacement[];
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
  const { machines, replaced } = await MachineWatch.run(files).catch((cause) => {
    throw new Error(`the module failed to load: ${messageOf(cause)}`, { cause });
  });
  const charts = machines.map(({ key, name, machine, ...gaps }) => {
    const hasId = machine.id !== ANONYMOUS_ID && !STAND_IN_TEXT.test(machine.id);
    const fallback = name === 'default' ? parse(fileURLToPath(url)).name : name;
    const model = chartModel({ name: hasId ? machine.id : fallback, machine });
    return { model, exported: { key, index: 0 }, ...gaps };
  });
  return { charts, replaced };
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
