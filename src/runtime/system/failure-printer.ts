/** Prints crashes and other lost work on standard error, for a system without `onEvent`. */
import { inspect } from 'node:util';
import type { ThreadDeath } from '../host/actor-thread.js';
import {
  DEAD_LETTER_EVENT,
  DRAIN_TIMEOUT_EVENT,
  IGNORED_MESSAGE_EVENT,
  isPrintedAsLetter,
  LATE_CALL_EVENT,
  LINK_GAP_EVENT,
  MISSING_FIELDS_EVENT,
  OVERFLOW_EVENT,
  SKIPPED_MEMBERS_EVENT,
  STEP_FAILED_EVENT,
  UNHANDLED_REJECTION_EVENT,
  UNUSED_STATE_EVENT,
} from '../host/control-protocol.js';
import { type Failure, failureError } from '../host/failure.js';
import type { SystemEvent } from '../host/system-options.js';
import { setImmediate } from '../support/timers.js';

type Exit = Extract<SystemEvent, { type: 'exited' }>;

const PRINTED_EVENTS = [
  OVERFLOW_EVENT,
  LATE_CALL_EVENT,
  STEP_FAILED_EVENT,
  UNHANDLED_REJECTION_EVENT,
  DRAIN_TIMEOUT_EVENT,
  UNUSED_STATE_EVENT,
  MISSING_FIELDS_EVENT,
  SKIPPED_MEMBERS_EVENT,
  DEAD_LETTER_EVENT,
  IGNORED_MESSAGE_EVENT,
  LINK_GAP_EVENT,
];

export class FailurePrinter {
  /** The crashes that are not printed yet. The actors of one thread share a crash. */
  readonly #crashes = new Map<ThreadDeath, readonly [Exit, ...Exit[]]>();

  onEvent(event: SystemEvent): void {
    if (event.type === 'log') {
      if (!PRINTED_EVENTS.includes(event.event ?? '') || isPrintedAsLetter(event.fields)) return;
      const { actor, message, fields } = event;
      const failure = fields?.['error'];
      const details = failure ? `\n${inspect(failureError(failure as Failure))}` : '';
      print((actor && `actor '${actor}': `) + message + details);
    } else if (event.type === 'exited' && event.death.cause === 'failed') {
      const earlier = this.#crashes.get(event.death);
      this.#crashes.set(event.death, earlier === undefined ? [event] : [...earlier, event]);
      // The promises that pass this crash to the application settle first.
      setImmediate(() => this.flush());
    }
  }

  /** Omits the crash with this error, because the application has received it. */
  observed(error: unknown): void {
    for (const death of this.#crashes.keys()) {
      if (death.error === error) this.#crashes.delete(death);
    }
  }

  /** A rejection handler for a call that fails with a crash as its `cause`. */
  readonly rethrow = (error: unknown): never => {
    if (error instanceof Error) this.observed(error.cause);
    throw error;
  };

  flush(): void {
    for (const [{ actor, error }, exits] of this.#crashes) {
      const names = exits.map((exit) => `'${exit.actor}'`).join(', ');
      const who = exits.length === 1 ? `actor ${names}` : `the thread of the actors ${names}`;
      const where = exits.length > 1 && actor ? ` in '${actor}'` : '';
      const { restartInMs } = exits[0];
      const next = restartInMs === undefined ? 'will not restart' : `restarts in ${restartInMs} ms`;
      print(`${who} crashed${where}, and ${next}: ${inspect(error)}`);
    }
    this.#crashes.clear();
  }
}

/** A process warning would not do, because `--no-warnings` must not hide a crash. */
function print(text: string): void {
  console.error(`conclave: ${text}`);
}
