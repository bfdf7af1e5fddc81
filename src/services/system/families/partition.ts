/**
 * Runs the members of a family whose keys hash to one partition. To the router, the log and the
 * supervisor, the partition is a single actor. It supervises its members itself.
 *
 * A member is either loaded, or idle (`idle-members.ts`). `docs/inside/actors.md` explains why an
 * idle member loses no state and no timer.
 */

import { type AnyMachineSnapshot, createMachine, initialTransition } from 'xstate';
import type { StepListener } from '../../../../actors/define-actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import type { ActorBinding, PortContext } from '../../../runtime/host/binding.js';
import type { Supervisor } from '../../../runtime/host/supervision.js';
import { ConclaveError, type ErrorCode, messageOf } from '../../../runtime/support/errors.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import type { SystemFamily } from '../define.js';
import { incompatibleError } from '../deploys/state-loader.js';
import { type DriverParts, driverBinding, MachineDriver } from '../driver.js';
import { deleteHistory } from '../history/history-rows.js';
import type {
  InstanceReport,
  MemberFilter,
  MemberQueries,
  MemberStatus,
  PartitionHost,
  StoredTimes,
} from '../host.js';
import { CREATION, type MachineInstance, type StepFailure } from '../instance.js';
import { KEY_LENGTH_MAX, memberAddress, memberOf, ownerOf } from '../messaging/addresses.js';
import { MEMBER_EXISTS } from '../messaging/creation.js';
import type { Delivery } from '../messaging/delivery.js';
import { DELAYED } from '../messaging/frames.js';
import type { Rejection } from '../messaging/messages.js';
import { withSender } from '../messaging/peers.js';
import { DELAY_MICROS_MAX } from '../stepping/stepper.js';
import { type ActorState, decodeRecord } from '../storage/records.js';
import { memberHeaderBytes } from '../storage/rows.js';
import { repairAdvice } from '../storage/stored-outcomes.js';
import { Eviction, Member } from './eviction.js';
import { IdleMembers } from './idle-members.js';
import { MemberList } from './member-list.js';
import { MemberTimers } from './member-timers.js';
import { CONGESTION_POLL_MICROS, Pacer } from './pacing.js';
import { StateCounts } from './state-counts.js';
import type { StoredMembers } from './stored-members.js';
import { labelOf, wakeMsOf } from './summaries.js';

/** The defaults of `membersMax`. 250,000 small members take about 1 GB while they are loaded. */
const MEMBERS_MAX = { persistent: 10_000_000, volatile: 250_000 };
/** The log deletes only whole files, so small ones keep it close to the size of the live data. */
const SEGMENT_SIZES = { firstBytes: 256 * 1024, maxBytes: 8 * 1024 * 1024 };
/** The partition's timers in the actor loop: for all members, and for the next batch of starts. */
const MEMBER_TIMERS = 'members';
const START_TIMER = 'start';
/** The timer that ends a member's backoff. The names of a machine's timers contain `#`. */
const RESTART = 'restart';
/** The timer that removes a finished member. */
export const EXPIRY = 'expiry';

/** Takes the place of the next member to start, while that member must wait for heap space. */
const HEAP_FULL = Symbol('heap full');

/** A member that is still `stored` may have failed before the partition's restart. */
const RETRIED_STAGES = ['failed', 'backoff', 'stored'];

/** The actor loop sees a machine without states, which has this tag. */
export const FAMILY_TAG = 'conclave.family';

export function partitionBinding(
  spec: SystemFamily,
  hostOf: (context: PortContext) => PartitionHost,
  load: (records: Iterable<Uint8Array>) => StoredMembers,
): ActorBinding {
  const binding = driverBinding(spec, hostOf, (parts) => new Partition(parts, load));
  return { ...binding, segmentSizes: SEGMENT_SIZES };
}

