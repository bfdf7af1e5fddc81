/** Says in one sentence what is happening at a moment of a run. A problem takes precedence. */

import type { Address } from '../../../../actors/ports.js';
import { NO_GROUP } from '../../../../machines/shards/configuration.js';
import { plural } from '../../../runtime/support/counts.js';
import { listText } from '../../../runtime/support/list-of.js';
import { childAddress } from '../live/child-states.js';
import { hasCrashed } from './actor-state.js';
import { groupsOf, groupTitle, isReplicaOfStore, shortName } from './groups.js';
import { ignoredText } from './ignored-events.js';
import { addedBy, totalOf } from './ledger-text.js';
import { faultOf } from './picture-text.js';
import { type RaftNode, showsLog } from './raft-node.js';
import {
  canCommit,
  countVoters,
  latestLeader,
  logAt,
  type Moment,
  nodeAt,
  quorumText,
} from './reach.js';
import { transitionText } from './system-text.js';
import { isCoordinator, isWorker, outcomeOf, tasksOf } from './tasks.js';
import { brokenAt } from './violation.js';
import { waitingAt, waitingText } from './waiting-messages.js';
import { sentence } from './words.js';

/** More actors than this are counted instead of named. */
const NAMES_MAX = 2;

/**
 * `workload` describes the activity of a healthy system, if the caller knows more about it. The
 * sentence is only about `actors`.
 */
export function nowText(
  moment: Moment,
  workload?: string,
  actors = moment.recording.actors,
): string {
  if (actors.length === 0) return '';
  const broken = brokenAt(moment);
  if (broken?.isLabCheck) return 'A check of the test has failed.';
  if (broken?.isLimit) return 'The run has stopped at a limit of Conclave.';
  if (broken?.isCodeError) return 'The run has stopped at an error in the code.';
  if (broken !== undefined) return `An invariant is violated: ${broken.name}.`;
  const groups = [...groupsOf(actors)].filter(([, names]) => {
    // A replica that was down before the recording began has no known log.
    if (names.every((name) => isReplicaOfStore(name) && faultOf(moment, name))) return true;
    return names.some((name) => logAt(moment, name) !== undefined && !hasStopped(moment, name));
  });
  for (const [prefix, names] of groups) {
    const problem = problemOf(moment, names);
    if (problem === undefined) continue;
    return sentence(groups.length > 1 ? `${groupTitle(prefix)}: ${problem}` : problem);
  }
  const leaders = groups.flatMap(([, names]) => latestLeader(moment, names) ?? []);
  const activity =
    (groups.length > 1 ? migrationText(moment) : undefined) ??
    jobText(moment, actors) ??
    workload ??
    replicationText(moment, leaders) ??
    actorsText(moment, actors);
  return sentence([activity, ...faultsOf(moment, actors)].join('; '));
}

/** Like `nowText`, for a user's system. */
export function systemNowText(moment: Moment): string {
  const { length } = waitingAt(moment);
  const faults = faultsOf(moment, moment.recording.actors);
  return [lastStepText(moment) ?? [], faults, length > 0 ? waitingText(length) : []]
    .flat()
    .join('; ');
}

function lastStepText({ recording, position }: Moment): string | undefined {
  for (let at = position - 1; at >= 0; at--) {
    const event = recording.events[at];
    if (event?.type !== 'transition') continue;
    const ignored = ignoredText(recording, event);
    const step = recording.withDetails(event);
    const text = ignored ?? `${step.from === null ? '' : 'handles '}${transitionText(step)}`;
    return `${childAddress(step.actor, step.receiver)} ${text}`;
  }
  return undefined;
}

/** Explains why the group cannot commit. Returns undefined if it can. */
function problemOf(moment: Moment, names: readonly Address[]): string | undefined {
  if (canCommit(moment, names)) return undefined;
  const { recording, position } = moment;
  const isUp = (name: Address) => recording.stateOf(name, position).status === 'up';
  // A server that the library started does not report its replicas.
  const isUnseen = (name: Address) => !names.includes(name);
  const nodes = names.filter(isUp).flatMap((name) => nodeAt(moment, name) ?? []);
  const [newest] = nodes.sort((a, b) => b.term - a.term || b.votes.length - a.votes.length);
  const leader = latestLeader(moment, names.filter(isUp));
  const configuration = (leader ?? newest)?.configuration;
  if (configuration?.voters.length === 0) return 'the nodes wait to be added to the group';
  if (!configuration || !countVoters(configuration, (it) => isUnseen(it) || isUp(it)).isEnough) {
    return 'a majority of the nodes is unavailable, so no entry can commit here';
  }
  const candidate = nodes.find(({ role }) => role === 'candidate' || role === 'preCandidate');
  if (candidate !== undefined) return campaignText(candidate);
  if (leader === undefined && newest?.own !== undefined) return 'no server is the leader';
  if (leader === undefined) {
    const paused = latestLeader(moment, names)?.context.id;
    const cause = paused ? `the leader ${shortName(paused)} is paused` : 'no leader is running';
    return `${cause}, so the nodes wait for an election timeout`;
  }
  return `the leader ${shortName(leader.context.id)} has lost its majority, and cannot commit`;
}

