/**
 * Runs the members of a family whose keys hash to one partition. To the router, the log and the
 * supervisor, the partition is a single actor. It supervises its members itself.
 */

import { createMachine, initialTransition } from 'xstate';
import type { StepListener } from '../../../../actors/define-actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../../runtime/host/binding.js';
import type { Supervisor } from '../../../runtime/host/supervision.js';
import { ConclaveError, type ErrorCode, messageOf } from '../../../runtime/support/errors.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import type { SystemFamily } from '../define.js';
import type { Misfit } from '../deploys/migration.js';
import { incompatibleError, type LoadedState } from '../deploys/state-loader.js';
import { type DriverParts, driverBinding, MachineDriver } from '../driver.js';
import type {
  InstanceReport,
  MemberFilter,
  MemberQueries,
  MemberStatus,
  PartitionHost,
} from '../host.js';
import { CREATION, MachineInstance, type StepFailure } from '../instance.js';
import { KEY_LENGTH_MAX, memberAddress, memberOf } from '../messaging/addresses.js';
import { MEMBER_EXISTS } from '../messaging/creation.js';
import type { Delivery } from '../messaging/delivery.js';
import { DELAYED } from '../messaging/frames.js';
import type { Rejection } from '../messaging/messages.js';
import { withSender } from '../messaging/peers.js';
import { DELAY_MICROS_MAX } from '../stepping/stepper.js';
import { decodeRecord } from '../storage/records.js';
import { memberHeaderBytes } from '../storage/rows.js';
import { repairAdvice } from '../storage/stored-outcomes.js';
import { MemberOrder } from './member-order.js';
import { selectMembers } from './member-search.js';
import { MemberTimers } from './member-timers.js';
import { CONGESTION_POLL_MICROS, Pacer } from './pacing.js';
import { StateCounts } from './state-counts.js';
import type { StoredMembers } from './stored-members.js';

/** The default of `membersMax`. That many small members take about 1 GB. */
const MEMBERS_MAX = 250_000;
/** The log deletes only whole files, so small ones keep it close to the size of the live data. */
const SEGMENT_SIZES = { firstBytes: 256 * 1024, maxBytes: 8 * 1024 * 1024 };
/** The partition's timers in the actor loop: for all members, and for the next batch of starts. */
const MEMBER_TIMERS = 'members';
const START_TIMER = 'start';
/** The timer that ends a member's backoff. The names of a machine's timers contain `#`. */
const RESTART = 'restart';
/** The timer that removes a finished member. */
export const EXPIRY = 'expiry';

/** A member that is still `stored` may have failed before the partition's restart. */
const RETRIED_STAGES = ['failed', 'backoff', 'stored'];

