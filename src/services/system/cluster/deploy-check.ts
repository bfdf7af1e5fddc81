/**
 * Checks the stored members against a version of the module that has yet to take over. The check
 * reads this server's replica while the earlier version serves. Each round reads only the rows that
 * have changed since the last round, so little is left for the takeover, during which calls wait.
 */
import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { nextTurn, sleep, unixMs } from '../../../runtime/support/timers.js';
import { refusal } from '../application/lost-state.js';
import type { SystemFamily } from '../define.js';
import type { Misfit } from '../deploys/migration.js';
import { StateLoader } from '../deploys/state-loader.js';
import {
  CODE_KEY,
  isConverting,
  Misfits,
  skippedWarning,
  storedCodeIn,
  unloadableError,
} from '../families/stored-members.js';
import { CHANGES, type Changes, convertedMember } from '../families/summaries.js';
import { partitionsOf } from '../messaging/addresses.js';
import type { PackedRows } from '../storage/packed-rows.js';
import { encodeRow, NO_VALUE, type Row, type RowKey, rowIn } from '../storage/rows.js';
import type { CheckedModule } from './stored-rows.js';
import type { TableMemory, TablePosition } from './table/table-memory.js';
import { PROCESS_LOOP } from './thread-link.js';

/** A round lets the other work of its thread run after this time. */
const SLICE_MS = 5;
/** The pause between two rounds of a standby. */
const FOLLOW_MS = 100;
/** A start looks at the replica this often, and stops waiting for one that stalls for this long. */
const POLL_MS = 10;
const STALL_MS = 5_000;

/** What the rounds have found in one partition. */
class PartitionCheck {
  readonly name: Address;
  readonly family: string;
  changes: Changes = 'nothing';
  /** The members whose last checked rows do not fit. They may have been removed since. */
  readonly #unfit = new Set<Address>();
  readonly #loader: StateLoader;

  constructor(name: Address, family: string, loader: StateLoader) {
    this.name = name;
    this.family = family;
    this.#loader = loader;
  }

  /** Throws `DATA_VERSION`. */
  check(row: Row): Misfit | undefined {
    const member = convertedMember(this.#loader, row, { hasSummary: true });
    if (CHANGES.indexOf(member.changes) > CHANGES.indexOf(this.changes))
      this.changes = member.changes;
    if ('misfit' in member) this.#unfit.add(row[0]);
    else this.#unfit.delete(row[0]);
    return 'misfit' in member ? member.misfit : undefined;
  }

  /** Adds the members that still exist, and do not fit. Only the first one is decoded again. */
  addMisfits(memory: TableMemory, misfits: Misfits): void {
    const { member: members } = memory.rowsOf(this.name)?.tables ?? {};
    for (const name of this.#unfit) {
      const row = rowAt(members, this.family, name);
      const misfit = row && (misfits.first ?? this.check(row));
      if (misfit !== undefined) misfits.add(name, misfit);
    }
  }
}

export class DeployCheck {
  readonly #module: CheckedModule;
  #partitions: PartitionCheck[] = [];
  /** By the name of the family. */
  readonly #loaders = new Map<string, StateLoader>();
  /** All rows of this memory were checked, apart from those with a greater stamp. */
  #checked: { readonly memory: TableMemory; readonly stamp: number } | undefined;
  /** The last round. Each round waits for the one before it. */
  #round: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(module: CheckedModule) {
    this.#module = module;
  }

  /**
   * The check of a server's start. It waits until the replica has reached `position`, and until no
   * member waits for another version's `migrate`. Resolves with the memory whose members fit, or
   * with undefined if the server has no replica to read. Rejects with `ACTOR_FAILED` or `CLOSED`.
   */
  async atStart(
    localMemory: () => TableMemory | undefined,
    position: TablePosition,
    onWait: () => void,
  ): Promise<TableMemory | undefined> {
    const isBehind = (): boolean => localMemory()?.hasReached(position) === false;
    await this.#waitWhile(isBehind, () => localMemory()?.stamp);
    if (isBehind()) return undefined;
    // The writes of a pass may leave the replica so far behind that a snapshot replaces its memory.
    const mustWait = (): boolean => isBehind() || this.#mustWait(localMemory());
    if (mustWait()) onWait();
    // An active server commits even while it is idle. Without one, the pass cannot end.
    const progress = () => (isBehind() ? localMemory()?.stamp : localMemory()?.position.sequence);
    await this.#waitWhile(mustWait, progress);
    const memory = isBehind() ? undefined : localMemory();
    if (memory === undefined) return undefined;
    await this.catchUp(memory);
    // The first round may have taken long, and the takeover may follow at once.
    await this.catchUp(memory);
    this.verify(memory);
    return memory;
  }

