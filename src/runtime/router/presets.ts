/**
 * Named network settings. The labs' network (MIT 6.824, package labrpc) is reproduced with the same
 * integer arithmetic, so its probabilities are exact; see `labRequest` and `labReply`.
 */
import type { Micros } from '../../../actors/ports.js';
import type { Prng } from '../random/prng.js';
import { type LabSettings, type LinkSettings, PLAIN_LINK } from './link-settings.js';

const MILLIS = 1000;
const LAB: LabSettings = { unreliable: false, longReordering: false, longDelays: false };

function link(settings: Partial<LinkSettings>): LinkSettings {
  return Object.freeze({ ...PLAIN_LINK, ...settings });
}

/**
 * The link settings behind each name that `Network.preset` accepts.
 *
 * @example
 * system.network.setAll({ ...PRESETS.wan, dropPpm: 0 });
 */
export const PRESETS = {
  /** Every message arrives immediately and in order. */
  reliable: PLAIN_LINK,
  /** The labs' default network. A call over a cut link fails after 0–99 ms. */
  labs: link({ lab: LAB }),
  /** Requests take 0–26 ms. 10% of the requests and 10% of the replies are lost. */
  'labs-unreliable': link({ lab: { ...LAB, unreliable: true } }),
  /** Two thirds of the replies are delayed by 200–2,199 ms. */
  'labs-long-reordering': link({ lab: { ...LAB, longReordering: true } }),
  /** A call over a cut link fails after 0–6,999 ms. */
  'labs-long-delays': link({ lab: { ...LAB, longDelays: true } }),
  /** All three of the labs' faults together. */
  'labs-chaos': link({ lab: { unreliable: true, longReordering: true, longDelays: true } }),
  /** A local network: 0.1–0.5 ms latency, 1 Gbit/s. */
  lan: link({
    delay: { kind: 'exponential', minMicros: 100, meanMicros: 100, maxMicros: 500 },
    bytesPerSecond: 125_000_000,
  }),
  /** An intercontinental link: at least 40 ms latency with a long tail, 0.1% loss, 100 Mbit/s. */
  wan: link({
    dropPpm: 1000,
    delay: {
      kind: 'exponential',
      minMicros: 40 * MILLIS,
      meanMicros: 5 * MILLIS,
      maxMicros: 200 * MILLIS,
    },
    tailPpm: 1000,
    tailMicros: 1000 * MILLIS,
    bytesPerSecond: 12_500_000,
  }),
  /** A bad datagram network: 10% loss, 5% duplicates, and reordering. */
  lossy: link({
    dropPpm: 100_000,
    duplicatePpm: 50_000,
    duplicateSpreadMicros: 100 * MILLIS,
    delay: {
      kind: 'exponential',
      minMicros: 1 * MILLIS,
      meanMicros: 10 * MILLIS,
      maxMicros: 500 * MILLIS,
    },
    reorder: true,
  }),
} as const satisfies Readonly<Record<string, LinkSettings>>;

/**
 * The name of a network preset.
 *
 * @example
 * const name: PresetName = 'labs-unreliable';
 * system.network.preset(name);
 */
export type PresetName = keyof typeof PRESETS;

/** The outcome of one message on the labs' network. */
export interface LabFate {
  readonly isLost: boolean;
  /** The time until the message arrives, or until the caller is notified of its loss. */
  readonly delayMicros: Micros;
}

/** As in labrpc: sleeps `rand % 27` ms, then loses the request if `rand % 1000 < 100`. */
export function labRequest(random: Prng, lab: LabSettings): LabFate {
  if (!lab.unreliable) return { isLost: false, delayMicros: 0 };
  const delayMicros = random.below(27) * MILLIS;
  return { isLost: random.below(1000) < 100, delayMicros };
}

/**
 * As in labrpc: loses the reply immediately if `rand % 1000 < 100`. Otherwise, with long
 * reordering, delays it by `200 + rand(1 + rand(2000))` ms if `rand % 900 < 600`.
 */
export function labReply(random: Prng, lab: LabSettings): LabFate {
  if (lab.unreliable && random.below(1000) < 100) return { isLost: true, delayMicros: 0 };
  if (!lab.longReordering || random.below(900) >= 600) return { isLost: false, delayMicros: 0 };
  const millis = 200 + random.below(1 + random.below(2000));
  return { isLost: false, delayMicros: millis * MILLIS };
}

/** As in labrpc: a call over a link that is down fails after a random delay. */
export function labDown(random: Prng, lab: LabSettings): LabFate {
  const millis = random.below(lab.longDelays ? 7000 : 100);
  return { isLost: true, delayMicros: millis * MILLIS };
}
