/** Relates the transitions of a running machine to those of its chart. */
import type { AnyStateMachine, AnyTransitionDefinition } from 'xstate';
import { chartModel } from '../../../../runtime/chart-model/extract.js';
import { type ChartModel, statesOf } from '../../../../runtime/chart-model/model.js';
import { pathOf } from '../../../../runtime/chart-model/paths.js';
import type { Label } from '../chart-drawings.js';

const models = new WeakMap<AnyStateMachine, ChartModel>();

export function modelOf(machine: AnyStateMachine): ChartModel {
  const model = models.get(machine) ?? chartModel(machine);
  models.set(machine, model);
  return model;
}

/** Two charts with the same shape have the same states, and the same arrows in the same order. */
export function shapeOf({ root }: ChartModel): string {
  return JSON.stringify(
    statesOf(root).map((it) => [it.path, it.transitions.map(({ target }) => target)]),
  );
}

export function isOnLabel(label: Label, transition: AnyTransitionDefinition): boolean {
  const path = pathOf(transition.source.path);
  return label.transitions.some((it) => it.source === path && it.index === indexOf(transition));
}

/** Lists the guards of some transitions, such as `[isPaid], [isFree]`. */
export function guardText(transitions: readonly AnyTransitionDefinition[]): string {
  const guards = transitions.flatMap((it) => {
    const { machine, path } = it.source;
    const state = statesOf(modelOf(machine).root).find((each) => each.path === pathOf(path));
    return state?.transitions[indexOf(it)]?.guard ?? [];
  });
  return guards.map((it) => `[${it}]`).join(', ');
}

function indexOf(transition: AnyTransitionDefinition): number {
  const { always = [], transitions } = transition.source;
  return [always, ...transitions.values()].flat().indexOf(transition);
}
