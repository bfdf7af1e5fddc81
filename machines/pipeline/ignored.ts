/** The events that each state of the pipeline chart ignores on purpose, with the reason. */
import type { Ignored } from '../chart.js';

const NOT_A_LEADER = 'Only the leader handles this event, and roles never change.';

const NOT_YET =
  'The epoch is not on disk yet. Client retries and heartbeats make up for dropped events.';

export const ignoredByPipeline: Ignored = {
  beginning: {
    propose: NOT_YET,
    appendResult: NOT_YET,
    append: 'Only the leader sends entries, and roles never change.',
    heartbeat: 'The heartbeat timer is not set yet.',
  },
  leader: { append: 'Only the leader sends entries, and roles never change.' },
  follower: {
    propose: NOT_A_LEADER,
    appendResult: NOT_A_LEADER,
    heartbeat: 'A follower has no heartbeat timer.',
    persisted: 'The host, not the chart, holds acknowledgements until the write is durable.',
  },
};
