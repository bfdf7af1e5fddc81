/** Service discovery and live configuration, built on keys that expire and on watches. */
import { EventEmitter, once } from 'node:events';

/**
 * Publishes an instance's address until the result is closed. If the process dies, the address
 * disappears after `ttlMs`. After an outage of the store, the clerk publishes it again.
 */
export function register(clerk, service, id, address, ttlMs = 5000) {
  return clerk.keepAlive(`services/${service}/${id}`, address, { ttlMs });
}

/**
 * A local copy of the keys with a prefix. Reading it needs no request, so it also works while the
 * store is unreachable. It emits 'change' and 'error', and stops when its clerk is closed.
 */
export class Mirror extends EventEmitter {
  /** The values, by the part of their key that follows the prefix. */
  entries = new Map();
  #stopped = new AbortController();

  /** Resolves when the copy is complete. Rejects if the mirror stops first. */
  static async open(clerk, prefix) {
    const mirror = new Mirror();
    void mirror.#follow(clerk, prefix);
    await mirror.#nextChange();
    return mirror;
  }

  /** Resolves when the entries meet the condition. Rejects if the mirror stops first. */
  async until(condition) {
    while (!condition(this.entries)) await this.#nextChange();
  }

  async #nextChange() {
    const { signal } = this.#stopped;
    await once(this, 'change', { signal }).catch((error) => Promise.reject(signal.reason ?? error));
  }

  async #follow(clerk, prefix) {
    const copy = new Map();
    try {
      for await (const { type, key, value } of clerk.watch({ prefix })) {
        if (type === 'put') copy.set(key.slice(prefix.length), value);
        if (type === 'delete') copy.delete(key.slice(prefix.length));
        if (type === 'synced') this.entries = copy;
        if (this.entries === copy) this.emit('change');
      }
    } catch (error) {
      // After a long disconnection, the store no longer has the missed changes. Build a new copy.
      if (error.code === 'CURSOR_EXPIRED') return this.#follow(clerk, prefix);
      if (error.code !== 'CLOSED' || error.cause) this.emit('error', error);
      this.#stopped.abort(error);
    }
  }
}
