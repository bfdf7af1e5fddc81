/** An in-process keyspace that executes scripts. */

import { ByteWriter } from '../../../../../actors/codec/bytes.js';
import { scriptEngine } from '../../../../../src/services/redis/script-engine.js';
import type { RedisMachineOptions } from '../../../../../src/services/redis/store/redis-machine.js';
import { decodeReply, isError, type Reply } from '../../../../../src/services/redis/store/reply.js';
import {
  encodeCommand,
  encodeTransaction,
  writeCommand,
} from '../../../../../src/services/redis/store/request.js';
import { SingleRequestMachine } from '../../../../../src/tools/scenarios/redis/single-request-machine.js';

const latin1 = (text: string): Uint8Array => Buffer.from(text, 'latin1');

export const ALONE = { engine: scriptEngine, shard: 0, shards: 1 };

/** Bulk strings as texts, errors as `{ err }`. */
function plain(reply: Reply): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (typeof reply === 'bigint') return Number(reply);
  if (Array.isArray(reply)) return reply.map(plain);
  if (isError(reply)) return { err: reply.error };
  return reply;
}

export class ScriptServer {
  readonly machine: SingleRequestMachine;
  timeMicros = 1_700_000_000_000_000;
  #index = 0;

  constructor(options: RedisMachineOptions = { scripts: ALONE }) {
    this.machine = new SingleRequestMachine(options);
  }

  do(words: readonly string[], random = 1): unknown {
    return this.#apply(encodeCommand(words.map(latin1), random));
  }

  transact(lines: readonly (readonly string[])[]): unknown {
    const multi = lines.map((words) => words.map(latin1));
    return this.#apply(encodeTransaction({ multi, watch: [] }, 1));
  }

  eval(script: string, keys: readonly string[] = [], args: readonly string[] = []): unknown {
    return this.do(['EVAL', script, String(keys.length), ...keys, ...args]);
  }

  /** Runs a script as the server sends it from cluster version 3. */
  metered(script: string, ...args: Uint8Array[]): unknown {
    const argv = [...['EVAL', script, '0'].map(latin1), ...args];
    const writer = new ByteWriter();
    writeCommand(writer, { argv, random: 1, isWide: true, isMetered: true });
    return this.#apply(writer.finish());
  }

  /** As a query. */
  ask(words: readonly string[]): unknown {
    const { timeMicros } = this;
    const context = { index: this.#index, timeMicros, nowMicros: timeMicros };
    const reply = this.machine.read(encodeCommand(words.map(latin1), 1), context);
    return reply === undefined ? undefined : plain(decodeReply(reply));
  }

  #apply(command: Uint8Array): unknown {
    const context = { index: ++this.#index, timeMicros: this.timeMicros };
    return plain(decodeReply(this.machine.apply(command, context)));
  }
}
