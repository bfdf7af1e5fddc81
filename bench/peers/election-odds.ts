/**
 * Predicts the rate of split votes with a Monte Carlo model of `ElectionTrials`. The survivors of a
 * crash time out, request votes, and vote for the first eligible candidate that asks.
 *
 * The formula in thesis §9.2 assumes that every server can win, timeouts are continuous and all
 * messages have the same latency. Then only a third candidate can split the vote. With varying
 * latencies, two candidates are enough, because voters can receive their requests in different
 * orders. With millisecond timers, two servers often time out together. So the model samples the
 * measured latencies and rounds timeouts up to the timer resolution.
 */
import { setImmediate } from 'node:timers/promises';
import type { Prng } from '../../src/runtime/random/prng.js';

export interface Electorate {
  /** The election timeout range, in milliseconds. */
  readonly minMs: number;
  readonly maxMs: number;
  /** Measured one-way latencies of vote requests, in milliseconds. The model samples from these. */
  readonly latenciesMs: readonly number[];
  /** The timer resolution in milliseconds, or 0 for continuous time. */
  readonly timerMs: number;
  /** The log length of each survivor. A voter refuses a candidate whose log is shorter. */
  readonly logs: readonly number[];
  /** The votes needed to win, including the candidate's own. */
  readonly quorum: number;
}

/** The number of terms with an electable candidate, and how many of them had no winner. */
export interface Odds {
  readonly elections: number;
  readonly splits: number;
}

interface Survivor {
  readonly log: number;
  term: number;
  votedFor: number;
  votes: number;
  dueMs: number;
}

interface Message {
  readonly type: 'ask' | 'grant';
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
  readonly term: number;
}

/**
 * Like `electionOdds`, but yields to the event loop and stops at a time limit. The limit matters
 * when latency exceeds the timeout range, because then almost no election has a winner.
 */
export async function oddsWithin(
  electorate: Electorate,
  limits: { readonly crashes: number; readonly millis: number; readonly signal: AbortSignal },
  random: Prng,
): Promise<Odds> {
  const { crashes, millis, signal } = limits;
  const endMs = performance.now() + millis;
  const all = { elections: 0, splits: 0 };
  for (let crash = 0; crash < crashes && (crash === 0 || performance.now() < endMs); crash++) {
    const { elections, splits } = electionOdds(electorate, 1, random);
    all.elections += elections;
    all.splits += splits;
    if (crash % CRASHES_PER_YIELD === 0) await setImmediate();
    signal.throwIfAborted();
  }
  return all;
}

const CRASHES_PER_YIELD = 16;

/** Simulates the given number of leader crashes. */
export function electionOdds(electorate: Electorate, crashes: number, random: Prng): Odds {
  let [elections, splits] = [0, 0];
  for (let crash = 0; crash < crashes; crash++) {
    const terms = new Model(electorate, random).elect();
    elections += terms;
    splits += terms - 1;
  }
  return { elections, splits };
}

class Model {
  readonly #electorate: Electorate;
  readonly #random: Prng;
  readonly #survivors: readonly Survivor[];
  readonly #electable: readonly boolean[];
  #messages: Message[] = [];
  /** The terms in which an electable server campaigned. */
  readonly #contested = new Set<number>();

  constructor(electorate: Electorate, random: Prng) {
    this.#electorate = electorate;
    this.#random = random;
    const { logs, quorum } = electorate;
    this.#electable = logs.map((log) => logs.filter((it) => it <= log).length >= quorum);
    this.#survivors = logs.map((log) => {
      return { log, term: 0, votedFor: -1, votes: 0, dueMs: this.#timeoutFrom(0) };
    });
  }

  /** Runs until a leader is elected. Returns the number of contested terms, including the last. */
  elect(): number {
    for (;;) {
      const next = this.#survivors.reduce((a, b) => (b.dueMs < a.dueMs ? b : a));
      const message = this.#messages.reduce<Message | undefined>(
        (a, b) => (a === undefined || b.atMs < a.atMs ? b : a),
        undefined,
      );
      if (message === undefined || next.dueMs < message.atMs) {
        this.#campaign(this.#survivors.indexOf(next));
      } else {
        this.#messages = this.#messages.filter((it) => it !== message);
        if (this.#receive(message)) return this.#contested.size;
      }
    }
  }

  #campaign(name: number): void {
    const own = this.#survivors[name] as Survivor;
    const { dueMs } = own;
    const term = own.term + 1;
    Object.assign(own, { term, votedFor: name, votes: 1, dueMs: this.#timeoutFrom(dueMs) });
    if (this.#electable[name]) this.#contested.add(term);
    for (const to of this.#survivors.keys()) if (to !== name) this.#send('ask', dueMs, name, to);
  }

  /** Delivers a message. Returns true if it decides the election. */
  #receive({ type, atMs, from, to, term }: Message): boolean {
    const own = this.#survivors[to] as Survivor;
    if (type === 'grant') {
      if (own.term !== term || own.votedFor !== to) return false;
      return ++own.votes >= this.#electorate.quorum;
    }
    if (term < own.term) return false;
    if (term > own.term) Object.assign(own, { term, votedFor: -1, votes: 0 });
    const isLonger = (this.#survivors[from] as Survivor).log >= own.log;
    if (own.votedFor !== -1 || !isLonger) return false;
    Object.assign(own, { votedFor: from, dueMs: this.#timeoutFrom(atMs) });
    this.#send('grant', atMs, to, from);
    return false;
  }

  #send(type: Message['type'], sentMs: number, from: number, to: number): void {
    const { latenciesMs } = this.#electorate;
    const atMs = sentMs + this.#random.pick(latenciesMs);
    const { term } = this.#survivors[from] as Survivor;
    this.#messages.push({ type, atMs, from, to, term });
  }

  #timeoutFrom(nowMs: number): number {
    const { minMs, maxMs, timerMs } = this.#electorate;
    const drawnMs = minMs + this.#random.uniform(0, Math.round((maxMs - minMs) * 1000)) / 1000;
    return nowMs + (timerMs === 0 ? drawnMs : Math.ceil(drawnMs / timerMs) * timerMs);
  }
}
