/**
 * Notifies the first waiter of a lock that it should send its next `wait` command now. Only the
 * leader sends notifications. They are hints and no part of the replicated state: if one is lost,
 * the waiter's next heartbeat claims the lock.
 */
import { bytesOf } from '../codec/byte-strings.js';
import type { RouterPort } from '../ports.js';
import type { Waiter } from './locks.js';

export class LockNotifier {
  #router: RouterPort | undefined;
  #isEnabled = false;
  /** The address of each waiter to notify, by ticket. */
  readonly #pending = new Map<string, string>();

  /** For `KvMachineOptions.notify`. */
  readonly notify = ({ ticket, address }: Waiter): void => {
    if (this.#isEnabled) this.#pending.set(ticket, address);
  };

  begin(router: RouterPort): void {
    this.#router = router;
  }

  /** The replica has become leader and has applied the entries of earlier terms. */
  speak(): void {
    this.#isEnabled = true;
  }

  /** The replica has stepped down. */
  fallSilent(): void {
    this.#isEnabled = false;
    this.#pending.clear();
  }

  /** Runs commands that another group has applied already. A repeated hint does no harm. */
  quietly(run: () => void): void {
    run();
  }

  /** The notifier consumes no input. */
  take(): boolean {
    return false;
  }

  /** Sends the notifications of the commands that were just applied. */
  flush(): void {
    if (this.#pending.size === 0) return;
    for (const [ticket, to] of this.#pending) {
      this.#router?.send({ to, kind: 'lockWake', payload: bytesOf(ticket) });
    }
    this.#pending.clear();
  }
}
