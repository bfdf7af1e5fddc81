/**
 * Checks the five safety properties of Figure 3 in the Raft paper on a user's Raft. It never looks
 * into a message, so it accepts any protocol that keeps them. Without `view()`, it checks the
 * consequences that `getState()`, `start()` and `apply` show.
 */
import type { Command } from './interface.js';
import { CODE_ERROR } from './misuse.js';
import type { Cause, StartResult } from './own-server.js';
import {
  EMPTY_LOG,
  type Entry,
  entryAt,
  firstChange,
  type Log,
  lastIndexOf,
  type OwnState,
} from './own-state.js';
import { brief } from './plain-data.js';

/** The first server that committed or applied an index, and its term at that time. */
interface Origin {
  readonly by: string;
  readonly inTerm: number;
}

export class SafetyChecker {
  readonly #majority: number;
  readonly #fail: (invariant: string, detail: string) => void;
  /** The last state of each server. A server that is down counts as if it were only slow. */
  readonly #states = new Map<string, OwnState>();
  /** By term: the leader, and the last index that its `start()` has returned. */
  readonly #leaders = new Map<number, { readonly name: string; lastStarted: number }>();
  /** Every entry that a log has held, by `index@term`. */
  readonly #entries = new Map<string, Entry & { by: string; previousTerm: number | undefined }>();
  /** Both by index. */
  readonly #committed: (Entry & Origin)[] = [];
  readonly #applied: (Pick<Entry, 'command'> & Origin)[] = [];

  constructor(majority: number, fail: (invariant: string, detail: string) => void) {
    this.#majority = majority;
    this.#fail = fail;
  }

