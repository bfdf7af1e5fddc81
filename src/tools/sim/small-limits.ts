/** Chooses which size limits are small in a run; see `machines/limits.ts`. */
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { LimitDefinition, LimitOverrides } from '../../../machines/limits.js';
import { type Prng, type Seed, stream } from '../../runtime/random/prng.js';
import type { Choices } from './choices.js';

/**
 * The percentage of the limits that are small, by seed. One small limit can keep a run from
 * reaching another, so no seed has all of them.
 */
const SMALL_PERCENTS = [0, 0, 25, 60] as const;

/**
 * Returns undefined for a seed that keeps the production values. Each limit has its own random
 * stream, so a new limit does not change the others. A small limit counts as a fault: the shrinker
 * removes it unless the failure needs it.
 */
export function smallLimits(seed: Seed, choices: Choices): LimitOverrides | undefined {
  const percent = stream(seed, 'limits').pick(SMALL_PERCENTS);
  if (percent === 0) return undefined;
  const choose = ({ name, value, small }: LimitDefinition): number => {
    const source = `limit.${name}`;
    const random = stream(seed, source);
    if (!random.bernoulli(percent, 100)) return value;
    const chosen = sampleByMagnitude(random, ...small);
    const text = `the limit ${name} is ${chosen} instead of ${value}`;
    return choices.allows('fault', source, '', text) ? chosen : value;
  };
  const values = new Map<string, number>();
  return (definition) => getOrAdd(values, definition.name, () => choose(definition));
}

/** Favors the low end of a wide range, which a uniform sample would almost never reach. */
function sampleByMagnitude(random: Prng, min: number, max: number): number {
  const bits = random.uniform(32 - Math.clz32(min), 32 - Math.clz32(max));
  return random.uniform(min, Math.min(max, 2 ** bits - 1));
}
