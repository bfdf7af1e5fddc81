/**
 * Finds the live hosts of each deploy for an operator. Idle hosts write nothing, so a shard learns
 * of them only by asking: for one lease after a roll call, it has each host announce itself once.
 */
import { amount, list, struct, text, type ValueOf } from '../codec/schema.js';
import type { ANNOUNCE, RequestOf } from './protocol.js';

/** Further hosts are not asked, and are not listed. */
const HOSTS_MAX = 10_000;
/** The approximate heap size of a host, and of each of its deploys. */
const ENTRY_BYTES = 200;

const ANSWER = struct({
  host: text,
  atMicros: amount,
  deploys: list(struct({ machine: text, id: text })),
});
export const ROLL = struct({ calledMicros: amount, untilMicros: amount, answers: list(ANSWER) });
type StoredRoll = ValueOf<typeof ROLL>;

export class RollCall {
  #calledMicros: number;
  #untilMicros: number;
  /** By host. */
  readonly #answers: Map<string, ValueOf<typeof ANSWER>>;

  constructor(stored: StoredRoll = { calledMicros: 0, untilMicros: 0, answers: [] }) {
    this.#calledMicros = stored.calledMicros;
    this.#untilMicros = stored.untilMicros;
    this.#answers = new Map(stored.answers.map((it) => [it.host, it]));
  }

  get stored(): StoredRoll {
    const answers = [...this.#answers.values()];
    return { calledMicros: this.#calledMicros, untilMicros: this.#untilMicros, answers };
  }

  get heapBytes(): number {
    let entries = 0;
    for (const { deploys } of this.#answers.values()) entries += 1 + deploys.length;
    return ENTRY_BYTES * entries;
  }

  /** Keeps the answers to a call that is still open, because its operator has yet to read them. */
  call(nowMicros: number, forMicros: number): void {
    if (nowMicros >= this.#untilMicros) this.#answers.clear();
    this.#calledMicros = nowMicros;
    this.#untilMicros = nowMicros + forMicros;
  }

  awaits(host: string, nowMicros: number): boolean {
    if (nowMicros >= this.#untilMicros) return false;
    const answer = this.#answers.get(host);
    return answer ? answer.atMicros < this.#calledMicros : this.#answers.size < HOSTS_MAX;
  }

  answer({ host, deploys }: RequestOf<typeof ANNOUNCE>, nowMicros: number): void {
    if (!this.awaits(host, nowMicros)) return;
    const running = deploys.filter(({ role }) => role !== 'replaced');
    const ids = running.map(({ machine, id }) => ({ machine, id }));
    this.#answers.set(host, { host, atMicros: nowMicros, deploys: ids });
  }

  hostsOf(machine: string, id: string, sinceMicros: number): string[] {
    return [...this.#answers.values()]
      .filter(({ atMicros }) => atMicros >= sinceMicros)
      .filter(({ deploys }) => deploys.some((it) => it.machine === machine && it.id === id))
      .map(({ host }) => host);
  }
}
