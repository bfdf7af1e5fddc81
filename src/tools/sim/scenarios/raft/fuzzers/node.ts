/**
 * Fuzzes one Raft state machine by playing its peers, disk, clock and clients. Any message can
 * arrive late or repeatedly, which reaches states that a cluster hits once in thousands of seeds.
 * It uses the step checkers of the `raft` scenario.
 */
import type { SnapshotFrom } from 'xstate';
import { NO_MEMBERS, simpleConfiguration } from '../../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import { checkDelta, checkState } from '../../../../../../machines/raft/invariants.js';
import { logAfter } from '../../../../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../../../../machines/raft/messages.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../../../machines/raft/state.js';
import { createStepper, type Stepper } from '../../../../../../machines/step.js';
import {
  Broken,
  type Fuzzer,
  type Ground,
  MILLI,
  type Move,
  type Row,
  SECOND,
} from '../../fuzzer.js';
import { EARLY_READS } from '../steps/bounds.js';
import { StepChecker } from '../steps/checker.js';
import { ROUNDS_MAX } from '../steps/reading.js';
import { configurationOf } from '../steps/step.js';
import { nonsenseFor, oddMembers } from './node-invalid-input.js';
import { checkCopies, checkIdle, questionLog } from './node-log.js';
import { MEMBERS, PEERS, Peers, type Said, SELF, someBytes } from './node-peers.js';

type State = SnapshotFrom<typeof raftMachine>;
type Timer = Extract<RaftEffect, { type: 'setTimer' }>['timer'];

/** Where these leave the states of the chart as they are, they need no interpreter. */
const USUAL = ['propose', 'readsRequested', 'appendEntries', 'persisted', 'heartbeatTimer'];
/** Beyond the time for which a snapshot is kept for the silent, and a slow disk is remembered. */
const STOPS = [3100 * MILLI, 61 * SECOND];
const REQUESTS = [
  'transferRequested',
  'changeRequested',
  'changeRequested',
  'statusRequested',
] as const;
/** Two of them may be new at once. */
const KNOWN = [...PEERS, 'e'];
/** It has no vote until a snapshot brings it one. */
const LEARNING = simpleConfiguration({ voters: PEERS, learners: [SELF] });
/** More than a log has marks of sizes, and of places on the disk. */
const FLOOD = { count: 560, bytes: 40_000 };

class NodeFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #peers: Peers;
  readonly #stepper: Stepper<typeof raftMachine>;
  readonly #disk = { currentTerm: 0, votedFor: null as string | null, holds: () => true };
  readonly #judge = new StepChecker(this.#disk, false);
  readonly #writes: Extract<RaftEffect, { token: number }>[] = [];
  readonly #timers = new Map<Timer, number>();
  readonly #heard: Said[] = [];
  readonly #latest = new Map<Said['type'], Said>();
  #state: State;
  #isInterpreted = false;
  #now: number;
  #waiters = 0;

  readonly moves: readonly Move[] = [
    [3, () => this.#hearSome(() => this.#peers.append(this.#node))],
    [2, () => this.#hearSome(() => this.#peers.piece(this.#node))],
    [2, () => this.#hearSome(() => this.#peers.request(this.#node))],
    [40, () => this.#hear(this.#peers.answer(!this.#ground.oneIn(5)))],
    [5, () => this.#repeat()],
    [2, () => this.#repeatAll()],
    [3, () => this.#elect()],
    [4, () => this.#serve()],
    [15, () => this.#sync()],
    [8, () => this.#fire()],
    [3, () => this.#pass()],
    [3, () => this.#meetLimit()],
    [10, () => this.#propose(this.#ground.oneOf(1, 1, 4), this.#ground.oneOf(8, 90, 20_000))],
    [4, () => this.#read(this.#ground.oneOf(1, 2))],
    [4, () => this.#takeSnapshot()],
    [3, () => this.#administer()],
    [2, () => this.#hint()],
    [1, () => this.#sayNonsense()],
    [2, () => checkIdle(this.#node, this.#now)],
    [3, () => questionLog(this.#ground, this.#node.log)],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#peers = new Peers(ground);
    const transition: typeof raftMachine.transition = (...given) => {
      this.#isInterpreted = true;
      return raftMachine.transition(...given);
    };
    this.#stepper = createStepper(Object.assign(Object.create(raftMachine), { transition }));
    const configuration = ground.oneIn(8) ? ground.oneOf(LEARNING, NO_MEMBERS) : MEMBERS;
    const log = logAfter({ index: 0, term: 0, configuration });
    // A clock may begin anywhere: 0 is a time like any other, and null is none.
    this.#now = ground.oneOf(0, 0, -1000 * SECOND);
    const first = {
      currentTerm: 0,
      votedFor: null,
      log,
      now: this.#now,
      draw: ground.random.uint32(),
    };
    const [state, effects] = this.#stepper.initial({ id: SELF, options: draw(ground), ...first });
    this.#state = state;
    this.#perform(undefined, { type: 'boot' }, effects);
  }

  /** A leader at its limits: of rounds, of reads that wait for its first commit, of marks. */
  finish(): void {
    if (!this.#node.options.checkQuorum && this.#ground.oneIn(3)) {
      this.#elect();
      this.#serve();
      const round = (): number => this.#node.leader?.round ?? Number.NaN;
      for (const last = round() + ROUNDS_MAX; round() < last; ) this.#fire();
      this.#read(1);
      for (const said of this.#peers.goodAnswers(KNOWN)) this.#hear(said);
    }
    if (!this.#ground.oneIn(10)) return;
    this.#hear(this.#peers.append(this.#node));
    this.#elect();
    if (this.#ground.oneIn(3)) for (const count of [EARLY_READS - 1, 2, 1, 1]) this.#read(count);
    else for (let left = FLOOD.count; left > 0; left--) this.#propose(1, FLOOD.bytes);
  }

  #hint(): void {
    const term = this.#node.currentTerm - this.#ground.oneOf(0, 0, 1);
    this.#step({ type: 'leaderDown', term, isCertain: this.#ground.oneIn(2) });
  }

  get #node(): State['context'] {
    return this.#state.context;
  }

  #step(told: { readonly type: RaftEvent['type'] } & Record<string, unknown>): void {
    const before = this.#state;
    const event = { ...told, now: this.#now } as RaftEvent;
    this.#isInterpreted = false;
    const [after, effects] = this.#stepper.step(before, event);
    this.#state = after;
    this.#perform(before, event, effects);
    this.#peers.saw(before.context, after.context, effects);
    if (!this.#isInterpreted && after !== before && after.context === before.context) {
      throw new Broken(`S54: ${event.type} changes nothing, and its state is copied`);
    }
    if (!this.#isInterpreted || !USUAL.includes(event.type)) return;
    const isSame = JSON.stringify(before.value) === JSON.stringify(after.value);
    if (isSame) throw new Broken(`S54: ${event.type} changes no state, and is interpreted`);
  }

  #perform(before: State | undefined, event: { type: string }, effects: RaftEffect[]): void {
    const [after, now] = [this.#state, this.#now];
    const wrong =
      checkState(after, before) ??
      (before && checkDelta(before, after)) ??
      this.#judge.judge({ now, before, event, after, effects });
    if (wrong !== undefined) throw new Broken(`${wrong}, after ${event.type}`);
    for (const it of effects) {
      if ('token' in it) this.#writes.push(it);
      else if (it.type === 'cancelTimer') this.#timers.delete(it.timer);
      else if (it.type === 'setTimer')
        this.#timers.set(it.timer, now + Math.max(1, it.delayMicros));
    }
  }

  // ---- peers

  #hear(said: Said | undefined): void {
    if (said === undefined) return;
    this.#heard.push(said);
    this.#latest.set(said.type, said);
    this.#step(said);
  }

  /** Peers seldom say one thing only. */
  #hearSome(say: () => Said): void {
    for (let left = this.#ground.oneOf(1, 1, 4); left > 0; left--) this.#hear(say());
  }

  #repeat(): void {
    const said = this.#heard.at(-1 - this.#ground.random.below(this.#ground.oneOf(3, 20, 200)));
    if (said !== undefined) this.#step(said);
    if (this.#ground.oneIn(4) && !this.#timers.has('reserve')) this.#step({ type: 'reserveTimer' });
  }

  /** The latest message of each kind: so rare ones meet rare states. */
  #repeatAll(): void {
    for (const said of this.#ground.random.shuffle([...this.#latest.values()])) this.#step(said);
  }

  /** A machine is pure: the state that it was tried on goes on. */
  #sayNonsense(): void {
    const event = this.#ground.oneOf(...nonsenseFor(this.#node, this.#now));
    const attempt = () => this.#stepper.step(this.#state, event);
    this.#ground.refuses(Error, attempt, `a ${event.type} that cannot be`);
  }

  /** All goes its way for a while. */
  #elect(): void {
    for (let left = 12; left > 0 && this.#node.leader === null; left--) {
      if (this.#state.matches({ role: 'follower' }) || left % 6 === 0) this.#fire();
      if (this.#ground.oneIn(12)) this.#repeatAll();
      this.#sync();
      this.#hear(this.#peers.answer(true));
    }
  }

  /** Some peers keep up with it for a while, and the others are silent. */
  #serve(silent?: string): void {
    const ground = this.#ground;
    for (let left = 3; left > 0 && this.#node.leader !== null; left--) {
      if (ground.oneIn(2)) this.#propose(ground.oneOf(1, 3), 8);
      if (!ground.oneIn(4)) this.#sync();
      const quick = KNOWN.filter((id) => id !== silent && !ground.oneIn(3));
      for (const said of this.#peers.goodAnswers(quick)) this.#hear(said);
      if (ground.oneIn(2)) this.#fire();
      if (ground.oneIn(4)) this.#takeSnapshot();
      if (this.#state.matches({ membership: 'joint' }) && ground.oneIn(3)) this.#disturb();
    }
  }

  /** Members are joint for a moment only: just then its office is to go on, or is lost. */
  #disturb(): void {
    const { voters, outgoing } = configurationOf(this.#node);
    if (this.#ground.oneIn(2)) {
      const target = this.#ground.oneOf(...outgoing, ...voters);
      this.#step({ type: 'transferRequested', target, waiter: ++this.#waiters });
      return;
    }
    const term = this.#node.currentTerm + 1;
    this.#hear({ type: 'voteResult', from: 'b', term, isGranted: false });
    this.#elect();
  }

  // ---- its disk and its clock

  #sync(): void {
    const ground = this.#ground;
    const count = ground.oneIn(3) ? 1 : this.#writes.length;
    const written = this.#writes.splice(0, count);
    for (const it of written) {
      if ('votedFor' in it) {
        this.#disk.currentTerm = it.currentTerm;
        this.#disk.votedFor = it.votedFor;
      }
    }
    const upTo = written.at(-1)?.token;
    const syncMicros = ground.oneIn(10) ? ground.near(37_500, 90_000) : 0;
    if (upTo !== undefined) this.#step({ type: 'persisted', upTo, syncMicros });
  }

  #fire(): void {
    const [next] = [...this.#timers].sort((a, b) => a[1] - b[1]);
    if (next === undefined) return;
    const [timer, at] = next;
    this.#timers.delete(timer);
    // The deadline decides, not the timer.
    const isEarly = timer === 'election' && this.#ground.oneIn(20);
    if (!isEarly) this.#now = Math.max(this.#now, at);
    this.#step({ type: `${timer}Timer`, draw: this.#ground.random.uint32() });
  }

  /** What was due meanwhile happens before the time is over. */
  #pass(): void {
    const behind = this.#node.leader?.progress.find(([, it]) => it.transfer !== null)?.[0];
    // Its process has stood still: the timers come late, and answers may come before them.
    if (behind !== undefined || this.#ground.oneIn(8)) {
      this.#now += this.#ground.oneOf(...STOPS);
      if (behind === undefined) return;
      // Whoever is sent a snapshot is silent while the others go on, and answers late.
      this.#serve(behind);
      this.#takeSnapshot();
      this.#serve(behind);
      this.#hear(this.#peers.lateAnswer(!this.#ground.oneIn(4)));
      return;
    }
    const until = this.#now + this.#ground.oneOf(1, 13, 100) * MILLI;
    while ([...this.#timers.values()].some((at) => at <= until)) this.#fire();
    this.#now = until;
  }

  /** It is asked in the last microsecond of its lease or its loyalty, or in the first behind. */
  #meetLimit(): void {
    const { leader, contactAt, options } = this.#node;
    const { electionMinMicros: micros, clockDriftPpm: drift } = options;
    const from = leader === null ? contactAt : leader.leaseFrom;
    if (from === null) return;
    const span = leader === null ? micros : Math.floor((micros * (1e6 - drift)) / (1e6 + drift));
    this.#now = Math.max(this.#now, from + span - this.#ground.oneOf(0, 1));
    if (leader === null) this.#hear(this.#peers.request(this.#node));
    else this.#read(1);
  }

  // ---- clients, its service, an operator

  #someWaiters(count: number): readonly number[] {
    return Array.from({ length: count }, () => ++this.#waiters);
  }

  #propose(count: number, sizeBytes: number): void {
    const entries = someBytes(count * sizeBytes);
    const was = this.#node;
    this.#step({ type: 'propose', count, entries, waiters: this.#someWaiters(count) });
    if (sizeBytes !== FLOOD.bytes) checkCopies(was, this.#node);
  }

  #read(count: number): void {
    this.#step({ type: 'readsRequested', waiters: this.#someWaiters(count) });
  }

  #takeSnapshot(): void {
    const index = Math.max(0, this.#node.commitIndex - this.#ground.oneOf(0, 0, 1, 3));
    this.#step({ type: 'snapshotTaken', index, bytes: someBytes(1) });
  }

  #administer(): void {
    const ground = this.#ground;
    const type = ground.oneOf(...REQUESTS);
    const names = ground.random.shuffle([SELF, ...KNOWN]);
    const count = ground.oneOf(1, 2, 3, 3, 4, 5);
    const learners = names.slice(count, count + ground.oneOf(0, 1));
    const membership = { voters: names.slice(0, count), learners };
    if (ground.oneIn(8)) Object.assign(membership, oddMembers(ground));
    if (ground.oneIn(2)) this.#serve();
    if (ground.oneIn(2)) this.#propose(1, 8);
    this.#step({ type, target: names[0], membership, waiter: ++this.#waiters });
    for (let left = ground.oneOf(0, 1, 3); left > 0; left--) this.#serve();
  }
}

export const NODE_FUZZER: Row = ['node', 'S28', 180, NodeFuzzer];

function draw(ground: Ground): RaftOptions {
  const checkQuorum = !ground.oneIn(3);
  return {
    ...DEFAULT_OPTIONS,
    checkQuorum,
    preVote: checkQuorum && !ground.oneIn(4),
    leaseReads: ground.oneIn(3),
    reserveMicros: ground.oneOf(0, 5000, 5000),
    windowEntries: ground.oneOf(1, 3, 65_536),
    windowBytes: ground.oneOf(100, 30_000, 8 << 20),
    appendBytesMax: ground.oneOf(1, 200, 1 << 20),
    uncommittedBytesMax: ground.oneOf(30_000, 64 << 20, 64 << 20),
    rewrittenBytesMax: ground.oneOf(0, 300, 100_000),
    keepEntries: ground.oneOf(0, 0, 3),
    catchUpEntries: ground.oneOf(0, 2, 64),
    catchUpMicros: ground.oneOf(100, 10_000) * MILLI,
  };
}
