/**
 * `server.json` in the data directory. It stores this server's name, disk id and incarnation, and
 * the disk identities of its peers. The id belongs to the disk, so a server whose directory was
 * emptied counts as a different server.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { nextIncarnation, type ServerIdentity } from '../router/server-identity.js';
import {
  readLayoutFile,
  SERVER_FILE,
  type Versioned,
  writeLayoutFile,
} from '../storage/files/layout-file.js';
import { metadataMissing } from '../storage/files/metadata-errors.js';
import { ConclaveError } from '../support/errors.js';

const VERSION = 1;

interface Layout extends Versioned, ServerIdentity {
  /** The server's name, which is part of its replicas' names. */
  readonly server: string;
  readonly known: Readonly<Record<string, ServerIdentity>>;
}

/** Throws `DATA_MISSING`. Without its file, a cluster member would start with a new disk id. */
export function assertHasIdentityFile(dataDir: string): void {
  if (readServerFile(dataDir) === undefined) throw metadataMissing(join(dataDir, SERVER_FILE));
}

/** Returns undefined if the file does not exist. Throws the errors of `readLayoutFile`. */
export function readServerFile(dataDir: string): Layout | undefined {
  return readLayoutFile<Layout>(join(dataDir, SERVER_FILE), VERSION, checked);
}

export class IdentityFile {
  readonly #path: string;
  #layout: Layout;

  /**
   * Increments the server's incarnation and persists it, before any peer can see it. Throws `USAGE`
   * if the directory belongs to a server with another name, and the errors of `readLayoutFile` and
   * `writeLayoutFile`.
   */
  constructor(dataDir: string, server: string) {
    this.#path = join(dataDir, SERVER_FILE);
    const found = readServerFile(dataDir);
    if (found !== undefined && found.server !== server) {
      const message = `${dataDir} belongs to server '${found.server}', not '${server}'`;
      throw new ConclaveError('USAGE', `${message}: use that name, or another directory`);
    }
    const before = found ?? { version: VERSION, server, id: randomUUID(), life: 0, known: {} };
    this.#layout = { ...before, ...nextIncarnation(before, randomUUID().slice(0, 8)) };
    writeLayoutFile(this.#path, this.#layout);
  }

  get identity(): ServerIdentity {
    const { id, life, marks = [] } = this.#layout;
    return { id, life, marks };
  }

  get known(): Readonly<Record<string, ServerIdentity>> {
    return this.#layout.known;
  }

  /** Records a peer's disk identity. With undefined, the next disk that it presents is accepted. */
  know(server: string, disk: ServerIdentity | undefined): void {
    const { [server]: _, ...others } = this.#layout.known;
    const known = disk === undefined ? others : { ...others, [server]: disk };
    this.#layout = { ...this.#layout, known };
    writeLayoutFile(this.#path, this.#layout);
  }
}

function checked(found: Partial<Layout>): Layout {
  const { version = VERSION, server, id, life, marks = [], known = {} } = found;
  if (typeof server !== 'string' || typeof id !== 'string' || !Number.isSafeInteger(life)) {
    throw new Error('the server name, id or incarnation is missing');
  }
  return { version, server, id, life: life as number, marks, known };
}
