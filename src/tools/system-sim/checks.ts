/** Runs the user's `invariant`, `eventually` and `sometimes` on copies of the actors' snapshots. */
import type { AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address } from '../../../actors/ports.js';
import { usage } from '../../runtime/support/errors.js';
import { withCheckedSnapshots } from '../../services/system/child-table.js';
import type { SystemCheck } from '../../services/system/define.js';
import { keyOf } from '../../services/system/messaging/peers.js';
import { goalResult, runCheck } from '../sim/run-check.js';
import type { WithGlobals } from './clock.js';
import { isCode } from './coverage.js';
import { actorOf } from './families.js';
import { firstMemory } from './memory.js';
import { ID_OWNERS } from './random-ids.js';
import { SnapshotCopy, StableCopies } from './snapshot-copy.js';
import { Sometimes } from './sometimes.js';
import type { SystemRun } from './system-run.js';
import { vocabularyOf, watchedMethods } from './vocabulary.js';

export class Checks {
  readonly memory: unknown;
  readonly copies = new StableCopies();
  readonly #run: SystemRun;
  readonly #isDown: (name: Address) => boolean;
  readonly #withGlobals: WithGlobals;
  readonly #sometimes: Sometimes;
  /** What the checks see: a persistent actor's synced state, and a dead actor's last one. */
  readonly #snapshots = new Map<Address, SnapshotCopy>();
  /** The same for the members of each family, by key. */
  readonly #members = new Map<string, Map<string, SnapshotCopy>>();
  /** The actors and families that each check has read. Only a story needs them. */
  readonly #reads = new Map<string, Set<string>>();
  #methods: object | undefined;

  /** `earlier` has the checks of the module before a deploy. */
  constructor(run: SystemRun, isDown: (name: Address) => boolean, earlier?: Checks) {
    const { sim, system, coverage } = run;
    this.#run = run;
    this.#isDown = isDown;
    this.#withGlobals = run.globalsOf(
      ID_OWNERS.checks,
      sim.stream(earlier ? 'new checks' : 'checks'),
    );
    this.#sometimes = new Sometimes(system.sometimes);
    for (const name of Object.keys(system.sometimes ?? {})) coverage.expect('sometimes', name);
    for (const family of Object.keys(system.families ?? {})) this.#members.set(family, new Map());
    const memory = firstMemory(system, (create) => {
      return run.watched("'memory'", () => this.#withGlobals(create));
    });
    this.memory = earlier === undefined ? memory : withNewFields(earlier.memory, memory);
    if (this.memory instanceof Promise) coverage.note('unusedCode', "'memory'");
  }

  /** Sets the snapshot that the checks see of an actor or a member. */
  show(instance: Address, snapshot: AnyMachineSnapshot): void {
    const { system, coverage } = this.#run;
    this.#methods ??= watchedMethods(snapshot, vocabularyOf(system), coverage);
    const copy = new SnapshotCopy(snapshot, this.#methods, this.copies);
    const members = this.#members.get(actorOf(instance));
    if (members === undefined) this.#snapshots.set(instance, copy);
    else members.set(keyOf(instance), copy);
  }

  forgetMember(member: Address): void {
    this.#members.get(actorOf(member))?.delete(keyOf(member));
  }

  forgetMembers(family: string): void {
    this.#members.get(family)?.clear();
  }

  /** Returns the problem, or undefined if the check passes or the module has no such check. */
  problemOf(name: 'invariant' | 'eventually'): string | undefined {
    const { system, coverage } = this.#run;
    const check = system[name];
    if (check === undefined) return undefined;
    return runCheck(name, () => {
      try {
        const result = this.#call(name, check);
        if (name === 'eventually') return goalResult(name, result);
        if (Array.isArray(result)) coverage.note('arrayResult', name);
        return result;
      } catch (error) {
        return `${name} threw: ${this.#run.errorText(error)}`;
      }
    });
  }

  /** The conditions of `sometimes` that have been true. */
  get reached(): ReadonlySet<string> {
    return this.#sometimes.reached;
  }

  violate(name: 'invariant' | 'eventually', problem: string): void {
    this.#run.violate(name, problem, [...(this.#reads.get(name) ?? [])]);
  }

  updateSometimes(): void {
    this.#sometimes.update((name, condition) => {
      try {
        const result = this.#call(name, condition);
        if (result instanceof Promise) throw usage("it returned a promise; remove its 'async'");
        if (result === true) this.#run.coverage.note('sometimes', name);
        return result;
      } catch (error) {
        this.#run.violate('exception', `sometimes '${name}' threw: ${this.#run.errorText(error)}`);
        return false;
      }
    });
  }

  #shown(instance: Address): SnapshotCopy | undefined {
    const members = this.#members.get(actorOf(instance));
    return members === undefined ? this.#snapshots.get(instance) : members.get(keyOf(instance));
  }

  #call(name: string, check: SystemCheck): unknown {
    const actors: Record<string, AnyMachineSnapshot> = {};
    for (const [actor, copy] of this.#snapshots) actors[actor] = copy.get();
    const families = {};
    for (const [family, members] of this.#members) {
      // A large family is costly to copy, and the check may not read it.
      let copies: Map<string, AnyMachineSnapshot> | undefined;
      const get = () => (copies ??= new Map(Array.from(members, ([key, it]) => [key, it.get()])));
      Object.defineProperty(families, family, { get, enumerable: true });
    }
    const tools = {
      memory: this.memory,
      isDown: this.#isDown,
      families: this.#traced(name, families),
    };
    const result = this.#run.watched(`the check '${name}'`, () => {
      const call = () => this.#withGlobals(() => check(this.#traced(name, actors), tools));
      return withCheckedSnapshots((instance) => this.#shown(instance)?.get(), call);
    });
    // The run fails with its own message, so a rejection must not end the thread.
    if (result instanceof Promise) result.catch(() => {});
    if (isCode(result)) this.#run.coverage.note('unusedCode', `'${name}'`);
    return result;
  }

  /** While a story is recorded, this notes which fields the check reads. */
  #traced<T extends object>(check: string, fields: T): T {
    if (this.#run.sim.kernel.narrator?.blame === undefined) return fields;
    const reads = getOrAdd(this.#reads, check, () => new Set());
    const traced = {};
    for (const name of Object.keys(fields)) {
      const get = (): unknown => reads.add(name) && Reflect.get(fields, name);
      Object.defineProperty(traced, name, { get, enumerable: true });
    }
    return traced as T;
  }
}

/** The memory continues across a deploy, but the new checks and stubs may need further fields. */
function withNewFields(memory: unknown, initial: unknown): unknown {
  if (Object(memory) !== memory) return memory;
  for (const [field, value] of Object.entries(Object(initial))) {
    if (!(field in (memory as object))) Reflect.set(memory as object, field, value);
  }
  return memory;
}
