/**
 * The cluster checker of the Raft scenarios. It observes every step, sent message, durable record
 * and applied entry, and keeps its own list of committed entries (the ledger). Each check names its
 * invariant and examines only what the step changed. `CheckedGroup` connects it to the nodes.
 */
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { type Configuration, isQuorum, votersOf } from '../../../../machines/raft/configuration.js';
import { type RaftSnapshot, roleOf } from '../../../../machines/raft/invariants.js';
import { effectiveConfiguration, termAt } from '../../../../machines/raft/log-metadata.js';
import { progressOf } from '../../../../machines/raft/replication.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import { MICROS_PER_TICK } from '../../../runtime/storage/log/sync-meter.js';
import type { DiskCopy } from '../../sim/disk.js';
import type { Simulation } from '../../sim/simulation.js';
import { Configurations } from './configuration-steps.js';
import { Contacts } from './contacts.js';
import {
  type DurableEntry,
  DurableView,
  type DurableWatcher,
  type StoredSnapshot,
} from './durable-view.js';
import { checkNoElection } from './fault-free.js';
import { countRareStates } from './rare-states.js';
import { RetentionCheck } from './retention-check.js';
import { SentMessages } from './sent-messages.js';
import { foldEntry, hashBytes } from './state-hash.js';
import { checkStep, Leases } from './step-checks.js';
import type { Step } from './targeted-faults.js';
import type { LedgerEntry, Watched } from './watched.js';

export interface RaftCheckerOptions {
  /** The initial members. */
  readonly initial: Configuration;
  /** Extracts the state hash from a snapshot. Without it, snapshot contents are not checked. */
  readonly stateIn?: (bytes: Uint8Array) => number;
  /** Set if the run has no faults; see `fault-free.ts`. */
  readonly isFaultFree?: boolean | undefined;
  /** Discards all violations, to test whether another check catches an injected bug on its own. */
  readonly isMuted?: boolean;
}

type Entry = DurableEntry & { readonly node: string; readonly prevTerm: number | undefined };

