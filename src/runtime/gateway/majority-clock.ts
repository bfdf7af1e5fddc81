/**
 * Finds the time on which a majority of the cluster's servers agree. If a majority of the clocks
 * are correct, then any majority includes at least one correct clock. The true time therefore lies
 * between the earliest and the latest clock of an agreeing majority. If no majority agrees, there
 * is no agreed time.
 */
import type { Micros } from '../../../actors/ports.js';

/**
 * A wall clock reading, stored relative to this server's monotonic clock. It stays valid when the
 * local wall clock is changed.
 */
export interface ClockSample {
  /** The Unix time that the clock showed when the monotonic clock was 0. */
  readonly epochMicros: number;
  /** How far the sample may be off in either direction. */
  readonly errorMicros: number;
}

/** Clocks agree when they differ by less than this. */
const AGREE_MICROS = 1_000_000;
/**
 * The agreed time stays valid for this long after the majority is lost, so that it is still
 * available while the servers shut down.
 */
const VALID_MICROS = 10_000_000;
/** Added to the published error bound, so that jitter does not cause a new time to be published. */
const PADDING_MICROS = 5_000;
/** The time is published again if its error bound exceeds the measured one by more than this. */
const EXCESS_MICROS = 20_000;

export class MajorityClock {
  #agreed: ClockSample | undefined;
  #confirmed = { at: 0, servers: 0 };
  /**
   * The last state reported to the operator: how far this server's clock is behind, in
   * microseconds, or that the clocks disagree.
   */
  #reported: number | 'disagreement' = 0;

  /** The agreed time. The object stays the same for as long as it is accurate. */
  get agreed(): ClockSample | undefined {
    return this.#agreed;
  }

  /**
   * Compares this server's clock with those of the servers that it reaches. `servers` is the size
   * of the cluster. Returns a warning for the operator when the situation has changed.
   */
  compare(
    own: ClockSample,
    others: readonly ClockSample[],
    servers: number,
    now: Micros,
  ): string | undefined {
    const all = [own, ...others].sort((a, b) => a.epochMicros - b.epochMicros);
    const size = Math.floor(servers / 2) + 1;
    const found = agreementOf(own, all, size);
    if (found !== undefined) {
      this.#confirmed = { at: now, servers };
      this.#publish(found);
      return this.#reportOffset(found.epochMicros - own.epochMicros);
    }
    const isValid = now - this.#confirmed.at < VALID_MICROS && servers <= this.#confirmed.servers;
    if (!isValid) this.#agreed = undefined;
    if (all.length < size || this.#reported === 'disagreement') return undefined;
    this.#reported = 'disagreement';
    return textOfDisagreement((all.at(-1) ?? own).epochMicros - (all[0] ?? own).epochMicros);
  }

  #publish({ epochMicros, errorMicros }: ClockSample): void {
    if (this.#agreed !== undefined) {
      const needed = Math.abs(epochMicros - this.#agreed.epochMicros) + errorMicros;
      const published = this.#agreed.errorMicros;
      if (needed <= published && published <= errorMicros + EXCESS_MICROS) return;
    }
    this.#agreed = { epochMicros, errorMicros: errorMicros + PADDING_MICROS };
  }

  #reportOffset(behindMicros: number): string | undefined {
    const before = this.#reported;
    if (before !== 'disagreement' && Math.abs(behindMicros - before) < AGREE_MICROS) {
      return undefined;
    }
    this.#reported = Math.abs(behindMicros) < AGREE_MICROS ? 0 : behindMicros;
    return textOfOffset(this.#reported);
  }
}

/** The narrowest range that holds `size` agreeing clocks. `sorted` is in order of time. */
function agreementOf(
  own: ClockSample,
  sorted: readonly ClockSample[],
  size: number,
): ClockSample | undefined {
  let best: { readonly low: number; readonly high: number } | undefined;
  for (let first = 0; first + size <= sorted.length; first++) {
    const members = sorted.slice(first, first + size);
    const lows = members.map((it) => it.epochMicros - it.errorMicros);
    const highs = members.map((it) => it.epochMicros + it.errorMicros);
    if (Math.max(...lows) - Math.min(...highs) >= AGREE_MICROS) continue;
    const [low, high] = [Math.min(...lows), Math.max(...highs)];
    if (best === undefined || high - low < best.high - best.low) best = { low, high };
  }
  if (best === undefined) return undefined;
  const { low, high } = best;
  const isOwnInside = low <= own.epochMicros && own.epochMicros <= high;
  const epochMicros = isOwnInside ? own.epochMicros : Math.round((low + high) / 2);
  return { epochMicros, errorMicros: Math.max(epochMicros - low, high - epochMicros) };
}

function textOfDuration(micros: number): string {
  const seconds = Math.round(Math.abs(micros) / 1_000_000);
  return seconds < 7200 ? `${seconds} seconds` : `${(seconds / 3600).toFixed(1)} hours`;
}

function textOfOffset(behindMicros: number): string {
  if (behindMicros === 0) return "this machine's clock agrees with the majority of servers again";
  const way = `${textOfDuration(behindMicros)} ${behindMicros < 0 ? 'ahead of' : 'behind'}`;
  return `this machine's clock is ${way} those of most other servers: the store uses their time`;
}

function textOfDisagreement(spreadMicros: number): string {
  return (
    `no majority of the servers' clocks agree (they differ by ${textOfDuration(spreadMicros)}): ` +
    'keys and locks may expire late until you correct the clocks or start the missing servers'
  );
}
