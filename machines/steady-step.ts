/**
 * A fast path for events that only run reducers and leave the active states unchanged. Nearly every
 * Raft message is such an event. For these, XState spends ten times as long computing empty exit
 * and entry sets as the reducers take (`bench step`).
 *
 * For each configuration (set of active states) and event type, this file caches the candidate
 * transitions in XState's order. It falls back to XState for anything else: a transition with a
 * target, an enabled `always` transition, an action that is not a reducer, or a wildcard event.
 *
 * This file depends on XState internals. `test/machines/step.test.ts` checks it against XState.
 */
import type {
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
  AnyTransitionDefinition,
  StateValue,
} from 'xstate';
import { type Reducer, reducerOf } from './reducer.js';

type AnyEvent = { readonly type: string };
type AnyReducer = Reducer<unknown, AnyEvent, unknown>;
type Guard = (args: { readonly context: unknown; readonly event: AnyEvent }) => boolean;

/** The part of a machine's snapshot that this file reads. */
export interface SteadyState {
  readonly status: string;
  readonly context: unknown;
  readonly value: StateValue;
  readonly _nodes: readonly AnyStateNode[];
}

interface Candidate {
  readonly guard: Guard | undefined;
  /** Undefined if this transition needs the XState interpreter. */
  readonly reducers: readonly AnyReducer[] | undefined;
}

/** A state's transitions for one event type. Transitions of its active children have priority. */
interface Choice {
  readonly inner: readonly Choice[];
  readonly own: readonly Candidate[];
}

/** Cached data for one set of active states. */
interface Configuration {
  readonly value: StateValue;
  /** The guards of all `always` transitions. Null disables the fast path for these states. */
  readonly always: readonly Guard[] | null;
  /** The candidates for each event type. Null means that the event needs the interpreter. */
  readonly choices: Map<string, Choice | null>;
}

const NOTHING: readonly AnyReducer[] = [];

export class SteadySteps {
  readonly #machine: AnyStateMachine;
  /** Configurations, keyed by the `order` numbers of their active states. */
  readonly #known = new Map<string, Configuration>();
  /** A faster lookup by the identity of `_nodes`, which consecutive snapshots often share. */
  readonly #byNodes = new WeakMap<readonly AnyStateNode[], Configuration>();
  #nodes: readonly AnyStateNode[] | undefined;
  #configuration: Configuration | undefined;

  constructor(machine: AnyStateMachine) {
    this.#machine = machine;
  }

  /** Takes the step on the fast path. Returns undefined, with no side effects, if it cannot. */
  take<S extends SteadyState>(
    state: S,
    event: AnyEvent,
  ): readonly [state: S, effects: unknown[]] | undefined {
    if (state.status !== 'active') return undefined;
    const configuration = this.#configurationOf(state);
    const { always } = configuration;
    const choice = this.#choiceOf(configuration, event.type);
    if (choice === null || always === null) return undefined;
    let { context } = state;
    const reducers = chosen(choice, { context, event });
    if (reducers === undefined) return undefined;
    let effects: unknown[] = [];
    for (const reduce of reducers) {
      const reduced = reduce(context, event);
      const more = reduced[1];
      context = reduced[0];
      if (more.length > 0) effects = effects.length === 0 ? more.slice() : effects.concat(more);
    }
    const args = { context, event };
    for (const guard of always) if (guard(args)) return undefined;
    return [context === state.context ? state : withContext(state, context), effects];
  }

  #configurationOf(state: SteadyState): Configuration {
    const { _nodes: nodes } = state;
    if (nodes === this.#nodes) return this.#configuration as Configuration;
    let configuration = this.#byNodes.get(nodes);
    if (configuration === undefined) {
      configuration = this.#configurationFor(state);
      this.#byNodes.set(nodes, configuration);
    }
    this.#nodes = nodes;
    this.#configuration = configuration;
    return configuration;
  }

