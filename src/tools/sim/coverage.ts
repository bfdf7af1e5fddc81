/**
 * Statechart coverage: records which transitions a run takes and which guards evaluate to false.
 *
 * It works by wrapping each guard in place, so runs without coverage pay nothing. A stepper caches
 * guards, so start coverage before the machine's first run.
 */
import type { AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import type { Chart } from '../../../machines/chart.js';
import { CHARTS } from '../../../machines/charts.js';

/** A transition of a chart, identified by its index in `TRANSITIONS`. */
export interface ChartTransition {
  readonly chart: string;
  /** The dot-separated state path. The root state is ''. */
  readonly state: string;
  /** Null for an eventless (`always`) transition. */
  readonly event: string | null;
  readonly guard: string | null;
  /** Null for a transition that does not change state. */
  readonly target: string | null;
  readonly actions: readonly string[];
}

/**
 * A seed's coverage, with two bytes per transition. The first is set if the transition was taken,
 * and the second if its guard was false.
 */
export type Marks = Uint8Array;

type Guard = (args: { readonly context: unknown; readonly event: unknown }) => boolean;

export const TRANSITIONS: readonly ChartTransition[] = CHARTS.flatMap(chartTransitions);

export class ChartCoverage {
  readonly #marks: Marks = new Uint8Array(2 * TRANSITIONS.length);
  /**
   * The index of each chart's first transition. The key is `machine.config`, which a machine shares
   * with its `provide()` variants.
   */
  readonly #firstWays = new Map<unknown, number>();
  readonly #watched = new WeakSet<AnyStateMachine>();

  constructor() {
    let first = 0;
    for (const { machine } of CHARTS) {
      this.#firstWays.set(machine.config, first);
      first += transitionsOf(machine.root).length;
      this.watch(machine);
    }
  }

  /** Instruments a registered chart or a `provide()` variant of one. Ignores other machines. */
  watch(machine: AnyStateMachine): void {
    const first = this.#firstWays.get(machine.config);
    if (first === undefined || this.#watched.has(machine)) return;
    this.#watched.add(machine);
    for (const [at, { transition }] of transitionsOf(machine.root).entries()) {
      const guard = guardOf(machine, transition);
      const mark = 2 * (first + at);
      const counting: Guard = (args) => {
        const holds = guard === undefined || guard(args);
        this.#marks[holds ? mark : mark + 1] = 1;
        return holds;
      };
      Object.assign(transition, { guard: counting });
    }
  }

  /** Returns the marks set since the previous call, and clears them. */
  take(): Marks {
    const marks = this.#marks.slice();
    this.#marks.fill(0);
    return marks;
  }
}

interface Placed {
  readonly node: AnyStateNode;
  readonly event: string | null;
  readonly transition: AnyTransitionDefinition;
}

/** Lists transitions, parents before children. All variants of a chart give the same order. */
function transitionsOf(node: AnyStateNode): readonly Placed[] {
  const always = (node.always ?? []).map((transition) => ({ node, event: null, transition }));
  const onEvents = [...node.transitions].flatMap(([event, all]) => {
    return all.map((transition) => ({ node, event, transition }));
  });
  const below = Object.values(node.states).flatMap(transitionsOf);
  return [...always, ...onEvents, ...below];
}

function chartTransitions({ name, machine }: Chart): readonly ChartTransition[] {
  return transitionsOf(machine.root).map(({ node, event, transition }) => ({
    chart: name,
    state: node.path.join('.'),
    event,
    guard: transition.guard === undefined ? null : String(transition.guard),
    target: transition.target?.[0]?.path.join('.') ?? null,
    actions: transition.actions.map((it) => (typeof it === 'string' ? it : 'unnamed')),
  }));
}

/** Resolves a transition's guard, which must be named in `setup()`. */
function guardOf(
  { id, implementations }: AnyStateMachine,
  { guard }: AnyTransitionDefinition,
): Guard | undefined {
  if (guard === undefined) return undefined;
  const found = typeof guard === 'string' ? implementations.guards[guard] : undefined;
  if (typeof found === 'function') return found as unknown as Guard;
  throw new TypeError(`machine '${id}' has a guard without a name`);
}
