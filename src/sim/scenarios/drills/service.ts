/** A replica's service, with the drill as its Raft node: it admits, refuses and commits. */
import type { Input } from '../../../../actors/ports.js';
import type { Caller } from '../../../../actors/raft/clients.js';
import { packCommands } from '../../../../actors/raft/entries.js';
import { PACKED_HEAD_BYTES, proposeEvents } from '../../../../actors/rsm/proposals.js';
import { Rsm } from '../../../../actors/rsm/rsm.js';
import * as wire from '../../../../actors/rsm/wire.js';
import type { RaftEvent } from '../../../../machines/raft/messages.js';
import { type Drill, type Ground, type Move, SECOND, sumOf } from './drill.js';
import { AWAY_MAX, EPOCH } from './log-time.js';
import { joined, messageOf, probed, probeOf, TIMED } from './probe.js';
import { briefly, ServiceHost } from './service-host.js';
import { LARGE_RESULT_BYTES, MIB, ServiceRules } from './service-rules.js';

/** An entry that the service must propose, and whose it is: a call's, by its correlation. */
type Owed = readonly [whose: number | 'time' | 'work', entry: Uint8Array];

const FOREIGN: readonly Input[] = [
  { type: 'timer', timer: 'election' },
  { type: 'persisted', upTo: 1 },
  { type: 'completed', port: 'service', event: undefined },
  messageOf('peer', 'custom', 0, new Uint8Array()),
];

export class ServiceDrill implements Drill {
  readonly #ground: Ground;
  readonly #state = probed();
  readonly #host: ServiceHost;
  readonly #rules: ServiceRules;
  readonly #service: Rsm;
  /** Entries that are not committed, and reads that are not confirmed. */
  #log: (readonly [term: number, entry: Uint8Array | null])[] = [];
  readonly #reads: (readonly Caller[])[] = [];
  #term = 1;
  /** The first call has the number that the service gives to its own entries. */
  #count = -1;
  #isCurrent = true;

