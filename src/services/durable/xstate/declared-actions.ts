/** Finds the plain actions of a machine without running it. */
import type { AnyStateMachine } from 'xstate';
import { machinesIn, nodesOf } from '../../../runtime/xstate/internals.js';

/** The actions that `enqueueActions` chooses are unknown until it runs, which gives `maybe`. */
export function hasPlainActions(root: AnyStateMachine): 'yes' | 'maybe' | 'no' {
  const actions = machinesIn([root]).flatMap(actionsOf);
  // Only XState's built-in actions have the method `resolve`.
  if (actions.some((it) => !('resolve' in it))) return 'yes';
  return actions.some((it) => 'collect' in it) ? 'maybe' : 'no';
}

function actionsOf(machine: AnyStateMachine): object[] {
  const used = [...nodesOf(machine).values()].flatMap((node) => {
    const transitions = [node.initial, node.always ?? [], ...node.transitions.values()].flat();
    return [...node.entry, ...node.exit, ...transitions.flatMap(({ actions }) => actions)];
  });
  return used.flatMap((it) => {
    if (typeof it === 'function') return it;
    return machine.implementations.actions[typeof it === 'string' ? it : it?.type] ?? [];
  });
}
