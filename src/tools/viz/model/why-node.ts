/**
 * Explains a node's state: which nodes elected it, why it stepped down, which votes it still needs,
 * why it does not campaign, or why it refused a vote. Predictions say "should", because the code
 * may have an injected bug or a user's edit.
 */

import type { Address, Micros } from '../../../../actors/ports.js';
import { canCampaign } from '../../../../machines/raft/election.js';
import { plural } from '../../../runtime/support/counts.js';
import { listText } from '../../../runtime/support/list-of.js';
import { ownStateText } from '../../labs/own/own-story.js';
import { lastRefusal, refusalReason, refusersOf } from './ballots.js';
import { type RaftNode, raftNodeOf } from './raft-node.js';
import {
  countVoters,
  latestLeader,
  logAt,
  type Moment,
  nodeAt,
  obstaclesText,
  peersOf,
  quorumText,
} from './reach.js';
import { sentence, timeText } from './words.js';

/** How many of a node's transitions are searched for the point where it stepped down. */
const STEPS_MAX = 4000;
/** Older vote refusals are not mentioned. */
const REFUSAL_MICROS = 1_000_000;

/** Returns one or two sentences, or '' for a running actor that is not a Raft node. */
export function whyNode(moment: Moment, actor: Address, time: Micros): string {
  const { recording, position } = moment;
  const state = recording.stateOf(actor, position);
  const node = raftNodeOf(state.snapshot);
  if (state.status === 'down') return downText(moment, actor);
  if (state.status === 'paused') {
    const more = node?.role === 'leader' ? ', and still believes it is the leader' : '';
    return sentence(`${actor} is paused: it handles no messages until it resumes${more}`);
  }
  if (node === undefined) return '';
  if (node.own !== undefined) return sentence(`${actor} is ${ownStateText(node.own)}`);
  if (node.context.isAsleep) {
    const role = node.role === 'leader' ? `leads term ${node.term}` : `follows ${node.leaderId}`;
    return sentence(
      `${actor} ${role}: the idle group sleeps until a request or a failure wakes it`,
    );
  }
  switch (node.role) {
    case 'leader':
      return leaderText(moment, node);
    case 'candidate':
    case 'preCandidate':
      return candidateText(moment, node);
    case 'follower':
      return [
        followerText(moment, node),
        stepDownText(moment, actor),
        refusalText(moment, actor, time),
      ]
        .filter((text) => text !== '')
        .slice(0, 2)
        .map(sentence)
        .join(' ');
  }
}

function downText({ recording, position }: Moment, actor: Address): string {
  const { hasStopped, remains } = recording.stateOf(actor, position);
  if (hasStopped) return sentence(`${actor} has finished its work and stopped`);
  const server = recording.servers.serverOf(actor);
  if (recording.servers.isUnreachable(server, position)) {
    return sentence(`${actor} is unreachable: server ${server} is down or cut off from this one`);
  }
  const keeps =
    raftNodeOf(remains)?.builtIn === undefined ? '' : ': its log, term and vote remain on disk';
  return sentence(`${actor} is down${keeps}`);
}

function leaderText(moment: Moment, node: RaftNode): string {
  const id = node.context.id;
  const { configuration, term } = node;
  const others = configuration.voters.filter((name) => name !== id);
  const obstacles = obstaclesText(moment, id, others);
  const lost = countVoters(configuration, (name) => {
    return name === id || obstaclesText(moment, id, [name]) === '';
  });
  if (!lost.isEnough) {
    const end = node.builtIn?.options.checkQuorum ? ' and should step down soon' : '';
    const consequence = `it cannot commit anything${end}`;
    const but = obstacles.replace(`${id} cannot`, 'cannot');
    return sentence(`${id} leads term ${term}, but ${but}: ${consequence}`);
  }
  const latest = latestLeader(moment, peersOf(moment, id));
  if (latest !== undefined && latest.term > term) {
    const newer = `${latest.context.id} now leads term ${latest.term}`;
    return sentence(`${id} believes it is the leader of term ${term}, but ${newer}`);
  }
  const voters = electorsOf(moment, id, term);
  // On threads, the samples can miss votes.
  const isKnown =
    moment.recording.isSimulated ||
    countVoters(configuration, (name) => voters.includes(name)).isEnough;
  return sentence(`${id} leads term ${term}${isKnown ? `: ${listText(voters)} voted for it` : ''}`);
}

/** Returns the nodes that voted for the leader, even if they are now down or in a later term. */
function electorsOf(moment: Moment, leader: Address, term: number): readonly Address[] {
  const { recording, position } = moment;
  const election = recording.marks.all.findLast((mark) => {
    return mark.kind === 'election' && mark.actor === leader && mark.position <= position;
  });
  const hasVoted = (node?: RaftNode) => node?.term === term && node.votedFor === leader;
  return peersOf(moment, leader).filter((name) => {
    if (hasVoted(logAt(moment, name))) return true;
    for (const [, { snapshot }] of recording.changesBefore(name, election?.position ?? 0)) {
      const node = raftNodeOf(snapshot);
      if (node !== undefined && node.term <= term) return hasVoted(node);
    }
    return false;
  });
}

