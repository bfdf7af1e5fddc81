/**
 * Backs up a running system.
 *
 * Each persistent actor captures its records, and then holds back its messages, acknowledgments,
 * answers and invokes until all others have captured theirs. A step after one capture can therefore
 * not cause a step before another, and the captures are a state that a crash could have left. The
 * log of an actor that is down is read from the disk instead. If an actor starts or ends meanwhile,
 * the backup begins again.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve, sep } from 'node:path';
import type { Address } from '../../../../actors/ports.js';
import { processClock } from '../../../runtime/host/clock.js';
import { ACTORS, actorPath } from '../../../runtime/storage/directory/actor-path.js';
import { interrupted, onAbort, signalOf } from '../../../runtime/support/aborted.js';
import { ConclaveError, messageWithRemedy, usage } from '../../../runtime/support/errors.js';
import { checkOptions } from '../../../runtime/support/misspelt.js';
import { unixMs } from '../../../runtime/support/timers.js';
import { localPath } from '../../../runtime/support/user-module.js';
import type { ActorSystem } from '../../../runtime/system/actor-system.js';
import type { LogRecord } from '../host.js';
import { ownerOf } from '../messaging/addresses.js';
import type { CallOptions, SystemBackup } from '../options.js';
import { nextBatch, type RecordBatch } from '../storage/backup-capture.js';
import { assertUnused, BackupWriter } from '../storage/backup-files.js';
import { recordsOf } from '../storage/rows.js';
import { liveRowsIn } from '../storage/stored-records.js';
import { expectedUnusedLogs } from '../storage/unused-state.js';
import { CALL_OPTIONS, timeoutOf } from './references.js';
import type { ThreadReader } from './thread-reader.js';

const ATTEMPTS = 8;
/** The first attempt waits this long for the last capture. Each further one doubles the time. */
const FIRST_HOLD_MS = 500;

export interface BackupSource {
  readonly system: ActorSystem;
  /** An absolute path. */
  readonly dataDir: string | undefined;
  /** The persistent actors and partitions. */
  readonly readers: ReadonlyMap<Address, ThreadReader>;
}

/** Writes a backup to a new or empty directory, and leaves nothing behind if it fails. */
export type WriteBackup = (path: string, limits: BackupLimits) => Promise<SystemBackup>;

export interface BackupLimits {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** An actor has started, ended or answered late, which makes the captures useless. */
class Disturbed extends ConclaveError {
  constructor(problem: string) {
    super(
      'TIMEOUT',
      `the backup failed ${ATTEMPTS} times, last because ${problem}; try again later`,
    );
  }
}

export class Backups {
  readonly #dataDir: string | undefined;
  readonly #write: WriteBackup;
  readonly #closing = new AbortController();
  /** An actor has one capture at a time, so each backup waits for the one before. */
  #last: Promise<unknown> = Promise.resolve();

  /** `dataDir` is an absolute path. */
  constructor(dataDir: string | undefined, write: WriteBackup) {
    this.#dataDir = dataDir;
    this.#write = write;
  }

  async take(destination: string | URL, options: CallOptions = {}): Promise<SystemBackup> {
    checkOptions('backup', options, CALL_OPTIONS);
    const timeoutMs = timeoutOf('backup', options);
    const path = this.#pathOf(destination);
    const signal = signalOf(options);
    const stop = new AbortController();
    const subscriptions = [this.#closing.signal, signal].map((it) => {
      if (it?.aborted) stop.abort();
      return onAbort(it, () => stop.abort());
    });
    const backup = this.#last.then(() => this.#write(path, { timeoutMs, signal: stop.signal }));
    this.#last = backup.catch(() => {});
    try {
      return await backup;
    } catch (cause) {
      if (signal?.aborted) throw interrupted('the backup was aborted', signal);
      if (stop.signal.aborted)
        throw new ConclaveError('CLOSED', 'the system is closed, so no backup was written');
      if (cause instanceof ConclaveError) throw cause;
      const message = `cannot write the backup to ${path}: ${messageWithRemedy(cause)}`;
      throw new ConclaveError('OUTPUT', message, { cause });
    } finally {
      for (const unsubscribe of subscriptions) unsubscribe();
    }
  }