class Partition extends MachineDriver<PartitionHost> implements MemberQueries {
  declare readonly spec: SystemFamily;
  readonly #load: (records: Iterable<Uint8Array>) => StoredMembers;
  #rows!: StoredMembers;
  /** The loaded members. The row of each persistent one has its `record` and its `summary`. */
  readonly #members = new Map<Address, Member>();
  #idle!: IdleMembers;
  #list!: MemberList;
  readonly #eviction = new Eviction({
    evict: (member) => this.#evict(member),
    evictsEarly: this.host.evictsEarly,
  });
  /** A member whose wake time is at most this Unix time restarts. Any other one only resumes. */
  #startMs = 0;
  /** See `Summary.birth`. It starts at the time, so that no stored member has the same. */
  #lastBirth = Math.floor(1000 * this.host.unixMs());
  readonly #counts = new StateCounts();
  readonly #timers = (this.host.memberTimers ?? new MemberTimers()) as MemberTimers<Member>;
  /** A second index of the `EXPIRY` timers, which fire even while the backlog is full. */
  readonly #expiries = new MemberTimers<Member>();
  readonly #pacer = new Pacer(this);
  /** The members that must restart, and then those of a conversion pass, until all are loaded. */
  #starts: Iterator<Address | typeof HEAP_FULL, void> | undefined;
  /** The lists and counts that wait for those members, because an overdue timer may finish one. */
  readonly #lists: (() => void)[] = [];
  /** Only a member that has thrown has one. */
  readonly #supervisors = new Map<Address, Supervisor>();
  /** The deadline for which `MEMBER_TIMERS` is set. */
  #alarm: Micros | undefined;
  /** Timers may fire up to this time. It stops advancing at `close`, and at a full backlog. */
  #timersUpTo: Micros = 0;
  #isCompactionPosted = false;

  constructor(
    parts: DriverParts<PartitionHost>,
    load: (records: Iterable<Uint8Array>) => StoredMembers,
  ) {
    super(parts);
    this.#load = load;
  }

  start(records: Iterable<Uint8Array>, now: Micros): void {
    const { host, spec } = this;
    this.now = now;
    this.#rows = this.#load(records);
    const { log, labels } = this.#rows;
    const family = ownerOf(this.context.name);
    this.open(log);
    this.#startMs = host.keepsMembersLoaded ? Infinity : host.unixMs();
    this.#idle = new IdleMembers({
      log,
      labels,
      startMs: this.#startMs,
      isLoaded: (name) => this.#members.has(name),
      isHeapFull: () => this.#heapError() !== undefined,
      unixMs: () => host.unixMs(),
      now: () => this.stepTime(),
    });
    const stored = spec.persist ? log : undefined;
    this.#list = new MemberList({ family, loaded: this.#members, log: stored });
    if (log.hasChanges) this.outbox.holdBack();
    if (host.onDeployed) this.outbox.whenStored(host.onDeployed);
    const restarting = () => log.keys('member', { upTo: this.#startMs });
    host.open(this.#idle.size, this, { [Symbol.iterator]: restarting });
    if (this.#idle.size > 0) this.#starts = this.#membersToStart(restarting());
    const [snapshot] = initialTransition(
      createMachine({ id: this.context.name, tags: FAMILY_TAG }),
    );
    // Observers draw the chart of the snapshot's machine.
    Object.assign(snapshot, { machine: this.spec.machine });
    this.onStep(undefined, { type: 'boot' }, snapshot, []);
    this.#startStoredSoon();
    this.write();
  }

  read(name: Address, answer: Parameters<MemberQueries['read']>[1]): void {
    this.post('read', '', () => {
      const member = this.#current(name);
      const { stage, record, snapshot } = member ?? {};
      if (stage?.name === 'backoff') return;
      const state = (member && errorOf(member)) ?? record ?? snapshot;
      this.outbox.whenStored(() => answer(state));
    });
  }

  inspect(name: Address, answer: (report: InstanceReport | undefined) => void): void {
    this.post('inspect', '', () => this.#report(name, answer));
  }

  retry(name: Address, answer: (report: InstanceReport | undefined) => void): void {
    this.post('retry', '', () => {
      const member = this.#find(name);
      if (member !== undefined && RETRIED_STAGES.includes(member.stage.name)) {
        this.#supervisors.delete(name);
        this.#start(member, { isRetry: true });
      }
      if (this.links === undefined) this.#report(name, answer);
      else this.links.held.whenIdle(name, () => this.#report(name, answer));
    });
  }

  list(answer: (members: readonly MemberStatus[]) => void, filter?: MemberFilter): void {
    this.#afterStarts(() => this.#select(this.#list.select(filter), answer));
  }

  readCounts(answer: (counts: MemberCounts) => void): void {
    this.#afterStarts(() => {
      const counts = this.count();
      this.outbox.whenStored(() => answer(counts));
    });
  }

  count(): MemberCounts {
    return this.#counts.read(this.#members.size + this.#idle.size, this.#idle.labels);
  }

  observe(member: Member, ...step: Parameters<StepListener>): void {
    this.#counts.update(member);
    this.host.observe?.(member.name, ...step);
    const micros = member.stage.stepper ? this.#microsToExpiry(member.finishedMs) : Infinity;
    this.#setExpiry(member, Math.max(1, micros));
  }

  updated(member: Member): void {
    member.updatedMs = this.turnUnixMs();
  }

  store(member: Member): void {
    const { name, record, birth, createdMs, updatedMs, finishedMs, stage } = member;
    assert(stage.stepper !== undefined && record !== undefined, 'only a step changes a record');
    const { state } = stage.stepper;
    state.finishedMs = finishedMs;
    const wakeMs = wakeMsOf(this.spec, state);
    const summary = { wakeMs, birth, createdMs, updatedMs, label: labelOf(state.snapshot) };
    member.summary = this.#rows.store(name, record, summary);
    this.#eviction.onWrite(member);
  }

  headerBytes({ name }: MachineInstance): number {
    return memberHeaderBytes(name);
  }

  setTimer(member: Member, name: string, micros: Micros): void {
    // At least 1 µs, so that a timer that resets itself cannot make a turn run forever.
    this.#timers.set(member, name, this.stepTime() + Math.max(1, micros));
  }

  cancelTimer(member: Member, name: string): void {
    this.#timers.cancel(member, name);
  }

  survives(member: MachineInstance, error: Error): boolean {
    return this.#backoffMs(member, error) !== undefined;
  }

  crashed(member: Member, stepFailure: StepFailure): void {
    const { name } = member;
    const { error, isFinal } = stepFailure;
    const backoffMs = isFinal ? undefined : this.#backoffMs(member, error);
    if (backoffMs !== undefined) {
      this.host.reportException(name, `the member crashed, and restarts in ${backoffMs} ms`, error);
      member.stop({ name: 'backoff', error });
      this.#counts.update(member);
      this.setTimer(member, RESTART, Math.round(backoffMs * 1000));
      return;
    }
    const problem = `the member '${name}' crashed, and will not restart: ${messageOf(error)}`;
    const advice = repairAdvice(member.record, stepFailure);
    const failure = new ConclaveError('ACTOR_FAILED', `${problem}. ${advice}`, { cause: error });
    member.stop({ name: 'failed', error: failure });
    this.#counts.update(member);
    this.outbox.whenStored(() => this.host.publishFailure(name, failure));
  }

  protected deadlineOf(member: Member, timer: string): Micros | undefined {
    return this.#timers.deadlineOf(member, timer);
  }

  protected timesOf(name: Address): StoredTimes | undefined {
    const member = this.#current(name);
    return member && { createdMs: member.createdMs, updatedMs: member.updatedMs };
  }

  protected exists(member: Address): boolean {
    return this.#members.has(member) || this.log.member(member) !== undefined;
  }

  protected override memoryError(receiver: Address): ConclaveError | undefined {
    const error = super.memoryError(receiver);
    return error ?? (this.#members.has(receiver) ? undefined : this.#heapError());
  }

  protected deliver(delivery: Delivery): Rejection | undefined {
    if (delivery.kind === 'remove') {
      this.#remove(delivery.to);
      return undefined;
    }
    const existing = this.#current(delivery.to);
    const member = existing ?? this.#create(delivery);
    if (!(member instanceof Member)) return member;
    if (delivery.kind === 'create') return existing && MEMBER_EXISTS;
    // A message ends a backoff early, so that the partition needs no mailbox for each member.
    if (member.stage.name === 'backoff') this.#start(member);
    const { snapshot } = member;
    const { linkFlags = DELAYED } = delivery;
    const mustWait = (linkFlags & DELAYED) === 0 && this.links?.held.has(member.name);
    if (snapshot === undefined || mustWait) {
      const message = `the member '${member.name}' crashed before it could take the event`;
      return { reason: 'down', error: errorOf(member) ?? new ConclaveError('TIMEOUT', message) };
    }
    if (snapshot.status === 'done') {
      this.observe(member, snapshot, withSender(delivery.event, delivery.from), snapshot, []);
    }
    return member.receive(delivery);
  }

  protected fireTimer(name: string): void {
    if (name === START_TIMER) {
      this.#startStoredSoon();
      return;
    }
    const idle = this.#idle;
    idle.sweep(this.now);
    const dueAt = Math.min(this.#timers.next() ?? Infinity, idle.nextWakeUp);
    if (this.backpressure.holdsTimer(name, dueAt === Infinity ? 0 : dueAt)) {
      this.#endBackoffs();
      this.#pacer.run('timers', this.now, () => {
        const expired = idle.takeExpired(this.now);
        if (expired !== undefined) this.#wake(expired);
        const timer = this.#expiries.takeDue(this.now);
        if (timer !== undefined) this.#remove(timer.member.name);
        return (timer ?? expired) !== undefined;
      });
      return;
    }
    this.#alarm = undefined;
    this.#timersUpTo = Math.min(this.now, this.backpressure.timersUpTo);
    this.#pacer.run('timers', this.now, () => {
      if (this.links?.isFull) return false;
      const upTo = Math.min(this.now, this.backpressure.timersUpTo);
      // An idle member joins the loaded ones just before its timer is the earliest.
      const woken = idle.takeDue(Math.min(upTo, (this.#timers.next() ?? Infinity) - 1));
      if (woken !== undefined) this.#wake(woken);
      const timer = this.#timers.takeDue(Math.min(upTo, idle.nextWakeUp));
      if (timer !== undefined) this.#fire(timer.member, timer.name);
      return (timer ?? woken) !== undefined;
    });
  }

  protected override drain(): boolean {
    if (this.#lists.length > 0) this.post('list', '', () => this.#answerLists());
    return super.drain();
  }

  protected override write(): void {
    const { timers } = this.ports;
    if (this.#starts === undefined && this.#rows.checkClock()) {
      this.outbox.holdBack();
      this.#starts = this.#membersToStart([]);
      this.#startStoredSoon();
    }
    super.write();
    this.#eviction.run();
    const dueAt = Math.min(this.#timers.next() ?? Infinity, this.#idle.nextAt);
    this.publishDueTime(dueAt);
    const next = this.#pacer.timeOf(dueAt === Infinity ? undefined : dueAt);
    if (next === this.#alarm) return;
    this.#alarm = next;
    if (next === undefined) timers.cancel(MEMBER_TIMERS);
    else timers.set(MEMBER_TIMERS, Math.max(0, next - this.now));
  }

  protected override synced(upTo: number): void {
    super.synced(upTo);
    if (!this.log.needsCompaction || this.#isCompactionPosted || this.host.isClosing()) return;
    this.#isCompactionPosted = true;
    this.post('compaction', '', () => {
      this.#isCompactionPosted = false;
      this.write();
      this.log.compact(this.ports.storage);
    });
  }

  /** Returns an error if members that cannot be evicted have nearly filled the heap. */
  #heapError(): ConclaveError | undefined {
    return this.#eviction.isCrowded ? this.host.memory?.heapError() : undefined;
  }

  /** Returns the member, and loads it if it is idle. A member that must restart is `stored`. */
  #find(name: Address): Member | undefined {
    const known = this.#members.get(name);
    const stored = known === undefined ? this.#idle.take(name) : undefined;
    if (stored === undefined) return known;
    const converted = this.#rows.convert(stored);
    const [, record, summary] = converted.row;
    const member = new Member(name, this, record);
    member.summary = summary;
    member.birth = summary?.birth ?? 0;
    member.createdMs = summary?.createdMs ?? 0;
    member.updatedMs = summary?.updatedMs ?? 0;
    if (this.log.hasChanges) this.outbox.holdBack();
    this.#add(member);
    if ('misfit' in converted) member.stop({ name: 'incompatible', misfit: converted.misfit });
    else if (summary && summary.wakeMs > this.#startMs) this.#resume(member, converted.state);
    else member.stop({ name: 'stored', state: converted.state });
    this.#counts.update(member);
    return member;
  }

  #add(member: Member): void {
    this.#members.set(member.name, member);
    if (this.spec.persist) this.#eviction.add(member);
  }

  /** Gives the timers their deadlines from before the eviction, even if those have passed. */
  #resume(member: Member, state: ActorState): void {
    const timers = member.resume(state);
    const now = this.stepTime();
    const nowMs = this.host.unixMs();
    for (const [name, { dueMs }] of timers) {
      this.#timers.set(member, name, now + Math.round(1000 * ((dueMs as number) - nowMs)));
    }
    this.#setExpiry(member, this.#microsToExpiry(member.finishedMs));
    this.links?.held.release(member.name);
  }

  /** Loads a member whose time has come. */
  #wake(name: Address): void {
    const member = this.#find(name);
    if (member?.stage.name === 'stored') this.#start(member);
  }

  /** Returns false if the member must stay loaded. All changes of this turn must be written. */
  #evict(member: Member): boolean {
    const { name, summary, birth, stage } = member;
    if (stage.name !== 'running' || summary === undefined) return false;
    if (summary.wakeMs <= Math.max(this.#startMs, this.host.unixMs())) return false;
    const load = (): Member | undefined => {
      return this.#birthOf(name) === birth ? this.#current(name) : undefined;
    };
    const snapshot = () => (this.#birthOf(name) === birth ? this.#snapshotOf(name) : undefined);
    member.stop({ name: 'evicted', last: stage.stepper, load, snapshot });
    this.#drop(member);
    this.#idle.add(name, summary);
    return true;
  }

  #birthOf(name: Address): number | undefined {
    return this.#members.get(name)?.birth ?? this.log.get(name)?.[2]?.birth;
  }

  /** The snapshot of a member that exists, and that has run since the partition's start. */
  #snapshotOf(name: Address): AnyMachineSnapshot | undefined {
    const member = this.#members.get(name);
    if (member !== undefined) return member.lastSnapshot;
    return decodeRecord(this.log.get(name)?.[1] as Uint8Array, this.spec.machine).snapshot;
  }

  /** Forgets a loaded member that has stopped. */
  #drop(member: Member): void {
    this.#timers.cancel(member, RESTART);
    this.#timers.cancel(member, EXPIRY);
    this.#expiries.cancel(member, EXPIRY);
    this.#members.delete(member.name);
    this.#eviction.onDrop(member);
    this.#counts.update(member);
  }

  *#membersToStart(restarting: Iterable<Address>): Generator<Address | typeof HEAP_FULL, void> {
    yield* [...(this.links?.held.members() ?? [])];
    for (const name of restarting) {
      if (this.#heapError() !== undefined) {
        yield* this.#startsOnFullHeap();
        break;
      }
      yield name;
    }
    if (this.#rows.pass === undefined) return;
    yield* this.log.keys('member');
    this.outbox.holdBack();
    this.#rows.endPass();
  }

  /**
   * The members that were loaded before the restart still start, because their invokes must end to
   * free the heap. A member that only has an overdue timer waits for that.
   */
  *#startsOnFullHeap(): Generator<Address | typeof HEAP_FULL, void> {
    yield* this.log.keys('member', { upTo: 0 });
    for (const name of this.log.keys('member', { above: 0, upTo: this.#startMs })) {
      while (this.#heapError() !== undefined) yield HEAP_FULL;
      yield name;
    }
  }

  #startStoredSoon(): void {
    this.#answerLists();
    if (this.#starts === undefined || this.host.isClosing()) return;
    this.post('start', '', () => {
      let isHeapFull = false;
      this.#pacer.run('starts', this.now, () => {
        const { value: name } = this.#starts?.next() ?? {};
        if (name === undefined) this.#starts = undefined;
        else if (name === HEAP_FULL) isHeapFull = true;
        else this.#wake(name);
        return this.#starts !== undefined && !isHeapFull;
      });
      const mustWait = isHeapFull || this.#pacer.isCongested;
      if (mustWait) this.ports.timers.set(START_TIMER, CONGESTION_POLL_MICROS);
      else this.outbox.whenStored(() => this.#startStoredSoon());
    });
  }

  #answerLists(): void {
    if (this.#lists.length === 0) return;
    if (this.#starts !== undefined) {
      // The next server finishes a conversion pass, and answers the lists.
      if (!this.host.isClosing() || this.#rows.pass !== undefined) return;
      // The members that have no label show their states once they are loaded.
      for (const name of this.log.keys('member', { upTo: 0 })) this.#find(name);
    }
    for (const answer of this.#lists.splice(0)) answer();
  }

  /** Calls `read` once the members that were due at the start have started. */
  #afterStarts(read: () => void): void {
    this.post('list', '', () => {
      this.#lists.push(read);
      this.#answerLists();
    });
  }

  /** Takes the steps of a list in as many turns as they need, and answers once all is on disk. */
  #select(steps: Iterator<void, MemberStatus[]>, answer: (members: MemberStatus[]) => void): void {
    const isTurnOver = this.turnLimit();
    let step = steps.next();
    while (!step.done && !isTurnOver()) step = steps.next();
    const { value: members } = step;
    if (members) this.outbox.whenStored(() => answer(members));
    else this.post('list', '', () => this.#select(steps, answer));
  }

  #report(name: Address, answer: (report: InstanceReport | undefined) => void): void {
    const member = this.#current(name);
    let report = member && this.reportOf(member);
    if (report && member?.stage.name === 'incompatible') {
      report = { ...report, state: errorOf(member) };
    }
    this.outbox.whenStored(() => answer(report));
  }

  /** Returns the member as it is after its overdue timers, which may remove it. */
  #current(name: Address): Member | undefined {
    const member = this.#find(name);
    if (member === undefined) return undefined;
    member.isUsed = true;
    this.#catchUp(member);
    return member.stage.name === 'stopped' ? undefined : member;
  }

  /** Starts the member and fires its overdue timers, ahead of the pacer's batches. */
  #catchUp(member: Member): void {
    if (member.stage.name === 'stored') this.#start(member);
    // On a thread, a timer can be late. The simulator tries both orders instead.
    if (this.host.now === undefined || (this.#timers.next() ?? Infinity) > this.now) return;
    const isExpired = (this.#expiries.deadlineOf(member, EXPIRY) ?? Infinity) <= this.now;
    if (isExpired && !this.host.isClosing()) this.#remove(member.name);
    while (member.stage.name === 'running') {
      if (!this.host.isClosing() && !this.links?.isFull) {
        this.#timersUpTo = Math.min(this.now, this.backpressure.timersUpTo);
      }
      const timer = this.#timers.takeDueOf(member, this.#timersUpTo);
      if (timer === undefined) break;
      this.#fire(member, timer.name);
    }
  }

  #fire(member: Member, timer: string): void {
    if (timer === RESTART) this.#start(member);
    else if (timer === EXPIRY) this.#remove(member.name);
    else member.fireTimer(timer);
  }

  #setExpiry(member: Member, micros: Micros): void {
    if (micros >= DELAY_MICROS_MAX || this.deadlineOf(member, EXPIRY) !== undefined) return;
    const deadline = this.stepTime() + micros;
    this.#timers.set(member, EXPIRY, deadline);
    if (this.links) this.#expiries.set(member, EXPIRY, deadline);
  }

  /** Infinity unless the member has finished, and will expire. */
  #microsToExpiry(finishedMs: number | undefined): Micros {
    const { expireAfterMs } = this.spec;
    if (finishedMs === undefined || expireAfterMs === undefined) return Infinity;
    // A clock that was set back must not make the wait longer than the option.
    return Math.ceil(1000 * (expireAfterMs - Math.max(0, this.host.unixMs() - finishedMs)));
  }

  /** Starts a member that is stored, or has crashed. */
  #start(member: Member, start = { isRetry: false }): void {
    const { record, stage } = member;
    const stored =
      stage.name === 'stored' ? stage.state : record && decodeRecord(record, this.spec.machine);
    // A start publishes the snapshot, so a reader would see an expired member once more.
    if (this.#microsToExpiry(stored?.finishedMs) <= 0) {
      this.#remove(member.name);
      return;
    }
    this.#timers.cancel(member, RESTART);
    const failure = member.start(stored);
    if (failure === undefined) member.recover(start);
    else this.crashed(member, failure);
    if (member.stage.name === 'running') this.links?.held.release(member.name);
  }

  /** A restart cannot wait for the backlog to shrink, if the member's messages are a part of it. */
  #endBackoffs(): void {
    for (const name of this.links?.held.members() ?? []) {
      const member = this.#members.get(name);
      const deadline = member && this.deadlineOf(member, RESTART);
      if (member && deadline !== undefined && deadline <= this.now) this.#start(member);
    }
  }

  #create(delivery: Delivery): Member | Rejection {
    const { to: name, event, mayCreate, caller, linkFlags } = delivery;
    const { membersMax = MEMBERS_MAX[this.spec.persist ? 'persistent' : 'volatile'] } = this.spec;
    const absent = (code: ErrorCode, problem: string): Rejection => {
      return { reason: 'absent', error: new ConclaveError(code, problem) };
    };
    if (!this.#owns(name)) {
      return absent('USAGE', `'${name}' is not the address of a member of '${this.context.name}'`);
    }
    if (!mayCreate) {
      const rule = ', and only a call or a message to member(family, key) creates a member';
      return absent('NOT_FOUND', `'${name}' does not exist${caller === undefined ? rule : ''}`);
    }
    // A call was refused earlier, with the reason `full`.
    const full = caller === undefined ? this.memoryError(name) : undefined;
    if (full !== undefined) return { reason: 'absent', error: full };
    if (!this.host.addMember(membersMax)) {
      const problem = `cannot create '${name}', because its family has ${membersMax} members`;
      return absent('LIMIT', `${problem}; remove finished members, or raise membersMax`);
    }
    const member = new Member(name, this);
    member.birth = ++this.#lastBirth;
    member.createdMs = member.updatedMs = this.turnUnixMs();
    const cause = member.start(undefined, CREATION, delivery)?.error;
    if (cause === undefined) {
      this.#add(member);
      this.#list.onCreation(name);
      return member;
    }
    this.host.removeMember();
    const fate = { isDeadLetter: linkFlags !== undefined };
    this.host.reportException(
      name,
      'the first step threw, so the member does not exist',
      cause,
      fate,
    );
    const problem = `the event '${event.type}' threw while it created '${name}'`;
    const error = new ConclaveError('STEP_FAILED', `${problem}: ${cause.message}`, { cause });
    return { reason: 'absent', error, isReported: true };
  }

  /** Another server chooses the partition, and may run other code. */
  #owns(name: Address): boolean {
    const { family, key } = memberOf(name) ?? {};
    if (family === undefined || key === undefined || key.length > KEY_LENGTH_MAX) return false;
    const isHere = this.host.names.partitionOf(family, key) === this.context.name;
    return isHere && memberAddress(family, key) === name;
  }

  #remove(name: Address): void {
    const member = this.#members.get(name);
    if (member !== undefined) {
      member.stop();
      this.#drop(member);
    } else if (this.#idle.take(name) === undefined) return;
    this.#list.onRemoval(name);
    this.#supervisors.delete(name);
    this.host.removeMember();
    if (this.spec.persist) {
      this.outbox.holdBack();
      this.log.set(name, undefined);
      // An earlier version of the module may have had the option `history`.
      deleteHistory(this.historyRows, name);
    }
    this.links?.onRemoval(name);
    this.outbox.whenStored(() => {
      // Until the removal is stored, a restart restores the member, and needs its deaths.
      this.fatalWork?.forgetAllOf(name);
      this.host.publish(name, undefined);
    });
  }

  #backoffMs({ name }: MachineInstance, error: Error): number | undefined {
    const supervisor = getOrAdd(this.#supervisors, name, () => this.host.newSupervisor());
    return supervisor.onDeath(this.host.monotonicMs(), error);
  }
}

/** The error with which calls to the member reject, if it takes no more steps. */
function errorOf({ name, stage }: MachineInstance): Error | undefined {
  if (stage.name === 'failed') return stage.error;
  if (stage.name !== 'incompatible') return undefined;
  return incompatibleError(`the member '${name}' does not fit the code`, stage.misfit);
}
