/** Describes the latest election of a Raft group on threads, and how long it took after a fault. */
import type { Address } from '../../../../actors/ports.js';
import { shortName } from './groups.js';
import { raftNodeOf, roleOf } from './raft-node.js';
import { isIsolated, latestLeader, type Moment } from './reach.js';
import type { Recording } from './recording.js';
import { durationText } from './words.js';

/** The fault of a leader. `at` is its position. */
interface Loss {
  readonly name: Address;
  readonly at: number;
  readonly cause: string;
}

export interface Failover {
  readonly position: number;
  /** Undefined until the new leader's first sample, which has the term. */
  readonly term: number | undefined;
  readonly text: string;
}

/** Returns undefined if the recording does not have the latest election. */
export function failoverOf(moment: Moment, names: readonly Address[]): Failover | undefined {
  const { recording, position } = moment;
  const changes = names.flatMap((name) => {
    return [...recording.moves.before(name, position)]
      .filter(([, { from, to }]) => (roleOf(from) === 'leader') !== (roleOf(to) === 'leader'))
      .map(([at, move]) => ({ ...move, name, at }));
  });
  changes.sort((a, b) => b.at - a.at);
  const [won, previous] = changes.filter(({ to }) => roleOf(to) === 'leader');
  // Position 0 has the changes whose events, and therefore times, were discarded.
  if (won === undefined || won.at === 0) return undefined;
  const term = termOf(moment, won);
  if (isOutdated(moment, names, term)) return undefined;
  const end = changes.find(({ name, at }) => name === previous?.name && at < won.at);
  const lost =
    end && (end.to === null ? exitOf(recording, end) : faultOf(recording, end.name, won.at));
  const inTerm = term === undefined ? '' : ` in term ${term}`;
  const elected = `${shortName(won.name)} was elected${inTerm}`;
  if (lost === undefined || lost.at === 0) {
    // A node whose first sample shows a leader was elected before the recording began.
    return won.from === null ? undefined : { position: won.at, term, text: elected };
  }
  const took = durationText(recording.timeOf(won.at) - recording.timeOf(lost.at));
  // Without the transition's own event, a later sample has shown the new leader.
  const time = won.event === undefined ? `at most ${took}` : took;
  const text = `${elected}, ${time} after ${shortName(lost.name)} ${lost.cause}`;
  return { position: won.at, term, text };
}

/** True if the group has a leader of a later term. */
export function isOutdated(moment: Moment, names: readonly Address[], term = Infinity): boolean {
  return (latestLeader(moment, names)?.term ?? 0) > term;
}

/** A transition has no context, so this reads the term from the first sample after it. */
function termOf({ recording, position }: Moment, won: Omit<Loss, 'cause'>): number | undefined {
  for (const [, { snapshot }] of recording.changesOf(won.name, won.at - 1, position)) {
    const node = raftNodeOf(snapshot);
    if (node?.role === 'leader') return node.term;
  }
  return undefined;
}

function exitOf({ events }: Recording, { name, at }: Omit<Loss, 'cause'>): Loss {
  return { name, at, cause: events[at - 1]?.type === 'exit' ? 'went down' : 'became unreachable' };
}

/** Returns the pause or the isolation of a former leader that lasts until the position. */
function faultOf(recording: Recording, name: Address, position: number): Loss | undefined {
  let isolation: Loss | undefined;
  for (const [at] of recording.linkChangesBefore(position)) {
    if (!isIsolated({ recording, position: at }, name)) break;
    isolation = { name, at, cause: 'was isolated' };
  }
  return pauseOf(recording, name, position) ?? isolation;
}

/** Returns undefined unless the node is a paused leader at the position. */
function pauseOf(recording: Recording, name: Address, position: number): Loss | undefined {
  let loss: Loss | undefined;
  for (const [at, { status, value }] of recording.changesBefore(name, position)) {
    if (status !== 'paused' || roleOf(value) !== 'leader') break;
    loss = { name, at, cause: 'was paused' };
  }
  return loss;
}
