/** The events that each state of the client chart ignores on purpose, with the reason. */
import type { Ignored } from '../chart.js';

const backoffTimer = 'The backoff has already ended.';
const noTimer = 'The progress timer does not run.';

export const ignoredByRsmClient: Ignored = {
  idle: { backoffTimer, progressed: noTimer, stalled: noTimer, drained: noTimer },
  sending: { backoffTimer },
  searching: { progressed: 'A reply would have ended the search.' },
  'searching.waiting': { backoffTimer },
  'searching.backingOff': { batchReady: 'The requests stay queued until the backoff ends.' },
};
