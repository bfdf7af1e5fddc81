/**
 * The chart model that all exporters use. It is extracted from the running machine's definition, so
 * it cannot go out of date, and it is plain data, so it can be sent to a browser.
 */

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

export type StateType = 'atomic' | 'compound' | 'parallel' | 'final' | 'history';

/** A reference to an action, guard or actor. */
export interface Call {
  readonly name: string;
  /** The parameters, if they are JSON data. */
  readonly params?: unknown;
  /** True if the parameters are code, or other values that JSON cannot hold. */
  readonly hasComputedParams?: true;
  /** True if the machine has the implementation inline instead of naming it in `setup()`. */
  readonly isInline?: true;
  /** For an anonymous guard: the expression that it returns, cut off if it is long. */
  readonly expression?: string;
}

/** The structure of a guard. An `in` condition holds if all its paths are active. */
export type Condition =
  | ({ readonly type: 'call' } & Call)
  | { readonly type: 'and' | 'or' | 'not'; readonly operands: readonly Condition[] }
  | { readonly type: 'in'; readonly paths: readonly string[] };

/** An actor that runs while a state is active. Its `params` are the actor's input. */
export interface Invocation extends Call {
  readonly id?: string;
  readonly systemId?: string;
}

/** An event that XState itself sends. `invocation` is an index into the state's `invocations`. */
export type Trigger =
  | { readonly type: 'after'; readonly delay: number | string; readonly millis?: number }
  | { readonly type: 'stateDone' }
  | {
      readonly type: 'done' | 'error' | 'snapshot';
      readonly invocation: number;
      readonly actor: string;
    };

/** The JSON fields of a state's or transition's `meta`. */
export type Meta = Readonly<Record<string, unknown>>;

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
  /** The state's own XState id, if it declares one. */
  readonly id?: string;
  /** The metadata other than `source` and `timers`. The overview reads `collapsed` and `labels`. */
  readonly meta?: Meta;
  /** The entry actions in detail. Present if any of them is more than a name. */
  readonly entryCalls?: readonly Call[];
  /** The exit actions in detail. Present if any of them is more than a name. */
  readonly exitCalls?: readonly Call[];
  /** The actions of the initial transition. */
  readonly initialCalls?: readonly Call[];
  readonly invocations?: readonly Invocation[];
  /** For a history state: its depth, and the paths to enter if there is no history yet. */
  readonly history?: { readonly isDeep: boolean; readonly targets: readonly string[] };
  /** The output of a final state or of the machine, as `params`. */
  readonly output?: Call;
  /** For the root: the initial context, as `params`. */
  readonly context?: Call;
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
  /** The guard as text, such as `isPaid and not isBlocked`. */
  readonly guard: string | undefined;
  readonly actions: readonly string[];
  /** The path of the first target state. Undefined for a targetless transition. */
  readonly target: string | undefined;
  /** True if the transition exits and re-enters its source state. */
  readonly reenter: boolean;
  /** The short phrase that the overview writes on the arrow. */
  readonly description?: string;
  /** All targets. Present if there are several. */
  readonly targets?: readonly string[];
  /** Present for `after`, `onDone`, `onError` and `onSnapshot` transitions. */
  readonly trigger?: Trigger;
  /** The guard in detail. Present if it is more than a name. */
  readonly condition?: Condition;
  /** The actions in detail. Present if any of them is more than a name. */
  readonly calls?: readonly Call[];
  /** The overview reads `from` and `secondary`. */
  readonly meta?: Meta;
}

/**
 * Returns a state and all its descendants, parents before children.
 *
 * @example
 * const paths = statesOf(model.root).map((state) => state.path);
 */
export function statesOf(state: StateModel): StateModel[] {
  const states: StateModel[] = [];
  const visit = (it: StateModel): void => {
    states.push(it);
    it.states.forEach(visit);
  };
  visit(state);
  return states;
}

/** Returns the paths of all targets of a transition. */
export function targetsOf({ target, targets }: TransitionModel): readonly string[] {
  return targets ?? (target === undefined ? [] : [target]);
}

/** Returns the targets of all transitions that the states declare. */
export function allTargets(states: readonly StateModel[]): string[] {
  return states.flatMap(({ transitions }) => transitions.flatMap(targetsOf));
}

/** Returns actions in detail, whether or not the model has more than their names. */
export function callsOf(names: readonly string[], calls?: readonly Call[]): readonly Call[] {
  return calls ?? names.map((name) => ({ name }));
}

/** Returns a transition's guard in detail, whether or not the model has more than its name. */
export function conditionOf({ guard, condition }: TransitionModel): Condition | undefined {
  return condition ?? (guard === undefined ? undefined : { type: 'call', name: guard });
}

/** Lists the guards that a condition combines. */
export function callsIn(condition: Condition | undefined): Call[] {
  if (condition === undefined || condition.type === 'in') return [];
  return condition.type === 'call' ? [condition] : condition.operands.flatMap(callsIn);
}