  stepped(name: string, cause: Cause, before: OwnState, after: OwnState): void {
    this.#states.set(name, after);
    const { term, isLeader, view } = after;
    if (term < before.term)
      this.#fail('S7', `${name} went back from term ${before.term} to term ${term}`);
    const isElected = isLeader && !(before.isLeader && before.term === term);
    if (isElected) this.#elected(name, term);
    if (view !== undefined) {
      const { log: oldLog = EMPTY_LOG, commitIndex: oldCommit = 0 } = before.view ?? {};
      const changedAt = view.log === oldLog ? Infinity : firstChange(oldLog, view.log);
      if (cause.kind === 'snapshot') this.#checkCompaction(name, cause.index, oldLog, view.log);
      if (isLeader && !isElected && changedAt <= lastIndexOf(oldLog)) {
        this.#fail(
          'S2',
          `${name} removed or changed its entry ${changedAt} while it led term ${term}`,
        );
      }
      this.#checkMatching(name, view.log, changedAt);
      this.#checkCommitted(name, after, Math.min(changedAt, oldCommit + 1));
      if (isElected) this.#checkComplete(name, term, view.log);
      if (view.log !== oldLog || view.commitIndex > oldCommit || cause.kind === 'boot')
        this.#checkElectable();
    }
    if (cause.kind === 'start' && cause.result?.isLeader) this.started(name, cause.result, after);
  }

  /** The server may have moved to any later term since its last `stepped`. */
  stateUnknown(name: string): void {
    this.#states.delete(name);
  }

  applied(name: string, index: number, command: Command | null): void {
    const inTerm = this.#states.get(name)?.term ?? Infinity;
    this.#applied[index] ??= { command, by: name, inTerm };
    const first = this.#applied[index];
    if (first.command === command) return;
    const earlier = `${first.by} applied ${commandText(first.command)} there earlier`;
    this.#fail('S5', `${name} applied ${commandText(command)} at index ${index}, but ${earlier}`);
  }

  #elected(name: string, term: number): void {
    const other = this.#leaders.get(term)?.name;
    if (other === undefined) this.#leaders.set(term, { name, lastStarted: 0 });
    else if (other !== name)
      this.#fail('S1', `${other} and ${name} both became leader of term ${term}`);
  }

  /** The index of a new command shows the length of the leader's log. */
  started(name: string, result: StartResult, { term, isLeader }: OwnState): void {
    const { index } = result;
    const leader = this.#leaders.get(term);
    if (!isLeader || leader === undefined) {
      this.#fail(
        CODE_ERROR,
        `${name} returned isLeader: true from start(), but false from getState()`,
      );
      return;
    }
    if (result.term !== term) {
      this.#fail(
        CODE_ERROR,
        `${name} returned term ${result.term} from start(), but term ${term} from getState()`,
      );
    }
    const gave = `${name} leads term ${term} and gave index ${index} to a new command`;
    const applied = this.#applied[index];
    if (index <= leader.lastStarted) {
      this.#fail('S2', `${gave}, although it gave index ${leader.lastStarted} to an earlier one`);
    } else if (applied !== undefined && applied.inTerm <= term) {
      this.#fail(
        'S4',
        `${gave}, so it lacks the entry that ${applied.by} applied there in term ${applied.inTerm}`,
      );
    }
    leader.lastStarted = index;
  }

  /** A wrong offset would otherwise appear as a violation of an unrelated property. */
  #checkCompaction(name: string, index: number, before: Log, after: Log): void {
    if (lastIndexOf(after) === lastIndexOf(before)) return;
    this.#fail(
      CODE_ERROR,
      `snapshot(${index}) moved the end of ${name}'s log from index ${lastIndexOf(before)} to ` +
        `${lastIndexOf(after)}. Keep the later entries, and return lastIncludedIndex from view()`,
    );
  }

  /** By induction, two logs match if equal entries always follow entries of the same term. */
  #checkMatching(name: string, log: Log, from: number): void {
    for (let index = from; index <= lastIndexOf(log); index++) {
      const { term, command } = entryAt(log, index) as Entry;
      const previousTerm = this.#termAt(log, index - 1);
      const key = `${index}@${term}`;
      const first = this.#entries.get(key);
      if (first === undefined) this.#entries.set(key, { term, command, by: name, previousTerm });
      else if (first.command !== command) {
        this.#fail(
          'S3',
          `entry ${key} is ${commandText(command)} on ${name}, ` +
            `but was ${commandText(first.command)} on ${first.by}`,
        );
      } else if (previousTerm && first.previousTerm && previousTerm !== first.previousTerm) {
        const theirs = `${index - 1}@${first.previousTerm} on ${first.by}`;
        this.#fail(
          'S3',
          `entry ${key} follows ${index - 1}@${previousTerm} on ${name}, but followed ${theirs}`,
        );
      }
    }
  }

  #checkCommitted(name: string, { term, view }: OwnState, from: number): void {
    if (view === undefined) return;
    const last = Math.min(view.commitIndex, lastIndexOf(view.log));
    for (let index = Math.max(from, view.log.snapshotIndex + 1); index <= last; index++) {
      const entry = entryAt(view.log, index) as Entry;
      const first = this.#committed[index];
      if (first === undefined) this.#committed[index] = { ...entry, by: name, inTerm: term };
      else if (first.term !== entry.term) {
        this.#fail(
          'S5',
          `${name} counts entry ${index}@${entry.term} as committed, ` +
            `but ${this.#commitText(index)}`,
        );
      }
    }
  }

  #checkComplete(name: string, term: number, log: Log): void {
    const index = this.#committed.findLastIndex((it) => it !== undefined && it.inTerm < term);
    if (index < 1 || this.#has(log, index)) return;
    this.#fail(
      'S4',
      `${this.#commitText(index)}, but ${name} became leader of term ${term} without it`,
    );
  }

  /** Finds a lost commit before the election that would reveal it, which may never happen. */
  #checkElectable(): void {
    const index = this.#committed.length - 1;
    if (index < 1) return;
    const logs = [...this.#states.values()].flatMap(({ view }) => view?.log ?? []);
    for (const [name, { view }] of this.#states) {
      if (view === undefined || this.#has(view.log, index)) continue;
      if (logs.filter((it) => this.#isUpToDate(view.log, it)).length < this.#majority) continue;
      this.#fail(
        'S4',
        `${this.#commitText(index)}, but ${name} lacks it and could win an election with its log`,
      );
    }
  }

  /** The election restriction (Raft §5.4.1). False if a term is unknown. */
  #isUpToDate(candidate: Log, voter: Log): boolean {
    const own = this.#termAt(candidate, lastIndexOf(candidate)) ?? -1;
    const theirs = this.#termAt(voter, lastIndexOf(voter)) ?? Infinity;
    return own === theirs ? lastIndexOf(candidate) >= lastIndexOf(voter) : own > theirs;
  }

  #has(log: Log, index: number): boolean {
    return index <= log.snapshotIndex || entryAt(log, index)?.term === this.#committed[index]?.term;
  }

  #termAt(log: Log, index: number): number | undefined {
    return entryAt(log, index)?.term ?? log.snapshotTerm ?? this.#committed[index]?.term;
  }

  #commitText(index: number): string {
    const { by, term, inTerm } = this.#committed[index] as Entry & Origin;
    return `${by} committed entry ${index}@${term} in term ${inTerm}`;
  }
}

function commandText(command: Command | null): string {
  return command === null ? 'a no-op' : `command ${brief(command)}`;
}
