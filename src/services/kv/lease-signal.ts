/** The `signal` of a leadership or of a key that is kept alive. */
import type { BaseClient } from '../../store/clients/base-client.js';
import type { ClerkRuntime } from './clerk-runtime.js';
import type { Renewer } from './entries/renewer.js';

/**
 * Returns a signal that is aborted when the lease ends, with an `AbortError` whose message starts
 * with `outcome`. The lease also ends when `client` closes.
 */
export function leaseSignal(
  renewer: Renewer,
  outcome: string,
  runtime: ClerkRuntime,
  client: BaseClient,
): AbortSignal {
  const controller = new AbortController();
  const unsubscribes = [
    client.onClose(() => renewer.end(client.closeReason?.message ?? 'its clerk was closed')),
    // Timers do not count a suspension, so they would end or renew the lease too late.
    runtime.onResume(renewer.poll),
  ];
  renewer.onEnd = (why) => {
    for (const unsubscribe of unsubscribes) unsubscribe();
    controller.abort(new DOMException(`${outcome}: ${why}`, 'AbortError'));
  };
  checkOnRead(controller.signal, () => renewer.check());
  return controller.signal;
}

/** Calls `check` before each read of the signal's state, so that `check` can still abort it. */
function checkOnRead(signal: AbortSignal, check: () => void): void {
  const inherited: object = Object.getPrototypeOf(signal);
  for (const name of ['aborted', 'reason', 'throwIfAborted']) {
    const get = (): unknown => {
      check();
      return Reflect.get(inherited, name, signal);
    };
    Object.defineProperty(signal, name, { get, configurable: true });
  }
}
