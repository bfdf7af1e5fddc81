/**
 * Checkers shared by all simulated Redis clients: a counter's increments are consistent, two
 * accounts sum to zero, and an expired key never reappears.
 */
import type { Simulation } from '../../sim/simulation.js';
import type { RedisChecker } from './checker.js';
import type { PlainReply } from './encoding.js';

export const COUNTER = 'counter';
export const ACCOUNTS = ['{t}a', '{t}b'] as const;

interface ExpiringKey {
  readonly key: string;
  isAcknowledged: boolean;
  /** When a read first found that the key had expired. */
  goneMicros: number;
}

export class ClientCheckers {
  readonly #sim: Simulation;
  readonly #checker: RedisChecker;
  /** The number of increments that were sent, not counting retries. */
  #incremented = 0;
  readonly #counts = new Set<PlainReply>();
  readonly #expiringKeys: ExpiringKey[] = [];

  constructor(sim: Simulation, checker: RedisChecker) {
    this.#sim = sim;
    this.#checker = checker;
  }

  /** Call once for each new sequence number. */
  incrementSent(): void {
    this.#incremented++;
  }

  /** Each increment must return a different number (S15). */
  incremented(client: string, reply: PlainReply): void {
    if (typeof reply !== 'number')
      this.#checker.fail('S15', `${client} got '${reply}' from INCR instead of a number`);
    if (this.#counts.has(reply))
      this.#checker.fail('S15', `${client} got ${reply} from INCR, but so did an earlier command`);
    this.#counts.add(reply);
  }

  repeated(client: string, reply: PlainReply, first: PlainReply): void {
    if (reply === first) return;
    this.#checker.fail('S15', `${client} repeated an INCR and got ${reply} instead of ${first}`);
  }

  checkCounter(): string | undefined {
    const count = Number(this.#checker.look(`GET ${COUNTER}`) ?? 0);
    return count === this.#incremented
      ? undefined
      : `S15: the counter is ${count} after ${this.#incremented} increments`;
  }

  /** Transfers are atomic, so the two balances must sum to zero (S14). */
  balances(client: string, reply: PlainReply): void {
    const [a, b] = reply as readonly (string | null)[];
    if (Number(a) + Number(b) === 0) return;
    this.#checker.fail('S14', `${client} saw the accounts at ${a} and ${b}, which must sum to 0`);
  }

  /** A client got a reply that contradicts its own earlier commands (S14). */
  wrongReply(client: string, detail: string): void {
    this.#checker.fail('S14', `${client}: ${detail}`);
  }

  /** A key that is written once and expires soon. */
  addExpiringKey(key: string): ExpiringKey {
    const expiring = { key, isAcknowledged: false, goneMicros: Number.POSITIVE_INFINITY };
    this.#expiringKeys.push(expiring);
    if (this.#expiringKeys.length > 8) this.#expiringKeys.shift();
    return expiring;
  }

  pickExpiringKey(pick: (count: number) => number): ExpiringKey | undefined {
    return this.#expiringKeys[pick(Math.max(1, this.#expiringKeys.length))];
  }

  /** An expired key must never reappear for any client (S16). */
  saw(
    expiring: ExpiringKey,
    reply: PlainReply,
    at: { calledMicros: number; wasWritten: boolean },
  ): void {
    if (reply !== null && at.calledMicros > expiring.goneMicros) {
      this.#checker.fail('S16', `'${expiring.key}' had expired, but a later read got '${reply}'`);
    }
    if (reply !== null || !at.wasWritten) return;
    this.#sim.sometimes('redis: expired key read');
    expiring.goneMicros = Math.min(expiring.goneMicros, this.#sim.now);
  }
}