  /** Aborts the backups at once, and resolves when their files are gone. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#last;
  }

  #pathOf(destination: string | URL): string {
    const dataDir = this.#dataDir;
    if (dataDir === undefined) throw usage('backup() needs a system that has a dataDir');
    const given = destination instanceof URL ? localPath(destination.href) : destination;
    if (typeof given !== 'string' || given === '') {
      throw usage("backup() needs the path of a new directory, as in backup('./backups/monday')");
    }
    const path = resolve(given);
    if (!(realPathOf(path) + sep).startsWith(realPathOf(dataDir) + sep)) return path;
    throw usage(`the backup ${path} would be inside the data directory; choose a path outside it`);
  }
}

/** Backs up the actors of a single server. */
export function captureBackup(source: BackupSource): WriteBackup {
  return async (path, limits) => {
    for (let count = 1; ; count++) {
      limits.signal.throwIfAborted();
      assertUnused(path);
      const writer = new BackupWriter(path);
      const attempt = new Attempt(source, limits);
      try {
        await writer.begin();
        const moment = await attempt.capture(FIRST_HOLD_MS * 2 ** (count - 1));
        await attempt.copyTo(writer);
        const version = source.system.clusterVersion;
        await writer.finish({ version, createdAt: moment.createdAt }, limits.signal);
        return { path, ...moment, sizeBytes: writer.sizeBytes };
      } catch (error) {
        await writer.discard();
        if (!(error instanceof Disturbed) || count === ATTEMPTS) throw error;
      } finally {
        attempt.end();
      }
    }
  };
}

class Attempt {
  readonly #source: BackupSource;
  readonly #dataDir: string;
  readonly #limits: BackupLimits;
  /** The actors that were running at the capture. */
  readonly #running = new Map<Address, ThreadReader>();
  /** The records of the other logs, by their folders. */
  readonly #stored = new Map<string, Iterator<LogRecord>>();

  constructor(source: BackupSource, limits: BackupLimits) {
    this.#source = source;
    this.#dataDir = source.dataDir as string;
    this.#limits = limits;
  }

  async capture(holdMs: number): Promise<Pick<SystemBackup, 'createdAt' | 'pausedMs'>> {
    const { readers, system } = this.#source;
    const limits = this.#limits;
    // A starting or blocked actor would otherwise keep the others waiting.
    await Promise.all([...readers].map(([name, reader]) => reader.backup('ping', name, limits)));
    const markOf = (name: Address) => `${system.incarnationOf(name)} ${readers.get(name)?.isDown}`;
    const marks = [...readers.keys()].map((name) => [name, markOf(name)] as const);
    this.#readStored();
    const createdAt = new Date(unixMs()).toISOString();
    const began = processClock.now();
    const hold = { ...limits, timeoutMs: Math.min(holdMs, limits.timeoutMs) };
    try {
      await Promise.all([...this.#running].map(([name, it]) => it.backup('capture', name, hold)));
    } catch (error) {
      const isRepeatable = (error as ConclaveError).code === 'TIMEOUT' && holdMs < limits.timeoutMs;
      throw isRepeatable ? new Disturbed((error as Error).message) : error;
    } finally {
      for (const reader of this.#running.values()) reader.endBackup('release');
    }
    const [changed] = marks.find(([name, mark]) => markOf(name) !== mark) ?? [];
    if (changed !== undefined) throw new Disturbed(`'${ownerOf(changed)}' crashed or restarted`);
    return { createdAt, pausedMs: (processClock.now() - began) / 1000 };
  }

  async copyTo(writer: BackupWriter): Promise<void> {
    // The running actors come first, because a crash loses an actor's capture.
    for (const [name, reader] of this.#running) {
      await writer.writeLog(this.#folderOf(name), async (): Promise<RecordBatch> => {
        const batch = await reader.backup('next', name, this.#limits);
        if (batch === undefined) throw new Disturbed(`'${ownerOf(name)}' crashed or restarted`);
        return batch;
      });
    }
    for (const [folder, records] of this.#stored) {
      await writer.writeLog(folder, async () => {
        this.#limits.signal.throwIfAborted();
        return nextBatch(records);
      });
    }
  }

  end(): void {
    for (const reader of this.#running.values()) reader.endBackup('end');
  }

  /** This is synchronous, so no actor can restart and change its files meanwhile. */
  #readStored(): void {
    const { readers } = this.#source;
    const folders = expectedUnusedLogs(this.#dataDir, [...readers.keys()]);
    for (const [name, reader] of readers) {
      if (reader.isDown) folders.set(this.#folderOf(name), ownerOf(name));
      else this.#running.set(name, reader);
    }
    for (const [folder, owner] of folders) {
      const live = liveRowsIn(join(this.#dataDir, ACTORS, folder), owner);
      this.#stored.set(folder, recordsOf(owner, live));
    }
  }

  #folderOf(name: Address): string {
    return basename(actorPath(this.#dataDir, name));
  }
}

/** Resolves the links in a path whose end may not exist yet. */
function realPathOf(path: string): string {
  if (existsSync(path)) return realpathSync(path);
  return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path));
}
