/** Runs the simulator's stubs without delays, and lets the stub of a promise be asynchronous. */
import type { AnyStateMachine } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { usage } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import { nodesOf } from '../../runtime/xstate/internals.js';
import type { SystemDefinition } from '../../services/system/define.js';
import type { RunningInvoke } from '../../services/system/host.js';
import type { Outcome } from '../../services/system/storage/records.js';
import { invokesOf } from '../../services/system/supported.js';
import { specsOf } from '../system-sim/families.js';
import { firstMemory } from '../system-sim/memory.js';
import { ID_OWNERS } from '../system-sim/random-ids.js';
import { stubNameOf } from '../system-sim/stub-call.js';
import { type StubRun, type StubStart, Stubs } from '../system-sim/stubs.js';
import type { Monitor } from './monitor.js';

/** `choose` takes its first option, so a module's stubs can put the usual result there. */
const pick = (): number => 0;

/** Throws `USAGE` for a stub that replaces nothing, because the test would pass without it. */
export function withStubs(system: SystemDefinition, stubs: object): SystemDefinition {
  const invokes = [...specsOf(system).values()].flatMap(({ machine }) => invokesOf(machine));
  const actions = [...specsOf(system).values()].flatMap(({ machine }) => actionNamesOf(machine));
  const names = new Set(invokes.flatMap(({ id, src }) => [id, String(src)]));
  const all = { ...system.stubs, ...stubs };
  for (const [name, stub] of Object.entries(stubs)) {
    if (typeof stub !== 'function') throw usage(`the stub '${name}' must be a function`);
    if (!names.has(name) && !actions.includes(name)) {
      const known = names.size > 0 ? `use one of ${listOf([...new Set(invokes.map(nameOf))])}` : '';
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

function nameOf({ id, src }: { id: string; src: unknown }): string {
  return String(src).startsWith('xstate.') ? id : String(src);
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
    if (stubNameOf(this.#monitor.system, start.invoke)) return this.#stubs.start(start);
    const name = nameOf(start.invoke);
    const remedy = `pass stubs: { '${name}': () => result } to testSystem`;
    this.#monitor.fail('USAGE', `the invoke '${name}' has no stub; ${remedy}`);
    return { isPromise: true, send: () => {}, stop: () => {} };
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
