/** The Redis front end in this thread, with a store and sockets that the test steps by hand. */
import { Duplex } from 'node:stream';
import { setImmediate as nextRound } from 'node:timers/promises';
import type { PendingLoad } from '../../../actors/client/client.js';
import { ByteWriter } from '../../../actors/codec/bytes.js';
import type { Done, RequestKind } from '../../../actors/rsm/requests.js';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import { ClientState } from '../../../src/services/redis/clients/client-state.js';
import { Settings } from '../../../src/services/redis/clients/settings.js';
import { SlowLog } from '../../../src/services/redis/clients/slow-log.js';
import { LOCAL_COMMANDS } from '../../../src/services/redis/commands/local-commands.js';
import {
  Connection,
  type ConnectionOptions,
} from '../../../src/services/redis/dispatch/connection.js';
import { Execution } from '../../../src/services/redis/dispatch/execution.js';
import type { PortServices } from '../../../src/services/redis/port/port-services.js';
import { DEFAULT_TIMES } from '../../../src/services/redis/port/port-thread-protocol.js';
import { Monitors } from '../../../src/services/redis/pubsub/monitors.js';
import { Subscriptions } from '../../../src/services/redis/pubsub/subscriptions.js';
import { Tracking } from '../../../src/services/redis/pubsub/tracking.js';
import { HiddenGrowth } from '../../../src/services/redis/requests/hidden-growth.js';
import { ScriptTexts } from '../../../src/services/redis/requests/script-texts.js';
import { createStore, type StoreClient } from '../../../src/services/redis/requests/store.js';
import { scriptEngine } from '../../../src/services/redis/script-engine.js';
import { ON_ALL_SHARDS, repliesIn } from '../../../src/services/redis/store/pipeline.js';
import { RedisMachine } from '../../../src/services/redis/store/redis-machine.js';
import { asArray, repliesOf, type Shown } from './wire-client.js';

const SHARDS = 5;
/** The size of the tracking table. */
export const TRACKING_BYTES = 100_000;

/** Records which limits were reached. A test that never reaches a limit proves nothing about it. */
export const met = {
  ...{ pauses: 0, fullOutputs: 0, partialCommands: 0, partialQueries: 0 },
  ...{ whole: 0, refused: 0 },
};

/** Each request counts as this large, so that the store is full at a number of requests. */
const REQUEST_BYTES = 1_000_000;

interface Asked {
  readonly shard: number;
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  readonly done: Done;
}

