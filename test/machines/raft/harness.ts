/**
 * Runs one Raft machine, named `a`, for the tests in this folder. A test plays the peers, the
 * clients, the clock and the disk, and checks the node's messages and state.
 *
 * A log is written as the terms of its entries: '1 1 2' has two entries of term 1 and one of term
 * 2. Times are in milliseconds. The extensions of Raft are off unless a test turns them on.
 */
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import type { PlainMessage, RaftEffect } from '../../../machines/raft/effects.js';
import { roleOf } from '../../../machines/raft/invariants.js';
import { appendTo, logAfter, runsOf, type TermCount } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { EventOf, RaftEvent } from '../../../machines/raft/messages.js';
import {
  configurationOf,
  DEFAULT_OPTIONS,
  type RaftInput,
  type RaftOptions,
} from '../../../machines/raft/state.js';
import { createStepper, type Stepped } from '../../../machines/step.js';

export const HEARTBEAT_MS = 50;
/** The minimum election timeout. A node uses it unless a test sets `random`. */
export const TIMEOUT_MS = 150;
export const FIVE_VOTERS = ['a', 'b', 'c', 'd', 'e'];

const MILLI = 1000;
const ENTRY_BYTES = 8;
const PAPER_OPTIONS: RaftOptions = {
  ...DEFAULT_OPTIONS,
  heartbeatMicros: HEARTBEAT_MS * MILLI,
  electionMinMicros: TIMEOUT_MS * MILLI,
  electionMaxMicros: 2 * TIMEOUT_MS * MILLI,
  preVote: false,
  checkQuorum: false,
  staggeredElections: false,
  reserveMicros: 0,
};

export interface NodeSetup {
  /** Default: 2. */
  readonly term?: number;
  /** Default: '1'. The first entry holds the configuration. No entry is known to be committed. */
  readonly log?: string;
  /** Default: a, b and c. */
  readonly voters?: readonly string[];
  readonly learners?: readonly string[];
  readonly options?: Partial<RaftOptions>;
  readonly mayBeOutdated?: boolean;
}

type EffectOf<T extends RaftEffect['type']> = Extract<RaftEffect, { type: T }>;
type Untimed<E> = E extends RaftEvent ? Omit<E, 'now'> : never;
/** The fields of a peer's message. A test names only the fields that its rule depends on. */
type MessageFields<T extends RaftEvent['type']> = Partial<Omit<EventOf<T>, 'type' | 'from'>>;
type AppendFields = Omit<MessageFields<'appendEntries'>, 'entries'> & { readonly entries?: string };

/** A message that has left the node. */
export type SentMessage =
  | (PlainMessage & { readonly to: string })
  | (EffectOf<'replicate'> & { readonly entries: string })
  | EffectOf<'sendSnapshot'>;

const stepper = createStepper(raftMachine);

function parseLog(terms: string): TermCount[] {
  return terms === '' ? [] : terms.split(' ').map((term) => [Number(term), 1]);
}

function formatLog(runs: readonly TermCount[]): string {
  return runs.flatMap(([term, count]) => Array(count).fill(term)).join(' ');
}

/** Each method that gives the node an input returns the messages that the node then sends. */
export class TestNode {
  /** The random number of the next election timeouts: the microseconds above the minimum. */
  random = 0;
  /** Every effect of this incarnation. */
  effects: RaftEffect[] = [];
  #state!: Stepped<typeof raftMachine>[0];
  #now = 0;
  readonly #timers = new Map<EffectOf<'setTimer'>['timer'], number>();
  /** The state on disk, and the state that the disk will have after the next sync. */
  #synced: Omit<RaftInput, 'now' | 'draw'>;
  #written: Omit<RaftInput, 'now' | 'draw'>;
  #unsyncedToken: number | undefined;
  #isDiskPaused = false;
  #awaitingSync: SentMessage[] = [];
  #outbox: SentMessage[] = [];

