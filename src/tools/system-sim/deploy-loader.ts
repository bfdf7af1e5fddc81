/** Loads the states that an earlier module has stored, as `startSystem` does after a deploy. */
import type { AnyStateMachine, StateValue } from 'xstate';
import type { Address } from '../../../actors/ports.js';
import { isMachine, nodesOf } from '../../runtime/xstate/internals.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import type { SystemActor, SystemDefinition } from '../../services/system/define.js';
import { UNCLAIMED } from '../../services/system/deploys/migration.js';
import {
  incompatibleError,
  type LoadedState,
  StateLoader,
} from '../../services/system/deploys/state-loader.js';
import type {
  MemberVisitor,
  StoredMembers,
} from '../../services/system/families/stored-members.js';
import { logicsOf } from '../../services/system/logics.js';
import { readRecord } from '../../services/system/storage/records.js';
import { childRecordsOf } from '../../services/system/storage/tree-records.js';
import { EPOCH_MS, type WithGlobals } from './clock.js';
import { isFamily, specsOf } from './families.js';
import { ID_OWNERS } from './random-ids.js';
import type { SystemRun } from './system-run.js';
import { stateText } from './words.js';

export class DeployLoader {
  /** The actors and families whose migration is not on disk yet, so that a restart repeats it. */
  readonly pending: Set<string>;
  readonly #run: SystemRun;
  readonly #withGlobals: WithGlobals;
  readonly #seen = new Set<string>();

  /** `run` is that of the new module. */
  constructor(run: SystemRun, earlier: SystemDefinition) {
    this.#run = run;
    this.#withGlobals = run.globalsOf(ID_OWNERS.migrate, run.sim.stream('migrate'));
    const specs = specsOf(run.system);
    const stored = [...specsOf(earlier)].filter(([, { persist }]) => persist);
    this.pending = new Set(stored.map(([name]) => name));
    for (const [name, { machine }] of stored) {
      const isKept =
        specs.get(name)?.persist && isFamily(earlier, name) === isFamily(run.system, name);
      if (!isKept) {
        this.pending.delete(name);
        const { message } = incompatibleError(`cannot load '${name}'`, UNCLAIMED);
        run.violate('deploy', message);
        continue;
      }
      this.#expectStates(name, machine, ['atomic', 'final']);
      // A child in a final state has stopped, so a deploy does not check it.
      for (const { logic, src } of logicsOf(machine)) {
        if (isMachine(logic)) this.#expectStates(`${name}/${src}`, logic, ['atomic']);
      }
    }
  }

  #expectStates(name: string, machine: AnyStateMachine, types: readonly string[]): void {
    for (const { path, type } of nodesOf(machine).values()) {
      if (!types.includes(type) || path.length === 0) continue;
      this.#run.coverage.expect('deployedFrom', `${path.join('.')} (${name})`);
    }
  }

  /** Returns the record from which a named actor continues. One that does not fit ends the run. */
  actor(name: Address, spec: SystemActor, record: Uint8Array): Uint8Array {
    const loaded = this.#load(name, spec, (loader) => loader.load(name, record));
    this.#noteStates(name, [record]);
    if (!('problem' in loaded)) {
      this.#narrate(name, loaded);
      return loaded.record ?? record;
    }
    this.#run.violate('deploy', incompatibleError(`cannot load '${name}'`, loaded).message, [name]);
    return record;
  }

  /** Converts all members. One that does not fit ends the run. */
  convert(family: string, spec: SystemActor, members: StoredMembers, visit: MemberVisitor): void {
    const all: Parameters<MemberVisitor>[] = [];
    this.#load(family, spec, (loader) => members.convertAll((...it) => all.push(it), loader));
    this.#noteStates(
      family,
      all.map(([, [, record]]) => record),
    );
    for (const [member, stored] of all) {
      const [name] = stored;
      if ('misfit' in member) {
        const { message } = incompatibleError(`cannot load '${name}'`, member.misfit);
        this.#run.violate('deploy', message, [name]);
      } else this.#narrate(name, member);
      visit(member, stored);
    }
  }

  #load<T>(name: string, spec: SystemActor, load: (loader: StateLoader) => T): T {
    const run = this.#run;
    const unixMs = (): number => EPOCH_MS + run.sim.now / 1000;
    const loader = new StateLoader(spec, { isDeploy: true, unixMs });
    return run.watched(`migrate of '${name}'`, () => this.#withGlobals(() => load(loader)));
  }

  /** A member takes no step at a restart, so no other row would show its new state. */
  #narrate(name: Address, { isUpgraded, state }: LoadedState): void {
    const { narrator } = this.#run.sim.kernel;
    if (!isUpgraded || narrator === undefined) return;
    narrator.say(name, `is converted for the new module: ${stateText(state.snapshot)}`);
    narrator.stateReplaced?.(name, state.snapshot);
  }

  /** After a crash, some records may already be those of the new module. */
  #noteStates(name: string, records: readonly Uint8Array[]): void {
    if (this.#seen.has(name)) return;
    this.#seen.add(name);
    const { coverage, system } = this.#run;
    const { machine } = specsOf(system).get(name) as SystemActor;
    const note = (owner: string, value: StateValue): void => {
      for (const leaf of leavesOf(value)) coverage.note('deployedFrom', `${leaf} (${owner})`);
    };
    for (const { value, tree } of records.map(readRecord)) {
      note(name, value);
      for (const { src, phase, state } of tree ? childRecordsOf(tree, machine) : []) {
        if (phase === 'running' && 'value' in state) note(`${name}/${src}`, state.value);
      }
    }
  }
}
