/**
 * The chart model that all exporters use. It is extracted from the running machine's definition, so
 * it cannot go out of date, and it is plain data, so it can be sent to a browser.
 */
import type { AnyStateMachine, AnyStateNode } from 'xstate';
import type { Chart } from '../../machines/chart.js';

/**
 * A statechart as plain data: its name and its tree of states.
 *
 * @example
 * const model: ChartModel = chartModel(chart);
 * console.log(model.name, model.root.states.map((state) => state.key));
 */
export interface ChartModel {
  readonly name: string;
  readonly root: StateModel;
}

export type StateType = 'atomic' | 'compound' | 'parallel' | 'final';

/**
 * One state of a chart, with its child states and outgoing transitions.
 *
 * @example
 * const finals: StateModel[] = statesOf(model.root).filter((state) => state.type === 'final');
 */
export interface StateModel {
  /** The keys from the root to this state, joined by dots. The root's path is ''. */
  readonly path: string;
  /** The last segment of the path. For the root, the chart's name. */
  readonly key: string;
  readonly type: StateType;
  readonly description: string;
  /** The section of the paper that the state implements, or '' if none is given. */
  readonly source: string;
  /** The timers that run in this state, each with a description of its delay. */
  readonly timers: Readonly<Record<string, string>>;
  readonly tags: readonly string[];
  /** The names of the entry actions. */
  readonly entry: readonly string[];
  /** The names of the exit actions. */
  readonly exit: readonly string[];
  /** The key of the initial child. Undefined unless the state is compound. */
  readonly initial: string | undefined;
  readonly states: readonly StateModel[];
  readonly transitions: readonly TransitionModel[];
}

/**
 * One transition of a chart. Guards and actions are given by name.
 *
 * @example
 * const all: TransitionModel[] = statesOf(model.root).flatMap((state) => state.transitions);
 * for (const { event, target } of all) console.log(event, target);
 */
export interface TransitionModel {
  /** The event type. Undefined for an eventless (`always`) transition. */
  readonly event: string | undefined;
  readonly guard: string | undefined;
  readonly actions: readonly string[];
  /** The path of the target state. Undefined for a targetless transition. */
  readonly target: string | undefined;
  /** True if the transition exits and re-enters its source state. */
  readonly reenter: boolean;
}

/**
 * Extracts the model of a chart from its XState machine.
 *
 * @example
 * import { chartModel, toMermaid } from 'conclave/charts';
 * import { CHARTS } from 'conclave/machines';
 *
 * for (const chart of CHARTS) console.log(toMermaid(chartModel(chart)));
 */
export function chartModel({ name, machine }: Chart): ChartModel {
  return { name, root: stateModel(machine.root, name) };
}

/**
 * Returns a state and all its descendants, parents before children.
 *
 * @example
 * const paths = statesOf(model.root).map((state) => state.path);
 */
export function statesOf(state: StateModel): StateModel[] {
  return [state, ...state.states.flatMap(statesOf)];
}

function stateModel(node: AnyStateNode, key: string): StateModel {
  const { source = '', timers = {} } = (node.meta ?? {}) as Partial<StateModel>;
  const always = (node.always ?? []).map((it) => transitionModel(node.machine, it, undefined));
  const onEvents = [...node.transitions.values()].flat().map((it) => {
    return transitionModel(node.machine, it, it.eventType);
  });
  return {
    path: node.path.join('.'),
    key,
    type: node.type === 'history' ? 'atomic' : node.type,
    description: node.description ?? '',
    source,
    timers,
    tags: [...node.tags],
    entry: node.entry.map(nameOf),
    exit: node.exit.map(nameOf),
    initial: node.type === 'compound' ? node.initial.target[0]?.key : undefined,
    states: Object.values(node.states).map((child) => stateModel(child, child.key)),
    transitions: [...always, ...onEvents],
  };
}

type Transition = AnyStateNode['always'] extends readonly (infer T)[] | undefined ? T : never;

function transitionModel(
  machine: AnyStateMachine,
  { guard, actions, target, reenter }: Transition,
  event: string | undefined,
): TransitionModel {
  const [first] = target ?? [];
  if (first !== undefined && first.machine !== machine) {
    throw new TypeError(`a transition of '${machine.id}' targets a state of another machine`);
  }
  return {
    event,
    guard: guard === undefined ? undefined : nameOf(guard),
    actions: actions.map(nameOf),
    target: first?.path.join('.'),
    reenter: reenter === true,
  };
}

/** Returns the name of a guard or action, which is all that a drawing shows of it. */
function nameOf(it: unknown): string {
  if (typeof it === 'string') return it;
  if (typeof it === 'function') return it.name === '' ? 'unnamed' : it.name;
  return String((it as { type: unknown }).type);
}
