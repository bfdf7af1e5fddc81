/** Computes a node's copy of x, the number that the first lesson stores. */
import { termsIn } from '../model/raft-node.js';
import { type Moment, nodeAt } from '../model/reach.js';

/** Returns the last value that the node has committed, or undefined if the node is down. */
export function valueOfX(moment: Moment, actor: string): string | undefined {
  const node = nodeAt(moment, actor);
  if (node === undefined) return undefined;
  const commands = termsIn(node, 1, node.commitIndex).map((term, at) => {
    return moment.recording.entries.textOf(actor, at + 1, term ?? 0);
  });
  return commands.findLast((it) => it.startsWith('x='))?.slice('x='.length) ?? '0';
}
