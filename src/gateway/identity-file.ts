/**
 * `server.json` in the data directory: who this server is, in which life, and by what disks it
 * knows the others. The id goes with the disk: a directory that is emptied is another server.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { ConclaveError } from '../errors.js';
import { nextLife, type ServerIdentity } from '../router/server-identity.js';
import { readLayoutFile, type Versioned, writeLayoutFile } from '../storage/layout-file.js';

const FILE = 'server.json';
const VERSION = 1;

interface Layout extends Versioned, ServerIdentity {
  /** Its name: replicas are known by it. */
  readonly server: string;
  readonly known: Readonly<Record<string, ServerIdentity>>;
}

export class IdentityFile {
  readonly #path: string;
  #layout: Layout;

  /**
   * Begins the next life of the server of that directory, which is on disk before anybody hears of
   * it. Throws `USAGE` when the directory is of a server of another name, and what
   * `readLayoutFile` and `writeLayoutFile` throw.
   */
  constructor(dataDir: string, server: string) {
    this.#path = join(dataDir, FILE);
    const found = readLayoutFile<Layout>(this.#path, VERSION, checked);
    if (found !== undefined && found.server !== server) {
      const message = `${dataDir} is of server '${found.server}', not of '${server}'`;
      throw new ConclaveError('USAGE', `${message}: use that name, or another directory`);
    }
    const before = found ?? { version: VERSION, server, id: randomUUID(), life: 0, known: {} };
    this.#layout = { ...before, ...nextLife(before, randomUUID().slice(0, 8)) };
    writeLayoutFile(this.#path, this.#layout);
  }

  get identity(): ServerIdentity {
    const { id, life, marks = [] } = this.#layout;
    return { id, life, marks };
  }

  get known(): Readonly<Record<string, ServerIdentity>> {
    return this.#layout.known;
  }

  /** That server is known by this disk; undefined: by the one that it comes with next. */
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
    throw new Error('it does not say which server it is of');
  }
  return { version, server, id, life: life as number, marks, known };
}
