/**
 * Reconstructs the link faults of a system on threads from its `fault` events, which record every
 * cut and every changed setting (see `Network`). Malformed details in a trace file are ignored.
 */
import type { Address } from '../../../../actors/ports.js';
import type { LinkView } from './links.js';
import { linksWithFaults } from './links.js';

type Impairment = Pick<LinkView, 'dropPpm' | 'delayMicros'>;

const FINE: Impairment = { dropPpm: 0, delayMicros: 0 };

export class FaultLinks {
  readonly #cuts = new Set<string>();
  readonly #offline = new Set<Address>();
  readonly #settings = new Map<string, Impairment>();
  #defaults: Impairment = FINE;

  /** Applies a fault event. Returns true if a link may have changed. */
  note(fault: string, actor: Address, detail: unknown): boolean {
    const { from, to, settings } = recordOf(detail);
    switch (fault) {
      case 'cut':
      case 'mended':
        this.#cut(String(from), String(to), fault === 'cut');
        return true;
      case 'partition':
        this.#partition(detail);
        return true;
      case 'healed':
        this.#cuts.clear();
        this.#offline.clear();
        return true;
      case 'disconnected':
        this.#offline.add(actor);
        return true;
      case 'connected':
        return this.#offline.delete(actor);
      case 'link': {
        const link = `${String(from)} ${String(to)}`;
        const before = this.#settings.get(link) ?? this.#defaults;
        this.#settings.set(link, { ...before, ...impairmentIn(settings) });
        return true;
      }
      case 'links':
        this.#settings.clear();
        this.#defaults = { ...FINE, ...impairmentIn(settings) };
        return true;
      default:
        return false;
    }
  }

  views(names: readonly Address[]): readonly LinkView[] {
    return linksWithFaults(names, (from, to) => {
      const link = `${from} ${to}`;
      const isCut = this.#cuts.has(link) || this.#offline.has(from) || this.#offline.has(to);
      return { from, to, isCut, ...(this.#settings.get(link) ?? this.#defaults) };
    });
  }

  #cut(from: Address, to: Address, isCut: boolean): void {
    if (isCut) this.#cuts.add(`${from} ${to}`);
    else this.#cuts.delete(`${from} ${to}`);
  }

  #partition(groups: unknown): void {
    if (!Array.isArray(groups)) return;
    const sides = groups.map((group): unknown[] => (Array.isArray(group) ? group : []));
    for (const [a, side] of sides.entries()) {
      for (const [b, other] of sides.entries()) {
        for (const from of side)
          for (const to of other) this.#cut(String(from), String(to), a !== b);
      }
    }
  }
}

export function impairmentIn(settings: unknown): Partial<Impairment> {
  const { dropPpm, delay } = recordOf(settings);
  const delayMicros = delay === undefined ? undefined : delayOf(recordOf(delay));
  return {
    ...(typeof dropPpm === 'number' && { dropPpm }),
    ...(delayMicros !== undefined && { delayMicros }),
  };
}

function delayOf(delay: Readonly<Record<string, unknown>>): number {
  const { micros, minMicros, maxMicros } = delay;
  if (typeof micros === 'number') return micros;
  const isRange = typeof minMicros === 'number' && typeof maxMicros === 'number';
  return isRange ? Math.round((minMicros + maxMicros) / 2) : 0;
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}
