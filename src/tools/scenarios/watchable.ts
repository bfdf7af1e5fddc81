/** A network slow enough to watch in the visualizer: 12 to 20 ms each way. */
import type { Scenario } from '../sim/scenario.js';

const MILLI = 1000;

export const WATCHABLE: NonNullable<Scenario['network']> = {
  hopMicros: 12 * MILLI,
  link: {
    dropPpm: 0,
    duplicatePpm: 0,
    duplicateSpreadMicros: 0,
    delay: { kind: 'uniform', minMicros: 0, maxMicros: 8 * MILLI },
    tailPpm: 0,
    tailMicros: 0,
    reorder: false,
    bytesPerSecond: 0,
    lab: undefined,
  },
};