  constructor(setup: NodeSetup) {
    const { term = 2, log = '1', voters = ['a', 'b', 'c'], learners = [] } = setup;
    const configuration = simpleConfiguration({ voters, learners });
    const runs = parseLog(log);
    this.#synced = {
      id: 'a',
      options: { ...PAPER_OPTIONS, ...setup.options },
      currentTerm: term,
      votedFor: null,
      log: appendTo(logAfter({ index: 0, term: 0, configuration }), {
        first: 1,
        runs,
        configurations: runs.length === 0 ? [] : [[1, configuration]],
        sizeBytes: runs.length * ENTRY_BYTES,
      }),
      mayBeOutdated: setup.mayBeOutdated ?? false,
    };
    this.#written = this.#synced;
    this.restart();
  }

  get context() {
    return this.#state.context;
  }

  get role(): string {
    return roleOf(this.#state);
  }

  get term(): number {
    return this.context.currentTerm;
  }

  get commitIndex(): number {
    return this.context.commitIndex;
  }

  /** The entries that are not compacted. */
  get log(): string {
    const { log } = this.context;
    return formatLog(runsOf(log, log.firstIndex, log.lastIndex));
  }

  get configuration() {
    return configurationOf(this.context);
  }

  /** The indexes that the node has passed to its state machine, in order. */
  get applied(): number[] {
    return this.effectsOf('apply').flatMap(({ first, last }) => {
      return Array.from({ length: last - first + 1 }, (_, at) => first + at);
    });
  }

  effectsOf<T extends RaftEffect['type']>(type: T): EffectOf<T>[] {
    return this.effects.filter((it): it is EffectOf<T> => it.type === type);
  }

  /** The node's answer to a client's request, or 'pending'. Several answers are joined. */
  answerTo(client: string): string {
    const answers = this.effects.flatMap((it) => {
      if (it.type === 'answerAdmin' && it.waiter === client) {
        return it.outcome.ok ? 'ok' : it.outcome.error;
      }
      if (!('waiters' in it) || !it.waiters.includes(client)) return [];
      if (it.type === 'admit') return `index ${it.first + it.waiters.indexOf(client)}`;
      return it.type === 'refuse' ? it.error : `index ${it.index} by ${it.by}`;
    });
    return answers.join(', ') || 'pending';
  }

  from(peer: string): TestPeer {
    return new TestPeer(this, peer);
  }

  propose(...clients: string[]): SentMessage[] {
    const entries = new Uint8Array(clients.length * ENTRY_BYTES);
    return this.handle({ type: 'propose', count: clients.length, entries, waiters: clients });
  }

  read(client: string): SentMessage[] {
    return this.handle({ type: 'readsRequested', waiters: [client] });
  }

  handle(event: Untimed<RaftEvent>): SentMessage[] {
    this.#step(event);
    while (!this.#isDiskPaused && this.#unsyncedToken !== undefined) this.#sync();
    return this.#outbox.splice(0);
  }

  /** Advances the clock, and fires the timers that expire. */
  advance(millis: number): SentMessage[] {
    const end = this.#now + millis * MILLI;
    const sent: SentMessage[] = [];
    for (;;) {
      const [next] = [...this.#timers].sort((x, y) => x[1] - y[1]);
      if (next === undefined || next[1] > end) break;
      const [timer, at] = next;
      this.#timers.delete(timer);
      this.#now = Math.max(this.#now, at);
      sent.push(...this.handle({ type: `${timer}Timer`, draw: this.random }));
    }
    this.#now = end;
    return sent;
  }

  /** Advances the clock without running the node. The next `advance` fires the late timers. */
  pause(millis: number): void {
    this.#now += millis * MILLI;
  }

  /** Advances the clock to just after the minimum election timeout. */
  timeOut(): SentMessage[] {
    return this.advance(TIMEOUT_MS + 1);
  }

  /** Writes stay unsynced until `resumeDisk`. Otherwise each write is synced immediately. */
  pauseDisk(): void {
    this.#isDiskPaused = true;
  }

  resumeDisk(): SentMessage[] {
    this.#isDiskPaused = false;
    while (this.#unsyncedToken !== undefined) this.#sync();
    return this.#outbox.splice(0);
  }

  /** A power failure: the node starts again with only its synced writes. */
  restart(): void {
    this.#written = this.#synced;
    this.#unsyncedToken = undefined;
    this.#awaitingSync = [];
    this.#timers.clear();
    this.effects = [];
    this.#adopt(stepper.initial({ ...this.#synced, now: this.#now, draw: this.random }));
  }

  #step(event: Untimed<RaftEvent>): void {
    this.#adopt(stepper.step(this.#state, { ...event, now: this.#now } as RaftEvent));
  }

  #sync(): void {
    const upTo = this.#unsyncedToken as number;
    this.#unsyncedToken = undefined;
    this.#synced = this.#written;
    this.#outbox.push(...this.#awaitingSync.splice(0));
    this.#step({ type: 'persisted', upTo });
  }

  #adopt([state, effects]: Stepped<typeof raftMachine>): void {
    this.#state = state;
    this.effects.push(...effects);
    for (const it of effects) {
      if ('token' in it) this.#write(it);
      else if (it.type === 'setTimer') this.#timers.set(it.timer, this.#now + it.delayMicros);
      else if (it.type === 'cancelTimer') this.#timers.delete(it.timer);
      else if (it.type === 'replicate') this.#outbox.push({ ...it, entries: formatLog(it.runs) });
      else if (it.type === 'sendSnapshot') this.#outbox.push(it);
      else if (it.type === 'send') {
        const mustWait = it.after === 'durable' && this.#unsyncedToken !== undefined;
        (mustWait ? this.#awaitingSync : this.#outbox).push({ ...it.message, to: it.to });
      }
    }
  }

  /** The disk keeps the terms of new entries, but not the configurations in them. */
  #write(effect: Extract<RaftEffect, { token: number }>): void {
    const append = (first: number, runs: readonly TermCount[]) => {
      return appendTo(this.#written.log, { first, runs, configurations: [], sizeBytes: 0 });
    };
    let { log, currentTerm, votedFor } = this.#written;
    if (effect.type === 'persistEntries') log = append(effect.first, effect.runs);
    else if (effect.type === 'persistOwnEntry') log = append(effect.index, [[effect.term, 1]]);
    else ({ currentTerm, votedFor } = effect);
    if (effect.type === 'persistSnapshot') log = effect.log;
    this.#written = { ...this.#written, log, currentTerm, votedFor };
    this.#unsyncedToken = effect.token;
  }
}

/**
 * Sends one peer's messages to the node. By default a message has the node's term, and a reply has
 * the node's latest heartbeat round. The methods for requests return the node's reply.
 */
class TestPeer {
  readonly #node: TestNode;
  readonly #name: string;

  constructor(node: TestNode, name: string) {
    this.#node = node;
    this.#name = name;
  }

  /** By default, the candidate has the same log as the node. */
  requestVote(fields: MessageFields<'requestVote'> = {}) {
    const sent = this.#send('requestVote', { ...this.#logEnd, isTransfer: false, ...fields });
    return sent.find((it) => it.type === 'voteResult') as VoteReply | undefined;
  }

  preVote(fields: MessageFields<'preVote'> = {}) {
    const sent = this.#send('preVote', { ...this.#logEnd, isTransfer: false, ...fields });
    return sent.find((it) => it.type === 'preVoteResult') as VoteReply | undefined;
  }

  /** By default, the entries follow the node's last entry. Without entries it is a heartbeat. */
  appendEntries({ entries = '', ...fields }: AppendFields = {}) {
    const { lastIndex: prevIndex, lastTerm: prevTerm } = this.#logEnd;
    const runs = parseLog(entries);
    const payload = {
      runs,
      count: runs.length,
      entries: new Uint8Array(runs.length * ENTRY_BYTES),
    };
    const defaults = { prevIndex, prevTerm, commitIndex: 0, round: 1, configurations: [] };
    const sent = this.#send('appendEntries', { ...defaults, ...payload, ...fields });
    return sent.find((it) => it.type === 'appendResult');
  }

  /** By default, the snapshot is one chunk of four bytes. */
  installSnapshot(fields: MessageFields<'installSnapshot'>) {
    const chunk = { offset: 0, bytes: new Uint8Array(4), isLast: true };
    const defaults = { round: 1, configuration: this.#node.configuration, ...chunk };
    const sent = this.#send('installSnapshot', { ...defaults, ...fields });
    return sent.find((it) => it.type === 'snapshotResult');
  }

  voteResult(fields: MessageFields<'voteResult'> = {}) {
    return this.#send('voteResult', { isGranted: true, ...fields });
  }

  /** By default, grants a pre-vote for the node's next term. */
  preVoteResult(fields: MessageFields<'preVoteResult'> = {}) {
    return this.#send('preVoteResult', { term: this.#node.term + 1, isGranted: true, ...fields });
  }

  /** A successful reply to AppendEntries. By default, the peer has the node's whole log. */
  acknowledge(fields: MessageFields<'appendResult'> = {}) {
    return this.reject({ isSuccess: true, matchIndex: this.#logEnd.lastIndex, ...fields });
  }

  /** A failed reply to AppendEntries. */
  reject(fields: MessageFields<'appendResult'>) {
    const hint = { rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
    const defaults = { round: this.#round, isSuccess: false, matchIndex: 0, ...hint };
    return this.#send('appendResult', { ...defaults, ...fields });
  }

  snapshotResult(fields: MessageFields<'snapshotResult'>) {
    const defaults = { round: this.#round, lastIndex: 0, nextOffset: 0, isDone: false };
    return this.#send('snapshotResult', { ...defaults, ...fields });
  }

  timeoutNow(fields: MessageFields<'timeoutNow'> = {}) {
    return this.#send('timeoutNow', fields);
  }

  sleep(fields: MessageFields<'sleep'> = {}) {
    return this.#send('sleep', { lastIndex: this.#logEnd.lastIndex, ...fields });
  }

  get #logEnd() {
    const { lastIndex, runs, baseTerm } = this.#node.context.log;
    return { lastIndex, lastTerm: runs.at(-1)?.[0] ?? baseTerm };
  }

  get #round(): number {
    return this.#node.context.leader?.round ?? 0;
  }

  #send<T extends RaftEvent['type']>(type: T, fields: MessageFields<T>): SentMessage[] {
    const event = { type, from: this.#name, term: this.#node.term, ...fields };
    return this.#node.handle(event as Untimed<RaftEvent>);
  }
}

type VoteReply = Extract<SentMessage, { isGranted: boolean }>;

/** A node that has just started. */
export function follower(setup: NodeSetup = {}): TestNode {
  return new TestNode(setup);
}

/** A node that has just started the election of `setup.term`. */
export function candidate(setup: NodeSetup = {}): TestNode {
  const node = new TestNode({ ...setup, term: (setup.term ?? 2) - 1 });
  node.timeOut();
  if (node.role === 'preCandidate') for (const peer of peersOf(node)) peer.preVoteResult();
  return expectRole(node, 'candidate');
}

/** A node that has just won. It has added its term's first entry, which no peer has yet. */
export function newLeader(setup: NodeSetup = {}): TestNode {
  const node = candidate(setup);
  for (const peer of peersOf(node)) peer.voteResult();
  return expectRole(node, 'leader');
}

/** A leader whose whole log is on every member and committed. By default the log is '1 2'. */
export function leader(setup: NodeSetup = {}): TestNode {
  const node = newLeader(setup);
  for (const peer of peersOf(node)) peer.acknowledge();
  return node;
}

function peersOf(node: TestNode): TestPeer[] {
  const { voters, learners } = node.configuration;
  return [...voters, ...learners].filter((id) => id !== 'a').map((id) => node.from(id));
}

function expectRole(node: TestNode, role: string): TestNode {
  if (node.role !== role) throw new Error(`the node should be a ${role}, but is a ${node.role}`);
  return node;
}

/** Summarizes messages as 'requestVote to b'. */
export function routesOf(sent: readonly SentMessage[]): string[] {
  return sent.map(({ type, to }) => `${type === 'replicate' ? 'appendEntries' : type} to ${to}`);
}

/** The only message for a peer. Throws if there is none, or more than one. */
export function messageTo(peer: string, sent: readonly SentMessage[]): SentMessage {
  const [message, ...others] = sent.filter(({ to }) => to === peer);
  if (message !== undefined && others.length === 0) return message;
  throw new Error(`expected one message to ${peer}, but the node sent [${routesOf(sent)}]`);
}
