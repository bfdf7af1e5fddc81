/**
 * Finds loops of eventless transitions. The real machine leaves such a loop because its actions
 * change the context that its guards read. An exported chart implements neither actions nor guards,
 * so an interpreter could loop forever.
 */
import {
  type StateModel,
  statesOf,
  type TransitionModel,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';

/** For each target, the eventless, unguarded transitions that can fire next. */
type Successors = ReadonlyMap<string | undefined, readonly TransitionModel[]>;

/** Returns the eventless, unguarded transitions that are part of a cycle or have no target. */
export function endlessTransitions(root: StateModel): ReadonlySet<TransitionModel> {
  const all = new Map(statesOf(root).map((state) => [state.path, state]));
  const free = [...all.values()].flatMap(freeTransitions);
  const successors: Successors = new Map(
    free.map(({ target }) => [
      target,
      target === undefined ? [] : activeAfter(target, all).flatMap(freeTransitions),
    ]),
  );
  return new Set(free.filter((transition) => leadsBack(transition, successors)));
}

function freeTransitions({ transitions }: StateModel): TransitionModel[] {
  return transitions.filter(({ event, guard }) => event === undefined && guard === undefined);
}

function leadsBack(start: TransitionModel, successors: Successors): boolean {
  if (start.target === undefined) return true;
  // The loop also visits the transitions that it adds to the set.
  const reached = new Set([start]);
  for (const { target } of reached) {
    const following = successors.get(target) ?? [];
    if (following.includes(start)) return true;
    for (const it of following) reached.add(it);
  }
  return false;
}

/**
 * Returns the states active after entering `target`: its ancestors, itself and its initial states.
 */
function activeAfter(target: string, all: ReadonlyMap<string, StateModel>): StateModel[] {
  const around = [...all.values()].filter(({ path }) => isInside(target, path));
  return [...around, ...begun(all.get(target))];
}

function begun(state: StateModel | undefined): StateModel[] {
  if (state === undefined) return [];
  const { initial, states } = state;
  const first = states.filter(({ key }) => initial === undefined || key === initial);
  return [state, ...first.flatMap(begun)];
}
