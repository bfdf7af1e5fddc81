/** Fires the timers of an actor tree without a host. */
import type { ActorTree } from '../../../../src/services/durable/xstate/actor-tree.js';

export function fireUntil(tree: ActorTree, ms: number): ActorTree {
  tree.retime().fireAll(({ delayMicros }) => delayMicros <= 1000 * ms);
  return tree;
}
