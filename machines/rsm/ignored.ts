/** The events that each state of the client chart ignores on purpose, with the reason. */
import type { Ignored } from '../chart.js';

const isOver = 'A reply already ended the backoff.';

export const ignoredByRsmClient: Ignored = {
  'route.asking': { pauseTimer: isOver },
  'session.none': {
    sessionOpened: 'The client no longer needs this session, so it will expire.',
    sessionLost: 'There is no session to lose.',
  },
  'session.opening': {
    sessionWanted: 'A session has already been requested.',
    sessionLost: 'This is a late reply to a command of the previous session.',
  },
  'session.open': {
    sessionWanted: 'A session is already open.',
    sessionOpened: 'A session is already open. The extra one will expire.',
  },
};
