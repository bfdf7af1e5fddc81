/**
 * The labs' lock: a key that holds its owner, or is empty when free. Versioned puts acquire and
 * release it. After a put with an unknown outcome, the client reads the key to learn the owner.
 */
import type { Prng } from '../../../runtime/random/prng.js';
import { type Script, sleep } from '../script.js';
import type { LabClerk } from './clerk.js';

const RETRY_MILLIS = 10;

export class LabLock {
  readonly #clerk: LabClerk;
  readonly #key: string;
  readonly #owner: string;

  constructor(clerk: LabClerk, key: string, random: Prng) {
    this.#clerk = clerk;
    this.#key = key;
    const letters = Array.from({ length: 8 }, () => 97 + random.below(26));
    this.#owner = String.fromCharCode(...letters);
  }

  *acquire(): Script {
    for (;;) {
      const seen = yield* this.#clerk.getVersioned(this.#key);
      if (seen?.value === this.#owner) return;
      if (seen === undefined || seen.value === '') {
        const version = seen?.version ?? 0;
        const result = yield* this.#clerk.putIf(this.#key, this.#owner, version);
        if (result === 'ok') return;
        if (result === 'maybe') continue;
      }
      yield* sleep(RETRY_MILLIS);
    }
  }

  *release(): Script {
    for (;;) {
      const seen = yield* this.#clerk.getVersioned(this.#key);
      if (seen?.value !== this.#owner) return;
      if ((yield* this.#clerk.putIf(this.#key, '', seen.version)) === 'ok') return;
    }
  }
}
