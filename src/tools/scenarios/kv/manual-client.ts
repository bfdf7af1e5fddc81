/**
 * The client and operator for manual actions on the replicated store. They act only on request, and
 * record each result in the trace.
 */

import type { ScenarioRequest } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { codeText } from '../code-text.js';
import type { RaftChecker } from '../raft/checker.js';
import { RaftVisitor, VISITOR } from '../raft/visitor.js';
import type { KvSimClient } from './clients.js';
import { GENERATED_VALUE, type Result, VERSIONED_KEY } from './operations.js';

const OPERATOR = 'operator';
const KEY = 'k0';
const TEXT_CHARS_MAX = 40;

export interface ManualClientWorld {
  readonly sim: Simulation;
  readonly raft: RaftChecker;
  /** Called once, for the first request. */
  readonly makeClient: (name: string) => KvSimClient;
}

export class ManualKvClient {
  readonly #world: ManualClientWorld;
  #client: KvSimClient | undefined;
  #operator: RaftVisitor | undefined;

  constructor(world: ManualClientWorld) {
    this.#world = world;
  }

  /**
   * `put` and `get` name their key. `propose` appends to a fixed key, and `read` gets that key.
   * `transfer` and `change` go to Raft.
   */
  ask(request: ScenarioRequest): void {
    const { type } = request;
    if (type === 'propose') this.#operate('append', KEY);
    else if (type === 'read') this.#operate('get', KEY);
    else if (type === 'get' || type === 'put') {
      const { key, value } = checkedKeyRequest(request);
      this.#operate(type, key, value);
    } else if (type === 'transfer' || type === 'change') {
      const { sim, raft } = this.#world;
      this.#operator ??= new RaftVisitor(sim, raft, OPERATOR);
      this.#operator.ask(request);
    } else throw new RangeError(`unknown request '${type}'`);
  }

  #operate(op: 'get' | 'put' | 'append', key: string, written?: string): void {
    const { sim, makeClient } = this.#world;
    this.#client ??= makeClient(VISITOR);
    const report = (message: string, fields: Readonly<Record<string, unknown>>): void => {
      sim.kernel.record(VISITOR, { type: 'log', level: 'info', message, fields });
    };
    const call = written === undefined ? `${op} ${key}` : `${op} ${key}=${written}`;
    report(`asks: ${call}`, {});
    const done = (result: Result): void => {
      const value = op === 'get' ? JSON.stringify(result?.value ?? null) : 'done';
      const outcome =
        result === null ? 'outcome unknown' : result.ok ? value : codeText(result.error);
      report(`${call}: ${outcome}`, { outcome });
    };
    if (written === undefined) this.#client.perform(op, key, done);
    else this.#client.put(key, written, done);
  }
}

/** Returns the key of a get or a put, and a put's value. Throws a `RangeError` for the user. */
export function checkedKeyRequest(request: ScenarioRequest): { key: string; value?: string } {
  const key = fieldOf(request, 'key', VERSIONED_KEY);
  if (request.type !== 'put') return { key };
  return { key, value: fieldOf(request, 'value', GENERATED_VALUE) };
}

/** Validates the user's key or value. A `reserved` text would cause a false violation. */
function fieldOf(request: ScenarioRequest, name: 'key' | 'value', reserved: RegExp): string {
  const text = request[name];
  if (typeof text !== 'string' || text === '' || text.length > TEXT_CHARS_MAX) {
    throw new RangeError(`Enter a ${name} of 1 to ${TEXT_CHARS_MAX} characters.`);
  }
  if (new TextDecoder().decode(new TextEncoder().encode(text)) !== text) {
    throw new RangeError(`The ${name} has an invalid character. Type it again.`);
  }
  if (reserved.test(text)) {
    throw new RangeError(`The ${name} '${text}' is reserved for simulated clients. Use another.`);
  }
  return text;
}