export class RaftChecker implements DurableWatcher {
  readonly sim: Simulation;
  readonly nodes = new Map<string, Watched>();
  /** See `WatchedCluster.lostDisks`. */
  readonly lostDisks = new Map<string, DurableView[]>();
  readonly contacts: Contacts;
  /** While this is set, the group must have no election. */
  isFaultFree: boolean;
  readonly #stateIn: RaftCheckerOptions['stateIn'];
  readonly #isMuted: boolean;
  readonly #sent: SentMessages;
  readonly #retention = new RetentionCheck();
  readonly #leases: Leases;
  readonly #configurations: Configurations;
  /** The committed entries by index, from 1 to `committed`. */
  readonly #ledger: LedgerEntry[] = [
    { term: 0, hash: 0, state: 0, committedIn: 0, committedBy: '' },
  ];
  /** For each index, the first entry of each term that reached a disk (S3). */
  readonly #entries: Entry[][] = [];
  readonly #leaders = new Map<number, string>();
  /** Nodes that this event has changed. */
  readonly #touched: Watched[] = [];
  readonly #dropped: (() => void)[] = [];
  #wrong: string | undefined;

  constructor(sim: Simulation, { initial, stateIn, isFaultFree, isMuted }: RaftCheckerOptions) {
    this.sim = sim;
    this.#stateIn = stateIn;
    this.isFaultFree = isFaultFree === true;
    this.#isMuted = isMuted === true;
    this.contacts = new Contacts(this);
    this.#sent = new SentMessages(this, this.contacts);
    this.#leases = new Leases(this);
    this.#configurations = new Configurations(initial);
    sim.watchSends((envelope) => this.#sent.sent(envelope));
    sim.invariant('raft', () => this.#check());
  }

  /** Returns the `observe` option for spawning the node. `then` runs after each step's checks. */
  addNode(name: string, then?: (step: Step) => void): (observation: Observation) => void {
    const node: Watched = {
      name,
      view: new DurableView(name),
      incarnation: 0,
      snapshot: undefined,
      before: undefined,
      applied: 0,
      state: 0,
    };
    this.nodes.set(name, node);
    return (observation) => {
      const { before, event, after, effects } = observation;
      const step = { name, before, event, after, effects } as Step;
      this.#stepped(node, step);
      then?.(step);
    };
  }

  /** Starts watching the disk of a node that has just been spawned. */
  watchDisk(name: string): void {
    const node = this.of(name);
    this.sim.disk(name).watch((record) => node.view.take(record, this));
  }

  /** Gives a dead node an old copy of its disk, and lets the checks expect that loss. */
  putBack(name: string, copy: DiskCopy): void {
    this.sim.disk(name).putBack(copy);
    const node = this.of(name);
    getOrAdd(this.lostDisks, name, () => []).push(node.view);
    node.view = DurableView.of(name, copy.durable);
  }

  /** The highest index that any node has committed. */
  get committed(): number {
    return this.#ledger.length - 1;
  }

  /** Messages that nodes have sent. */
  get sentCount(): number {
    return this.#sent.count;
  }

  ledgerAt(index: number): LedgerEntry | undefined {
    return this.#ledger[index];
  }

  of(name: string): Watched {
    const node = this.nodes.get(name);
    if (node === undefined) throw new RangeError(`'${name}' is not watched`);
    return node;
  }

  /** Returns the node's machine state, or undefined if the node is down. */
  snapshotOf(name: string): RaftSnapshot | undefined {
    return this.sim.state<RaftSnapshot>(name);
  }

  contextOf(name: string): RaftContext | undefined {
    return this.snapshotOf(name)?.context;
  }

  /** Whether these have been the voters of a committed configuration. */
  hasCommittedVoters(voters: readonly string[]): boolean {
    return this.#configurations.hasCommitted(voters);
  }

  /** Returns the node that won the term. */
  leaderOf(term: number): string | undefined {
    return this.#leaders.get(term);
  }

  /** A client asks for a read (S16). */
  readAsked(client: string, correlation: number): void {
    this.#sent.readAsked(client, correlation);
  }

  /** Reports a violation, whose message is the joined `phrases`. Only the first one is kept. */
  fail(invariant: string, ...phrases: readonly string[]): void {
    this.#wrong ??= `${invariant}: ${phrases.join(' ')}`;
  }

  // ---- steps

  /** A node's machine has taken a step, and is about to perform its effects. */
  #stepped(node: Watched, step: Step): void {
    const { before, after } = step;
    if (before === undefined) this.#running(step.name);
    node.before = before;
    node.snapshot = after;
    if (this.#touched.at(-1) !== node) this.#touched.push(node);
    this.#wrong ??=
      checkStep(step, node.view, this.lostDisks) ??
      this.#configurations.check(before?.context, after.context) ??
      this.#retention.check(step);
    if (roleOf(after) === 'leader') this.#checkLeader(after.context, before);
    if (step.event.type === 'persisted') this.#checkDiskLatency(after.context);
    this.#leases.stepped(step);
    this.contacts.observe(step);
    if (this.isFaultFree) checkNoElection(this, step);
    countRareStates(this.sim, step);
  }

  /** A node stretches its timeouts only as far as the true latency of its disk justifies. */
  #checkDiskLatency({ id, slowDisk }: RaftContext): void {
    if (slowDisk === null) return;
    const { longestMicros } = this.sim.disk(id).timer;
    if (slowDisk.syncMicros <= 2 * longestMicros + MICROS_PER_TICK) return;
    const truth = `but its slowest sync took ${longestMicros} µs`;
    this.sim.violate('disk.latency', `${id} expects syncs of ${slowDisk.syncMicros} µs, ${truth}`);
  }

  #checkLeader(context: RaftContext, before: RaftSnapshot | undefined): void {
    const { currentTerm, id, log, leader } = context;
    const previous = before?.context.leader;
    if (previous == null || before?.context.currentTerm !== currentTerm) {
      this.#checkNewLeader(context);
    } else if (previous.progress === leader?.progress) return;
    let at = 0;
    for (const entry of leader?.progress ?? []) {
      if (previous?.progress[at++] === entry) continue;
      const peer = entry[0];
      const { matchIndex } = entry[1];
      const was = previous && progressOf(previous, peer)?.matchIndex;
      if (matchIndex === 0 || matchIndex === was) continue;
      const view = this.nodes.get(peer)?.view;
      // The leader of a later term may have replaced the follower's entry.
      if (view === undefined || view.currentTerm > currentTerm) continue;
      const term = termAt(log, matchIndex);
      if (term !== undefined && !this.#hasSynced(peer, matchIndex, term)) {
        this.fail(
          'S27',
          `leader ${id} counts ${peer} as having entry ${matchIndex} of term ${term},`,
          `but ${view.describe(matchIndex)}`,
        );
      }
    }
  }

  /** A new leader needs a quorum of votes (S1), all committed entries (S4) and no rival lease. */
  #checkNewLeader(context: RaftContext): void {
    const { currentTerm, id, log } = context;
    this.noteLeader(currentTerm, id);
    const votes = (name: string) => this.#sent.hasVoted(name, currentTerm, id);
    if (!isQuorum(effectiveConfiguration(log), votes)) {
      const voters = votersOf(effectiveConfiguration(log));
      const given = voters.filter(votes).join(', ');
      this.fail(
        'S1',
        `${id} became leader of term ${currentTerm} with`,
        given === '' ? 'no vote on disk,' : `only the votes of ${given} on disk,`,
        `but needs a majority of ${voters.join(', ')}`,
      );
    }
    const last = this.#ledger[this.committed] as LedgerEntry;
    if (last.committedIn < currentTerm) this.#checkHas(context, this.committed, last);
    this.#leases.elected(context);
  }

  noteLeader(term: number, name: string): void {
    const before = this.#leaders.get(term);
    if (before === undefined) {
      this.#leaders.set(term, name);
      if (term > 1 && !this.#leaders.has(term - 1)) this.sim.sometimes('raft: vote split');
    } else if (before !== name) {
      this.fail('S1', `${name} became leader of term ${term}, which ${before} had already won`);
    }
  }

  // ---- state machines

  /** Checks an entry that a node applies (S5, S11). */
  applied(
    name: string,
    entry: { readonly index: number; readonly term: number; readonly command: Uint8Array | null },
  ): void {
    const node = this.#running(name);
    const { index, term, command } = entry;
    if (index !== node.applied + 1) {
      this.fail('S11', `${name} applied entry ${index} when entry ${node.applied + 1} was next`);
    }
    node.applied = index;
    node.state = foldEntry(node.state, index, command);
    const known = this.#ledger[index];
    if (known === undefined) {
      const hash = command === null ? 0 : hashBytes(command);
      const committedIn = node.snapshot?.context.currentTerm ?? 0;
      this.#commit(node, index, { term, hash, state: node.state, committedIn, committedBy: name });
    } else if (known.term !== term || known.state !== node.state) {
      this.fail(
        'S5',
        `${name} applied entry ${index} of term ${term},`,
        `but ${known.committedBy} had committed a different entry ${index}, of term ${known.term}`,
      );
    }
  }

  /** Checks a snapshot that a node restores, at startup or from the leader (S18). */
  restored(name: string, index: number, read: () => Uint8Array): void {
    const node = this.#running(name);
    if (index < node.applied) {
      this.fail(
        'S11',
        `${name} restored a snapshot at index ${index} after it had applied entry ${node.applied}`,
      );
    }
    const state = this.#stateIn?.(read()) ?? this.#ledger[index]?.state ?? Number.NaN;
    this.#checkSnapshotState(`${name} restored`, index, state);
    node.applied = index;
    node.state = state;
  }

  #checkSnapshotState(action: string, index: number, state: number): void {
    const expected = this.#ledger[index]?.state;
    if (state === expected) return;
    const content = Number.isNaN(state) ? 'chunks of different snapshots' : `the state ${state}`;
    const other = this.#ledger.findIndex((it) => it.state === state);
    this.fail(
      'S18',
      `${action} a snapshot for index ${index} that holds`,
      other < 0 ? `${content} instead of the state ${expected}` : `the state after entry ${other}`,
    );
  }

  /** Returns the node, after resetting its applied state if it has restarted. */
  #running(name: string): Watched {
    const node = this.of(name);
    const { incarnation } = this.sim.actor(name);
    if (node.incarnation !== incarnation) {
      node.incarnation = incarnation;
      node.applied = 0;
      node.state = 0;
    }
    return node;
  }

  #commit(node: Watched, index: number, entry: LedgerEntry): void {
    const next = this.#ledger.length;
    if (index === next) this.#ledger.push(entry);
    else this.fail('S5', `${node.name} committed entry ${index} when entry ${next} was next`);
    this.#checkQuorumHolds(node, index, entry.term);
    this.#checkLeadersHave(index, entry);
    this.#checkNoRivalCanWin(node.name, index, entry.term);
    this.#configurations.committed(index, entry.term);
  }

  /** Whether the node's disk has the entry, or had it before it was replaced by an old copy. */
  #hasSynced(name: string, index: number, term: number): boolean {
    if (this.nodes.get(name)?.view.holds(index, term)) return true;
    return this.lostDisks.get(name)?.some((view) => view.holds(index, term)) === true;
  }

  /** A committed entry must be on the disks of a quorum (S6). */
  #checkQuorumHolds({ name, snapshot, before }: Watched, index: number, term: number): void {
    const holds = (id: string) => this.#hasSynced(id, index, term);
    // The step may have committed under one configuration and then appended the next.
    for (const it of [before, snapshot]) {
      if (it !== undefined && isQuorum(effectiveConfiguration(it.context.log), holds)) return;
    }
    const holders = [...this.nodes.keys()].filter(holds);
    this.fail(
      'S6',
      `${name} committed entry ${index} of term ${term},`,
      `but only [${holders}] had it on disk, which is not a majority`,
    );
  }

  /** The leaders of later terms must have a committed entry (S4). */
  #checkLeadersHave(index: number, entry: LedgerEntry): void {
    for (const name of this.nodes.keys()) {
      const context = this.contextOf(name);
      if (context == null || context.leader === null) continue;
      if (context.currentTerm > entry.committedIn) this.#checkHas(context, index, entry);
    }
  }

  #checkHas({ id, log, currentTerm }: RaftContext, index: number, entry: LedgerEntry): void {
    if (index <= log.snapshot.index || termAt(log, index) === entry.term) return;
    this.fail('S4', `${id} leads term ${currentTerm} without ${describeCommitted(index, entry)}`);
  }

  /**
   * A node that lacks a committed entry must be unable to win an election (S4; Raft Figure 8). This
   * check compares the disks, and runs only while the voters have never changed.
   */
  #checkNoRivalCanWin(name: string, index: number, term: number): void {
    const voters = this.#configurations.onlyVoters();
    if (voters === undefined) return;
    // A member that has not started yet has an empty disk.
    const views = voters.map((id) => this.nodes.get(id)?.view ?? new DurableView(id));
    for (const view of views) {
      if (this.#hasSynced(view.node, index, term)) continue;
      const { lastTerm, lastIndex } = view;
      const isNotAhead = (other: DurableView): boolean =>
        (lastTerm - other.lastTerm || lastIndex - other.lastIndex) >= 0;
      let votes = 0;
      for (const other of views) {
        // A node must vote as if it still had the entries that it has lost (`meetsVoteFloor`).
        if (isNotAhead(other) && (this.lostDisks.get(other.node)?.every(isNotAhead) ?? true))
          votes++;
      }
      if (votes <= views.length / 2) continue;
      this.fail(
        'S4',
        `${name} committed entry ${index} of term ${term}`,
        `in term ${this.#ledger[index]?.committedIn}, but ${view.node}, whose log ends in term`,
        `${lastTerm}, can still be elected and overwrite it`,
      );
    }
  }

  // ---- disks

  stored(node: string, index: number, entry: DurableEntry, prevTerm: number | undefined): void {
    let terms = this.#entries[index];
    if (terms === undefined) {
      terms = [];
      this.#entries[index] = terms;
    }
    const known = terms.find(({ term }) => term === entry.term);
    if (known === undefined) {
      terms.push({ node, term: entry.term, hash: entry.hash, prevTerm });
      return;
    }
    const isOther =
      known.prevTerm !== undefined && prevTerm !== undefined && known.prevTerm !== prevTerm;
    if (known.hash !== entry.hash || isOther) {
      const difference = isOther
        ? `after entries of different terms, ${prevTerm} and ${known.prevTerm}`
        : 'with different commands';
      this.fail(
        'S3',
        `${node} and ${known.node} stored entry ${index} of term ${entry.term}`,
        difference,
      );
    }
  }

  /** Checks S6b after the event, because a snapshot may rewrite the entries that follow it. */
  dropped(name: string, index: number, { term }: DurableEntry): void {
    this.sim.sometimes('raft: entry replaced on disk');
    const { view } = this.of(name);
    const diskTerm = view.currentTerm;
    this.#dropped.push(() => {
      const entry = this.#ledger[index];
      // A node in an earlier term may follow an earlier leader, which never had the entry.
      if (entry?.term !== term || diskTerm < entry.committedIn || view.holds(index, term)) return;
      const verb = view.termAt(index) === undefined ? 'deleted' : 'overwrote';
      this.fail('S6b', `${name} ${verb} ${describeCommitted(index, entry)}`);
    });
  }

  hardState(name: string, term: number, votedFor: string | null, before: DurableView): void {
    if (term < before.currentTerm) {
      this.fail('S7', `${name} wrote term ${term} to its disk after term ${before.currentTerm}`);
    }
    const isChanged = before.votedFor !== null && before.votedFor !== votedFor;
    if (term === before.currentTerm && isChanged) {
      this.fail(
        'S8',
        `${name} changed its stored vote in term ${term}`,
        `from ${before.votedFor} to ${votedFor ?? 'no vote'}`,
      );
    }
    if (term > before.currentTerm) this.#sent.entersTerm(name, term);
  }

  snapshot(name: string, { index, term, members, bytes }: StoredSnapshot): void {
    const known = this.#ledger[index];
    if (known?.term !== term) {
      const actual = known === undefined ? 'is not committed' : `is from term ${known.term}`;
      this.fail(
        'S18',
        `${name} saved a snapshot up to entry ${index} of term ${term}, but that entry ${actual}`,
      );
    } else if (bytes !== undefined && this.#stateIn !== undefined) {
      this.#checkSnapshotState(`${name} saved`, index, this.#stateIn(bytes));
    }
    const wrong = this.#configurations.checkSnapshot(index, members);
    if (wrong !== undefined) this.fail('S17', name, wrong);
  }

  // ---- after every event

  #check(): undefined {
    // In a system with several groups, most events do not affect this one.
    if (this.#touched.length + this.#dropped.length === 0 && this.#wrong === undefined) return;
    while (this.#touched.length > 0) {
      const { name, applied, service } = this.#touched.pop() as Watched;
      const context = this.contextOf(name);
      if (context === undefined) continue;
      const ledTerm = context.leader === null ? 0 : context.currentTerm;
      if (service && service.ledTerm !== ledTerm) {
        const [actual, expected] = [service.ledTerm, ledTerm].map((it) =>
          it === 0 ? 'no term' : `term ${it}`,
        );
        this.fail('S53', `${name} leads ${expected}, but told its service that it leads ${actual}`);
      }
      if (context.commitIndex === applied) continue;
      this.fail(
        'S10',
        `${name} committed up to entry ${context.commitIndex}, but applied up to entry ${applied}`,
      );
    }
    if (this.#dropped.length > 0) for (const check of this.#dropped.splice(0)) check();
    if (this.#wrong === undefined) return undefined;
    // A violation has the name of its invariant: `raft.S6`.
    const [, id = 'S28', detail = this.#wrong] = /^([SL]\d+b?): (.*)$/s.exec(this.#wrong) ?? [];
    this.#wrong = undefined;
    if (!this.#isMuted) this.sim.violate(`raft.${id}`, detail);
    return undefined;
  }
}

function describeCommitted(index: number, { committedBy, committedIn }: LedgerEntry): string {
  return `entry ${index}, which ${committedBy} had committed in term ${committedIn}`;
}
