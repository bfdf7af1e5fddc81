/** Reads the numeric settings of the scenarios that users configure. */
import type { World } from '../sim/scenario.js';

/** Throws if the value is out of range, because a corrected value would give a different run. */
export function settingWithin(world: World, name: string, min: number, max = Infinity): number {
  const value = world.setting<number>(name);
  if (value >= min && value <= max) return value;
  const range = max === Infinity ? `at least ${min}` : `from ${min} to ${max}`;
  throw new RangeError(`the setting '${name}' must be ${range}, not ${value}`);
}
