/**
 * The faults and requests from which the search builds its schedules. They work for any Raft,
 * because they use only `GetState`, the applied entries, and the sender and receiver of a message.
 *
 * A schedule chooses the server that times out by slowing the clocks of the other servers. Raft's
 * safety must not depend on timing (Raft §5.6), so this cannot fail a correct Raft.
 */
import { isAnswer } from '../../../../actors/message-kinds.js';
import type { Envelope } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/index.js';
import type { LabWorld } from '../lab-world.js';
import { encodeCommand } from '../raft/lab-service.js';
import type { RaftLab } from '../raft/raft-lab.js';
import type { Pauses, RaftBed } from '../raft/raft-test.js';
import { awaited, Pending, type Script, sleep } from '../script.js';

export type Servers = readonly number[];

export interface SentMessage {
  readonly id: number;
  readonly envelope: Envelope;
  readonly from: number;
  readonly to: number;
  readonly isReply: boolean;
  /**
   * Whether the receiver was a leader at the time. A reply to any other server is usually a vote.
   */
  readonly isToLeader: boolean;
  readonly isFromLeader: boolean;
  /** The sender's term at the time, or Infinity if that is not known. */
  readonly term: number;
}

/** Clock rates, in microseconds gained per second. */
const RATE = { normal: 0, slow: -750_000, stopped: -999_000 };
/** The longest election timeout with which a Raft can pass the course's tests, roughly. */
const TIMEOUT_MILLIS = 3000;
/** Enough for a few round trips, even if a server sends its messages from a short timer. */
export const EXCHANGE_MILLIS = 25;
const REPEAT_MILLIS = 100;
const CAMPAIGNS_MAX = 3;

export class FaultInjector {
  readonly lab: RaftLab;
  /** Every message between two servers so far, including the lost ones. */
  readonly sent: SentMessage[] = [];
  readonly pauses: Pauses | undefined;
  /** The result of each `submit` since the last restart. A Raft may not replay earlier entries. */
  readonly submitted: ReturnType<LabWorld['propose']>[] = [];
  readonly #bed: RaftBed;
  readonly #sim: Simulation;
  /** The name under which the shrinker counts the faults of the current round. */
  #source = '';
  #lastCommand = 100;
  #awaited: { readonly isMet: () => boolean; readonly result: Pending<boolean> } | undefined;

  constructor(bed: RaftBed, sim: Simulation) {
    this.lab = bed.lab;
    this.pauses = bed.pauses;
    this.#bed = bed;
    this.#sim = sim;
    sim.watchSends((envelope) => {
      const from = this.lab.names.indexOf(envelope.from);
      const to = this.lab.names.indexOf(envelope.to);
      if (from < 0 || to < 0) return;
      this.sent.push({
        id: sim.messageCount,
        envelope,
        from,
        to,
        isReply: isAnswer(envelope.kind),
        isToLeader: this.isLeader(to),
        isFromLeader: this.isLeader(from),
        term: bed.stateOf(from)?.isStale ? Infinity : this.termOf(from),
      });
    });
    sim.invariant('search', () => {
      const waiting = this.#awaited;
      if (!waiting?.isMet()) return undefined;
      this.#awaited = undefined;
      // The script continues in this instant, before the messages of the event arrive.
      sim.after(0, () => waiting.result.settle(true));
      return undefined;
    });
  }

