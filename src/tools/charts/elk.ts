/**
 * Runs the ELK layout engine. The library is 1.6 MB, so it loads on first use. The visualizer's
 * build replaces this module with `src/tools/viz/page/elk.ts`.
 */
import type { ELK, ElkNode } from 'elkjs/lib/elk.bundled.js';

export type { ELK, ElkNode };

export async function runElk(graph: ElkNode): Promise<ElkNode> {
  const { default: elkjs } = await import('elkjs/lib/elk.bundled.js');
  return new elkjs.default().layout(graph);
}
