/** The starts and the deploys of the scenario `replicated-system`, and their check. */
import type { StartRule } from '../../../services/system/cluster/start-rule.js';
import { recordsIn, type TableRows } from '../../../services/system/cluster/table/protocol.js';
import { driverOf, ownerOf } from '../../../services/system/messaging/addresses.js';
import { readRecord } from '../../../services/system/storage/records.js';
import { liveRows } from '../../../services/system/storage/rows.js';
import { ACCOUNTS, NAMES } from './bank.js';
import type { Cluster, ServerProcess } from './server-process.js';

const POLL_MS = 50;

/**
 * Version `b` cannot load an account that is `resting`. An account gets there when its promise
 * ends, which the handover to `b` waits for. Version `a` loads every state.
 */
export function misfitIn(rows: TableRows, version: string): Error | undefined {
  if (version === 'a') return undefined;
  const account = ACCOUNTS.find((name) => {
    const driver = driverOf(NAMES, name);
    const record = liveRows(ownerOf(driver), recordsIn(rows.get(driver) ?? [])).get(name);
    return record !== undefined && readRecord(record).value === 'resting';
  });
  return account === undefined ? undefined : new Error(`'${account}' does not fit`);
}

/** Waits as `startSystem` does. `earlier` has the processes whose starts had resolved before. */
export function awaitStart(
  { sim, bug, servers, checker, rollBack }: Cluster,
  process: ServerProcess,
  earlier: readonly ServerProcess[],
  rule: StartRule,
): void {
  const { name, main, version } = process;
  const recordedAtStart = Math.max(0, checker.recordedVersions.length - 1);
  const check = (): void => {
    // A server that seems to be down does not count.
    const isMisled = process.disconnectedUntil.size > 0;
    const others = earlier.filter((it) => it.isServing && it.version === version);
    if (isMisled || 2 * (others.length + 1) <= servers.length) return;
    if (checker.recordedVersions.includes(version, recordedAtStart)) return;
    const problem = `the start of ${name} resolves before its majority's version was active`;
    sim.violate('system.deploy', problem);
  };
  const timer = main.every(POLL_MS, () => {
    const outcome = bug?.startOutcome?.(process.server?.activeVersion) ?? rule.outcome();
    if (outcome === 'waiting') return;
    main.cancel(timer);
    if (outcome === 'ready') {
      process.hasStarted = true;
      check();
    } else {
      sim.sometimes('system: a start rejects');
      rollBack(process);
    }
  });
}
