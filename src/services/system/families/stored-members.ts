/**
 * The rows of a partition's members, and whether they fit the running code.
 *
 * A summary depends on the code, so the partition stores which code has written the summaries. If
 * that is the running code, a start reads no member. Otherwise `convertAll` reads every member
 * before the start, or the partition's _conversion pass_ reads them while it serves calls.
 */
import {
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../../actors/cluster-version.js';
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import type { Misfit } from '../deploys/migration.js';
import { incompatibleError, type StateLoader } from '../deploys/state-loader.js';
import type { FamilyCode } from '../deploys/version.js';
import { keyOf } from '../messaging/peers.js';
import { ROW, rowKey } from '../storage/link-rows.js';
import { RowLog, type RowSource } from '../storage/row-log.js';
import type { Row, Summary } from '../storage/rows.js';
import { type Changes, type ConvertedMember, convertedMember, ifStorable } from './summaries.js';

export const CODE_KEY = rowKey(ROW.code, '');
/**
 * `StoredCode.clockMs` is ahead of the clock by up to the first time, so that it seldom changes. A
 * clock that is behind it by more than the second time was set back.
 */
const CLOCK_MS = { ahead: 1000, behind: 3000 };
/** An error names this many of the members that do not fit. */
const NAMED_MISFITS = 100;

/** The value of the row `CODE_KEY`, as JSON. */
export interface StoredCode extends FamilyCode {
  /** No timer in a summary has started after this Unix time. */
  readonly clockMs: number;
  /** Set until every member is converted for this code. */
  readonly pass?: ConversionPass;
}

export interface ConversionPass {
  /** The Unix time of the deploy, from which the timers that it adds count. */
  readonly sinceMs: number;
  /** False if the pass changes only summaries. */
  readonly changesRecords: boolean;
}

export interface MemberSource extends RowSource {
  /** A simulation has none, and calls `convertAll` at each start. */
  readonly code?: FamilyCode;
  /** Before cluster version 8, no row gets a summary, so every member stays loaded. */
  readonly cluster?: ClusterVersionSource | undefined;
}

export type MemberVisitor = (member: ConvertedMember, stored: Row) => void;

/** The members that do not fit. */
export class Misfits {
  count = 0;
  first: Misfit | undefined;
  /** The first ones. */
  readonly keys: string[] = [];

  add(member: Address, misfit: Misfit): void {
    this.first ??= misfit;
    if (this.count++ < NAMED_MISFITS) this.keys.push(keyOf(member));
  }
}

export class StoredMembers {
  readonly log: RowLog;
  /** The number of stored members with each label. Those without a summary have an empty one. */
  readonly labels: Map<string, number>;
  readonly misfits = new Misfits();
  /** Set while the conversion pass has members to visit. */
  pass: ConversionPass | undefined;
  readonly #family: string;
  readonly #loader: StateLoader;
  readonly #source: MemberSource;
  #storedCode: StoredCode | undefined;

  /** Decodes no member. Throws `DATA_VERSION`. */
  constructor(
    family: string,
    loader: StateLoader,
    records: Iterable<Uint8Array>,
    source: MemberSource = {},
  ) {
    this.#family = family;
    this.#loader = loader;
    this.#source = source;
    this.log = loader.spec.persist
      ? new RowLog(family, 'family', records, source)
      : new RowLog(family, 'family', []);
    this.labels = this.log.stored?.countLabels() ?? new Map();
    this.#storedCode = storedCodeIn(this.log.eagerValue(CODE_KEY));
  }

  /**
   * Reads every member that may not fit, notes the misfits, and converts the others in the next
   * write. Throws `DATA_VERSION`, or `INCOMPATIBLE` if other code has an unfinished conversion.
   */
  convertAll(visit?: MemberVisitor, loader = this.#loader): this {
    const { log, labels } = this;
    const isOutdated = this.#isOutdated();
    assertConverted(this.#family, this.#storedCode, this.#source.code?.version);
    this.pass = this.#storedCode?.pass;
    if (this.#storedCode !== undefined) this.#storeCode();
    const names = isOutdated ? log.keys('member') : log.keys('member', { upTo: 0 });
    for (const name of isOutdated || labels.has('') ? names : []) {
      const stored = log.get(name) as Row;
      if (!isOutdated && stored[2]?.label) continue;
      const member = this.convert(stored, loader);
      if ('misfit' in member) this.misfits.add(name, member.misfit);
      addToCount(labels, stored[2]?.label ?? '', -1);
      addToCount(labels, member.row[2]?.label ?? '', 1);
      visit?.(member, stored);
    }
    this.endPass();
    return this;
  }

  /**
   * Instead of `convertAll`, leaves the members of other code to the conversion pass. A check must
   * have read them all. Throws `INCOMPATIBLE` as `convertAll` does.
   */
  convertLater(changes: Changes): this {
    const stored = this.#storedCode;
    const version = this.#source.code?.version;
    assertConverted(this.#family, stored, version);
    // Stored code proves cluster version 8, even if this server has yet to learn of that version.
    if (!this.#isOutdated() || (stored === undefined && !this.#hasSummaries())) return this;
    if (changes === 'nothing' || this.labels.size === 0) this.endPass();
    else if (stored?.pass && stored.version === version) this.#beginPass(stored.pass);
    else {
      const changesRecords = changes === 'records' && stored?.version !== version;
      this.#beginPass({ sinceMs: this.#loader.unixMs(), changesRecords });
    }
    return this;
  }

  /**
   * Begins a pass, and returns true, if the clock was set back. The wake times may then be too far
   * in the future, and only a restart of each member limits its timers to their delays.
   */
  checkClock(): boolean {
    if (this.pass !== undefined || !this.#isClockSetBack()) return false;
    this.#beginPass({ sinceMs: this.#loader.unixMs(), changesRecords: false });
    return true;
  }

  /** Call this once every member has been through `convert`. */
  endPass(): void {
    this.pass = undefined;
    // If the clock was set back during the pass, `checkClock` must still notice that.
    if (this.#storedCode !== undefined) this.#storeCode(this.#storedCode.clockMs);
  }

  /** Decodes a stored row. If the running code needs another row, the next write replaces it. */
  convert(stored: Row, loader = this.#loader): ConvertedMember {
    const options = { sinceMs: this.pass?.sinceMs, hasSummary: this.#hasSummaries() };
    const member = convertedMember(loader, stored, options);
    if (member.changes !== 'nothing') this.#set(member.row);
    return member;
  }

  /** Adds a member's row to the next write. Returns the summary, unless the row cannot have it. */
  store(name: Address, record: Uint8Array, summary: Summary): Summary | undefined {
    const stored = this.#hasSummaries() ? ifStorable([name, record], summary) : undefined;
    this.#set([name, record, stored]);
    return stored;
  }

  #hasSummaries(): boolean {
    return hasClusterVersion8(this.#source.cluster);
  }

  /** Whether some members may not have been converted for the running code. */
  #isOutdated(): boolean {
    const stored = this.#storedCode;
    const isSame = stored !== undefined && stored.fingerprint === this.#source.code?.fingerprint;
    return !isSame || stored.pass !== undefined || this.#isClockSetBack();
  }

  #isClockSetBack(): boolean {
    const clockMs = this.#storedCode?.clockMs;
    return clockMs !== undefined && this.#loader.unixMs() < clockMs - CLOCK_MS.behind;
  }

  #beginPass(pass: ConversionPass): void {
    this.pass = pass;
    this.#storeCode();
  }

  /** A summary is stored no earlier than the code that has computed it. */
  #set(row: Row): void {
    const { wakeMs } = row[2] ?? {};
    const stored = this.#storedCode;
    if (wakeMs !== undefined && stored === undefined) this.#storeCode();
    else if (wakeMs && wakeMs < Infinity && stored && this.#loader.unixMs() > stored.clockMs) {
      this.#storeCode(this.#loader.unixMs() + CLOCK_MS.ahead);
    }
    this.log.set(...row);
  }

  /** The default lowers `clockMs` if the clock was set back. Each member must then be converted. */
  #storeCode(given?: number): void {
    const { code } = this.#source;
    if (code === undefined) return;
    const kept = this.#isClockSetBack() ? undefined : this.#storedCode?.clockMs;
    const clockMs = given ?? kept ?? this.#loader.unixMs() + CLOCK_MS.ahead;
    const next = { ...code, clockMs, ...(this.pass && { pass: this.pass }) };
    const text = JSON.stringify(next);
    if (text !== JSON.stringify(this.#storedCode))
      this.log.set(CODE_KEY, new TextEncoder().encode(text));
    this.#storedCode = next;
  }
}

export function storedCodeIn(value: Uint8Array | undefined): StoredCode | undefined {
  return value && JSON.parse(new TextDecoder().decode(value));
}

/** Whether the code with this version must wait, because members could miss a `migrate`. */
export function isConverting(stored: StoredCode | undefined, version: string | undefined): boolean {
  return stored?.pass?.changesRecords === true && stored.version !== version;
}

/** Throws `INCOMPATIBLE` if `isConverting`. */
function assertConverted(
  family: string,
  stored: StoredCode | undefined,
  version: string | undefined,
): void {
  if (!isConverting(stored, version)) return;
  throw new ConclaveError(
    'INCOMPATIBLE',
    `version ${stored?.version} of the module has not converted all members of '${family}' yet, ` +
      'and they must not miss its migrate. Nothing was changed. Run that version until count() ' +
      'of the family resolves, and then deploy again',
  );
}

export function addToCount<Key>(counts: Map<Key, number>, key: Key, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

/** `count` is the number of members that do not fit, in all partitions. */
export function unloadableError(family: string, { keys, first }: Misfits, count: number): Error {
  const misfit = first as Misfit;
  const some = listOf(keys, count);
  const problem = `the family '${family}' cannot load ${count} of its members: ${some}`;
  const skipping = 'To start without these members, whose calls then fail';
  const remedy = `${misfit.remedy}\n${skipping}, pass skipIncompatible: true`;
  return incompatibleError(`${problem}. For '${keys[0]}'`, { ...misfit, remedy });
}

/** `health` and `count` do not show these members, so the start reports them. */
export function skippedWarning(family: string, { keys, first }: Misfits, count: number): string {
  return (
    `the family '${family}' starts without ${count} of its members, which do not fit the code. ` +
    `For '${keys[0]}': ${first?.problem}. To find them all, call list({ status: 'incompatible' })`
  );
}
