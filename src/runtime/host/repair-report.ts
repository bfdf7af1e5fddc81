/** The log lines and errors that report a repair of corrupt files. */
import type { Address } from '../../../actors/ports.js';
import { repaired } from '../storage/corruption.js';
import { withAdvice } from '../storage/directory/replica-check.js';
import type { ConclaveError } from '../support/errors.js';
import type { ThreadParts } from './local-actor.js';
import { RepairLimit } from './supervision.js';

/** Logs the event `files_repaired`. `outcome` says what was done about the corruption. */
export function reportRepair(
  { onLog, now }: ThreadParts,
  actor: Address,
  { corruption, outcome }: { readonly corruption: unknown; readonly outcome: string },
): void {
  const { code, message } = withAdvice(corruption, outcome);
  const line = { actor, message: `${code}: ${message}`, fields: { event: 'files_repaired' } };
  onLog({ type: 'log', at: now(), level: 'warn', ...line });
}

/** The error that ends a repaired incarnation. The operator sees it if no restart follows. */
export function repairedError(): ConclaveError {
  return repaired(
    `its files went bad, and it has saved its state again. After ${RepairLimit.PER_HOUR} repairs ` +
      "within an hour, a replica stays down: check the disk and the kernel's log, and whether " +
      'another program changes the data directory. Then restart the server',
  );
}

/** Keeps the code of the corruption, so that the replica is rebuilt. */
export function failedRepairError(corruption: unknown, failure: unknown): ConclaveError {
  const remedy = 'Unless other replicas can rebuild it, put the files back or restore a backup';
  const reason = withAdvice(failure, remedy).message;
  return withAdvice(corruption, `The replica could not save its state again: ${reason}`);
}
