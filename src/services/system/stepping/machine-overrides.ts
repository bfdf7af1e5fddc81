/**
 * XState has no option for three things that a system needs. These functions change the machine for
 * the duration of one synchronous call instead.
 */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
  AnyTransitionDefinition,
} from 'xstate';
import type { FreshData } from './plain-data.js';

/** `next` selects the state's transition for an event. */
type SelectingState = AnyStateNode & { next(snapshot: unknown, event: AnyEventObject): unknown };

/** Calls `start` while the machine's initial context passes through `fresh`. */
export function withFreshContext<T>(given: AnyStateMachine, fresh: FreshData, start: () => T): T {
  // The given machine may be a wrapper.
  const { machine } = given.root;
  const { config } = machine;
  const { context } = config;
  const isLazy = typeof context === 'function';
  machine.config = {
    ...config,
    context: isLazy
      ? (args: unknown) => fresh(context(args), 'returned')
      : fresh(context, 'declared'),
  };
  try {
    return start();
  } finally {
    machine.config = config;
  }
}

/** Calls `step` while only the transitions that name the event's type can receive that event. */
export function withoutWildcards(
  { _nodes: states }: AnyMachineSnapshot,
  event: AnyEventObject,
  step: () => void,
): void {
  for (const state of states as SelectingState[]) {
    const { next } = state;
    const named = state.transitions.get(event.type) ?? [];
    const transitions = { value: new Map([[event.type, named]]) };
    const exact: SelectingState = Object.create(state, { transitions });
    state.next = (snapshot, given) => next.call(given === event ? exact : state, snapshot, given);
  }
  try {
    step();
  } finally {
    for (const state of states) Reflect.deleteProperty(state, 'next');
  }
}

/** Calls `step`, in which the machine's first selection of transitions returns `selected`. */
export function withSelection<T>(
  machine: AnyStateMachine,
  selected: AnyTransitionDefinition[],
  step: () => T,
): T {
  const { getTransitionData } = machine;
  machine.getTransitionData = () => {
    machine.getTransitionData = getTransitionData;
    return selected;
  };
  try {
    return step();
  } finally {
    machine.getTransitionData = getTransitionData;
  }
}