const UNDECODED = { name: 'stored', state: undefined } as const;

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
  #loadMember!: StoredMembers['load'];
  readonly #members = new Map<Address, MachineInstance>();
  /** Undefined until the first list with a filter, so that other families do not pay for it. */
  #order: MemberOrder<MachineInstance> | undefined;
  readonly #counts = new StateCounts();
  readonly #timers = (this.host.memberTimers ??
    new MemberTimers()) as MemberTimers<MachineInstance>;
  /** A second index of the `EXPIRY` timers, which fire even while the backlog is full. */
  readonly #expiries = new MemberTimers<MachineInstance>();
  readonly #pacer = new Pacer(this);
  /** The members in the stage `stored`, in the order of their start. */
  readonly #stored = new Set<MachineInstance>();
  /** The lists and counts that wait for those members, because an overdue timer may finish one. */
  readonly #lists: (() => void)[] = [];
  /** Only a member that has thrown has one. */
  readonly #supervisors = new Map<MachineInstance, Supervisor>();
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

  start(records: Iterable<Uint8Array>): void {
    const { log, states, load } = this.#load(records);
    this.#loadMember = load;
    this.open(log);
    for (const [name, record] of log.records()) {
      const member = new MachineInstance(name, this, record);
      this.#members.set(name, member);
      this.#stored.add(member);
      const loaded = states.get(name);
      if (loaded === undefined) member.stop(UNDECODED);
      else this.#restore(member, loaded);
    }
    if (this.host.onDeployed) this.outbox.whenStored(this.host.onDeployed);
    this.host.open(this.#members.size, this, this.#members.keys());
    const [snapshot] = initialTransition(
      createMachine({ id: this.context.name, tags: FAMILY_TAG }),
    );
    // Observers draw the chart of the snapshot's machine.
    Object.assign(snapshot, { machine: this.spec.machine });
    this.onStep(undefined, { type: 'boot' }, snapshot, []);
    this.#startStoredSoon();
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
      const member = this.#members.get(name);
      if (member !== undefined && RETRIED_STAGES.includes(member.stage.name)) {
        this.#supervisors.delete(member);
        this.#start(member, { isRetry: true });
      }
      if (this.links === undefined) this.#report(name, answer);
      else this.links.held.whenIdle(name, () => this.#report(name, answer));
    });
  }

  list(answer: (members: readonly MemberStatus[]) => void, filter?: MemberFilter): void {
    this.#survey(() => selectMembers(this.#candidates(filter), filter), answer);
  }

  readCounts(answer: (counts: MemberCounts) => void): void {
    this.#survey(() => this.count(), answer);
  }

  count(): MemberCounts {
    return this.#counts.read(this.#members.size);
  }

  observe(member: MachineInstance, ...step: Parameters<StepListener>): void {
    this.#counts.update(member);
    this.host.observe?.(member.name, ...step);
    const micros = member.stage.stepper ? this.#microsToExpiry(member.finishedMs) : Infinity;
    if (micros < DELAY_MICROS_MAX && this.deadlineOf(member, EXPIRY) === undefined) {
      this.setTimer(member, EXPIRY, micros);
      if (this.links) this.#expiries.set(member, EXPIRY, this.deadlineOf(member, EXPIRY) as Micros);
    }
  }

  store({ name, record }: MachineInstance): void {
    this.log.set(name, record);
  }

  headerBytes({ name }: MachineInstance): number {
    return memberHeaderBytes(name);
  }

  setTimer(member: MachineInstance, name: string, micros: Micros): void {
    // At least 1 µs, so that a timer that resets itself cannot make a turn run forever.
    this.#timers.set(member, name, this.stepTime() + Math.max(1, micros));
  }

  cancelTimer(member: MachineInstance, name: string): void {
    this.#timers.cancel(member, name);
  }

  survives(member: MachineInstance, error: Error): boolean {
    return this.#backoffMs(member, error) !== undefined;
  }

  crashed(member: MachineInstance, stepFailure: StepFailure): void {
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

  protected deadlineOf(member: MachineInstance, timer: string): Micros | undefined {
    return this.#timers.deadlineOf(member, timer);
  }

  protected exists(member: Address): boolean {
    return this.#members.has(member);
  }

  protected deliver(delivery: Delivery): Rejection | undefined {
    if (delivery.kind === 'remove') {
      this.#remove(delivery.to);
      return undefined;
    }
    const existing = this.#current(delivery.to);
    const member = existing ?? this.#create(delivery);
    if (!(member instanceof MachineInstance)) return member;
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
    if (this.backpressure.holdsTimer(name, this.#timers.next() ?? 0)) {
      this.#endBackoffs();
      this.#pacer.run('timers', this.now, () => {
        const timer = this.#expiries.takeDue(this.now);
        if (timer !== undefined) this.#remove(timer.member.name);
        return timer !== undefined;
      });
      return;
    }
    this.#alarm = undefined;
    this.#timersUpTo = Math.min(this.now, this.backpressure.timersUpTo);
    this.#pacer.run('timers', this.now, () => {
      const upTo = Math.min(this.now, this.backpressure.timersUpTo);
      const timer = this.links?.isFull ? undefined : this.#timers.takeDue(upTo);
      if (timer !== undefined) this.#fire(timer.member, timer.name);
      return timer !== undefined;
    });
  }

  protected override drain(): boolean {
    if (this.#lists.length > 0) this.post('list', '', () => this.#answerLists());
    return super.drain();
  }

  protected override write(): void {
    const { timers } = this.ports;
    super.write();
    const next = this.#pacer.timeOf(this.#timers.next());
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

  /** Decodes a member whose record the start has only read. */
  #decode(member: MachineInstance): void {
    if (member.stage !== UNDECODED) return;
    this.#restore(member, this.#loadMember(member.name, member.record as Uint8Array));
  }

  #restore(member: MachineInstance, loaded: LoadedState | Misfit): void {
    if ('problem' in loaded) {
      member.stop({ name: 'incompatible', misfit: loaded });
      this.#stored.delete(member);
      return;
    }
    member.stop({ name: 'stored', state: loaded.state });
    this.#counts.update(member);
    if (loaded.record === undefined) return;
    member.record = loaded.record;
    this.outbox.holdBack();
    this.store(member);
  }

  #startStoredSoon(): void {
    this.#answerLists();
    if (this.#stored.size === 0 || this.host.isClosing()) return;
    this.post('start', '', () => {
      const members = this.#stored.values();
      this.#pacer.run('starts', this.now, () => {
        const { done, value } = members.next();
        if (!done) this.#start(value);
        return !done;
      });
      if (this.#pacer.isCongested) this.ports.timers.set(START_TIMER, CONGESTION_POLL_MICROS);
      else this.outbox.whenStored(() => this.#startStoredSoon());
    });
  }

  #answerLists(): void {
    if (this.#lists.length === 0 || (this.#stored.size > 0 && !this.host.isClosing())) return;
    for (const member of this.#stored) this.#decode(member);
    for (const answer of this.#lists.splice(0)) answer();
  }

  /** Reads all members once they have started, and answers once the result is on disk. */
  #survey<T>(read: () => T, answer: (result: T) => void): void {
    this.post('list', '', () => {
      this.#lists.push(() => {
        const result = read();
        this.outbox.whenStored(() => answer(result));
      });
      this.#answerLists();
    });
  }

  #candidates(filter: MemberFilter | undefined): Iterable<MachineInstance> {
    if (filter === undefined) return this.#members.values();
    this.#order ??= new MemberOrder(this.#members.values());
    return this.#order.after(filter.after);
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
  #current(name: Address): MachineInstance | undefined {
    const member = this.#members.get(name);
    if (member !== undefined) this.#catchUp(member);
    return member?.stage.name === 'stopped' ? undefined : member;
  }

  /** Starts the member and fires its overdue timers, ahead of the pacer's batches. */
  #catchUp(member: MachineInstance): void {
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

  #fire(member: MachineInstance, timer: string): void {
    if (timer === RESTART) this.#start(member);
    else if (timer === EXPIRY) this.#remove(member.name);
    else member.fireTimer(timer);
  }

  /** Infinity unless the member has finished, and will expire. */
  #microsToExpiry(finishedMs: number | undefined): Micros {
    const { expireAfterMs } = this.spec;
    if (finishedMs === undefined || expireAfterMs === undefined) return Infinity;
    // A clock that was set back must not make the wait longer than the option.
    return Math.ceil(1000 * (expireAfterMs - Math.max(0, this.host.unixMs() - finishedMs)));
  }

  /** Starts a member that is stored, or has crashed. */
  #start(member: MachineInstance, start = { isRetry: false }): void {
    this.#decode(member);
    const { record, stage } = member;
    if (stage.name === 'incompatible') return;
    const stored =
      stage.name === 'stored' ? stage.state : record && decodeRecord(record, this.spec.machine);
    // A start publishes the snapshot, so a reader would see an expired member once more.
    if (this.#microsToExpiry(stored?.finishedMs) <= 0) {
      this.#remove(member.name);
      return;
    }
    this.#stored.delete(member);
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

  #create(delivery: Delivery): MachineInstance | Rejection {
    const { to: name, event, mayCreate, input, caller, linkFlags } = delivery;
    const { membersMax = MEMBERS_MAX } = this.spec;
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
    if (!this.host.addMember(membersMax)) {
      const problem = `cannot create '${name}', because its family has ${membersMax} members`;
      return absent('LIMIT', `${problem}; remove finished members, or raise membersMax`);
    }
    const member = new MachineInstance(name, this);
    const cause = member.start(undefined, CREATION, input)?.error;
    if (cause === undefined) {
      this.#members.set(name, member);
      this.#order?.add(member);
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
    if (member === undefined) return;
    member.stop();
    this.#timers.cancel(member, RESTART);
    this.#timers.cancel(member, EXPIRY);
    this.#expiries.cancel(member, EXPIRY);
    this.#members.delete(name);
    this.#order?.delete(member);
    this.#counts.update(member);
    this.#stored.delete(member);
    this.#supervisors.delete(member);
    this.host.removeMember();
    if (this.spec.persist) {
      this.outbox.holdBack();
      this.log.set(name, undefined);
    }
    this.links?.onRemoval(name);
    this.outbox.whenStored(() => {
      // Until the removal is stored, a restart restores the member, and needs its deaths.
      this.fatalWork?.forgetAllOf(name);
      this.host.publish(name, undefined);
    });
  }

  #backoffMs(member: MachineInstance, error: Error): number | undefined {
    const supervisor = getOrAdd(this.#supervisors, member, () => this.host.newSupervisor());
    return supervisor.onDeath(this.host.monotonicMs(), error);
  }
}

/** The error with which calls to the member reject, if it takes no more steps. */
function errorOf({ name, stage }: MachineInstance): Error | undefined {
  if (stage.name === 'failed') return stage.error;
  if (stage.name !== 'incompatible') return undefined;
  return incompatibleError(`the member '${name}' does not fit the code`, stage.misfit);
}
