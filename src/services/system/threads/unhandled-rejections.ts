/**
 * Reports the unhandled rejections of a system's thread. By default, Node.js would end the thread,
 * and the restart of its actors would repeat all their pending promises.
 */
import type { ThreadContext } from '../../../runtime/host/binding.js';
import { UNHANDLED_REJECTION_EVENT } from '../../../runtime/host/control-protocol.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import { messageOf } from '../../../runtime/support/errors.js';

/** The rejections to keep while no actor of the thread is running. Further ones are omitted. */
const WAITING_MAX = 10;

export class UnhandledRejections {
  /** A rejection does not name its actor, so the first running actor of the thread reports it. */
  readonly #reporters = new Set<ThreadContext['report']>();
  readonly #waiting: unknown[] = [];

  constructor() {
    process.on('unhandledRejection', (error) => this.#report(error));
  }

  /** Returns a function to call when the reporting actor stops. */
  addReporter(report: ThreadContext['report']): () => void {
    this.#reporters.add(report);
    for (const error of this.#waiting.splice(0)) this.#report(error);
    return () => this.#reporters.delete(report);
  }

  #report(error: unknown): void {
    const [report] = this.#reporters;
    const message = `its thread has an unhandled rejection, and continues: ${messageOf(error)}`;
    if (report)
      report('error', UNHANDLED_REJECTION_EVENT, message, { error: describeFailure(error) });
    else if (this.#waiting.length < WAITING_MAX) this.#waiting.push(error);
  }
}
