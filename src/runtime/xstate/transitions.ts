/** Lists the transitions of a state. */
import type { AnyStateNode, AnyTransitionDefinition } from 'xstate';

/** Lists a state's transitions in the order of `StateModel.transitions`. */
export function transitionsOf(node: AnyStateNode): AnyTransitionDefinition[] {
  return [...(node.always ?? []), ...[...node.transitions.values()].flat()];
}
