/** The limits at which a message is dropped even on a reliable network, and their reports. */
import type { Envelope } from '../../../actors/ports.js';

/** A mailbox drops further messages while it holds this many inputs. */
export const MAILBOX_INPUTS_MAX = 65_536;

const SLOW_DOWN = 'Wait for replies before sending more.';

const EXPLANATIONS = {
  mailbox: `the mailbox is full (${MAILBOX_INPUTS_MAX} messages). ${SLOW_DOWN}`,
  delayed: `too many messages are waiting for the network's delay. ${SLOW_DOWN}`,
  starting: 'too much was sent while the receiver was starting. Wait for its first reply.',
  paused: `the queue of a paused endpoint is full. ${SLOW_DOWN}`,
  connection: `the queue to that server is full. ${SLOW_DOWN}`,
  size: 'a message to another server must be smaller than 64 MiB. Split it.',
};

export type OverflowLimit = keyof typeof EXPLANATIONS;
export type DroppedMessage = Pick<Envelope, 'from' | 'to' | 'kind'>;
export type OverflowListener = (limit: OverflowLimit, message: DroppedMessage) => void;

/** The built-in protocols retry their messages, so only users' messages are reported. */
export function isReported({ kind }: DroppedMessage): boolean {
  return kind === 'custom';
}

/** The warning for `count` dropped messages, of which `last` is the most recent. */
export function describeOverflow(limit: OverflowLimit, last: DroppedMessage, count = 1): string {
  const what = count === 1 ? 'a message' : `${count} more messages, the last`;
  return `dropped ${what} from '${last.from}' to '${last.to}': ${EXPLANATIONS[limit]}`;
}
