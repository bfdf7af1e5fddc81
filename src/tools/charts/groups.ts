/** `Map.groupBy`, which Node.js 20 does not have. */
import { getOrAdd } from '../../../actors/get-or-add.js';

export function groupsOf<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) getOrAdd(groups, keyOf(item), () => []).push(item);
  return groups;
}
