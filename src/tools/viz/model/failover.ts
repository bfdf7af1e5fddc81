/** Measures how long a Raft group on threads took to replace a leader after a fault. */
import type { Address } from '../../../../actors/ports.js';
import { shortName } from './groups.js';
import { roleOf } from './raft-node.js';
import type { Moment } from './reach.js';
import type { Recording } from './recording.js';
import { durationText } from './words.js';

/** The fault of a leader. `at` is its position. */
interface Loss {
  readonly name: Address;
  readonly at: number;
  readonly cause: string;
}

/** Returns undefined unless the latest leader has replaced one that went down or was paused. */
export function failoverOf(
  { recording, position }: Moment,
  names: readonly Address[],
): { readonly position: number; readonly text: string } | undefined {
  const changes = names.flatMap((name) => {
    return [...recording.moves.before(name, position)]
      .filter(([, { from, to }]) => (roleOf(from) === 'leader') !== (roleOf(to) === 'leader'))
      .map(([at, move]) => ({ ...move, name, at }));
  });
  changes.sort((a, b) => b.at - a.at);
  const [won, before] = changes.slice(changes.findIndex(({ to }) => roleOf(to) === 'leader'));
  if (won === undefined || before === undefined) return undefined;
  const lost =
    before.to === null ? exitOf(recording, before) : pauseOf(recording, before.name, won.at);
  // Position 0 has the changes whose events, and therefore times, were discarded.
  if (lost === undefined || lost.at === 0) return undefined;
  const took = durationText(recording.timeOf(won.at) - recording.timeOf(lost.at));
  // Without the transition's own event, a later sample has shown the new leader.
  const time = won.event === undefined ? `at most ${took}` : took;
  const fault = `${shortName(lost.name)} ${lost.cause}`;
  return { position: won.at, text: `${shortName(won.name)} was elected ${time} after ${fault}` };
}

function exitOf({ events }: Recording, { name, at }: Omit<Loss, 'cause'>): Loss {
  return { name, at, cause: events[at - 1]?.type === 'exit' ? 'went down' : 'became unreachable' };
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
