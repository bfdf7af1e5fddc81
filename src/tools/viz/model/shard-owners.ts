/** Decides which group the visualizer shows as a shard's owner. */

import type { ShardHolder } from '../../../../machines/shards/overview.js';

/** True if the copy is in a state in which its group executes the shard's operations. */
export function isServed({ value }: ShardHolder): boolean {
  return value === 'claiming' || value === 'serving' || value === 'offered';
}

/**
 * Groups on threads are sampled at different times, so an old owner's sample may still say that it
 * serves. The new owner serves only after the old one has frozen its copy, and finishes the move
 * only after the old one has deleted that copy. This advances the old owner accordingly.
 */
export function withOneServer(holders: readonly ShardHolder[]): readonly ShardHolder[] {
  // Both sides of a move have its configuration number, and the source serves first.
  const age = ({ value, context }: ShardHolder) => 2 * context.number - Number(value === 'offered');
  const [latest, ...outdated] = holders.filter(isServed).sort((a, b) => age(b) - age(a));
  return holders.map((holder) => {
    if (latest === undefined || !outdated.includes(holder)) return holder;
    const isSource = latest.value === 'claiming' && latest.context.peer === holder.gid;
    const context = { ...holder.context, number: latest.context.number, peer: latest.gid };
    return { gid: holder.gid, value: isSource ? 'frozen' : 'deleting', context };
  });
}
