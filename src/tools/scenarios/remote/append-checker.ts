/**
 * Checks appends of unique values by what the clients read. It reports a lost, repeated or wrongly
 * denied append at the first read that shows it, and records the history for linearizability.
 */
import type { HistoryOperation } from '../../sim/history.js';
import type { Simulation } from '../../sim/simulation.js';

const NANOS = 1000;

/** `denied` means that the client's error claimed that the append has had no effect. */
export type AppendOutcome = 'acknowledged' | 'denied' | 'unknown';

export class AppendChecker {
  readonly history: HistoryOperation[] = [];
  readonly #sim: Simulation;
  readonly #appends = new Map<string, { readonly key: string; outcome: AppendOutcome }>();

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** Returns the function that takes the outcome. `value` must end with its only semicolon. */
  beginAppend(client: string, key: string, value: string): (outcome: AppendOutcome) => void {
    const operation = { client, op: 'append', key, value, call: this.#sim.now * NANOS };
    const at = this.history.push({ ...operation, result: null, return: null }) - 1;
    this.#appends.set(value, { key, outcome: 'unknown' });
    return (outcome) => {
      this.#sim.sometimes(`remote: an append was ${outcome}`);
      this.#appends.set(value, { key, outcome });
      if (outcome === 'unknown') return;
      const result = outcome === 'denied' ? { ok: false, error: outcome } : { ok: true };
      this.history[at] = { ...operation, result, return: this.#sim.now * NANOS };
    };
  }

  /** Returns the function that takes the value of a successful read. */
  beginRead(client: string, key: string): (value: string | null) => void {
    const operation = { client, op: 'get', key, call: this.#sim.now * NANOS };
    const required = [...this.#appends]
      .filter(([, it]) => it.key === key && it.outcome === 'acknowledged')
      .map(([value]) => value);
    return (value) => {
      const result = { ok: true, value };
      this.history.push({ ...operation, result, return: this.#sim.now * NANOS });
      const problem = this.#problemWith(key, value?.split(/(?<=;)/) ?? [], required);
      if (problem === undefined) return;
      this.#sim.violate(`remote.${problem[0]}`, `${client} read '${key}' ${problem[1]}`);
    };
  }

  #problemWith(
    key: string,
    values: readonly string[],
    required: readonly string[],
  ): readonly [invariant: string, detail: string] | undefined {
    const seen = new Set<string>();
    for (const value of values) {
      const append = this.#appends.get(value);
      if (append?.key !== key) return ['S14', `with '${value}', which was never appended to it`];
      if (append.outcome === 'denied') return ['S51', `with '${value}', said to have no effect`];
      if (seen.has(value)) return ['S15', `with '${value}' twice`];
      seen.add(value);
    }
    const lost = required.find((value) => !seen.has(value));
    return lost === undefined ? undefined : ['S13', `without the acknowledged '${lost}'`];
  }
}
