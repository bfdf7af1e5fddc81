/**
 * An in-process server around the state machine: `conclave serve` without the network and the log.
 */

import type { ApplyContext, ReadContext, Whole } from '../../../../actors/rsm/state-machine.js';
import { ScriptTexts } from '../../../../src/services/redis/requests/script-texts.js';
import { scriptEngine } from '../../../../src/services/redis/script-engine.js';
import { databaseIn } from '../../../../src/services/redis/store/call.js';
import { commandOf, hasArity } from '../../../../src/services/redis/store/commands.js';
import {
  EXEC_ABORTED,
  unknownCommand,
  wrongArity,
} from '../../../../src/services/redis/store/errors.js';
import {
  encodePipeline,
  ON_ALL_SHARDS,
  repliesIn,
} from '../../../../src/services/redis/store/pipeline.js';
import { RedisMachine } from '../../../../src/services/redis/store/redis-machine.js';
import { decodeReply, type Reply } from '../../../../src/services/redis/store/reply.js';
import {
  type Argv,
  encodeCommand,
  encodeTransaction,
  encodeVersions,
  type Watched,
} from '../../../../src/services/redis/store/request.js';
import { SingleRequestMachine } from '../../../../src/tools/scenarios/redis/single-request-machine.js';
import { encodeResp2, type Frame, frameOf } from './resp2.js';
import type { Connection, RedisServer } from './servers.js';

export class MachineServer implements RedisServer {
  machine = new SingleRequestMachine({
    chunkBytes: 1000,
    scripts: { engine: scriptEngine, shard: 0, shards: 1 },
  });
  /** As the port has them. */
  readonly texts = new ScriptTexts();
  #index = 0;
  #timeMicros = 0;

  connect(): Promise<Connection> {
    return Promise.resolve(new MachineConnection(this));
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }

