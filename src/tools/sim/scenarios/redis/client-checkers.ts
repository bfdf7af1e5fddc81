/**
 * Checkers shared by all simulated Redis clients: a counter's increments are consistent, two
 * accounts sum to zero, and an expired key never reappears.
 */
import type { Simulation } from '../../simulation.js';
import type { RedisChecker } from './checker.js';
import type { PlainReply } from './words.js';

export const COUNTER = 'counter';
export const ACCOUNTS = ['{t}a', '{t}b'] as const;

interface Brief {
  readonly key: string;
  isAcknowledged: boolean;
  /** When somebody was told that it is gone. */
  goneMicros: number;
}

export class ClientCheckers {
  readonly #sim: Simulation;
  readonly #oracle: RedisChecker;
  /** Numbered commands that were sent, however often. */
  #raised = 0;
  readonly #counts = new Set<PlainReply>();
  readonly #briefs: Brief[] = [];

  constructor(sim: Simulation, oracle: RedisChecker) {
    this.#sim = sim;
    this.#oracle = oracle;
  }

  /** Somebody raises the counter by a command with a number of its own. */
  raising(): void {
    this.#raised++;
  }

  /** All copies of one command are given one number, and no two commands the same (S15). */
  raised(client: string, reply: PlainReply): void {
    if (typeof reply !== 'number') this.#oracle.fail('S15', `${client} was told '${reply}'`);
    if (this.#counts.has(reply))
      this.#oracle.fail('S15', `${client} was told ${reply}, as another`);
    this.#counts.add(reply);
  }

  /** Once every command was answered. */
  checkCounter(): string | undefined {
    const count = Number(this.#oracle.look(`GET ${COUNTER}`) ?? 0);
    return count === this.#raised
      ? undefined
      : `S15: ${this.#raised} commands raised the counter to ${count}`;
  }

  /** What is taken from one account is in the other (S14: a transaction is one). */
  balances(client: string, reply: PlainReply): void {
    const [a, b] = reply as readonly (string | null)[];
    if (Number(a) + Number(b) === 0) return;
    this.#oracle.fail('S14', `${client} saw the accounts at ${a} and ${b}`);
  }

  /** A client got a reply that contradicts its own earlier commands (S14). */
  wrongReply(client: string, detail: string): void {
    this.#oracle.fail('S14', `${client}: ${detail}`);
  }

  /** A key that is written once and expires soon. */
  newBrief(key: string): Brief {
    const brief = { key, isAcknowledged: false, goneMicros: Number.POSITIVE_INFINITY };
    this.#briefs.push(brief);
    if (this.#briefs.length > 8) this.#briefs.shift();
    return brief;
  }

  pickBrief(draw: (count: number) => number): Brief | undefined {
    return this.#briefs[draw(Math.max(1, this.#briefs.length))];
  }

  /** Once it is gone it never comes back, whoever reads it where (S16). */
  saw(brief: Brief, reply: PlainReply, at: { calledMicros: number; wasWritten: boolean }): void {
    if (reply !== null && at.calledMicros > brief.goneMicros) {
      this.#oracle.fail('S16', `'${brief.key}' had expired, and was read again`);
    }
    if (reply !== null || !at.wasWritten) return;
    this.#sim.sometimes('redis: expired key read');
    brief.goneMicros = Math.min(brief.goneMicros, this.#sim.now);
  }
}
