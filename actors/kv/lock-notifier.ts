/**
 * Notifies the first waiter of a lock that it should send its next `wait` command now. Only the
 * leader sends notifications. They are hints and are not part of the replicated state. If a
 * notification is lost, the waiter claims the lock with its next heartbeat.
 */
import { CLIENTS, isClientAddress } from '../client-address.js';
import { bytesOf } from '../codec/byte-strings.js';
import type { RouterPort } from '../ports.js';
import type { Waiter } from './locks.js';

export class LockNotifier {
  protected router: RouterPort | undefined;
  protected isEnabled = false;
  /** The address of each waiter to notify, by ticket. */
  readonly #pending = new Map<string, string>();

  /** For `KvMachineOptions.notify`. */
  readonly notify = ({ ticket, address }: Waiter): void => {
    if (this.isEnabled) this.#pending.set(ticket, address);
  };

  begin(router: RouterPort): void {
    this.router = router;
  }

  /** Enables notifications. Called once a new leader has applied the entries of earlier terms. */
  startPublishing(): void {
    this.isEnabled = true;
  }

  /** Disables notifications. Called when the replica steps down. */
  stopPublishing(): void {
    this.isEnabled = false;
    this.#pending.clear();
  }

  /**
   * Runs commands that another group has already applied. Notifications stay enabled, because a
   * duplicate notification is harmless.
   */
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
    for (const [ticket, address] of this.#pending) {
      const [to, text] = isClientAddress(address)
        ? [CLIENTS, `${address} ${ticket}`]
        : [address, ticket];
      this.router?.send({ to, kind: 'lockWake', payload: bytesOf(text) });
    }
    this.#pending.clear();
  }
}