function campaignText({ context, role, term, votes, configuration, own }: RaftNode): string {
  if (own !== undefined) return `${context.id} is a candidate in term ${term}`;
  const asks =
    role === 'candidate'
      ? `asks for votes in term ${term}`
      : `asks for pre-votes for term ${term + 1}`;
  const tally = `it has ${votes.length} and needs ${quorumText(configuration)}`;
  return `${shortName(context.id)} ${asks}: ${tally}`;
}

function migrationText({ recording, position }: Moment): string | undefined {
  const moves = (recording.shardsAt(position)?.shards ?? []).flatMap(
    ({ shard, owner, holders }) => {
      const to = holders.find(({ value }) => ['pulling', 'installing', 'claiming'].includes(value));
      const from = holders.find(({ value }) => value === 'offered' || value === 'frozen');
      const isAtOwner = holders.some(({ gid, value }) => gid === owner && value === 'serving');
      // The controller, the old owner and the new owner each learn of a move at a different time.
      const gid = from?.context.peer ?? to?.gid ?? (isAtOwner ? NO_GROUP : owner);
      // No group reports a shard whose owner is down, and such a shard does not move.
      const isMoving = gid !== NO_GROUP && holders.length > 0;
      return isMoving ? [`shard ${shard} is moving to group ${gid}`] : [];
    },
  );
  return moves.length > 1 ? `${moves.length} shards are moving between groups` : moves[0];
}

function jobText({ recording, position }: Moment, actors: readonly Address[]): string | undefined {
  const state = recording.stateOf(actors.find(isCoordinator) ?? '', position);
  const tasks = tasksOf(state.snapshot ?? state.remains);
  if (tasks.length === 0) return undefined;
  const ended = outcomeOf(state);
  if (ended) return `the job ${ended === 'cancelled' ? 'was' : 'has'} ${ended}`;
  if (hasCrashed(state)) return 'the coordinator stores nothing, so a restart begins the job again';
  if (state.snapshot === undefined) return 'the job starts';
  const isWorking = (name: Address) => {
    const { status, value } = recording.stateOf(name, position);
    return isWorker(name) && status === 'up' && value !== 'orphaned' && value !== 'dismissed';
  };
  const stall = actors.some(isWorking) ? '' : ', and no worker is running';
  for (const kind of ['map', 'reduce']) {
    const all = tasks.filter(({ name }) => name.startsWith(kind));
    const done = all.filter(({ value }) => value === 'done').length;
    const total = plural(all.length, `${kind} task`);
    if (done < all.length) return `the workers have finished ${done} of ${total}${stall}`;
  }
  return 'all tasks are done, and the job commits its output';
}

function replicationText({ recording }: Moment, leaders: readonly RaftNode[]): string | undefined {
  const [first] = leaders;
  if (first === undefined) return undefined;
  if (leaders.every(({ context }) => context.isAsleep)) {
    return 'the replicas are idle and asleep until the next request';
  }
  const busy = leaders.find(({ lastIndex, commitIndex }) => lastIndex > commitIndex);
  if (busy === undefined && leaders.length > 1)
    return 'each group has a leader, which has committed all its entries';
  const { context, term, lastIndex, lastTerm } = busy ?? first;
  const leads = `${shortName(context.id)} leads term ${term}`;
  // On threads, entries commit faster than this sentence is redrawn.
  if (!showsLog(first) || !recording.isSimulated) return leads;
  if (busy === undefined) return `${leads}, and has committed all its entries`;
  const command = recording.entries.textOf(context.id, lastIndex, lastTerm);
  return `${leads}, and is replicating entry ${lastIndex}${command && ` (${command})`}`;
}

/** Describes a system without Raft. */
function actorsText({ recording, position }: Moment, actors: readonly Address[]): string {
  const states = actors.map((name) => recording.stateOf(name, position));
  const total = states.map(({ snapshot }) => totalOf(snapshot)).find((it) => it !== undefined);
  if (total !== undefined) {
    const added = states.reduce((sum, it) => sum + (addedBy(it.snapshot ?? it.remains) ?? 0), 0);
    return `the server’s total is ${total}, and the acknowledged additions sum to ${added}`;
  }
  const running = states.filter(({ status }) => status === 'up').length;
  return `${plural(running, 'actor is', 'actors are')} running`;
}

function faultsOf(moment: Moment, actors: readonly Address[]): string[] {
  const { recording, position } = moment;
  const all = actors.map((name) => faultOf(moment, name));
  const faults = ['down', 'paused', 'stalled', 'unreachable'].flatMap((fault) => {
    const names = actors.filter((_, at) => all[at] === fault).map(recording.nameOf);
    if (names.length === 0) return [];
    const noun = recording.describer.noun.many;
    const subject = names.length > NAMES_MAX ? `${names.length} ${noun}` : listText(names);
    return `${subject} ${names.length === 1 ? 'is' : 'are'} ${fault}`;
  });
  const hasCuts = recording.linksAt(position).some(({ isCut }) => isCut);
  return hasCuts ? [...faults, 'some links are cut'] : faults;
}

function hasStopped({ recording, position }: Moment, name: Address): boolean {
  return recording.stateOf(name, position).hasStopped;
}