  /** By the log, at the time of now. */
  apply(command: Uint8Array): Reply {
    this.#timeMicros = Date.now() * 1000;
    const context = { index: ++this.#index, timeMicros: this.#timeMicros };
    return decodeReply(this.execute(command, context).slice());
  }

  /** As replicas read: what is due by the clock and not by the log waits for the log. */
  read(query: Uint8Array): Reply {
    const nowMicros = Date.now() * 1000;
    const context = { index: this.#index, timeMicros: this.#timeMicros, nowMicros };
    const result = this.ask(query, context);
    if (result !== undefined) return decodeReply(result.slice());
    this.#timeMicros = nowMicros;
    this.pass({ index: ++this.#index, timeMicros: nowMicros });
    const later = { index: this.#index, timeMicros: nowMicros, nowMicros };
    const again = this.ask(query, later);
    if (again === undefined) throw new Error('a read waits for ever');
    return decodeReply(again.slice());
  }

  protected execute(command: Uint8Array, context: ApplyContext): Uint8Array {
    return this.machine.apply(command, context);
  }

  protected ask(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    return this.machine.read(query, context);
  }

  protected pass(context: ApplyContext): void {
    this.machine.advance(context);
  }
}

/** Several shards, of which one group has all. Their clocks differ by hours. */
export class WholeServer extends MachineServer {
  readonly #whole: Whole;
  #next = 0;

  constructor(shards: number) {
    super();
    this.#whole = Array.from({ length: shards }, (_, shard) => {
      const scripts = { engine: scriptEngine, shard, shards };
      const machine = new RedisMachine({ chunkBytes: 1000, scripts });
      return { machine, offsetMicros: shard * 7_777_777_000 };
    });
  }

  protected override execute(command: Uint8Array, context: ApplyContext): Uint8Array {
    const shard = this.#nextShard();
    const pipeline = encodePipeline([ON_ALL_SHARDS, command]);
    return repliesIn(shard.machine.apply(pipeline, this.#within(shard, context)))[0] as Uint8Array;
  }

  protected override ask(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const shard = this.#nextShard();
    const nowMicros = context.nowMicros - shard.offsetMicros;
    const pipeline = encodePipeline([ON_ALL_SHARDS, query]);
    const replies = shard.machine.read(pipeline, { ...this.#within(shard, context), nowMicros });
    return replies && repliesIn(replies)[0];
  }

  protected override pass(context: ApplyContext): void {
    for (const shard of this.#whole) shard.machine.advance?.(this.#within(shard, context));
  }

  /** Any shard can execute a command for all of them. */
  #nextShard(): Whole[number] {
    return this.#whole[this.#next++ % this.#whole.length] as Whole[number];
  }

  #within({ offsetMicros }: Whole[number], { index, timeMicros }: ApplyContext): ApplyContext {
    return { index, timeMicros: timeMicros - offsetMicros, offsetMicros, whole: this.#whole };
  }
}

class MachineConnection implements Connection {
  readonly #server: MachineServer;
  #database = 0;
  #queue: Argv[] | undefined;
  #isDirty = false;
  #watched: Watched[] = [];
  #draws = 1;

  constructor(server: MachineServer) {
    this.#server = server;
  }

  send(argv: Argv): Promise<Frame> {
    return Promise.resolve(frameOf(this.#execute(argv)));
  }

  #execute(given: Argv): Buffer {
    const spec = commandOf(given);
    if (spec?.name === 'script') this.#server.texts.execute(given);
    const argv = this.#server.texts.withText(given);
    if (spec === undefined) return this.#refuse(unknownCommand(argv));
    if (!hasArity(spec, argv)) return this.#refuseArity(spec.name);
    if (spec.kind === 'transaction') return this.#transact(spec.name, argv);
    if (this.#queue !== undefined) {
      this.#queue.push(argv);
      return encodeResp2('QUEUED');
    }
    if (spec.name === 'select') return encodeResp2(this.#select(argv));
    const request = encodeCommand(argv, this.#draw(), this.#database, true);
    const { kind } = spec;
    return encodeResp2(kind === 'read' ? this.#server.read(request) : this.#server.apply(request));
  }

  #select(argv: Argv): Reply {
    const index = databaseIn(argv[1] as Uint8Array);
    if (typeof index !== 'number') return index;
    this.#database = index;
    return 'OK';
  }

  #refuse(reply: Reply): Buffer {
    if (this.#queue !== undefined) this.#isDirty = true;
    return encodeResp2(reply);
  }

  #refuseArity(name: string): Buffer {
    const reply = wrongArity(name);
    if (name !== 'exec') return this.#refuse(reply);
    this.#reset();
    const words = reply.error.slice('ERR '.length);
    return encodeResp2({ error: `EXECABORT Transaction discarded because of: ${words}` });
  }

  #draw(): number {
    this.#draws = Math.imul(this.#draws, 1_664_525) + 1_013_904_223;
    return this.#draws >>> 0;
  }

  #transact(name: string, argv: Argv): Buffer {
    switch (name) {
      case 'multi':
        if (this.#queue !== undefined) {
          return encodeResp2({ error: 'ERR MULTI calls can not be nested' });
        }
        this.#queue = [];
        return encodeResp2('OK');
      case 'watch': {
        if (this.#queue !== undefined) {
          return encodeResp2({ error: 'ERR WATCH inside MULTI is not allowed' });
        }
        const keys = argv.slice(1);
        const database = this.#database;
        const versions = this.#server.read(encodeVersions(keys, database)) as number[];
        for (const [at, key] of keys.entries()) {
          this.#watched.push([key, versions[at] as number, database]);
        }
        return encodeResp2('OK');
      }
      case 'unwatch':
        if (this.#queue !== undefined) {
          this.#queue.push(argv);
          return encodeResp2('QUEUED');
        }
        this.#watched = [];
        return encodeResp2('OK');
      case 'discard':
        if (this.#queue === undefined) return encodeResp2({ error: 'ERR DISCARD without MULTI' });
        this.#reset();
        return encodeResp2('OK');
      default:
        return this.#exec();
    }
  }

  #exec(): Buffer {
    const multi = this.#queue;
    if (multi === undefined) return encodeResp2({ error: 'ERR EXEC without MULTI' });
    const [isDirty, watch] = [this.#isDirty, this.#watched];
    this.#reset();
    if (isDirty) return encodeResp2(EXEC_ABORTED);
    const ofKeys = multi.filter((argv) => !isUnwatch(argv));
    const transaction = encodeTransaction({ multi: ofKeys, watch }, this.#draw(), this.#database);
    const replies = this.#server.apply(transaction) as Reply[] | null;
    if (replies === null) return Buffer.from('*-1\r\n');
    for (const [at, argv] of ofKeys.entries()) {
      if (commandOf(argv)?.name === 'select' && replies[at] === 'OK') this.#select(argv);
    }
    const left = [...replies];
    return encodeResp2(multi.map((argv) => (isUnwatch(argv) ? 'OK' : (left.shift() as Reply))));
  }

  #reset(): void {
    this.#queue = undefined;
    this.#isDirty = false;
    this.#watched = [];
  }
}

/** Not one on keys: the connection answers it. */
function isUnwatch(argv: Argv): boolean {
  return commandOf(argv)?.name === 'unwatch';
}