/** Fake shards that reply only when the test says so. */
export class PatientShards {
  readonly open: Asked[] = [];
  readonly pending: PendingLoad = { requests: 0, bytes: 0 };
  readonly #machines = Array.from({ length: SHARDS }, (_, shard) => {
    const scripts = { engine: scriptEngine, shard, shards: SHARDS };
    return new RedisMachine({ chunkBytes: 1000, scripts });
  });
  readonly #haveOneGroup: number;
  #index = 0;

  /** Chances in ten that a group has all of them for itself when it is asked for all. */
  constructor(haveOneGroup = 10) {
    this.#haveOneGroup = haveOneGroup;
  }

  ask(kind: RequestKind, bytes: Uint8Array, done: Done, shard: number): Asked {
    const count = (change: number): void => {
      this.pending.requests += change;
      this.pending.bytes += change * REQUEST_BYTES;
    };
    const ended: Done = (outcome) => {
      count(-1);
      this.pending.onRequestEnded?.();
      done(outcome);
    };
    count(1);
    const asked = { shard, kind, bytes, done: ended };
    this.open.push(asked);
    return asked;
  }

  giveUp(asked: Asked): void {
    const at = this.open.indexOf(asked);
    if (at < 0) return;
    this.open.splice(at, 1);
    asked.done({ ok: false, error: 'timeout', isUnknown: true });
  }

  /** One that was asked is answered; if it only reads, perhaps not all of it. */
  answer(random: Prng): void {
    const [asked] = this.open.splice(random.below(this.open.length), 1) as [Asked];
    const machine = this.#machines[asked.shard] as RedisMachine;
    const all = this.#machines.map((it) => ({ machine: it, offsetMicros: 0 }));
    const whole = random.bernoulli(this.#haveOneGroup, 10) ? all : undefined;
    const context = { index: ++this.#index, timeMicros: 1, nowMicros: 1, whole };
    const isRead = asked.kind === 'read';
    const result = isRead
      ? machine.read(asked.bytes, context)
      : machine.apply(asked.bytes, context);
    const replies = repliesIn(result as Uint8Array);
    const isOnAll = repliesIn(asked.bytes)[0]?.byteLength === ON_ALL_SHARDS.byteLength;
    if (isOnAll) met[replies.length > 0 ? 'whole' : 'refused']++;
    // A command begins with a mark, or two.
    const marks = isOnAll ? 2 : 1;
    const isPartial = replies.length > 0 && replies.length < repliesIn(asked.bytes).length - marks;
    if (!isRead && isPartial) met.partialCommands++;
    const isCut = isRead && replies.length > 0 && random.bernoulli(1, 3);
    const count = isCut ? 1 + random.below(replies.length) : replies.length;
    if (count < replies.length) met.partialQueries++;
    const writer = new ByteWriter();
    for (const reply of replies.slice(0, count)) writer.bytes(reply);
    asked.done({ ok: true, result: writer.finish(), isRepeated: false });
  }
}

/** The server's end of a connection whose client reads only when the test says so. */
export class SlowSocket extends Duplex {
  readonly #taken: Buffer[] = [];
  #untaken: (() => void) | undefined;

  override _read(): void {}

  override _write(chunk: Buffer, _: BufferEncoding, done: () => void): void {
    this.#untaken = () => {
      this.#taken.push(Buffer.from(chunk));
      done();
    };
  }

  get taken(): Buffer {
    return Buffer.concat(this.#taken);
  }

  /** The client reads what was written first and it has not read. */
  readOne(): void {
    const take = this.#untaken;
    this.#untaken = undefined;
    take?.();
  }
}

export function makeServices(shards: PatientShards, openMax: number): PortServices {
  const store = createStore(shards as unknown as StoreClient, {
    requestMs: 60_000,
    bytesMax: openMax * REQUEST_BYTES,
  });
  const counters = { commands: 0, inputBytes: 0, outputBytes: 0 };
  const input = { times: DEFAULT_TIMES, about: { version: '0.0.0' } };
  const growth = new HiddenGrowth();
  const clients = new Map();
  const onlookers = {
    subscriptions: new Subscriptions(),
    tracking: new Tracking((id) => clients.get(id), undefined, TRACKING_BYTES),
    slowLog: new SlowLog(),
    sentinel: { otherAddresses: () => Promise.resolve([]) },
    monitors: new Monitors(),
    scripts: new ScriptTexts(),
    settings: new Settings(),
  };
  const services = { input, counters, store, growth, shards: SHARDS, clients, ...onlookers };
  return services as unknown as PortServices;
}

export function connect(services: PortServices, id: number) {
  const socket = new SlowSocket();
  const address = `127.0.0.1:${id}`;
  const state = new ClientState({ id, address, localAddress: address, isAuthenticated: true });
  const execution = new Execution(services, LOCAL_COMMANDS);
  const options = { socket, state, services, execution, onClose: () => {} };
  const connection = new Connection(options as unknown as ConnectionOptions);
  (services.clients as Map<number, Connection>).set(id, connection);
  return { socket, connection };
}

/** A command as a line of words, or as the words themselves. */
export type Line = string | readonly (string | Uint8Array)[];

/** One client of a server of its own. */
export class InProcessClient {
  readonly shards: PatientShards;
  readonly services: PortServices;
  readonly socket: SlowSocket;
  readonly connection: Connection;
  readonly #random = stream(1, 'in-process');
  #readBytes = 0;
  #commandCount = 0;

  constructor(groups: 'one group' | 'several groups' = 'one group') {
    this.shards = new PatientShards(groups === 'one group' ? 10 : 0);
    this.services = makeServices(this.shards, 100);
    ({ socket: this.socket, connection: this.connection } = connect(this.services, 1));
  }

  /** Sends the commands in one piece. */
  send(...lines: readonly Line[]): void {
    const requests = lines.map((it) => asArray(typeof it === 'string' ? it.split(' ') : it));
    this.socket.push(Buffer.concat(requests));
  }

  /** Lets the store answer everything, and returns what the client has received since last time. */
  async receive(): Promise<string> {
    do {
      while (this.shards.open.length > 0) this.shards.answer(this.#random);
      await nextRound();
      while (this.socket.writableLength > 0) this.socket.readOne();
    } while (
      this.connection.isWaiting ||
      this.connection.inputBytes > 0 ||
      this.connection.outputBytes > 0 ||
      this.#isExecuting()
    );
    const { taken } = this.socket;
    const text = taken.toString('latin1', this.#readBytes);
    this.#readBytes = taken.length;
    return text;
  }

  /** The replies and pushes that a pipeline leads to. */
  async ask(...lines: readonly Line[]): Promise<readonly Shown[]> {
    this.send(...lines);
    return repliesOf(await this.receive());
  }

  /** Whether a command has been executed since the last call: another may be scheduled. */
  #isExecuting(): boolean {
    const before = this.#commandCount;
    this.#commandCount = this.services.counters.commands;
    return this.#commandCount > before;
  }
}
