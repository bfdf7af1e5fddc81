/**
 * The cluster checker of the Raft scenarios. It observes every step, sent message, durable record
 * and applied entry, and keeps its own list of committed entries (the ledger). Each check names its
 * invariant and examines only what the step changed.
 */
import type { Observation } from '../../../../../actors/actor.js';
import {
  type Configuration,
  isQuorum,
  votersOf,
} from '../../../../../machines/raft/configuration.js';
import { type RaftSnapshot, roleOf } from '../../../../../machines/raft/invariants.js';
import { effectiveConfiguration, termAt } from '../../../../../machines/raft/log-metadata.js';
import type { RaftContext } from '../../../../../machines/raft/state.js';
import { MICROS_PER_TICK } from '../../../../runtime/storage/sync-meter.js';
import type { Simulation } from '../../simulation.js';
import { Configurations } from './configuration-steps.js';
import {
  type DurableEntry,
  DurableView,
  type DurableWatcher,
  type StoredSnapshot,
} from './durable-view.js';
import { RareStates } from './rare-states.js';
import { SentMessages } from './sent-messages.js';
import { foldEntry, hashBytes } from './state-hash.js';
import { checkStep, Leases } from './step-checks.js';
import { StepChecker } from './steps/checker.js';
import { progressIn } from './steps/step.js';
import type { Step } from './targeted-faults.js';
import type { LedgerEntry, Watched } from './watched.js';

export type { LedgerEntry, Watched } from './watched.js';

export interface RaftCheckerOptions {
  readonly names: readonly string[];
  /** The members of the beginning. */
  readonly initial: Configuration;
  /** The state that a snapshot holds, as `applied` folds it; without it that is not checked. */
  readonly stateIn?: (bytes: Uint8Array) => number;
  /** See `RaftSpawnInput`; default false. */
  readonly beginTogether?: boolean;
}

type Entry = Pick<DurableEntry, 'term' | 'hash'> & { readonly prevTerm: number | undefined };

export class RaftChecker implements DurableWatcher {
  readonly sim: Simulation;
  readonly nodes = new Map<string, Watched>();
  readonly rare: RareStates;
  readonly #stateIn: RaftCheckerOptions['stateIn'];
  readonly #sent: SentMessages;
  readonly #leases: Leases;
  readonly #configurations: Configurations;
  /** By index; no holes from 1 to `committed`. */
  readonly #ledger: LedgerEntry[] = [{ term: 0, hash: 0, state: 0, committedIn: 0 }];
  /** What stands at an index in a term, wherever it was seen first (S3). */
  readonly #entries: Entry[][] = [];
  readonly #leaders = new Map<number, string>();
  /** Nodes that this event has changed. */
  readonly #touched: Watched[] = [];
  readonly #dropped: (() => void)[] = [];
  #wrong: string | undefined;

