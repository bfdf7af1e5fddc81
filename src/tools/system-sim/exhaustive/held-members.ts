/**
 * The members of a family in a replay. The real partition runs them, but the path decides when each
 * timer fires, and when each stored member starts. On threads, both are independent too, because a
 * family has several partitions.
 */
import type { Address, Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { type DueTimer, MemberTimers } from '../../../services/system/families/member-timers.js';
import type { MemberQueries, PartitionHost } from '../../../services/system/host.js';
import type { SystemRun } from '../system-run.js';
import type { Sample } from './samples.js';

type Member = { readonly name: Address };

/** The next creation of a member. If `isAlone`, a crash keeps the member from its message. */
interface Creation {
  readonly sample?: Sample | undefined;
  readonly isAlone?: boolean;
}

/** The parts of the family's `HeldActor` that its members use. */
interface HeldFamily {
  readonly isReleased: boolean;
  set(name: string, micros: Micros, member: Address): void;
  cancel(name: string, member: Address): void;
  dueOf(name: string, member: Address): Micros | undefined;
  withSample<T>(sample: Sample | undefined, work: () => T): T;
}

/** This object also replaces the partition's timers, and passes each one to the `HeldFamily`. */
export class HeldMembers extends MemberTimers<Member> {
  /** The stored members that wait for their start, each with the time of the family's restart. */
  readonly stored = new Map<Address, Micros>();
  readonly #run: SystemRun;
  readonly #family: HeldFamily;
  readonly #instances = new Map<Address, Member>();
  /** The timers that have fired, and that the partition has yet to handle. */
  readonly #due: DueTimer<Member>[] = [];
  #creation: Creation = {};
  #queries: MemberQueries | undefined;
  /** Whether the partition is starting, and must leave its stored members to the path. */
  #holdsStarts = false;

  constructor(run: SystemRun, family: HeldFamily) {
    super();
    this.#run = run;
    this.#family = family;
  }

  /** Returns the host for a new incarnation of the family. */
  wrap(host: PartitionHost, random: Prng): PartitionHost {
    let isSkipped = false;
    this.#creation = {};
    this.#due.length = 0;
    this.stored.clear();
    this.#holdsStarts = !this.#family.isReleased;
    return {
      ...host,
      keepsMembersLoaded: true,
      memberTimers: this,
      // A partition that is closing starts a stored member only when it needs that member.
      isClosing: () => this.#holdsStarts,
      open: (count, queries, stored) => {
        this.#queries = queries;
        for (const it of this.#holdsStarts ? stored : []) this.stored.set(it, this.#run.sim.now);
        host.open(count, queries, stored);
      },
      run: (name, step, event) => {
        const { sample, isAlone = false } = this.#creation;
        isSkipped = isAlone && event !== undefined;
        if (isSkipped || !isAlone) this.#creation = {};
        if (isSkipped) return [undefined, []] as never;
        // In the search, each member counts its own ids.
        const work = () => host.run(name, () => this.#run.globalsOf(name, random)(step), event);
        return event === undefined ? this.#family.withSample(sample, work) : work();
      },
      observe: (...step) => (isSkipped ? undefined : host.observe?.(...step)),
    };
  }

  prepareCreation(creation: Creation): void {
    this.#creation = creation;
  }

  /** Call this when the partition has started. */
  onStarted(): void {
    this.#holdsStarts = false;
  }

  /** Returns false unless the member was waiting for its start. */
  start(member: Address): boolean {
    const isStored = this.stored.delete(member);
    if (isStored) this.#queries?.read(member, () => {});
    return isStored;
  }

  /** Call this before the partition gets the input of a timer. */
  onTimer(member: Address, name: string): void {
    this.#due.push({ member: this.#instances.get(member) as Member, name });
  }

  override set(member: Member, name: string, deadline: Micros): void {
    this.#instances.set(member.name, member);
    this.#family.set(name, deadline - this.#run.sim.now, member.name);
  }

  override cancel(member: Member, name: string): void {
    this.#family.cancel(name, member.name);
  }

  override deadlineOf(member: Member, name: string): Micros | undefined {
    return this.#family.dueOf(name, member.name);
  }

  override takeDue(): DueTimer<Member> | undefined {
    return this.#due.shift();
  }
}
