/** Names the data that keeps a search from finishing: the fields that have kept growing. */
import type { AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { childTableOf } from '../../../services/system/child-table.js';
import { childrenIn, isMachineSnapshot } from '../child-copies.js';
import { suggestedName } from '../stub-call.js';
import { fingerprint } from './fingerprint.js';
import type { Node } from './nodes.js';
import type { Roster } from './roster.js';

/** The nodes and the memories that the search had found at one moment. */
export interface Found {
  readonly nodes: readonly Node[];
  readonly memories: readonly unknown[];
}

/** Returns phrases such as `'term' of a, b`, for the data that is larger in `all` than `early`. */
export function growingFields(roster: Roster, early: Found, all: Found): string[] {
  const owners = new Map<string, string[]>();
  for (const [actor, name] of roster.names.slice(0, roster.firstMember).entries()) {
    const [before, after] = [early, all].map(({ nodes }) => {
      const own = nodes.filter(
        ({ local }) => !local.isAbsent && roster.ownerOf(local.actor) === actor,
      );
      return contextsOf(name, new Set(own.map(({ local }) => local.view.snapshot)));
    });
    for (const [owner, contexts] of after ?? []) {
      for (const field of grownKeys([...(before?.get(owner) ?? [])], [...contexts])) {
        getOrAdd(owners, field, () => []).push(owner);
      }
    }
  }
  const fields = [...owners].map(([field, actors]) => `'${field}' of ${actors.join(', ')}`);
  if (fields.length > 0) return fields;
  const inMemory = grownKeys(early.memories, all.memories).map((it) => `'${it}' of the memory`);
  return [...inMemory, ...grownKeys(early.nodes.map(countsOf), all.nodes.map(countsOf))];
}

/** The distinct contexts of an actor and of its child machines, by `order` or `order/item`. */
function contextsOf(name: string, roots: Iterable<AnyMachineSnapshot>): Map<string, Set<unknown>> {
  const contexts = new Map<string, Set<unknown>>();
  for (const root of roots) {
    getOrAdd(contexts, name, () => new Set()).add(root.context);
    for (const { src, ref, snapshot } of childrenIn(root)) {
      if (!isMachineSnapshot(snapshot)) continue;
      const owner = `${name}/${suggestedName({ id: ref.id, src: src ?? snapshot.machine.id })}`;
      getOrAdd(contexts, owner, () => new Set()).add(snapshot.context);
    }
  }
  return contexts;
}

function countsOf({ inbox, orphans, local }: Node): Record<string, number> {
  const { byNumber, firstFree = 0 } = childTableOf(local.view.snapshot) ?? {};
  return {
    'the number of children': byNumber?.size ?? 0,
    'the number of children whose references were sent': firstFree + local.senderCount,
    'the number of messages in flight': inbox.length,
    'the number of abandoned invokes': orphans.length,
    'the number of random ids': local.idCount,
  };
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