  constructor(
    sim: Simulation,
    { names, initial, stateIn, beginTogether = false }: RaftCheckerOptions,
  ) {
    this.sim = sim;
    this.#stateIn = stateIn;
    this.rare = new RareStates(sim, this);
    this.#sent = new SentMessages(this);
    this.#leases = new Leases(this);
    this.#configurations = new Configurations(initial);
    for (const name of names) {
      const view = new DurableView(name);
      this.nodes.set(name, {
        name,
        view,
        judge: new StepChecker(view, beginTogether),
        incarnation: 0,
        snapshot: undefined,
        before: undefined,
        applied: 0,
        state: 0,
      });
    }
    sim.watchSends((envelope) => this.#sent.sent(envelope));
    sim.invariant('raft', () => this.#check());
  }

  /** What a node must be spawned with: the oracle sees its steps, and then somebody else may. */
  observerOf(name: string, then?: (step: Step) => void): (observation: Observation) => void {
    const node = this.of(name);
    return (observation) => {
      const { before, event, after } = observation;
      const step = { name, before, event, after } as Step;
      this.#stepped(node, step, observation);
      then?.(step);
    };
  }

  /** Looks at the disk of a node that has just been spawned. */
  watchDisk(name: string): void {
    const { view } = this.of(name);
    this.sim.disk(name).watch((record) => view.take(record, this));
  }

  /** The highest index that anybody has committed. */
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

  /** Undefined when it is dead. */
  snapshotOf(name: string): RaftSnapshot | undefined {
    return this.sim.state<RaftSnapshot>(name);
  }

  contextOf(name: string): RaftContext | undefined {
    return this.snapshotOf(name)?.context;
  }

  /** Whether it is a member, by what is committed. */
  isMember(name: string): boolean {
    return this.#configurations.isMember(name);
  }

  /** Who leads that term, or has led it. */
  leaderOf(term: number): string | undefined {
    return this.#leaders.get(term);
  }

  /** A client asks for a read (S16). */
  readAsked(client: string, correlation: number): void {
    this.#sent.readAsked(client, correlation);
  }

  /** The first is what the failure line shows. */
  fail(invariant: string, detail: string): void {
    this.#wrong ??= `${invariant}: ${detail}`;
  }

  // ---- steps

  /** A node's machine has taken a step, and is about to perform its effects. */
  #stepped(node: Watched, step: Step, observation: Observation): void {
    const { before, after } = step;
    if (before === undefined) {
      this.rare.ended(node);
      this.#incarnationOf(step.name, this.sim.actor(step.name).incarnation);
    }
    node.before = before;
    node.snapshot = after;
    if (this.#touched.at(-1) !== node) this.#touched.push(node);
    const wrong =
      checkStep(step, node.view) ??
      this.#configurations.check(before?.context, after.context) ??
      node.judge.judge(observation);
    if (wrong !== undefined) this.#wrong ??= `${wrong} (${step.name})`;
    if (roleOf(after) === 'leader') this.#checkLeader(after.context, before);
    if (step.event.type === 'persisted') this.#checkDiskLatency(after.context);
    this.#leases.stepped(step);
    this.rare.stepped(step);
  }

  /** A node stretches its timeouts only as far as the true latency of its disk justifies. */
  #checkDiskLatency({ id, slowDisk }: RaftContext): void {
    if (slowDisk === null) return;
    const { longestMicros } = this.sim.disk(id).timer;
    if (slowDisk.syncMicros <= 2 * longestMicros + MICROS_PER_TICK) return;
    const truth = `its slowest took ${longestMicros} µs`;
    this.sim.violate('disk.latency', `${id} expects syncs of ${slowDisk.syncMicros} µs; ${truth}`);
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
      const was = before && progressIn(before.context, peer)?.matchIndex;
      if (matchIndex === 0 || matchIndex === was) continue;
      const view = this.nodes.get(peer)?.view;
      // One that has gone on to a later term may have lost it again: then it counts no more.
      if (view === undefined || view.currentTerm > currentTerm) continue;
      if (matchIndex <= view.snapshotIndex) continue;
      const term = termAt(log, matchIndex);
      if (term !== undefined && view.termAt(matchIndex) !== term) {
        this.fail('S27', `${id} takes it that ${peer} has ${matchIndex} of term ${term}`);
      }
    }
  }

