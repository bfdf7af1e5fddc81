/**
 * How long a follower waits for the answer to a probe (`silence.ts`). The follower learns that from
 * the delays of earlier answers, which include the round trip and the leader's pauses.
 *
 * The phi accrual detector (Hayashibara et al., 2004) and Dynatune (arXiv 2507.15154) use the mean
 * and the variance of such delays. This detector uses maxima, because garbage collection and
 * scheduling cause rare, long delays. The maxima expire by the clock, because an idle group takes
 * no samples.
 *
 * The delay of a leader that was replaced meanwhile counts only for that node. Its pause says
 * nothing about its successor, whose own failure must still be detected quickly.
 */
import type { NodeId } from './configuration.js';
import type { Micros } from './messages.js';

/** The follower waits for this multiple of a remembered delay. */
const DELAY_FACTOR = 5;
/**
 * A single delay below `microsMax` has a smaller factor. Most machines have such delays, and they
 * do not indicate load, distance or a pause that could cause an election.
 */
const SHORT_DELAY = { microsMax: 30_000, factor: 2 };
/**
 * The longest delay counts for this long. A leader that pauses again within this time is kept, so
 * the pauses of one node cause at most one election in this time.
 */
const LONGEST_FOR_MICROS: Micros = 14_000_000;
/** A recurring delay fades to nothing over this time. */
const RECURRING_FOR_MICROS: Micros = 120_000_000;
/** A recurring delay is capped at this value, which bounds failover after any past delays. */
const RECURRING_MICROS_MAX: Micros = 30_000;
/**
 * Sample number `n` multiplies both maxima by `n / (n + STARTUP_DECAY)`. The follower thus forgets
 * the delays of its own startup within a few samples, and later samples have little effect.
 */
const STARTUP_DECAY = 4;

/** A delay, and when it was measured. */
interface Peak {
  readonly micros: Micros;
  readonly at: Micros;
}

export interface AnswerDelays {
  /** The number of delays measured. The follower suspects no leader before the first. */
  readonly samples: number;
  /** The longest recent delay. It may be a single pause, so it soon expires. */
  readonly longest: Peak;
  /**
   * The longest delay that two recent answers both reached. It indicates load or a slow network, so
   * it fades slowly.
   */
  readonly recurring: Peak;
  /** The longest recent delay of each node that had lost the leadership when it answered. */
  readonly pauses: readonly (Peak & { readonly node: NodeId })[];
}

const NO_PEAK: Peak = { micros: 0, at: 0 };
export const NO_DELAYS: AnswerDelays = {
  samples: 0,
  longest: NO_PEAK,
  recurring: NO_PEAK,
  pauses: [],
};

/** The wait for this leader that the remembered delays justify at the time `now`. */
export function learnedWait(delays: AnswerDelays, leader: NodeId | null, now: Micros): Micros {
  const { longest, recurring } = delays;
  const longestMicros = Math.max(longestAt(longest, now), pauseOf(delays, leader, now));
  const factor = longestMicros < SHORT_DELAY.microsMax ? SHORT_DELAY.factor : DELAY_FACTOR;
  return Math.max(factor * longestMicros, DELAY_FACTOR * recurringAt(recurring, now));
}

/** Adds the delay of a former leader's answer, which arrived at the time `now`. */
export function withPause(
  delays: AnswerDelays,
  node: NodeId,
  micros: Micros,
  now: Micros,
): AnswerDelays {
  if (micros < pauseOf(delays, node, now)) return delays;
  const others = delays.pauses.filter((it) => it.node !== node && longestAt(it, now) > 0);
  return { ...delays, pauses: [...others, { node, micros, at: now }] };
}

/** Adds the delay of the leader's answer, which arrived at the time `now`. */
export function withDelay(delays: AnswerDelays, micros: Micros, now: Micros): AnswerDelays {
  const { samples, pauses } = delays;
  const longest = decayed(delays.longest, samples);
  const recurring = decayed(delays.recurring, samples);
  const longestMicros = longestAt(longest, now);
  const recurred = Math.min(micros, longestMicros, RECURRING_MICROS_MAX);
  return {
    samples: samples + 1,
    longest: micros >= longestMicros ? { micros, at: now } : longest,
    recurring: recurred >= recurringAt(recurring, now) ? { micros: recurred, at: now } : recurring,
    pauses,
  };
}

function pauseOf({ pauses }: AnswerDelays, node: NodeId | null, now: Micros): Micros {
  for (const pause of pauses) if (pause.node === node) return longestAt(pause, now);
  return 0;
}

function decayed({ micros, at }: Peak, samples: number): Peak {
  return { micros: Math.floor((micros * samples) / (samples + STARTUP_DECAY)), at };
}

function longestAt({ micros, at }: Peak, now: Micros): Micros {
  return now - at < LONGEST_FOR_MICROS ? micros : 0;
}

function recurringAt({ micros, at }: Peak, now: Micros): Micros {
  return Math.floor(micros * Math.max(0, 1 - (now - at) / RECURRING_FOR_MICROS));
}