  /** Checks every row that was written before this call. Rejects with `ACTOR_FAILED`. */
  catchUp(memory: TableMemory): Promise<void> {
    const round = this.#round.then(() => this.#runRound(memory));
    this.#round = round.catch(() => {});
    return round;
  }

  /** Repeats `catchUp` while `isNeeded`. The takeover reports an error that a round has met. */
  async follow(localMemory: () => TableMemory | undefined, isNeeded: () => boolean): Promise<void> {
    while (!this.#isClosed && isNeeded()) {
      const memory = localMemory();
      const hasFailed = memory && (await this.catchUp(memory).catch(() => true));
      if (hasFailed) return;
      await sleep(FOLLOW_MS);
    }
  }

  /** A round that is running rejects with `CLOSED`. */
  close(): void {
    this.#isClosed = true;
  }

  /** Also ends once the result of `progress` has stayed the same for `STALL_MS`. */
  async #waitWhile(isWaiting: () => boolean, progress: () => number | undefined): Promise<void> {
    let last = progress();
    for (let stalledMs = 0; isWaiting() && stalledMs < STALL_MS;) {
      await sleep(POLL_MS);
      this.#assertOpen();
      stalledMs = progress() === last ? stalledMs + POLL_MS : 0;
      last = progress();
    }
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new ConclaveError('CLOSED', 'the start was aborted');
  }

  /** Whether members still wait for the `migrate` of another version. */
  #mustWait(memory: TableMemory | undefined): boolean {
    return this.#families().some(([family]) => {
      return partitionsOf(family).some((partition) => {
        const [, value] = rowAt(memory?.rowsOf(partition)?.tables.eager, family, CODE_KEY) ?? [];
        return isConverting(storedCodeIn(value), this.#module.version);
      });
    });
  }

  /**
   * Throws `ACTOR_FAILED` if a checked member does not fit. With `skipIncompatible`, it returns a
   * warning for each family with such members instead.
   */
  verify(memory: TableMemory): string[] {
    assert(memory === this.#checked?.memory, 'the last round has read this memory');
    return [...Map.groupBy(this.#partitions, (it) => it.family)].flatMap(([family, partitions]) => {
      const misfits = new Misfits();
      for (const partition of partitions) partition.addMisfits(memory, misfits);
      if (misfits.count === 0) return [];
      if (this.#module.options.skipIncompatible)
        return skippedWarning(family, misfits, misfits.count);
      throw refusal(`cannot start '${family}'`, unloadableError(family, misfits, misfits.count));
    });
  }

  /** The families that need the warning `missing_fields`; see `StateLoader.filledFields`. */
  filledFields(): [family: string, fields: string[]][] {
    const filled = [...this.#loaders].filter(([, { filledFields }]) => filledFields.size > 0);
    return filled.map(([family, { filledFields }]) => [family, [...filledFields.keys()]]);
  }

  /** The most that the conversion of a checked row changes. */
  changesOf(driver: Address): Changes {
    return this.#partitions.find(({ name }) => name === driver)?.changes ?? 'records';
  }

  #families(): [string, SystemFamily][] {
    const { families = {} } = this.#module.definition;
    return Object.entries(families).filter(([, { persist }]) => persist);
  }

  async #runRound(memory: TableMemory): Promise<void> {
    // After a restart or a snapshot, the replica has a new memory with other stamps.
    if (memory !== this.#checked?.memory) this.#reset(memory);
    const range = { of: 'stamp', above: this.#checked?.stamp ?? 0, upTo: memory.stamp } as const;
    let sliceEndMs = PROCESS_LOOP.elapsedMs() + SLICE_MS;
    for (const partition of this.#partitions) {
      const { name, family } = partition;
      for (const record of memory.rowsOf(name)?.tables.member.scan(range) ?? []) {
        try {
          partition.check(rowIn(family, record));
        } catch (cause) {
          throw refusal(`cannot start '${family}'`, cause as Error);
        }
        if (PROCESS_LOOP.elapsedMs() < sliceEndMs) continue;
        await nextTurn();
        this.#assertOpen();
        sliceEndMs = PROCESS_LOOP.elapsedMs() + SLICE_MS;
      }
    }
    this.#checked = { memory, stamp: range.upTo };
  }

  #reset(memory: TableMemory): void {
    const { cluster } = this.#module;
    this.#checked = { memory, stamp: 0 };
    this.#partitions = this.#families().flatMap(([family, spec]) => {
      const loader = new StateLoader(spec, { isDeploy: true, unixMs, cluster });
      this.#loaders.set(family, loader);
      return partitionsOf(family).map((name) => new PartitionCheck(name, family, loader));
    });
  }
}

function rowAt(rows: PackedRows | undefined, family: string, key: RowKey): Row | undefined {
  const [head] = encodeRow(family, [key, NO_VALUE]) as [Uint8Array];
  const record = rows?.get(head, head.length);
  return record && rowIn(family, record);
}
