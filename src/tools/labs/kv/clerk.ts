/**
 * The labs' clerk, built on the production client. It runs one operation at a time, retries until
 * it gets a reply, and records the history.
 */
import {
  decodeFetched,
  decodeGot,
  decodeWrite,
  encodeAppend,
  encodeGet,
  encodePut,
  encodePutIf,
} from '../../../../actors/kv/commands.js';
import type { Address } from '../../../../actors/ports.js';
import type { HistoryOperation } from '../../sim/index.js';
import type { Script } from '../script.js';
import { LabClient, type LabClientParts } from './lab-client.js';

const NANOS = 1000;

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** What the second generation's `Put` returns. */
export type PutResult = 'ok' | 'version' | 'nokey' | 'maybe';

export interface Versioned {
  readonly value: string;
  readonly version: number;
}

/** The histories, keyed by the model that checks them. */
export interface LabHistories {
  readonly kv: HistoryOperation[];
  readonly 'versioned-kv': HistoryOperation[];
}

export class LabClerk extends LabClient {
  readonly #histories: LabHistories;

  constructor(name: Address, parts: LabClientParts, histories: LabHistories) {
    super(name, parts);
    this.#histories = histories;
  }

  /** Returns the value, or an empty string for a missing key, as in the first-generation labs. */
  *get(key: string): Script<string> {
    const call = this.world.sim.now;
    const { result } = yield* this.ask('read', encodeGet(key));
    const got = decodeGot(result);
    const value = got === null ? null : textOf(got.value);
    this.#note('kv', call, { op: 'get', key, result: { ok: true, value } });
    return value ?? '';
  }

  *put(key: string, value: string): Script {
    const call = this.world.sim.now;
    yield* this.ask('once', encodePut(key, bytesOf(value)));
    this.#note('kv', call, { op: 'put', key, value, result: { ok: true } });
  }

  /** Returns the value before, as 2024's does. */
  *append(key: string, value: string): Script<string> {
    const call = this.world.sim.now;
    const { result } = yield* this.ask('once', encodeAppend(key, bytesOf(value), true));
    this.#note('kv', call, { op: 'append', key, value, result: { ok: true } });
    return textOf(decodeFetched(result));
  }

  *getVersioned(key: string): Script<Versioned | undefined> {
    const call = this.world.sim.now;
    const { result } = yield* this.ask('read', encodeGet(key));
    const got = decodeGot(result);
    const found = got === null ? undefined : { value: textOf(got.value), version: got.version };
    const told = found === undefined ? { ok: true, value: null } : { ok: true, ...found };
    this.#note('versioned-kv', call, { op: 'get', key, result: told });
    return found;
  }

  /** Without a session: the version alone makes it harmless, and `maybe` possible. */
  *putIf(key: string, value: string, version: number): Script<PutResult> {
    const call = this.world.sim.now;
    const asked = { op: 'put-if', key, value, version };
    const { result, isRepeated } = yield* this.ask(
      'plain',
      encodePutIf(key, bytesOf(value), version),
    );
    const written = decodeWrite(result);
    if (written.ok) {
      this.#note('versioned-kv', call, { ...asked, result: { ok: true, version: version + 1 } });
      return 'ok';
    }
    if (isRepeated) {
      this.#note('versioned-kv', call, { ...asked, result: null });
      return 'maybe';
    }
    this.#note('versioned-kv', call, { ...asked, result: { ok: false, error: written.error } });
    return written.error;
  }

  #note(
    model: keyof LabHistories,
    calledAt: number,
    operation: Pick<HistoryOperation, 'op' | 'key' | 'value' | 'version' | 'result'>,
  ): void {
    const end = operation.result === null ? null : this.world.sim.now * NANOS;
    const call = calledAt * NANOS;
    this.#histories[model].push({ client: this.name, ...operation, call, return: end });
  }
}
