/**
 * Takes the move that stands in the layout to its end. Whoever had begun it may have died at any
 * step, so each step can be taken again.
 */
import type { ShardedSystem } from './sharded-system.js';
import { groupOf, type ReplicaMove, type StoreLayout, withoutNode } from './store-layout.js';

/** Rejects while the group or the controller has no majority: the move stays in the layout then. */
export async function finishMove({
  placement,
  admin,
}: Pick<ShardedSystem, 'placement' | 'admin'>): Promise<void> {
  const { moving, lost = [] } = placement.current;
  if (moving === undefined) return;
  const { gid, from, to } = moving;
  if (groupOf(placement.current, gid)?.nodes.includes(to) !== true) {
    await placement.change((layout) => withoutMove(layout, moving));
    return;
  }
  const runs =
    !lost.includes(to) &&
    (await placement.started(to).then(
      () => true,
      () => false,
    ));
  if (placement.current.moving?.to !== to) return;
  // One that does not run may have become a member before: the layout must name those who vote.
  const isIn = runs || (await admin.settleMembers(gid)).includes(to);
  if (isIn) await admin.swapReplica(moving);
  await placement.change((layout) => {
    return layout.moving?.to === to
      ? withoutMove(withoutNode(layout, gid, isIn ? from : to), moving)
      : layout;
  });
}

/** It has come to its end, if nobody else has seen to that. */
function withoutMove(layout: StoreLayout, { to }: ReplicaMove): StoreLayout {
  const { moving, ...rest } = layout;
  return moving?.to === to ? rest : layout;
}
