/** Puts sibling states in reading order, in which most edges join neighbours. */

/**
 * Searches depth first from the initial state. States are usually declared in the order of the
 * normal path, so the search prefers the successor that is declared next. A state that no edge
 * enters goes directly before its successor, but not before the initial state.
 */
export function readingOrder(
  count: number,
  initial: number,
  edges: readonly (readonly [from: number, to: number])[],
): number[] {
  const successors = Array.from({ length: count }, (): number[] => []);
  const predecessors = Array.from({ length: count }, (): number[] => []);
  for (const [from, to] of edges) {
    successors[from]?.push(to);
    predecessors[to]?.push(from);
  }
  const isSource = (at: number): boolean => predecessors[at]?.length === 0;
  const isDeadEnd = (at: number): boolean => {
    return successors[at]?.length === 0 && predecessors[at]?.length === 1;
  };
  const order = new Set<number>();
  const visit = (at: number): void => {
    if (order.has(at)) return;
    if (at === initial) order.add(at);
    for (const source of predecessors[at]?.filter(isSource) ?? []) order.add(source);
    order.add(at);
    // A dead end goes first, because the rest of the path would separate it from this state.
    const rank = (next: number): number => (isDeadEnd(next) ? 0 : (next - at + count) % count);
    for (const next of successors[at]?.sort((a, b) => rank(a) - rank(b)) ?? []) visit(next);
  };
  visit(initial);
  for (let at = 0; at < count; at++) visit(at);
  return [...order];
}