  /** Returns false if the shrinker has removed the round. */
  beginRound(number: number, seed: number): boolean {
    this.#source = `r${number}`;
    if (!this.#sim.kernel.choices.allowsGroup(this.#source)) return false;
    this.pauses?.beginRound(this.#source, seed);
    return true;
  }

  /**
   * Returns false if the shrinker has removed the next fault. Stories show faults by their effects.
   */
  allows(text = ''): boolean {
    return this.#sim.allowsFault(this.#source, '', text);
  }

  /** Waits for the event that meets the condition. Returns false after the timeout. */
  *until(isMet: () => boolean, millis: number): Script<boolean> {
    if (isMet()) return true;
    const result = new Pending<boolean>();
    this.#awaited = { isMet, result };
    const timeout = this.#sim.kernel.after(millis * 1000, () => result.settle(false));
    yield result;
    timeout.run = undefined;
    this.#awaited = undefined;
    return result.value;
  }

  /** Returns -1 for a server that is down. */
  termOf(server: number): number {
    return this.#bed.stateOf(server)?.term ?? -1;
  }

  isLeader(server: number): boolean {
    return this.#bed.stateOf(server)?.isLeader === true;
  }

  /** Returns the leader of the newest term in the group, if that term has one. */
  leaderOf(group: Servers): number | undefined {
    return group.find(
      (it) => this.isLeader(it) && group.every((other) => this.termOf(other) <= this.termOf(it)),
    );
  }

  /** Connects the servers within each group, and isolates all others. */
  partition(...groups: readonly Servers[]): void {
    const { lab } = this;
    for (const a of lab.all()) {
      for (const b of lab.all()) {
        const isUp = a === b || groups.some((it) => it.includes(a) && it.includes(b));
        if (isUp !== this.#sim.network.isUp(lab.name(a), lab.name(b)))
          lab.net.enable(lab.name(a), lab.name(b), isUp);
      }
    }
  }

  /** Lets the timers of the given servers run, and nearly stops all others. */
  runClocks(normal: Servers, slow: Servers = []): void {
    for (const server of this.lab.all()) {
      const other = slow.includes(server) ? RATE.slow : RATE.stopped;
      this.#sim
        .actor(this.lab.name(server))
        .setClockRate(normal.includes(server) ? RATE.normal : other);
    }
  }

  /** Lets the candidate time out until `isDone` holds, or until the voters have refused it. */
  *campaign(candidate: number, voters: Servers, isDone: () => boolean): Script<boolean> {
    const newestTerm = (): number => Math.max(...voters.map((it) => this.termOf(it)));
    const before = newestTerm();
    this.runClocks([candidate]);
    for (let tries = 0; tries < CAMPAIGNS_MAX; tries++) {
      const { length } = this.sent;
      yield* this.until(() => isDone() || this.sent.length > length, TIMEOUT_MILLIS);
      if (yield* this.until(isDone, EXCHANGE_MILLIS)) return true;
      if (newestTerm() > before) return false;
    }
    // Some Rafts ignore candidates until a timeout has passed without a leader.
    this.runClocks([candidate], voters);
    return yield* this.until(isDone, TIMEOUT_MILLIS);
  }

  /**
   * Returns the group's leader in the instant in which it wins. The candidate gets the first try.
   */
  *elect(candidate: number, voters: Servers): Script<number | undefined> {
    const group = [candidate, ...voters];
    this.partition(group);
    if (yield* this.campaign(candidate, voters, () => this.leaderOf(group) === candidate))
      return candidate;
    this.runClocks(voters, [candidate]);
    yield* this.until(() => this.leaderOf(group) !== undefined, TIMEOUT_MILLIS);
    return this.leaderOf(group);
  }

  /** Calls `Start` with a new command, without waiting for the result. */
  submit(server: number): void {
    const command = encodeCommand(++this.#lastCommand);
    this.submitted.push(this.lab.world.propose(this.lab.name(server), command));
  }

  /** Delivers the messages again, or for the first time if they were lost. */
  *redeliver(messages: readonly SentMessage[]): Script {
    const allowed = messages.filter(() => this.allows());
    for (const { id, envelope } of allowed) this.#sim.deliverLate(id, envelope);
    if (allowed.length > 0) yield* sleep(2);
  }

  /**
   * Repeats requests of older terms without end, as a server does that cannot receive. They must
   * not restart an election timer.
   */
  *repeatOutdated(receivers: Servers): Script {
    const messages = receivers.flatMap((to) => {
      const outdated = this.sent.filter(
        (it) => it.to === to && !it.isReply && it.term < this.termOf(to),
      );
      return [true, false].flatMap(
        (role) => outdated.findLast((it) => it.isFromLeader === role) ?? [],
      );
    });
    for (;;) {
      for (const { id, envelope } of messages) this.#sim.deliverLate(id, envelope);
      yield* sleep(REPEAT_MILLIS);
    }
  }

  /** Samples earlier messages. Equal messages count once, so that heartbeats do not dominate. */
  sample(random: Prng, count: number, isWanted: (message: SentMessage) => boolean): SentMessage[] {
    const salt = random.uint32();
    const byHash = new Map<number, SentMessage>();
    for (const message of this.sent.filter(isWanted)) {
      let hash = salt + message.from * this.lab.servers + message.to;
      for (const byte of message.envelope.payload)
        hash = Math.imul(hash ^ (hash >>> 15) ^ byte, 0x2c1b3c6d);
      if (!byHash.has(hash)) byHash.set(hash, message);
    }
    // An order by content mostly survives the removal of other faults, which helps the shrinker.
    return [...byHash]
      .sort(([a], [b]) => a - b)
      .slice(0, count)
      .map(([, message]) => message);
  }

  *crash(server: number): Script {
    yield* awaited(this.lab.world.kill(this.lab.name(server)));
  }

  /** Crashes the server in the middle of a later step, after this many more sends and writes. */
  crashAfter(server: number, effects: number): void {
    this.#sim.actor(this.lab.name(server)).killAfterEffects(effects);
  }

  /** Restarts the servers that are down, and cancels the crashes that have not happened. */
  *restartCrashed(): Script {
    for (const server of this.lab.all()) {
      this.crashAfter(server, Infinity);
      if (this.#bed.stateOf(server) !== undefined) continue;
      this.submitted.length = 0;
      this.lab.began(server);
      yield* awaited(this.lab.world.start(this.lab.name(server)));
    }
  }

  /** Crashes and restarts each of the servers that the shrinker allows. */
  *reboot(servers: Servers): Script {
    for (const server of servers)
      if (this.allows() && this.termOf(server) >= 0) yield* this.crash(server);
    yield* this.restartCrashed();
  }
}