  #configurationFor(state: SteadyState): Configuration {
    const { _nodes: nodes, value } = state;
    const key = nodes.map(({ order }) => order).join();
    let configuration = this.#known.get(key);
    if (configuration === undefined) {
      const isCopied = Object.keys(withContext(state, null)).join() === Object.keys(state).join();
      const always = isCopied ? this.#always(nodes) : null;
      configuration = { value, always, choices: new Map() };
      this.#known.set(key, configuration);
    }
    return configuration;
  }

  #always(nodes: readonly AnyStateNode[]): readonly Guard[] | null {
    const guards = new Set<Guard>();
    for (const { guard } of nodes.flatMap(({ always }) => always ?? [])) {
      const resolved = this.#guard(guard);
      if (resolved === undefined) return null;
      guards.add(resolved);
    }
    return [...guards];
  }

  #choiceOf({ choices, value }: Configuration, type: string): Choice | null {
    let choice = choices.get(type);
    if (choice === undefined) {
      choice = type.startsWith('xstate.') ? null : this.#choice(this.#machine.root, value, type);
      choices.set(type, choice);
    }
    return choice;
  }

  #choice(node: AnyStateNode, value: StateValue, type: string): Choice | null {
    const children = typeof value === 'string' ? [[value, {}] as const] : Object.entries(value);
    const inner: Choice[] = [];
    for (const [key, below] of children) {
      const child = node.states[key];
      const choice = child && below && this.#choice(child, below, type);
      if (!choice) return null;
      if (choice.own.length > 0 || choice.inner.length > 0) inner.push(choice);
    }
    if ([...node.transitions.keys()].some((descriptor) => descriptor.includes('*'))) return null;
    const own: Candidate[] = [];
    for (const transition of node.transitions.get(type) ?? []) {
      const guard = this.#guard(transition.guard);
      if (transition.guard !== undefined && guard === undefined) return null;
      own.push({ guard, reducers: this.#reducers(transition) });
    }
    // If only one child handles the event, flatten: its transitions come first, then this state's.
    const only = inner.length === 1 ? inner[0] : undefined;
    return only === undefined ? { inner, own } : { inner: only.inner, own: [...only.own, ...own] };
  }

  /**
   * Resolves a guard to a plain function. Returns undefined if there is no guard, or if the guard
   * is a built-in such as `and()`.
   */
  #guard(guard: unknown): Guard | undefined {
    const found = typeof guard === 'string' ? this.#machine.implementations.guards[guard] : guard;
    return typeof found === 'function' && !('check' in found) ? (found as Guard) : undefined;
  }

  #reducers({ target, actions }: AnyTransitionDefinition): readonly AnyReducer[] | undefined {
    if (target !== undefined) return undefined;
    const reducers: AnyReducer[] = [];
    for (const action of actions) {
      const isNamed = typeof action === 'string';
      const found = isNamed ? this.#machine.implementations.actions[action] : action;
      const reducer = reducerOf(found);
      if (reducer === undefined) return undefined;
      reducers.push(reducer);
    }
    return reducers;
  }
}

/**
 * Copies a snapshot with a new context. It lists each field because `{ ...state }` is slower in V8.
 */
export function withContext<S extends SteadyState>(state: S, context: unknown): S {
  const snapshot = state as unknown as AnyMachineSnapshot;
  return {
    status: snapshot.status,
    output: snapshot.output,
    error: snapshot.error,
    machine: snapshot.machine,
    context,
    _nodes: snapshot._nodes,
    value: snapshot.value,
    tags: snapshot.tags,
    children: snapshot.children,
    historyValue: snapshot.historyValue,
    matches: snapshot.matches,
    hasTag: snapshot.hasTag,
    can: snapshot.can,
    getMeta: snapshot.getMeta,
    toJSON: snapshot.toJSON,
  } as unknown as S;
}

/** Returns the reducers of the enabled transitions in order, or undefined if one needs XState. */
function chosen(choice: Choice, args: Parameters<Guard>[0]): readonly AnyReducer[] | undefined {
  const { inner, own } = choice;
  let found: readonly AnyReducer[] | null = null;
  for (const child of inner) {
    const below = chosen(child, args);
    if (below === undefined) return undefined;
    if (below !== NOTHING) found = found === null ? below : [...found, ...below];
  }
  if (found !== null) return found;
  for (const { guard, reducers } of own) {
    if (guard === undefined || guard(args)) return reducers;
  }
  return NOTHING;
}
