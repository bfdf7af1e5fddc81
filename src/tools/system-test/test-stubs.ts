/** Runs the simulator's stubs without delays, and lets the stub of a promise be asynchronous. */
import type { AnyStateMachine } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { usage } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import { kindOf, nodesOf } from '../../runtime/xstate/internals.js';
import type { SystemDefinition } from '../../services/system/define.js';
import type { RunningInvoke } from '../../services/system/host.js';
import { logicsOf, machinesOf } from '../../services/system/logics.js';
import type { Outcome } from '../../services/system/storage/records.js';
import { specsOf } from '../system-sim/families.js';
import { firstMemory } from '../system-sim/memory.js';
import { ID_OWNERS } from '../system-sim/random-ids.js';
import { hasStub, suggestedName } from '../system-sim/stub-call.js';
import { NOT_RUNNING, type StubRun, type StubStart, Stubs } from '../system-sim/stubs.js';
import type { Monitor } from './monitor.js';

/** `choose` takes its first option, so a module's stubs can put the usual result there. */
const pick = (): number => 0;

/** Throws `USAGE` for a stub that replaces nothing, because the test would pass without it. */
export function withStubs(system: SystemDefinition, stubs: object): SystemDefinition {
  const roots = [...specsOf(system).values()].map(({ machine }) => machine);
  const invokes = roots.flatMap(logicsOf).flatMap(({ logic, src, ids }) => {
    // A reducer does no I/O. The id of a spawned child is not known before its spawn.
    if (kindOf(logic) === 'reducer') return [];
    return (ids.length > 0 ? ids : [src]).map((id) => ({ id, src }));
  });
  const actions = roots.flatMap(machinesOf).flatMap(actionNamesOf);
  const names = new Set(invokes.flatMap(({ id, src }) => [id, src]));
  const all = { ...system.stubs, ...stubs };
  for (const [name, stub] of Object.entries(stubs)) {
    if (typeof stub !== 'function') throw usage(`the stub '${name}' must be a function`);
    if (!names.has(name) && !actions.includes(name)) {
      const suggested = [...new Set(invokes.map(suggestedName))];
      const known = names.size > 0 ? `use one of ${listOf(suggested)}` : '';
      throw usage(`the stub '${name}' matches no invoke; ${known || 'the system has none'}`);
    }
    // A stub for an id precedes one for a logic, so the module's stub would hide the test's.
    for (const { id, src } of invokes) if (src === name && !(id in stubs)) all[id] &&= stub;
  }
  // `memory` may return an object of the module. Only the original definition can reset that.
  const memory = (): unknown => firstMemory(system, (create) => create());
  return { ...system, stubs: all, memory };
}

function actionNamesOf(machine: AnyStateMachine): string[] {
  const declared = [...nodesOf(machine).values()].flatMap(actionsOf);
  const inline = declared.flatMap((it) => (typeof it === 'function' ? it.name : []));
  return [...Object.keys(machine.implementations.actions), ...inline];
}

export class TestStubs {
  readonly #monitor: Monitor;
  readonly #stubs: Stubs;

  constructor(monitor: Monitor) {
    this.#monitor = monitor;
    this.#stubs = new Stubs(monitor, {
      memory: monitor.checks.memory,
      faults: undefined,
      // A stub may change the memory.
      onRun: () => monitor.check(),
      pick,
      startPromise: (call) => this.#startPromise(call),
    });
  }

  start(start: StubStart): RunningInvoke {
    if (hasStub(this.#monitor.system, start.invoke)) return this.#stubs.start(start);
    const name = suggestedName(start.invoke);
    const remedy =
      start.invoke.logic === undefined
        ? `pass stubs: { '${name}': () => result } to testSystem`
        : 'name the spawned logic in setup({ actors }), and pass a stub with that name';
    this.#monitor.fail('USAGE', `the invoke '${name}' has no stub; ${remedy}`);
    return NOT_RUNNING;
  }

  #startPromise({ stub, random, listener }: StubRun): RunningInvoke {
    const monitor = this.#monitor;
    const world = { memory: monitor.checks.memory, random, pick, awaitsPromise: true };
    const withGlobals = monitor.globalsOf(ID_OWNERS.stubs, random);
    let isStopped = false;
    const settle = (outcome: Outcome): void => {
      if (stub.misuse !== undefined) monitor.fail('USAGE', stub.misuse);
      monitor.check();
      if (!isStopped) listener.settle(outcome);
    };
    new Promise((resolve) => resolve(withGlobals(() => stub.runPromise(world)))).then(
      (output) => settle({ output: copyData(output) }),
      (error) => settle({ error }),
    );
    const stop = (): void => {
      isStopped = true;
    };
    return { isPromise: true, send: () => {}, stop };
  }
}
