/** Measures how long a Raft group on threads took to replace a leader that went down. */
import type { Address } from '../../../../actors/ports.js';
import { shortName } from './groups.js';
import { roleOf } from './raft-node.js';
import type { Moment } from './reach.js';
import { durationText } from './words.js';

/** Returns undefined unless the group's latest leader has replaced one that went down. */
export function failoverOf(
  { recording, position }: Moment,
  names: readonly Address[],
): { readonly position: number; readonly text: string } | undefined {
  const changes = names.flatMap((name) => {
    return [...recording.moves.before(name, position)]
      .filter(([, { from, to }]) => (roleOf(from) === 'leader') !== (roleOf(to) === 'leader'))
      .map(([at, move]) => ({ ...move, name: shortName(name), at }));
  });
  const [won, lost] = changes.sort((a, b) => b.at - a.at);
  // Position 0 has the changes whose events, and therefore times, were discarded.
  if (won === undefined || lost?.to !== null || lost.at === 0) return undefined;
  if (roleOf(won.to) !== 'leader') return undefined;
  const took = durationText(recording.timeOf(won.at) - recording.timeOf(lost.at));
  // Without the transition's own event, a later sample has shown the new leader.
  const time = won.event === undefined ? `at most ${took}` : took;
  const cause = recording.events[lost.at - 1]?.type === 'exit' ? 'went down' : 'became unreachable';
  return { position: won.at, text: `${won.name} was elected ${time} after ${lost.name} ${cause}` };
}
