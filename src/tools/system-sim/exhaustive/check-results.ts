/**
 * Runs the user's checks and stubs, which share the `memory`. Each distinct memory has a number,
 * and a check runs only once for each combination of the things that it can see.
 */

import type { AnyActorLogic } from 'xstate';
import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { isChildRef, withCheckedSnapshots } from '../../../services/system/child-table.js';
import type { SystemActor, SystemCheck } from '../../../services/system/define.js';
import { logicOf } from '../../../services/system/logics.js';
import type { Invoke } from '../../../services/system/storage/records.js';
import { isPromise } from '../../../services/system/supported.js';
import { goalResult, runCheck } from '../../sim/run-check.js';
import { actorOf } from '../families.js';
import { firstMemory } from '../memory.js';
import { ID_OWNERS } from '../random-ids.js';
import { hasStub, missingStub, outcomeOf, StubCall } from '../stub-call.js';
import type { Attempt, Sampled } from './attempt.js';
import { MEMBER_ORDERS } from './budget.js';
import { CheckMemo, type Seen } from './check-memo.js';
import { Interned, UnsupportedModule } from './fingerprint.js';
import type { Local, StubResult } from './local-steps.js';
import { MemberOrder, watchedIterators } from './member-order.js';

/** The result of a check that has failed. Any other result is the number of a memory. */
export const FAILED = -1;

/** `upkeep` is the invariant in a calm run, where it only keeps the memory up to date. */
type Purpose = 'invariant' | 'upkeep' | 'eventually';

/** The request of an invoke. Its stub may run even after the machine has abandoned it. */
export interface Job {
  readonly kind: 'job';
  readonly id: number;
  readonly actor: number;
  readonly stub: StubCall;
  /** Whether its stub has read the memory. Otherwise, a run without a result has no effect. */
  usesMemory: boolean;
  readonly runs: Map<string, readonly Sampled<StubRun>[]>;
}

/** Stands for an invoke that waits for its next attempt. */
const BACKOFF = { kind: 'backoff', id: 0 } as const;
export type Backoff = typeof BACKOFF;

export interface StubRun {
  readonly key: string;
  readonly result: StubResult;
  readonly memory: number;
}

/** The actors that a check looks at, and the memo that notes what it reads. */
interface Subject {
  readonly memo: CheckMemo;
  readonly actors: readonly Seen[];
}

interface Memory {
  readonly id: number;
  readonly data: unknown;
  /** The number of the stubs' calls of `crypto` so far, from which their next id follows. */
  readonly idCount: number;
}

/** The search models only promises. `name` is that of the actor, the family or the member. */
export function assertPromise(name: string, logic: AnyActorLogic, hasOnSnapshot: boolean): void {
  if (isPromise(logic) && !hasOnSnapshot) return;
  const what = hasOnSnapshot ? 'uses onSnapshot' : 'invokes a callback or an observable';
  throw new UnsupportedModule(`'${name}' ${what}`);
}

export class CheckResults {
  readonly memories = new Interned<Memory>();
  /** The conditions of `sometimes` that the search still looks for. */
  readonly wanted: Map<string, SystemCheck>;
  /** The conditions that were true, or have thrown, since the caller last emptied this list. */
  readonly hits: string[] = [];
  /** Whether `eventually` or a stub has read the memory. */
  recoveryUsesMemory = false;
  /** A check that has passed in one order of the members, and failed in another. */
  orderDependent: string | undefined;
  readonly #attempt: Attempt;
  readonly #jobs = new Interned<Job>();
  readonly #results = new Interned<StubResult>();
  readonly #memos: Record<Purpose | 'within', CheckMemo>;
  /** The memory of the current call, and the copy of it that the call has read. */
  #memory: Memory | undefined;
  #copy: unknown;
  /** Replaces the methods of a map or a set that reveal its order. */
  readonly #iterators: PropertyDescriptorMap;
  /** The share of the budget that the further orders of members have used. */
  #ordersShare = 0;

