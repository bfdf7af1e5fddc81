/**
 * Both ends of `conclave admin backup`. The client pulls the file one piece at a time, so a slow
 * client cannot fill the server's memory, and the server never writes a file for a client.
 *
 *     CONCLAVE.ADMIN backup-start       the id of a download
 *     CONCLAVE.ADMIN backup-next ID     the next piece in base64, or at the end a JSON summary
 *     CONCLAVE.ADMIN backup-cancel ID   OK
 */
import { randomUUID } from 'node:crypto';
import { CAPTURES_MAX, IDLE_MICROS_MAX } from '../../../actors/rsm/backup-source.js';
import type { BackupInfo, BackupStream } from '../../backup/backup-file.js';
import { tooManyBackups } from '../../backup/take-backup.js';
import { ConclaveError } from '../../support/errors.js';
import { clearTimeout, setTimeout } from '../../support/timers.js';

export const [START, NEXT, CANCEL] = ['backup-start', 'backup-next', 'backup-cancel'];
const IDLE_MS = IDLE_MICROS_MAX / 1000;

interface Download {
  readonly stream: BackupStream;
  readonly timer: NodeJS.Timeout;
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
    if (this.#open.size >= CAPTURES_MAX) throw tooManyBackups();
    const id = randomUUID();
    const timer = setTimeout(() => this.#cancel(id), IDLE_MS).unref();
    this.#open.set(id, { stream: this.#take(), timer });
    return id;
  }

  async #next(id: string): Promise<string> {
    const download = this.#open.get(id);
    download?.timer.refresh();
    const step = await download?.stream.next().catch((error: unknown) => {
      this.#cancel(id);
      throw error;
    });
    if (step?.value === undefined) {
      const why = `the server cancelled the backup, because it was not read for ${IDLE_MS / 1000} s`;
      throw new ConclaveError('TIMEOUT', `${why}: repeat it with a faster destination`);
    }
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
