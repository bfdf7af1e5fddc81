/**
 * Stores function libraries. Every shard keeps all libraries as keys in a hidden database, so they
 * are included in its snapshots and move with it to another group.
 */
import { bytesOf, stringOf } from '../../../../../actors/codec/byte-strings.js';
import type { Databases, Space } from '../databases.js';
import { NEVER } from '../keyspace/item.js';
import { decodeReply, type ErrorReply, encodeReply } from '../reply.js';
import type { Library } from './engine.js';
import { FLAGS } from './shebang.js';

/** The maximum total size of all libraries. It is small because every shard has a copy. */
export const LIBRARY_BYTES_MAX = 1024 * 1024;
export const LIBRARIES_TOO_LONG = {
  error: `ERR libraries are too long, at most ${LIBRARY_BYTES_MAX} bytes together`,
};

/** Key prefixes: for the source of a library, and for the `FunctionFacts` of a function. */
const [LIBRARY, FUNCTION] = ['l', 'f'];

export type FunctionFacts = readonly [
  library: string,
  name: string,
  description: Uint8Array | null,
  flags: readonly string[],
];

/** How to treat existing libraries: keep all, replace those of the same name, or delete all. */
export type Policy = 'append' | 'replace' | 'flush';

/** The contents of the hidden database. */
type Records = Map<string, Uint8Array>;

export class Libraries {
  readonly #databases: Databases;
  readonly #own: Space;

  constructor(databases: Databases) {
    this.#databases = databases;
    const [own] = databases.libraries();
    this.#own = own as Space;
  }

  /** Returns a view of the source of the library that defines this function. */
  sourceOf(name: string): Uint8Array | undefined {
    const facts = this.#own.get(bytesOf(FUNCTION + name.toLowerCase()));
    return facts && this.#own.get(bytesOf(LIBRARY + factsIn(facts.value)[0]))?.value;
  }

  sources(): readonly (readonly [name: string, source: Uint8Array])[] {
    const found = [...recordsIn(this.#own)].filter(([key]) => key.startsWith(LIBRARY));
    return found.map(([key, source]) => [key.slice(LIBRARY.length), source]);
  }

  functions(): readonly FunctionFacts[] {
    const found = [...recordsIn(this.#own)].filter(([key]) => key.startsWith(FUNCTION));
    return found.map(([, facts]) => factsIn(facts));
  }

  /** Adds the libraries atomically. On an error, nothing changes. */
  add(libraries: readonly Library[], policy: Policy): ErrorReply | undefined {
    const records: Records = policy === 'flush' ? new Map() : recordsIn(this.#own);
    if (policy === 'replace') for (const { name } of libraries) drop(records, name);
    for (const library of libraries) {
      const taken = enter(records, library);
      if (taken !== undefined) return { error: `ERR ${taken} already exists` };
    }
    const sizeBytes = [...records.values()].reduce((sum, it) => sum + it.byteLength, 0);
    if (sizeBytes > LIBRARY_BYTES_MAX) return LIBRARIES_TOO_LONG;
    this.#store(records);
    return undefined;
  }

  /** Deletes a library. Returns false if it does not exist. */
  delete(name: string): boolean {
    const records = recordsIn(this.#own);
    if (!drop(records, name)) return false;
    this.#store(records);
    return true;
  }

  /**
   * Writes all libraries to every accessible shard. This also repairs a shard that missed a change.
   */
  #store(records: Records): void {
    for (const space of this.#databases.libraries()) {
      const keys = Array.from(space.items(), ({ key }) => stringOf(key));
      for (const key of keys) {
        const gone = records.has(key) ? undefined : space.get(bytesOf(key));
        if (gone !== undefined) space.remove(gone);
      }
      for (const [key, value] of records) space.put(bytesOf(key), value, NEVER);
    }
  }
}

/** Copies all records, because views would become invalid on the first change. */
function recordsIn(space: Space): Records {
  return new Map(Array.from(space.items(), ({ key, value }) => [stringOf(key), value.slice()]));
}

function factsIn(value: Uint8Array): FunctionFacts {
  return decodeReply(value) as FunctionFacts;
}

/** Adds a library's records. On a name conflict, returns a description of the existing name. */
function enter(records: Records, library: Library): string | undefined {
  if (records.has(LIBRARY + library.name)) return `Library '${library.name}'`;
  records.set(LIBRARY + library.name, library.source);
  for (const [key, { name, description, flags }] of library.functions) {
    if (records.has(FUNCTION + key)) return `Function ${name}`;
    const text = description === undefined ? null : bytesOf(description);
    const facts: FunctionFacts = [
      library.name,
      name,
      text,
      [...FLAGS].filter((it) => flags.has(it)),
    ];
    records.set(FUNCTION + key, encodeReply(facts));
  }
  return undefined;
}

function drop(records: Records, library: string): boolean {
  for (const [key, value] of records) {
    if (key.startsWith(FUNCTION) && factsIn(value)[0] === library) records.delete(key);
  }
  return records.delete(LIBRARY + library);
}