  constructor(attempt: Attempt, wanted: readonly string[]) {
    this.#attempt = attempt;
    const { system } = attempt;
    this.wanted = new Map(
      Object.entries(system.sometimes ?? {}).filter(([it]) => wanted.includes(it)),
    );
    const memo = (): CheckMemo => new CheckMemo(attempt);
    this.#memos = { invariant: memo(), upkeep: memo(), eventually: memo(), within: memo() };
    this.#iterators = watchedIterators(({ size }) => {
      if (size > 1 && this.#memory !== undefined) attempt.need({ readsOrder: true });
    });
    this.#idOf(copyData(firstMemory(system, (create) => attempt.check("'memory'", create))), 0);
  }

  get bytes(): number {
    return Object.values(this.#memos).reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns the memory after the check, or `FAILED`. It runs at the time `attempt.now`. */
  run(purpose: Purpose, actors: readonly Seen[], memory: number): number {
    const memo = this.#memos[purpose];
    const known = memo.get(actors, memory);
    if (known !== undefined) return known;
    const name = purpose === 'upkeep' ? 'invariant' : purpose;
    const result = this.#evaluate(name, { memo, actors }, memory);
    if (purpose === 'invariant' && result !== FAILED)
      this.#lookForConditions({ memo, actors }, result);
    memo.set(actors, memory, result);
    return result;
  }

  /** Runs `within` at the time `attempt.now`, and discards its changes of the memory. */
  isWithin(actors: readonly Seen[], memory: number): boolean {
    const { within } = this.#attempt.system;
    if (within === undefined) return true;
    const memo = this.#memos.within;
    const known = memo.get(actors, memory);
    if (known !== undefined) return known !== FAILED;
    const outcome = outcomeOf(() => this.#call('within', within, { memo, actors }, memory));
    this.#memory = undefined;
    // A mistake in the check must not pass for a limit, which would end the search at once.
    if ('error' in outcome)
      throw new UnsupportedModule(`'within' threw: ${messageOf(outcome.error)}`);
    if (outcome.output instanceof Promise) {
      throw new UnsupportedModule("'within' returned a promise; remove its 'async'");
    }
    const isWithin = runCheck('within', () => outcome.output) === undefined;
    memo.set(actors, memory, isWithin ? memory : FAILED);
    return isWithin;
  }

  /** Call this with the state right after the step that starts the invoke, or its backoff. */
  jobOf(local: Local, at: number): Job | Backoff {
    const { system, names, specs } = this.#attempt;
    const { actor } = local;
    const name = names[actor] as string;
    const invoke = [...local.state.invokes.keys()][at] as Invoke;
    const timers = [...local.state.timers.values()].filter(({ child }) => child === invoke.child);
    if (timers.some((it) => it.attempt === 'next' && it.invoke === invoke.id)) return BACKOFF;
    if (invoke.child !== undefined && !invoke.isStub) {
      const logic = logicOf((specs[actor] as SystemActor).machine, invoke) as AnyActorLogic;
      assertPromise(name, logic, invoke.isSynced === true);
      if (!hasStub(system, invoke)) throw new UnsupportedModule(missingStub(invoke, logic));
    }
    // A stub cannot tell the attempts apart.
    const { attempt: _, ...request } = invoke;
    return this.#jobs.of(`${actor}${this.#attempt.keyOf(request, '')}`, (id) => {
      visitObjects(invoke.input, (object) => {
        if (!('getSnapshot' in object)) return;
        const held = isChildRef(object) ? 'a reference to a child' : 'self';
        throw new UnsupportedModule(`the input of the invoke '${invoke.id}' holds ${held}`);
      });
      const stub = new StubCall(system, name, invoke);
      const job: Job = { kind: 'job', id, actor, stub, usesMemory: false, runs: new Map() };
      this.runStub(job, 0);
      return job;
    });
  }

  runStub(job: Job, memory: number): readonly Sampled<StubRun>[] {
    const attempt = this.#attempt;
    const { stub } = job;
    return getOrAdd(job.runs, `${memory} ${attempt.now}`, () => {
      const subject = `the stub '${stub.name}'`;
      const ids = { owner: ID_OWNERS.stubs, count: (this.memories.all[memory] as Memory).idCount };
      const { clockReads } = attempt;
      const pick = (count: number): number => attempt.pick(count);
      const onKeyRead = (): void => attempt.need({ readsKeys: true });
      attempt.hold();
      return attempt.fork({ kind: 'stub', subject, salt: this.#saltOf(job), ids }, () => {
        const world = this.#toolsWith(memory, { random: attempt, pick, onKeyRead });
        const outcome = outcomeOf(() => attempt.call(subject, () => stub.runPromise(world)));
        if (stub.misuse !== undefined) throw new UnsupportedModule(stub.misuse);
        // At another time, the stub may decide to read the memory.
        job.usesMemory ||= this.#copy !== undefined || attempt.clockReads > clockReads;
        this.recoveryUsesMemory ||= job.usesMemory;
        const key = attempt.keyOf(outcome, `the result of ${subject}`);
        const result = this.#results.of(key, (id) => ({ kind: 'result', id, outcome }));
        const after = this.#memoryAfterCall(attempt.idCount);
        return { key: `${result.id} ${after}`, result, memory: after };
      });
    });
  }

  #saltOf({ id, actor }: Job): number {
    const { model, actorsMax } = this.#attempt;
    return model.saltsRandom ? actorsMax + id : actor;
  }

  #evaluate(name: 'invariant' | 'eventually', subject: Subject, memory: number): number {
    const check = this.#attempt.system[name];
    if (check === undefined) return memory;
    const once = (before: number, order?: MemberOrder): number => {
      const problem = runCheck(name, () => {
        const result = this.#call(name, check, subject, before, order);
        return name === 'eventually' ? goalResult(name, result) : result;
      });
      if (name === 'eventually') this.recoveryUsesMemory ||= this.#copy !== undefined;
      return problem === undefined ? this.#memoryAfterCall() : FAILED;
    };
    const after = this.#inEachOrder(name, (order) => once(memory, order));
    // The simulator also runs the invariant after the steps that change nothing.
    const isRepeatable = name !== 'invariant' || after === memory || after === FAILED;
    if (isRepeatable || once(after) === after) return after;
    throw new UnsupportedModule('the invariant changes its memory even if no actor has changed');
  }

  /** Returns `FAILED` if the check fails in any order. The replay then has the real order. */
  #inEachOrder(name: string, run: (order: MemberOrder) => number): number {
    const { budget, sampled } = this.#attempt;
    const first = new MemberOrder(0);
    const result = run(first);
    for (let number = 1, { count } = first; number < count; number++) {
      if (count > MEMBER_ORDERS.countMax || this.#ordersShare > MEMBER_ORDERS.shareMax) {
        sampled.add('order');
        break;
      }
      const { share } = budget;
      const order = new MemberOrder(number);
      const other = run(order);
      this.#ordersShare += budget.share - share;
      count = Math.max(count, order.count);
      if (other === result) continue;
      if (other === FAILED || result === FAILED) {
        this.orderDependent = name;
        return FAILED;
      }
      // The orders leave different memories, and the search continues with only one of them.
      sampled.add('order');
    }
    return result;
  }

  #lookForConditions(subject: Subject, memory: number): void {
    for (const [name, condition] of this.wanted) {
      try {
        if (this.#call(name, condition, subject, memory) === true) this.hits.push(name);
      } catch {
        // The replay reports the exception.
        this.hits.push(name);
      }
      this.#memoryAfterCall();
    }
  }

  #call(
    name: string,
    check: SystemCheck,
    subject: Subject,
    memory: number,
    order = new MemberOrder(0),
  ): unknown {
    const attempt = this.#attempt;
    const { memo, actors } = subject;
    const snapshots = memo.snapshotsOf(actors);
    const isDown = (address: string): boolean => {
      attempt.need({ readsDown: true });
      const { names } = attempt;
      if ((actors[names.indexOf(actorOf(address))] as Seen).isDown) return true;
      // A family is down while any of its members is.
      return actors.some((it, at) => {
        return it.isDown && (names[at] === address || actorOf(names[at] as string) === address);
      });
    };
    const tools = this.#toolsWith(memory, { isDown, families: memo.familiesOf(actors, order) });
    const result = withCheckedSnapshots(
      (address) => memo.snapshotAt(actors, address),
      () => attempt.check(`the check '${name}'`, () => check(snapshots, tools)),
    );
    if (result instanceof Promise) result.catch(() => {});
    return result;
  }

  /** Adds a `memory` that is copied only if the user's code reads it. */
  #toolsWith<T extends object>(id: number, tools: T): T & { readonly memory: unknown } {
    const memory = this.memories.all[id] as Memory;
    this.#memory = memory;
    this.#copy = undefined;
    const get = (): unknown => {
      this.#copy ??= this.#watchedCopyOf(memory.data);
      return this.#copy;
    };
    return Object.defineProperty(tools, 'memory', { get, enumerable: true }) as never;
  }

  /** Memories that differ only in the order of a map or a set are one, until the code iterates. */
  #watchedCopyOf(data: unknown): unknown {
    const copies = new Map<object, object>();
    const copy = copyData(data, copies);
    for (const part of this.#attempt.model.readsOrder ? [] : copies.values()) {
      if (part instanceof Map || part instanceof Set)
        Object.defineProperties(part, this.#iterators);
    }
    return copy;
  }

  #memoryAfterCall(idCount = (this.#memory as Memory).idCount): number {
    const before = this.#memory as Memory;
    this.#memory = undefined;
    const isSame = this.#copy === undefined && idCount === before.idCount;
    return isSame ? before.id : this.#idOf(this.#copy ?? before.data, idCount);
  }

  #idOf(data: unknown, idCount: number): number {
    const order = this.#attempt.model.readsOrder ? 'kept' : 'ignored';
    const key = this.#attempt.keyOf(data, 'the memory', order);
    return this.memories.of(`${idCount} ${key}`, (id) => {
      this.#attempt.hold(key + key);
      // A later child may take the number of this child, and the key could not tell them apart.
      visitObjects(data, (object) => {
        if (!isChildRef(object)) return;
        throw new UnsupportedModule("the memory holds a reference to a child; keep the child's id");
      });
      // The data may share parts with the copies of the snapshots, which later calls can change.
      return { id, data: copyData(data), idCount };
    }).id;
  }
}
