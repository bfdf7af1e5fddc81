/** The results that the user chooses for guards without code. */
import { type AnyActorRef, type AnyStateMachine, createMachine, isMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { chartModel } from '../../../runtime/chart-model/extract.js';
import { callText } from '../../../runtime/chart-model/labels.js';
import {
  type Call,
  type ChartModel,
  callsIn,
  conditionOf,
  statesOf,
} from '../../../runtime/chart-model/model.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { toConfig } from '../../charts/json.js';

export class GuardChoices {
  /** The results, by the guard's name and constant parameters. */
  readonly results = new Map<string, boolean>();
  readonly #initial: ReadonlyMap<string, boolean>;

  constructor(initial: Readonly<Record<string, boolean>>) {
    this.#initial = new Map(Object.entries(initial));
  }

  /** A guard starts as true, unless an eventless transition has it and could then loop. */
  addMissing(machine: AnyStateMachine): void {
    const uses = guardsOf(chartModel(machine));
    for (const { call, key } of uses) {
      if (call.isInline || call.name in machine.implementations.guards) continue;
      const isEventless = uses.some((it) => it.key === key && it.isEventless);
      getOrAdd(this.results, key, () => this.#initial.get(key) ?? !isEventless);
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
      const uses = guardsOf(chartModel(snapshot.machine)).filter((it) => it.key === key);
      // XState selects only eventless transitions for this event.
      if (uses.some((it) => it.isEventless && active.includes(it.path)))
        actor.send({ type: 'xstate.init' });
    }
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
    transitions.flatMap((it) =>
      callsIn(conditionOf(it)).map((call) => {
        const key = callText({ name: call.name, params: call.params });
        return { call, key, path, isEventless: it.event === undefined };
      }),
    ),
  );
}
