/** Explains a message in one sentence, using the field names of the Raft paper's Figure 2. */

import type { EventOf, RaftMessage } from '../../../../machines/raft/messages.js';
import { plural } from '../../../runtime/support/counts.js';
import { messageOf, refusalReason } from './ballots.js';
import type { Flight } from './flights.js';
import { textOf } from './message-text.js';
import type { Moment } from './reach.js';
import { flightText } from './system-text.js';
import { obstacleOf, obstacleText } from './waiting-messages.js';
import { sentence } from './words.js';

export function whyMessage(moment: Moment, flight: Flight): string {
  const { from, to } = flight;
  const end = flight.endPosition <= moment.position ? flight.end : undefined;
  const message = messageOf(flight);
  const lost = end === 'cut' || end === 'loss' || end === 'gone' ? ` ${LOST[end]}` : '';
  if (flight.eventType !== undefined) {
    const obstacle = obstacleOf(moment, flight);
    const wait = obstacle && ` The message waits until ${obstacleText(obstacle)}.`;
    const isRepeated = end === 'gone' && moment.recording.flights.isRepeatedCall(flight);
    const fate = wait ?? (isRepeated ? ` ${REPEATED}` : lost);
    return `${from} to ${to}: ${flightText(flight)}.${fate}`;
  }
  if (flight.isProbe === true) return sentence(probeText(flight)) + lost;
  if (flight.isOwn) {
    const { title, fields } = textOf(flight);
    return (
      sentence(`${from} to ${to}: ${title}(${fields.map((it) => it.join(' ')).join(', ')})`) + lost
    );
  }
  if (message === undefined) return sentence(`${from} to ${to}: “${textOf(flight).title}”`) + lost;
  return sentence(`${from} ${says(moment, flight, message)}`) + lost;
}

const REPEATED = 'The receiver is down. If it restarts in time, the caller repeats the call.';

const LOST = {
  cut: 'The message was lost: the link is cut.',
  loss: 'The network dropped the message.',
  gone: 'The message was lost: the receiver is down.',
} as const;

function probeText({ kind, from, to }: Flight): string {
  return kind === 'raftPreVote'
    ? `${from} probes its leader ${to}, to check that it is alive and to measure its delay`
    : `${from} answers the probe from ${to}, which shows that ${from} is alive`;
}

function says(moment: Moment, flight: Flight, message: RaftMessage): string {
  const { to } = flight;
  const { term } = message;
  switch (message.type) {
    case 'preVote':
    case 'requestVote': {
      const asks =
        message.type === 'preVote'
          ? `asks ${to} whether it would get its vote in term ${term} (pre-vote)`
          : `asks ${to} for its vote in term ${term} (RequestVote)`;
      const { lastIndex, lastTerm } = message;
      return `${asks}: its log ends at lastLogIndex ${lastIndex}, lastLogTerm ${lastTerm}`;
    }
    case 'preVoteResult':
    case 'voteResult': {
      const would = message.type === 'preVoteResult' ? 'would give' : 'gives';
      if (message.isGranted) return `${would} ${to} its vote in term ${term} (voteGranted)`;
      const reason = refusalReason(moment, flight);
      return `refuses to vote for ${to}${reason === undefined ? '' : `: ${reason}`}`;
    }
    case 'appendEntries':
      return appendText(to, message);
    case 'appendResult':
      return message.isSuccess
        ? `has all entries up to ${message.matchIndex} on disk (success, matchIndex)`
        : rejectionText(moment, flight, message);
    case 'installSnapshot':
      return (
        `sends its snapshot because ${to} needs entries that were compacted ` +
        `(InstallSnapshot): lastIncludedIndex ${message.lastIndex}, offset ${message.offset}`
      );
    case 'snapshotResult':
      return message.isDone
        ? `has the snapshot up to entry ${message.lastIndex}`
        : rejectionText(moment, flight, message);
    case 'timeoutNow':
      return (
        `transfers leadership to ${to}, which starts an election immediately (TimeoutNow, ` +
        'thesis §3.10)'
      );
    case 'sleep':
      return `tells ${to} that the group is idle: heartbeats stop until the next request`;
  }
}

type Reply = EventOf<'appendResult' | 'snapshotResult'>;

/** Explains a reply that does not report success. */
function rejectionText(moment: Moment, flight: Flight, reply: Reply): string {
  const { to } = flight;
  const term = requestTermOf(moment, flight, reply);
  if (term !== undefined && term < reply.term) {
    return (
      `rejects a request of term ${term}: it is already in term ${reply.term}, ` +
      `so ${to} should step down (Raft §5.1)`
    );
  }
  if (reply.type === 'snapshotResult') {
    return `has ${plural(reply.nextOffset, 'byte')} of the snapshot`;
  }
  if (term === undefined) return `rejects the entries from ${to}`;
  return (
    `rejects the entries from ${to}: its log does not match at prevLogIndex ` +
    `${reply.rejectedIndex}, so ${to} retries from an earlier index (Raft §5.3)`
  );
}

/** Returns the term of the request that the reply answers, or undefined if it was not recorded. */
function requestTermOf({ recording }: Moment, answer: Flight, reply: Reply): number | undefined {
  // A follower echoes the heartbeat round only for a request of its own term.
  if (reply.round > 0) return reply.term;
  for (const flight of recording.flights.sentBefore(answer.sentPosition)) {
    if (flight.from !== answer.to || flight.to !== answer.from) continue;
    if (flight.end !== 'delivered' || flight.endPosition > answer.sentPosition) continue;
    const request = messageOf(flight);
    if (request?.type !== 'appendEntries' && request?.type !== 'installSnapshot') continue;
    if (request.term < reply.term || request.round === 0) return request.term;
  }
  return undefined;
}

function appendText(to: string, message: EventOf<'appendEntries'>): string {
  const { count, prevIndex, prevTerm, commitIndex, term } = message;
  const behind = `prevLogIndex ${prevIndex}, prevLogTerm ${prevTerm}`;
  const committed = `leaderCommit ${commitIndex}`;
  if (count === 0) {
    return `tells ${to} that it leads term ${term} (heartbeat): ${behind}, ${committed}`;
  }
  const last = prevIndex + count;
  const what = count === 1 ? `entry ${last}` : `entries ${prevIndex + 1} to ${last}`;
  return `sends ${to} ${what} of its log (AppendEntries, term ${term}): ${behind}, ${committed}`;
}
