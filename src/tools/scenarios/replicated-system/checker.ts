/**
 * The checks of the scenario `replicated-system`. The checker reads the table after each command,
 * and compares everything that a caller or an invoke sees with it.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { ByteReader, concatenate } from '../../../../actors/codec/bytes.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import {
  ACCEPTED,
  COMMIT,
  decodeCommit,
  decodeJson,
  EMPTY_STATE,
  sectionsIn,
  type TableRows,
  type TableState,
} from '../../../services/system/cluster/table/protocol.js';
import { LEASE_MS } from '../../../services/system/cluster/tenure.js';
import { driverOf, hashOf, ownerOf } from '../../../services/system/messaging/addresses.js';
import { ROW, rowsOf } from '../../../services/system/storage/link-rows.js';
import { isSameBytes, readRecord } from '../../../services/system/storage/records.js';
import { decodeRow, type RowKey, recordsIn } from '../../../services/system/storage/rows.js';
import type { Simulation } from '../../sim/simulation.js';
import { EPOCH_MICROS } from '../kv/options.js';
import { ACCOUNTS, accountIn, NAMES, type Statement } from './bank.js';
import { CallerChecker } from './caller-checker.js';
import { type FreezingThread, MILLI } from './threads.js';

/** A timer may be this late. */
const TIMER_MICROS = 2 * MILLI;
/** A driver's time may be off by the round trip of a claim, plus the tolerance for its clock. */
const CLOCK_ERROR_MS_MAX = LEASE_MS + 1_000;

export interface WatchedInvoke {
  readonly server: string;
  readonly thread: FreezingThread;
  readonly account: Address;
  readonly isPromise: boolean;
}

/** The rows of one driver, with a hash that does not depend on their order. */
export class HashedRows {
  readonly values = new Map<RowKey, Uint8Array>();
  hash = 0;
  readonly #owner: string;
  readonly #hashes = new Map<RowKey, number>();

  constructor(driver: Address, sections: readonly Uint8Array[] = []) {
    this.#owner = ownerOf(driver);
    this.write(sections);
  }

