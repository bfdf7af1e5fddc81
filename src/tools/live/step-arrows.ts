/** Finds the arrows of a chart that a step in an instance's history took. */
import { transitionLabel } from '../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  type StateModel,
  statesOf,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { activePaths, isWithin } from '../../runtime/chart-model/paths.js';
import type { HistoryStep } from '../../runtime/history/history-step.js';
import type { Overview, OverviewArrow } from '../charts/overview.js';
import type { ShownStep } from '../viz/live/durable-protocol.js';

export class StepArrows {
  readonly #states: ReadonlyMap<string, StateModel>;
  readonly #arrows: readonly OverviewArrow[];
  readonly #types = new Map<unknown, string>();

  constructor(model: ChartModel, overview: Overview) {
    this.#states = new Map(statesOf(model.root).map((it) => [it.path, it]));
    this.#arrows = overview.arrows;
    for (const { event, trigger } of [...this.#states.values()].flatMap((it) => it.transitions)) {
      if (trigger === undefined || !('actor' in trigger)) continue;
      this.#types.set(event, `xstate.${trigger.type}.actor.${trigger.actor}`);
    }
  }

  of({ from, transitions }: HistoryStep): ShownStep['arrows'] {
    let active = activePaths(from);
    return transitions.flatMap((transition) => {
      // A transition of a parent has one arrow from each child that inherits it.
      const taken = this.#candidates(transition).filter((arrow) => {
        return arrow.from === transition.state || active.some((it) => isWithin(it, arrow.from));
      });
      active = active.filter((it) => !taken.some((arrow) => isWithin(it, arrow.from)));
      active.push(...transition.targets.flatMap((it) => this.#entered(it)));
      return taken;
    });
  }

  /** Replaces the id that XState generates for an invoked actor with its name in the chart. */
  typeOf({ event: { type } }: HistoryStep): string {
    return this.#types.get(type) ?? type;
  }

  /** The result is empty if a deploy has removed the transition, or changed its targets. */
  #candidates({
    state,
    event,
    index,
    targets,
  }: HistoryStep['transitions'][number]): ShownStep['arrows'] {
    const declared = this.#states.get(state)?.transitions ?? [];
    const transition = declared.filter((it) => (it.event ?? '') === event)[index];
    if (!transition || targetsOf(transition).join() !== targets.join()) return [];
    const line = transitionLabel(transition);
    const arrows = this.#arrows.filter(({ to, transitions }) => {
      const isDrawn = transitions.some((it) => it.source === state && it.line === line);
      return isDrawn && targets.some((target) => isWithin(to, target));
    });
    return arrows.map(({ from, to }) => ({ from, to, source: state, line }));
  }

  /** The paths of a state and of its initial descendants. */
  #entered(path: string): string[] {
    const { type, initial, states = [] } = this.#states.get(path) ?? {};
    const children = states.filter(({ key }) => type === 'parallel' || key === initial);
    return [path, ...children.flatMap((it) => this.#entered(it.path))];
  }
}
