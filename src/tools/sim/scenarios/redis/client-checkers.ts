/**
 * Checkers shared by all simulated Redis clients: a counter's increments are consistent, two
 * accounts sum to zero, and an expired key never reappears.
 */
import type { Simulation } from '../../simulation.js';
import type { RedisChecker } from './checker.js';
import type { PlainReply } from './encoding.js';

export const COUNTER = 'counter';
export const ACCOUNTS = ['{t}a', '{t}b'] as const;

interface ExpiringKey {
  readonly key: string;
  isAcknowledged: boolean;
  /** When somebody was told that it is gone. */
  goneMicros: number;
}

export class ClientCheckers {
  readonly #sim: Simulation;
  readonly #checker: RedisChecker;
  /** Numbered commands that were sent, however often. */
  #incremented = 0;
  readonly #counts = new Set<PlainReply>();
  readonly #expiringKeys: ExpiringKey[] = [];

  constructor(sim: Simulation, checker: RedisChecker) {
    this.#sim = sim;
    this.#checker = checker;
  }

  /** Somebody raises the counter by a command with a number of its own. */
  incrementSent(): void {
    this.#incremented++;
  }

  /** All copies of one command are given one number, and no two commands the same (S15). */
  incremented(client: string, reply: PlainReply): void {
    if (typeof reply !== 'number') this.#checker.fail('S15', `${client} was told '${reply}'`);
    if (this.#counts.has(reply))
      this.#checker.fail('S15', `${client} was told ${reply}, as another`);
    this.#counts.add(reply);
  }

  /** Once every command was answered. */
  checkCounter(): string | undefined {
    const count = Number(this.#checker.look(`GET ${COUNTER}`) ?? 0);
    return count === this.#incremented
      ? undefined
      : `S15: ${this.#incremented} commands raised the counter to ${count}`;
  }

  /** What is taken from one account is in the other (S14: a transaction is one). */
  balances(client: string, reply: PlainReply): void {
    const [a, b] = reply as readonly (string | null)[];
    if (Number(a) + Number(b) === 0) return;
    this.#checker.fail('S14', `${client} saw the accounts at ${a} and ${b}`);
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

  /** Once it is gone it never comes back, whoever reads it where (S16). */
  saw(expiring: ExpiringKey, reply: PlainReply, at: { calledMicros: number; wasWritten: boolean }): void {
    if (reply !== null && at.calledMicros > expiring.goneMicros) {
      this.#checker.fail('S16', `'${expiring.key}' had expired, and was read again`);
    }
    if (reply !== null || !at.wasWritten) return;
    this.#sim.sometimes('redis: expired key read');
    expiring.goneMicros = Math.min(expiring.goneMicros, this.#sim.now);
  }
}