  write(sections: readonly Uint8Array[]): void {
    for (const record of recordsIn(sections)) {
      const [key, value] = decodeRow(this.#owner, record);
      const hash = value.length > 0 ? hashOf(stringOf(record)) : 0;
      this.hash += hash - (this.#hashes.get(key) ?? 0);
      this.#hashes.set(key, hash);
      this.values.set(key, value);
    }
  }
}

export class BankChecker {
  readonly callers: CallerChecker;
  readonly invokes = new Set<WatchedInvoke>();
  /** The state after the last claim or release. */
  table = EMPTY_STATE;
  /** Each version that a commit has recorded, in order. */
  readonly recordedVersions: string[] = [];
  readonly #sim: Simulation;
  /** The rows and the accounts in the table. */
  readonly #drivers = new Map<Address, { readonly bytes: Uint8Array; readonly hash: number }>();
  readonly #stored = new Map(ACCOUNTS.map((it) => [it, accountIn(undefined)]));
  /** The longest history of each account that a caller has seen. */
  readonly #seen = new Map<Address, number>();
  /** The hash of a driver's rows after each of its writes. */
  readonly #writes = new Set<number>();
  /** The hash of all rows at each change of the table. */
  readonly #moments = [0];
  /** When the table last took a claim or a commit of each server. */
  readonly #acceptedAt = new Map<string, Micros>();
  /** The application that has called each transfer. Its later transfers have higher ids. */
  readonly #transferCallers = new Map<number, object>();
  /** For each driver, the ids of the remote callers that have a row. */
  readonly #callerRows = new Map<Address, number[]>();

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.callers = new CallerChecker(sim);
    sim.invariant('system.lease', () => this.#checkInvokes());
  }

  onWrite({ hash }: HashedRows): void {
    this.#writes.add(hash);
  }

  onCommand(
    server: string,
    command: Uint8Array,
    result: Uint8Array,
    snapshot: () => Uint8Array,
  ): void {
    const sim = this.#sim;
    if (command[0] !== COMMIT) {
      const state = decodeJson<TableState>(result);
      if (state.epoch !== this.table.epoch) this.#acceptedAt.set(server, sim.now);
      this.table = state;
      return;
    }
    const { isLast, note, bytes } = decodeCommit(command);
    if (result[0] === ACCEPTED && note?.version) this.recordedVersions.push(note.version);
    if (result[0] === ACCEPTED && note?.callers)
      this.callers.onStored(stateIn(snapshot()).callers ?? []);
    if (result[0] === ACCEPTED) this.#acceptedAt.set(server, sim.now);
    if (!isLast) sim.sometimes('system: a write spans several commits');
    else if (bytes.length > 0) this.#checkTable(rowsIn(snapshot()));
  }

  /** Call this for everything that leaves an account. */
  onEffect(account: Address, { length }: Statement, what: string): void {
    const stored = this.#historyOf(account).length;
    if (length <= stored) return;
    const problem = `${what} shows step ${length} of '${account}', but the table has ${stored}`;
    this.#sim.violate('system.committed', problem);
  }

  /** Call this at the start of a call or a read. Returns the function that takes its result. */
  onRequest(account: Address): (statement: Statement) => void {
    const seen = this.#seen.get(account) ?? 0;
    return (statement) => {
      const { length } = statement;
      this.onEffect(account, statement, 'an answer');
      this.#seen.set(account, Math.max(length, this.#seen.get(account) ?? 0));
      if (length >= seen) return;
      const problem = `an answer shows step ${length} of '${account}' after step ${seen} was seen`;
      this.#sim.violate('system.S16', problem);
    };
  }

  onTransfer(application: object, id: number): void {
    this.#transferCallers.set(id, application);
  }

  /** The length of an account's history in the table. */
  lengthOf(account: Address): number {
    return this.#historyOf(account).length;
  }

  /** See `CallerChecker.leftover`. */
  leftover(live: readonly { readonly name: string }[]): string | undefined {
    return this.callers.leftover(live, [...this.#callerRows.values()].flat());
  }

  onAcknowledged(account: Address, id: number): void {
    const length = this.#historyOf(account).indexOf(id) + 1;
    this.#seen.set(account, Math.max(length, this.#seen.get(account) ?? 0));
    if (length > 0) return;
    this.#sim.violate('system.S13', `the acknowledged transfer ${id} is not in the table`);
  }

  /** Like `onRequest`, for a read of all rows. */
  onBackup(): (rows: TableRows) => void {
    const from = this.#moments.length - 1;
    return (rows) => {
      const drivers = rows.entries().map(([driver, it]) => new HashedRows(driver, it));
      if (this.#moments.includes(totalHashOf(drivers), from)) return;
      this.#sim.violate('system.S96', 'a backup has rows that the table never had together');
    };
  }

  /** Describes a transfer, a promise or a timer that the table has not finished. */
  unfinished(): string | undefined {
    const accounts = [...this.#stored];
    const [busy] = accounts.find(([, { isIdle }]) => !isIdle) ?? [];
    if (busy !== undefined) return `the promise or the timer of '${busy}' has not ended`;
    const ids = new Set(accounts.flatMap(([, { history }]) => history));
    const id = [...ids].find((it) => !ids.has(-it));
    return id === undefined ? undefined : `the transfer ${id} has not arrived`;
  }

  checkTotal(): string | undefined {
    const total = [...this.#stored.values()].reduce((sum, { balance }) => sum + balance, 0);
    return total === 0 ? undefined : `S124: the balances add up to ${total} instead of 0`;
  }

  #historyOf(account: Address): readonly number[] {
    return this.#stored.get(account)?.history ?? [];
  }

  #checkTable(rows: TableRows): void {
    const sim = this.#sim;
    for (const [driver, sections] of rows) {
      const bytes = concatenate(sections);
      if (isSameBytes(bytes, this.#drivers.get(driver)?.bytes)) continue;
      const { hash, values } = new HashedRows(driver, [bytes]);
      this.#drivers.set(driver, { bytes, hash });
      if (!this.#writes.has(hash))
        sim.violate('system.atomic', `'${driver}' has a part of a write`);
      this.#checkAccounts(driver, values);
      const callers = rowsOf(ROW.calls, values).filter(
        (it) => it.name !== '' && it.value.length > 0,
      );
      this.#callerRows.set(
        driver,
        callers.map(({ number }) => -number),
      );
    }
    this.#moments.push(totalHashOf(this.#drivers.values()));
  }

  #checkAccounts(driver: Address, values: HashedRows['values']): void {
    const sim = this.#sim;
    for (const name of ACCOUNTS.filter((it) => driverOf(NAMES, it) === driver)) {
      const record = values.get(name);
      if (record !== undefined) this.#checkTimers(name, record);
      const account = accountIn(record);
      const { history } = account;
      const lost = this.#historyOf(name).find((id, at) => history[at] !== id);
      this.#stored.set(name, account);
      if (lost !== undefined) sim.violate('system.S13', `'${name}' has lost the transfer ${lost}`);
      else if (new Set(history).size < history.length) {
        sim.violate('system.S15', `'${name}' has booked a transfer twice`);
      } else this.#checkOrder(name, history);
    }
  }

  #checkOrder(account: Address, history: readonly number[]): void {
    const lastIds = new Map<object | undefined, number>();
    for (const id of history.filter((it) => it > 0)) {
      const caller = this.#transferCallers.get(id);
      const last = lastIds.get(caller) ?? 0;
      lastIds.set(caller, id);
      if (id > last) continue;
      this.#sim.violate('system.order', `'${account}' books the transfer ${id} after ${last}`);
    }
  }

  /** Each stored timer must have started during this run, by the true time. */
  #checkTimers(account: Address, record: Uint8Array): void {
    for (const { dueMs, delayMicros } of readRecord(record).timers) {
      const startMs = (dueMs as number) - (delayMicros + EPOCH_MICROS) / MILLI;
      const errorMs = Math.max(-startMs, startMs - this.#sim.now / MILLI);
      if (errorMs <= CLOCK_ERROR_MS_MAX) continue;
      const problem = `a timer of '${account}' is off by at least ${Math.round(errorMs)} ms`;
      this.#sim.violate('system.time', problem);
    }
  }

  #checkInvokes(): string | undefined {
    let other: string | undefined;
    for (const { server, thread, account, isPromise } of this.invokes) {
      if (thread.isFrozen || thread.isOver) continue;
      const micros = this.#sim.now - (this.#acceptedAt.get(server) ?? 0);
      if (micros > LEASE_MS * MILLI + TIMER_MICROS) {
        return `${server} runs an invoke of '${account}' ${micros} µs after its last commit`;
      }
      if (isPromise) continue;
      other ??= server;
      if (other !== server) return `${other} and ${server} both run callbacks`;
    }
    return undefined;
  }
}

function stateIn(snapshot: Uint8Array): TableState {
  return JSON.parse(new ByteReader(snapshot).text());
}

function rowsIn(snapshot: Uint8Array): TableRows {
  const reader = new ByteReader(snapshot);
  const rows: TableRows = new Map();
  // Skip the state and the unfinished write.
  reader.text();
  reader.bytes();
  for (const [driver, section] of sectionsIn(reader.rest())) {
    getOrAdd(rows, driver, () => []).push(section);
  }
  return rows;
}

function totalHashOf(drivers: IteratorObject<{ readonly hash: number }>): number {
  return drivers.reduce((sum, { hash }) => sum + hash, 0);
}
