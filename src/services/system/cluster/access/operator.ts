/** The access that `conclave admin` and `conclave serve` have to a running system. */
import type { Command } from './admin-call.js';

export interface Operator {
  readonly administer: Command;
  /** Resolves when the system closes. Rejects if a server of a cluster has lost its data. */
  readonly stopped: Promise<void>;
  /** The `HOST:PORT` for remote callers, or '' if the system has no peer port. */
  readonly address: string;
}
