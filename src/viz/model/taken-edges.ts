/** Finds the statechart edges that an actor's last transition took, at most one per region. */
import type { StateValue } from '../../trace/record.js';
import { statePaths } from './describe.js';

/** An edge in the drawing. Several transitions may share one edge. */
export interface DrawnEdge {
  readonly from: string;
  readonly to: string;
  /** The edge's label: event names, and bracketed guards for eventless transitions. */
  readonly words: string;
}

export interface TakenStep {
  readonly event: string;
  readonly from: StateValue | null;
  readonly to: StateValue | null;
}

/** Returns the edges taken. The result is empty if the active states did not change. */
export function takenOf(edges: readonly DrawnEdge[], step: TakenStep): readonly DrawnEdge[] {
  if (step.from === null) return [];
  const before = new Set(statePaths(step.from));
  const after = new Set(statePaths(step.to));
  const left = [...before].filter((path) => !after.has(path));
  const hasEntered = (path: string) => after.has(path) && !before.has(path);
  const hasLeft = (path: string) =>
    left.includes(path) || (before.has(path) && left.some((it) => it.startsWith(`${path}.`)));
  const best = new Map<string, DrawnEdge>();
  for (const edge of edges) {
    if (!hasEntered(edge.to) || !hasLeft(edge.from)) continue;
    const region = edge.to.split('.')[0] as string;
    const other = best.get(region);
    if (other === undefined || fitOf(edge, step) > fitOf(other, step)) best.set(region, edge);
  }
  return [...best.values()];
}

/**
 * Scores how well an edge matches a step. An edge labelled with the step's event scores highest,
 * followed by an eventless edge. Among equals, the edge with the most deeply nested source wins.
 */
function fitOf({ words, from }: DrawnEdge, { event }: TakenStep): number {
  const names = words.split(/[\s,]+/).includes(event);
  return (names ? 2000 : words.includes('[') ? 1000 : 0) + from.length;
}
