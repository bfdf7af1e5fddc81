/**
 * Both ends of `conclave admin backup`. The client pulls the file one piece at a time, so a slow
 * client cannot fill the server's memory, and the server never writes a file for a client.
 *
 *     CONCLAVE.ADMIN backup-start       the id of a download
 *     CONCLAVE.ADMIN backup-next ID     the next piece in base64, or at the end a JSON summary
 *     CONCLAVE.ADMIN backup-cancel ID   OK
 *
 * `backup-start` may have the destination's path. Only the server of a system uses it: that server
 * writes a directory there, and replies with a JSON summary.
 */
import { randomUUID } from 'node:crypto';
import { CAPTURES_MAX, IDLE_MICROS_MAX } from '../../../../actors/rsm/backup-source.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { clearTimeout, performance, setTimeout } from '../../../runtime/support/timers.js';
import type { BackupInfo, BackupStream } from '../../../store/backup/backup-file.js';
import { tooManyBackups } from '../../../store/backup/take-backup.js';

export const [START, NEXT, CANCEL] = ['backup-start', 'backup-next', 'backup-cancel'];
const IDLE_MS = IDLE_MICROS_MAX / 1000;
/** At the limit, a new download replaces one that has been idle this long. */
const EVICT_MS = 1_000;

interface Download {
  readonly stream: BackupStream;
  readonly timer: NodeJS.Timeout;
  /** When the last piece was sent. Infinity while the next one is being fetched. */
  idleSinceMs: number;
}

/** The downloads of one server. A download is cancelled when its client has been idle too long. */
export class BackupDownloads {
  readonly #take: () => BackupStream;
  readonly #open = new Map<string, Download>();

  constructor(take: () => BackupStream) {
    this.#take = take;
  }

  /** Returns undefined if the words are another admin command. */
  execute([verb, id = '']: readonly string[]): Promise<string> | undefined {
    if (verb === START) return this.#start();
    if (verb === NEXT) return this.#next(id);
    if (verb !== CANCEL) return undefined;
    this.#cancel(id);
    return Promise.resolve('OK');
  }

  async #start(): Promise<string> {
    if (this.#open.size >= CAPTURES_MAX()) {
      const limitMs = performance.now() - EVICT_MS;
      const [idle] = [...this.#open].find(([, it]) => it.idleSinceMs <= limitMs) ?? [];
      if (idle === undefined) throw tooManyBackups();
      this.#cancel(idle);
    }
    const id = randomUUID();
    const timer = setTimeout(() => this.#cancel(id), IDLE_MS).unref();
    this.#open.set(id, { stream: this.#take(), timer, idleSinceMs: performance.now() });
    return id;
  }

  async #next(id: string): Promise<string> {
    const download = this.#open.get(id);
    if (download === undefined) throw cancelled();
    download.timer.refresh();
    download.idleSinceMs = Number.POSITIVE_INFINITY;
    const step = await download.stream.next().catch((error: unknown) => {
      this.#cancel(id);
      throw error;
    });
    if (!this.#open.has(id)) throw cancelled();
    download.idleSinceMs = performance.now();
    if (step.done !== true) {
      const { buffer, byteOffset, length } = step.value;
      return Buffer.from(buffer, byteOffset, length).toString('base64');
    }
    this.#cancel(id);
    return JSON.stringify(step.value);
  }

  #cancel(id: string): void {
    const download = this.#open.get(id);
    this.#open.delete(id);
    clearTimeout(download?.timer);
    download?.stream.return(undefined as unknown as BackupInfo).catch(() => {});
  }
}

function cancelled(): ConclaveError {
  const why = 'the server cancelled the backup, because its reader had stalled';
  return new ConclaveError('TIMEOUT', `${why}: repeat it with a faster destination`);
}