  /** S1, S4 and S29 of a new leader. */
  #checkNewLeader(context: RaftContext): void {
    const { currentTerm, id, log } = context;
    this.noteLeader(currentTerm, id);
    const votes = (name: string) => this.#sent.hasVoted(name, currentTerm, id);
    if (!isQuorum(effectiveConfiguration(log), votes)) {
      const from = votersOf(effectiveConfiguration(log)).filter(votes);
      this.fail('S1', `${id} leads term ${currentTerm} with the votes of [${from}] only`);
    }
    const last = this.#ledger[this.committed] as LedgerEntry;
    if (last.committedIn < currentTerm) this.#checkHas(context, this.committed, last.term);
    this.#leases.elected(context);
  }

  noteLeader(term: number, name: string): void {
    const before = this.#leaders.get(term);
    if (before === undefined) {
      this.#leaders.set(term, name);
      this.rare.elected(term);
    } else if (before !== name) {
      this.fail('S1', `${before} and ${name} both lead term ${term}`);
    }
  }

  // ---- what the services report

  /** A life applies an entry (S5, S11, S19). */
  applied(
    name: string,
    incarnation: number,
    entry: { readonly index: number; readonly term: number; readonly command: Uint8Array | null },
  ): void {
    const node = this.#incarnationOf(name, incarnation);
    const { index, term, command } = entry;
    if (index !== node.applied + 1) {
      this.fail('S11', `${name} applied ${index} after ${node.applied}`);
    }
    node.applied = index;
    node.state = foldEntry(node.state, index, command);
    const known = this.#ledger[index];
    if (known === undefined) {
      const hash = command === null ? 0 : hashBytes(command);
      const committedIn = node.snapshot?.context.currentTerm ?? 0;
      this.#commit(node, index, { term, hash, state: node.state, committedIn });
    } else if (known.term !== term || known.state !== node.state) {
      this.fail('S5', `${name} applied another entry at ${index} than was committed`);
    }
  }

  /** A life takes a snapshot's state, or begins with it (S18). */
  restored(name: string, incarnation: number, index: number, state: number): void {
    const node = this.#incarnationOf(name, incarnation);
    if (index < node.applied) this.fail('S11', `${name} went from ${node.applied} to ${index}`);
    if (this.#ledger[index]?.state !== state) {
      this.fail('S18', `the snapshot at ${index} that ${name} restored is another state`);
    }
    node.applied = index;
    node.state = state;
  }

  #incarnationOf(name: string, incarnation: number): Watched {
    const node = this.of(name);
    if (node.incarnation !== incarnation) {
      node.incarnation = incarnation;
      node.applied = 0;
      node.state = 0;
    }
    return node;
  }

  #commit(node: Watched, index: number, entry: LedgerEntry): void {
    if (index !== this.#ledger.length) this.fail('S5', `${node.name} left out ${index - 1}`);
    else this.#ledger.push(entry);
    this.#checkQuorumHolds(node, index, entry.term);
    this.#checkLeadersHave(index, entry);
    this.#checkNoRivalCanWin(node.name, index, entry.term);
    this.#configurations.committed(index, entry.term);
  }

  /** Some quorum has it on disk, by the disks themselves (S6). */
  #checkQuorumHolds({ name, snapshot, before }: Watched, index: number, term: number): void {
    const holds = (id: string) => this.nodes.get(id)?.view.holds(index, term) === true;
    // The step may have appended the next configuration: the commit was by the one before it.
    for (const it of [before, snapshot]) {
      if (it !== undefined && isQuorum(effectiveConfiguration(it.context.log), holds)) return;
    }
    const who = [...this.nodes.keys()].filter(holds);
    this.fail('S6', `${name} committed ${index} of term ${term}; only [${who}] have it on disk`);
  }

  /** Leaders of later terms have what is committed (S4). */
  #checkLeadersHave(index: number, { term, committedIn }: LedgerEntry): void {
    for (const name of this.nodes.keys()) {
      const context = this.contextOf(name);
      if (context == null || context.leader === null) continue;
      if (context.currentTerm > committedIn) this.#checkHas(context, index, term);
    }
  }

  #checkHas({ id, log, currentTerm }: RaftContext, index: number, term: number): void {
    if (index <= log.snapshot.index || termAt(log, index) === term) return;
    this.fail('S4', `${id} leads term ${currentTerm} without entry ${index} of term ${term}`);
  }

  /**
   * Nor could anybody win an election without it: that is what it means to be committed, and what
   * Figure 8 loses (S4). Told from the disks, while the members are those of the beginning.
   */
  #checkNoRivalCanWin(name: string, index: number, term: number): void {
    const voters = this.#configurations.onlyVoters();
    if (voters === undefined) return;
    const views = voters.map((id) => this.of(id).view);
    for (const view of views) {
      if (view.holds(index, term)) continue;
      const { lastTerm, lastIndex } = view;
      let votes = 0;
      for (const other of views) {
        const own = other.lastTerm;
        if (lastTerm > own || (lastTerm === own && lastIndex >= other.lastIndex)) votes++;
      }
      if (votes <= views.length / 2) continue;
      this.fail('S4', `${name} committed ${index} of term ${term}; ${view.node} can win without`);
    }
  }

  // ---- what reaches a disk

  stored(node: string, index: number, entry: DurableEntry, prevTerm: number | undefined): void {
    let terms = this.#entries[index];
    if (terms === undefined) {
      terms = [];
      this.#entries[index] = terms;
    }
    const known = terms.find(({ term }) => term === entry.term);
    if (known === undefined) {
      terms.push({ term: entry.term, hash: entry.hash, prevTerm });
      return;
    }
    const isOther =
      known.prevTerm !== undefined && prevTerm !== undefined && known.prevTerm !== prevTerm;
    if (known.hash !== entry.hash || isOther) {
      this.fail('S3', `${node} has another entry ${index} of term ${entry.term} than others`);
    }
  }

  /** Judged after the event: a snapshot's tail is written anew, behind it (S6b). */
  dropped(name: string, index: number, { term }: DurableEntry): void {
    this.rare.dropped(index, term);
    const { view } = this.of(name);
    const diskTerm = view.currentTerm;
    this.#dropped.push(() => {
      const entry = this.#ledger[index];
      // Who has not heard of that term may obey a leader of before, who did not have the entry.
      if (entry?.term !== term || diskTerm < entry.committedIn || view.holds(index, term)) return;
      this.fail('S6b', `${name} dropped the committed entry ${index} of term ${term}`);
    });
  }

  hardState(name: string, term: number, votedFor: string | null, before: DurableView): void {
    if (term < before.currentTerm) {
      this.fail('S7', `${name} wrote term ${term} after ${before.currentTerm}`);
    }
    const isChanged = before.votedFor !== null && before.votedFor !== votedFor;
    if (term === before.currentTerm && isChanged) {
      this.fail('S8', `${name} wrote another vote in term ${term}`);
    }
    if (term > before.currentTerm) this.#sent.entersTerm(name, term);
  }

  snapshot(name: string, { index, term, members, bytes }: StoredSnapshot): void {
    const known = this.#ledger[index];
    if (known?.term !== term) this.fail('S18', `${name} wrote a snapshot at ${index}, uncommitted`);
    else if (bytes !== undefined && (this.#stateIn?.(bytes) ?? known.state) !== known.state) {
      this.fail('S18', `${name} wrote a snapshot at ${index} of another state`);
    }
    const wrong = this.#configurations.checkSnapshot(index, members);
    if (wrong !== undefined) this.fail('S17', `${name}: ${wrong}`);
  }

  // ---- after every event

  #check(): undefined {
    // After most events of a system with several groups.
    if (this.#touched.length + this.#dropped.length === 0 && this.#wrong === undefined) return;
    while (this.#touched.length > 0) {
      const { name, applied, service } = this.#touched.pop() as Watched;
      const context = this.contextOf(name);
      if (context === undefined) continue;
      if (service && service.ledTerm !== (context.leader === null ? 0 : context.currentTerm)) {
        this.fail('S53', `the service of ${name} is not told of its office`);
      }
      if (context.commitIndex === applied) continue;
      this.fail('S10', `${name} has committed ${context.commitIndex} and applied ${applied}`);
    }
    if (this.#dropped.length > 0) for (const judge of this.#dropped.splice(0)) judge();
    if (this.#wrong === undefined) return undefined;
    // A violation has the name of its invariant: `raft.S6`.
    const [, id = 'S28', detail = this.#wrong] = /^([SL]\d+b?): (.*)$/s.exec(this.#wrong) ?? [];
    this.#wrong = undefined;
    this.sim.violate(`raft.${id}`, detail);
    return undefined;
  }
}
