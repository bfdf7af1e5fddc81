/** Finds the labels for the line of a user's actor or family in the space–time diagram. */
import { hasCrashed } from './actor-state.js';
import { isSameValue } from './moves.js';
import type { Recording } from './recording.js';
import { changedLeaves, statusText } from './system-text.js';

/** Many steps of a busy actor change no state, so the search for the last change needs a limit. */
const CHANGES_SEARCHED_MAX = 2_000;

/** A label holds from its position until the next label. */
interface LaneLabel {
  readonly place: number;
  readonly whole: string;
  /** Replaces `whole` if that does not fit. */
  readonly short: string;
  readonly isDown: boolean;
}

/** Yields the labels up to and including the position, newest first. */
export function laneLabels(recording: Recording, actor: string, last: number): Iterable<LaneLabel> {
  const isFamily = recording.stateOf(actor, recording.length).members !== undefined;
  return (isFamily ? outageLabels : stateLabels)(recording, actor, last);
}

/** The members of a family have different states, so its line has only its crashes and restarts. */
function* outageLabels(recording: Recording, family: string, last: number): Generator<LaneLabel> {
  for (const [place, state] of recording.changesBefore(family, last).take(CHANGES_SEARCHED_MAX)) {
    const isDown = hasCrashed(state);
    if (isDown === hasCrashed(recording.stateOf(family, place - 1))) continue;
    yield { place, whole: isDown ? 'down' : 'up', short: '', isDown };
  }
}

function* stateLabels(recording: Recording, actor: string, last: number): Generator<LaneLabel> {
  const moves = Iterator.from(recording.moves.before(actor, last)).take(CHANGES_SEARCHED_MAX);
  for (const [place, { from, to }] of moves) {
    if (isSameValue(from, to)) continue;
    const state = recording.stateOf(actor, place);
    // Without space for all active states, the keys of those that have changed say most.
    const keys = to === null ? [] : changedLeaves(from ?? {}, to).map((it) => it.split('.').at(-1));
    const isDown = state.status === 'down';
    yield { place, whole: statusText(state), short: keys.join(' + '), isDown };
  }
}
