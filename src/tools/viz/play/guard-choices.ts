/** The results that the user chooses for guards that have no code, or that use a stand-in. */
import { type AnyActorRef, type AnyStateMachine, createMachine, isMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { callText } from '../../../runtime/chart-model/labels.js';
import {
  type Call,
  type ChartModel,
  type Condition,
  callsIn,
  conditionOf,
  statesOf,
} from '../../../runtime/chart-model/model.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { toConfig } from '../../charts/json.js';
import { wrapGuard } from './assumptions.js';
import { isStandIn, standInUses } from './stand-in.js';
import { modelOf, modelOfTransition, nodesOf, transitionsOf } from './transitions.js';

export class GuardChoices {
  /** The results, by the guard's name and constant parameters. */
  readonly results = new Map<string, boolean>();
  readonly #initial: ReadonlyMap<string, boolean>;

  constructor(initial: Readonly<Record<string, boolean>>) {
    this.#initial = new Map(Object.entries(initial));
  }

  /** Changes the machine, which must be the run's own copy. */
  addTo(machine: AnyStateMachine): void {
    const uses = guardsOf(modelOf(machine));
    const chosen = (call: Call): boolean => {
      const { key } = uses.find((it) => it.call === call) ?? { key: call.name };
      // A guard starts as true, unless an eventless transition has it and could then loop.
      const isEventless = uses.some((it) => it.key === key && it.isEventless);
      return getOrAdd(this.results, key, () => this.#initial.get(key) ?? !isEventless);
    };
    for (const { call } of uses) {
      if (!call.isInline && !(call.name in machine.implementations.guards)) chosen(call);
    }
    const withChoices = (guard: unknown, condition: Condition | undefined): unknown => {
      if (condition === undefined || condition.type === 'in') return guard;
      if (condition.type === 'call') {
        return wrapGuard(guard, (evaluate) => unlessStandIn(evaluate) ?? chosen(condition));
      }
      const guards = condition.operands.map((it, at) => withChoices(Object(guard).guards[at], it));
      return Object.assign(() => false, guard, { guards });
    };
    for (const it of nodesOf(machine.root).flatMap(transitionsOf)) {
      Object.assign(it, { guard: withChoices(it.guard, conditionOf(modelOfTransition(it))) });
    }
  }

  standIn(name: string): (args: unknown, params: unknown) => boolean {
    return (_, params) => {
      const result = this.results.get(callText({ name, params }));
      return result ?? getOrAdd(this.results, name, () => this.#initial.get(name) ?? true);
    };
  }

  /** Sets a result, and lets the actors take the eventless transitions that waited for it. */
  change(key: string, result: boolean, actors: readonly AnyActorRef[]): void {
    this.results.set(key, result);
    for (const actor of actors) {
      const snapshot = actor.getSnapshot();
      if (!isMachineSnapshot(snapshot)) continue;
      const active = ['', ...activePaths(snapshot.value)];
      const uses = guardsOf(modelOf(snapshot.machine)).filter((it) => it.key === key);
      // XState selects only eventless transitions for this event.
      if (uses.some((it) => it.isEventless && active.includes(it.path)))
        actor.send({ type: 'xstate.init' });
    }
  }
}

/** Returns undefined if the guard uses or returns a stand-in. */
function unlessStandIn(evaluate: () => boolean): boolean | undefined {
  const { count } = standInUses;
  try {
    const result = evaluate();
    return count === standInUses.count && !isStandIn(result) ? Boolean(result) : undefined;
  } catch (error) {
    if (count === standInUses.count) throw error;
    return undefined;
  }
}

/** Returns a machine with the chart's states and transitions. */
export function machineWithoutCode(given: ChartModel): AnyStateMachine {
  const model = structuredClone(given);
  // Inline guards can have the same name, but each needs its own result.
  const counts = new Map<string, number>();
  for (const { call, path } of guardsOf(model).filter((it) => it.call.isInline)) {
    const name = call.expression ?? `${call.name} in ${path || model.name}`;
    const count = (counts.get(name) ?? 0) + 1;
    counts.set(name, count);
    Object.assign(call, { name: count === 1 ? name : `${name} (${count})` });
  }
  return createMachine(toConfig(model));
}

interface GuardUse {
  readonly call: Call;
  readonly key: string;
  /** The state that has the transition. */
  readonly path: string;
  readonly isEventless: boolean;
}

function guardsOf({ root }: ChartModel): GuardUse[] {
  return statesOf(root).flatMap(({ path, transitions }) =>
    transitions.flatMap((it, at) =>
      callsIn(conditionOf(it)).map((call) => {
        const isAnonymous = call.isInline && /^(guard|inline)$/.test(call.name);
        const name = isAnonymous ? `guard ${at + 1} in ${path || root.key}` : call.name;
        const key = call.expression ?? callText({ name, params: call.params });
        return { call, key, path, isEventless: it.event === undefined };
      }),
    ),
  );
}
