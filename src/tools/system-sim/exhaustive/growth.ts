/** Names the data that keeps a search from finishing: the fields that have kept growing. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { fingerprint } from './fingerprint.js';
import type { Node } from './nodes.js';

/**
 * Returns phrases such as `'term' of a, b`. The lists are in the order of discovery, and `share` is
 * the part of each that the search had found before its last finished bound.
 */
export function growingFields(
  names: readonly string[],
  { nodes, memories }: { nodes: readonly Node[]; memories: readonly unknown[] },
  share: number,
): string[] {
  const early = <T>(items: readonly T[]): T[] => items.slice(0, Math.ceil(share * items.length));
  const owners = new Map<string, string[]>();
  for (const [actor, name] of names.entries()) {
    const contextsOf = (some: readonly Node[]): unknown[] => {
      const own = some.filter(({ local }) => local.actor === actor);
      return [...new Set(own.map(({ local }) => local.view.snapshot.context))];
    };
    for (const field of grownKeys(contextsOf(early(nodes)), contextsOf(nodes))) {
      getOrAdd(owners, field, () => []).push(name);
    }
  }
  const fields = [...owners].map(([field, actors]) => `'${field}' of ${actors.join(', ')}`);
  if (fields.length > 0) return fields;
  const inMemory = grownKeys(early(memories), memories).map((it) => `'${it}' of the memory`);
  const inboxes = nodes.map(({ inbox }) => ({ 'the number of messages in flight': inbox.length }));
  return [...inMemory, ...grownKeys(early(inboxes), inboxes)];
}

function grownKeys(early: readonly unknown[], all: readonly unknown[]): string[] {
  const before = largestSizes(early);
  return [...largestSizes(all)].flatMap(([key, size]) =>
    size > (before.get(key) ?? 0) ? key : [],
  );
}

function largestSizes(items: readonly unknown[]): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const item of items) {
    const fields =
      item?.constructor === Object ? Object.entries(item) : [['the data', item] as const];
    for (const [key, value] of fields) {
      sizes.set(key, Math.max(sizeOf(value), sizes.get(key) ?? 0));
    }
  }
  return sizes;
}

/** Two words of different lengths are no sign of growth, so a string counts in larger units. */
function sizeOf(value: unknown): number {
  if (typeof value === 'number') return Math.abs(value);
  return typeof value === 'string' ? Math.floor(value.length / 8) : fingerprint(value, '').length;
}