  readonly moves: readonly Move[] = [
    [40, () => this.#turn()],
    [25, () => this.#commit()],
    [15, () => this.#confirm()],
    [10, () => this.#vary()],
    [8, () => this.#changeOffice()],
    [2, () => this.#restore()],
    [2, () => this.#snapshot()],
    [1, () => this.#overwrite()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#host = new ServiceHost(ground);
    this.#rules = new ServiceRules(ground, this.#state, this.#host);
    const times = { sessionTtlMicros: SECOND, epochMicros: EPOCH, awayMicrosMax: AWAY_MAX };
    const options = { ...times, maxRaftState: this.#rules.logBytesMax };
    this.#service = new Rsm(this.#state, options, this.#host);
    Object.defineProperty(this.#service, 'isCurrent', { get: () => this.#isCurrent });
    this.#service.begin(1, this.#host.router);
    this.#turn();
  }

  check(): void {
    this.#ground.same(this.#service.waiterCount, this.#rules.calls.size, 'the count of waiters');
  }

  finish(): void {
    this.#service.shutDown();
    for (const id of this.#rules.calls.keys()) this.#rules.tell(id, 'shutDown');
    this.check();
    if (this.#ground.oneIn(10)) this.#proposeMuch();
  }

  /** A record has as many batches as fit into 4 MiB, and one at least. */
  #proposeMuch(): void {
    const sizes = this.#ground.some(5, () => this.#ground.oneOf(9, 2 * MIB, 2 * MIB, 4 * MIB + 1));
    const all = sizes.map((it) => ({ client: 'c', correlation: 0, entry: new Uint8Array(it) }));
    for (const event of proposeEvents(all, 1, 1)) {
      const taken = sizes.splice(0, event.type === 'propose' ? event.count : 0);
      const fits = taken.length === 1 || (taken.length > 1 && sumOf(taken) <= 4 * MIB);
      const isFull = sumOf(taken) + (sizes[0] ?? Number.POSITIVE_INFINITY) > 4 * MIB;
      this.#ground.expect(fits && isFull, 'a record has what fits into it');
    }
    this.#ground.same(sizes, [], 'what is not proposed');
  }

  #vary(): void {
    const [ground, probe] = [this.#ground, probeOf(this.#state)];
    probe.due = ground.oneIn(4) ? 0 : this.#rules.time.now + ground.oneOf(0, 0, 1, 2, 200) * SECOND;
    probe.isShrunk = ground.oneIn(8);
    this.#host.isWriting = ground.oneIn(4);
    this.#host.isPressing = ground.oneIn(3);
    this.#isCurrent = !ground.oneIn(5);
    if (!ground.oneIn(3)) return;
    this.#host.wake();
    this.#rules.wakeWork();
  }

  #turn(): void {
    const [ground, host, { time }] = [this.#ground, this.#host, this.#rules];
    time.turn += ground.oneOf(0, 0, 0, 1, 1, 30, 60) * SECOND;
    const owed: Owed[] = [];
    const counted = this.#count;
    const inputs = ground.some(3, () => this.#input(owed));
    host.entries = ground.oneIn(6) ? [wire.encodeCommand([Uint8Array.of(7)])] : [];
    if (this.#decides && host.work) {
      this.#rules.tellWork('driven', time.turn);
      owed.push(...host.entries.map((it): Owed => ['work', it]));
    }
    const clock = (owed.length > 0 || (this.#decides && time.wasSet)) && time.tellClock();
    if (clock) owed.unshift(['time', wire.encodeClock(...clock)]);
    const events: RaftEvent[] = [];
    const turn = { now: time.turn, draw: () => 0 };
    const rest = this.#service.receive(inputs, turn, host.ports, events);
    const foreign = inputs.filter((it) => FOREIGN.includes(it));
    ground.same(rest, foreign, 'what it leaves to Raft');
    const reads = [...this.#rules.calls].filter(([id, it]) => id > counted && it.isRead);
    if (owed.length > 0) ground.owes('propose', time.turn, owed.length);
    if (reads.length > 0) ground.owes('readsRequested', time.turn, reads.length);
    for (const event of events) {
      if (event.type !== 'propose' && event.type !== 'readsRequested') continue;
      ground.did(event.type, event.now, event.waiters.length);
      if (event.type === 'propose') this.#propose(event, owed);
      else this.#reads.push(event.waiters as readonly Caller[]);
    }
  }

  get #decides(): boolean {
    return this.#rules.time.leads && this.#isCurrent;
  }

  #input(owed: Owed[]): Input {
    const [ground, rules] = [this.#ground, this.#rules];
    const tellTime = (): void => {
      rules.time.tellTime();
      owed.push(['time', wire.encodeTime()]);
    };
    const port = ground.oneIn(2) ? this.#host.completed.shift() : undefined;
    if (port === 'work') rules.isWorkWoken = false;
    if (port === 'rsm' && rules.time.leads) tellTime();
    if (port !== undefined) return { type: 'completed', port, event: undefined };
    if (ground.oneIn(2)) return this.#call(owed);
    if (ground.oneIn(2)) {
      if (this.#decides && rules.isTimeWanted) tellTime();
      if (this.#decides) rules.watchDue();
      return { type: 'timer', timer: 'due' };
    }
    if (ground.oneIn(5)) {
      const event = rules.time.setClock(ground.oneOf(-500, 500) * SECOND, 0);
      return { type: 'completed', port: 'clock', event };
    }
    if (!this.#host.work || !ground.oneIn(4)) return ground.oneOf(...FOREIGN);
    return { type: 'noReply', to: 'peer', kind: 'rsmRead', correlation: 1 };
  }

  #call(owed: Owed[]): Input {
    const ground = this.#ground;
    const [id, isRead] = [++this.#count, ground.oneIn(2)];
    const query = () => {
      const size = ground.oneIn(10) ? ground.near(LARGE_RESULT_BYTES) : 1;
      return new Uint8Array(size).fill(ground.oneOf(id % 100, TIMED));
    };
    const parts = isRead ? ground.some(2, query) : [Uint8Array.of(id % 100)];
    const payload = isRead ? wire.encodeQueries(parts) : wire.encodeCommand(parts);
    const kind = isRead ? 'rsmRead' : 'rsmSubmit';
    if (ground.oneIn(20)) {
      ground.owes('warn');
      if (ground.oneIn(2)) return messageOf('c', kind, id, Uint8Array.of(0));
      return messageOf('c', ground.oneOf('raftRead', 'raftPropose'), id, payload);
    }
    this.#rules.calls.set(id, { isRead, parts });
    if (!isRead) owed.push([id, payload.slice()]);
    return messageOf('c', kind, id, payload);
  }

  #propose(event: Extract<RaftEvent, { type: 'propose' }>, owed: readonly Owed[]): void {
    const { time, calls } = this.#rules;
    const [term, { waiters }] = [this.#term, event];
    for (const [, entry] of owed) wire.stamp(entry, 0, time.stamp);
    const wanted = packCommands(owed.map(([, entry]) => entry));
    this.#ground.same(event.entries, wanted, 'what it proposes');
    if (!time.leads || this.#ground.oneIn(6)) {
      const ids = owed.flatMap(([whose]) => (typeof whose === 'number' ? [whose] : []));
      const hasTime = owed.some(([whose]) => whose === 'time');
      if (hasTime) time.told = undefined;
      this.#refuse('propose', waiters, hasTime ? [...ids, ...this.#rules.overdue] : ids);
      return;
    }
    const first = this.#state.lastApplied + this.#log.length + 1;
    this.#service.admitted({ type: 'admit', first, term, waiters });
    for (const [whose, entry] of owed) {
      const index = this.#state.lastApplied + this.#log.push([term, entry]);
      if (whose === 'time') time.told = { ...time.told, index };
      const call = typeof whose === 'number' ? calls.get(whose) : undefined;
      if (call === undefined) continue;
      for (const [id, { at }] of calls) if (at?.index === index) this.#rules.tell(id, 'lost');
      call.at = { index, term };
    }
  }

  #refuse(request: 'propose' | 'read', waiters: readonly unknown[], ids: readonly number[]): void {
    const error = this.#rules.time.leads ? 'busy' : 'notLeader';
    const leader = this.#ground.oneOf(null, 'other');
    this.#service.refused({ type: 'refuse', request, waiters, error, term: this.#term, leader });
    for (const id of ids) this.#rules.tell(id, error, leader);
  }

  #confirm(): void {
    const waiters = this.#reads.shift();
    if (waiters === undefined) return;
    const ids = waiters.map(({ correlation }) => correlation);
    if (this.#rules.time.leads && !this.#ground.oneIn(8)) {
      this.#service.readsConfirmed(waiters);
      this.#rules.read(ids);
    } else this.#refuse('read', waiters, ids);
  }

  #commit(): void {
    const [ground, rules] = [this.#ground, this.#rules];
    if (!rules.time.leads) this.#log.push([this.#term, this.#foreign()]);
    for (const [term, entry] of this.#log.splice(0, ground.oneOf(1, 2, 20))) {
      const index = this.#state.lastApplied + 1;
      this.#service.apply(index, term, entry);
      rules.unsavedBytes += PACKED_HEAD_BYTES + (entry?.length ?? 0);
      if (entry === null && rules.time.leads && term === this.#term) rules.tellWork('arrived');
      for (const [id, { at, parts }] of rules.calls) {
        if (at?.index !== index) continue;
        if (at.term === term) rules.tell(id, 'done', briefly(parts));
        else rules.tell(id, 'lost');
      }
    }
    this.#host.sizes.sizeBytes = ground.near(1, 200, 2 * rules.unsavedBytes + 1, 64 * MIB);
    this.#host.sizes.snapshotBytes = ground.near(1, rules.unsavedBytes, 64 * MIB);
    this.#service.settle(this.#host.ports.timers);
    rules.settled();
  }

  /** An entry of another leader. */
  #foreign(): Uint8Array | null {
    if (this.#ground.oneIn(4)) return null;
    const entry = new Uint8Array(this.#ground.oneIn(20) ? 2 * MIB : 9);
    entry.set(wire.encodeTime());
    wire.stamp(entry, 0, this.#rules.time.now);
    return entry;
  }

  #changeOffice(): void {
    const rules = this.#rules;
    if (!rules.time.leads) this.#elect();
    else if (this.#ground.oneIn(3)) {
      this.#service.resigned();
      rules.time.leads = false;
      rules.time.told = undefined;
      rules.tellWork('resigned');
      for (const [id, { isRead }] of rules.calls) rules.tell(id, isRead ? 'notLeader' : 'lost');
    }
  }

  #elect(): void {
    this.#service.elected(++this.#term);
    this.#log.push([this.#term, null]);
    this.#rules.time.leads = true;
    this.#rules.tellWork('elected');
    this.#rules.wakeWork();
  }

  /** An entry is known by index and term, even if the service has not heard its office end (I1). */
  #overwrite(): void {
    this.#log = [];
    this.#elect();
  }

  #snapshot(): void {
    this.#service.takeSnapshot();
    this.#rules.snapshot();
  }

  #restore(): void {
    if (this.#rules.time.leads) return;
    const [index, bytes] = [this.#state.lastApplied + 3, joined(this.#state.snapshot())];
    if (this.#ground.oneIn(2)) this.#service.restore(index, this.#term, bytes);
    else {
      const sink = this.#service.beginRestore(index);
      sink.take(bytes);
      sink.end();
    }
    this.#ground.same(this.#state.lastApplied, index, 'the index of the state');
    this.#rules.unsavedBytes = 0;
  }
}
