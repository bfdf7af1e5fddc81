/** Questions about the placement of a store's shards. */

import type { Recording } from './recording.js';
import { countWhile } from './search.js';

/** Returns the first position at which the groups have their shards, if there is one. */
export function bootstrapEndOf(recording: Recording): number | undefined {
  const isEarly = (position: number) => (recording.shardsAt(position)?.complete ?? 0) === 0;
  return isEarly(recording.length) ? undefined : countWhile(recording.length, isEarly);
}
