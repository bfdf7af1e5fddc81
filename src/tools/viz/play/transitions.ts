/** Relates the transitions of a running machine to those of its chart. */
import type { AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { chartModel } from '../../../runtime/chart-model/extract.js';
import { causeText } from '../../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  statesOf,
  type TransitionModel,
} from '../../../runtime/chart-model/model.js';
import { pathOf } from '../../../runtime/chart-model/paths.js';
import type { OverviewTransition } from '../../charts/overview.js';

const models = new WeakMap<AnyStateMachine, ChartModel>();

/** A run calls this before it wraps the machine's guards and actions, so the names are kept. */
export function modelOf(machine: AnyStateMachine): ChartModel {
  const model = models.get(machine) ?? chartModel(machine);
  models.set(machine, model);
  return model;
}

/** Returns a state and its descendants, in the order of `statesOf`. */
export function nodesOf(node: AnyStateNode): AnyStateNode[] {
  return [node, ...Object.values(node.states).flatMap(nodesOf)];
}

/** The order is that of the chart model. */
export function transitionsOf({
  always = [],
  transitions,
}: AnyStateNode): AnyTransitionDefinition[] {
  return [always, ...transitions.values()].flat();
}

/** Two charts with the same shape have the same states, events and arrows, in the same order. */
export function shapeOf({ root }: ChartModel): string {
  // The event of a delay or an actor has a generated name, which may contain a stand-in.
  const arrowOf = (it: TransitionModel) => [it.trigger?.type ?? it.event, it.targets ?? it.target];
  return JSON.stringify(statesOf(root).map((it) => [it.path, it.transitions.map(arrowOf)]));
}

export function isAmong(
  drawn: readonly OverviewTransition[],
  own: AnyTransitionDefinition,
): boolean {
  const path = pathOf(own.source.path);
  return drawn.some((it) => it.source === path && it.index === indexOf(own));
}

/** Lists the guards of some transitions, such as `[isPaid], [isFree]`. */
export function guardText(transitions: readonly AnyTransitionDefinition[]): string {
  const guards = transitions.flatMap((it) => modelOfTransition(it).guard ?? []);
  return guards.map((it) => `[${it}]`).join(', ');
}

/** Formats a transition, such as `always [isPaid] → open`. */
export function arrowText(transition: AnyTransitionDefinition): string {
  const targets = transition.target?.map((it) => it.key).join(', ');
  return causeText(modelOfTransition(transition)) + (targets ? ` → ${targets}` : '');
}

export function modelOfTransition(transition: AnyTransitionDefinition): TransitionModel {
  const { machine, path } = transition.source;
  let state = modelOf(machine).root;
  for (const key of path) state = state.states.find((it) => it.key === key) ?? state;
  return state.transitions[indexOf(transition)] as TransitionModel;
}

function indexOf(transition: AnyTransitionDefinition): number {
  return transitionsOf(transition.source).indexOf(transition);
}