function candidateText(moment: Moment, node: RaftNode): string {
  const { context, votes, configuration, role, term } = node;
  const { id } = context;
  const refusals = refusersOf(moment, id);
  const refusers = refusals.map(({ from }) => from);
  const silent = configuration.voters.filter((name) => {
    return name !== id && !votes.includes(name) && !refusers.includes(name);
  });
  const isAsking = role === 'preCandidate';
  const attempt = isAsking
    ? `${id} asks whether it would win term ${term + 1} before it campaigns (pre-vote)`
    : `${id} campaigns in term ${term}`;
  const obstacles = obstaclesText(moment, id, silent);
  const [first] = refusals;
  const reason = first && refusalReason(moment, first);
  const against = [
    refusers.length > 0 && `${listText(refusers)} refused`,
    obstacles !== '' && obstacles,
  ].filter((text) => text !== false);
  const why = against.length === 0 ? '' : `; ${against.join(', ')}`;
  const has = `it has ${plural(votes.length, 'vote')} and needs ${quorumText(configuration)}`;
  const more =
    reason === undefined ? '' : ` ${sentence(`${first?.from} refused because ${reason}`)}`;
  return sentence(`${attempt}: ${has}${why}`) + more;
}

function followerText(moment: Moment, { context, builtIn, leaderId, term }: RaftNode): string {
  const { id } = context;
  if (builtIn && !canCampaign(builtIn)) return `${id} does not campaign: it is not a voter`;
  if (leaderId === null) {
    return `${id} knows of no leader in term ${term} and should campaign when its timer expires`;
  }
  const obstacle = obstaclesText(moment, id, [leaderId]);
  const leader = nodeAt(moment, leaderId);
  if (obstacle !== '') return `${obstacle}: ${id} should campaign when its timer expires`;
  if (leader?.role !== 'leader') {
    return `${leaderId} is no longer the leader: ${id} should campaign when its timer expires`;
  }
  if (!leader.progress.some(([name]) => name === id)) {
    return `${id} was removed from the group, but does not know this`;
  }
  // A stored trace may have no silence detector.
  if (builtIn?.silence?.probed === leaderId) {
    return `${id} follows ${leaderId}, has probed it, and waits for the answer`;
  }
  return `${id} follows ${leaderId}: each heartbeat resets its election timer (the ring)`;
}

/** Explains why the node last stepped down. Returns '' if it was not leader recently. */
function stepDownText(moment: Moment, actor: Address): string {
  const { recording, position } = moment;
  let after: { readonly position: number; readonly node: RaftNode } | undefined;
  let steps = 0;
  for (const [at, state] of recording.changesBefore(actor, position)) {
    const node = raftNodeOf(state.snapshot);
    if (node === undefined || steps++ > STEPS_MAX) return '';
    if (node.role === 'leader') {
      if (after === undefined) return '';
      const when = timeText(recording.timeOf(after.position));
      return `it led term ${node.term} until ${when}, when ${stepDownReason(moment, node, after)}`;
    }
    after = { position: at, node };
  }
  return '';
}

function stepDownReason(
  { recording }: Moment,
  before: RaftNode,
  after: { readonly position: number; readonly node: RaftNode },
): string {
  const { configuration, context, term } = before;
  if (after.node.term > term) {
    for (let at = after.position - 1; at >= Math.max(0, after.position - 20); at--) {
      const event = recording.events[at];
      if (event?.type !== 'deliver' || event.to !== context.id) continue;
      // A resumed node handles many messages at once, and some of them are from its old term.
      const flight = recording.flights.find(event.message, at);
      const sender = flight && nodeAt({ recording, position: flight.sentPosition }, event.from);
      if (sender?.term === after.node.term) {
        return `${event.from} told it of term ${after.node.term} (Raft §5.1)`;
      }
    }
    return `it learned of term ${after.node.term} (Raft §5.1)`;
  }
  if (!after.node.configuration.voters.includes(context.id))
    return 'it was removed from the group (Raft §6)';
  return `it could not reach ${quorumText(configuration)} for an election timeout (thesis §6.2)`;
}

function refusalText(moment: Moment, actor: Address, time: Micros): string {
  const refusal = lastRefusal(moment, actor);
  if (refusal === undefined || refusal.sentAt < time - REFUSAL_MICROS) return '';
  const reason = refusalReason(moment, refusal);
  return reason === undefined ? '' : `it refused to vote for ${refusal.to}: ${reason}`;
}
