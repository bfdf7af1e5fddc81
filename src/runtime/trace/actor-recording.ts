/**
 * Records and replays one incarnation of an actor. A recording holds the boot data, every input
 * batch with its time, and every random number. An actor depends on nothing else, so a recording
 * made on worker threads can be replayed anywhere.
 *
 * Both hosts record by wrapping the `ActorHost` with `recordActor`. `replay` feeds the inputs to a
 * fresh `Actor`, and compares its outputs after each batch and its state at the end.
 */
import { Actor, type ActorHost } from '../../../actors/actor.js';
import { copyData } from '../../../actors/copy-data.js';
import type { AnyActorDefinition } from '../../../actors/define-actor.js';
import { codeOfKind } from '../../../actors/message-kinds.js';
import type { ActorPorts, Address, Boot, Input, Micros, Outgoing } from '../../../actors/ports.js';
import { payloadCopy } from '../router/payload.js';
import { messageOf, usage } from '../support/errors.js';
import { hashOf, TraceHash } from './hash.js';

export const RECORDING_VERSION = 1;
/** The fields of a recording that are arrays, in their encoded order. */
export const RECORDING_LISTS = [
  'records',
  'batches',
  'draws',
  'returns',
  'portNames',
  'outputs',
] as const;

/** One batch of inputs, and the time at which the actor received it. */
interface RecordedBatch {
  readonly now: Micros;
  readonly inputs: readonly Input[];
}

/**
 * Everything that one incarnation of an actor received, and hashes of what it produced.
 *
 * @example
 * const recording: ActorRecording = decodeRecording(readFileSync('actor.rec'));
 * console.log(recording.name, recording.batches.length);
 */
export interface ActorRecording {
  readonly version: typeof RECORDING_VERSION;
  readonly name: Address;
  readonly incarnation: number;
  readonly bootedAt: Micros;
  /** The input that the actor was spawned with. It must be `Encodable`. */
  readonly input: unknown;
  /** The records that the actor recovered from storage at boot. */
  readonly records: readonly Uint8Array[];
  readonly batches: readonly RecordedBatch[];
  /** Every random number that the actor received, in order. */
  readonly draws: readonly number[];
  /** One `[hasValue, value]` pair for each call to one of the actor's custom ports. */
  readonly returns: readonly unknown[];
  /** The names of the actor's custom ports. */
  readonly portNames: readonly string[];
  /** Item i is the hash of all outputs before batch i. The last item covers all outputs. */
  readonly outputs: readonly string[];
  /** The hash of the final state value and context. */
  readonly state: string;
  /** The message of the error that the actor threw, or null. */
  readonly error: string | null;
}

export interface ActorRecorder {
  /** The wrapped host to pass to the `Actor`. */
  readonly host: ActorHost<ActorPorts>;
  /** Records the boot data. Call it with the argument of `Actor.start`. */
  booted(boot: Omit<Boot<unknown>, 'now' | 'draw'>): void;
  /** Returns the recording so far. `state` is the actor's snapshot; `error` is what it threw. */
  finish(state: unknown, error?: unknown): ActorRecording;
}

const OWN_PORTS = new Set(['router', 'storage', 'timers', 'logger']);

/** Wraps a host so that its actor is recorded. */
export function recordActor(host: ActorHost<ActorPorts>): ActorRecorder {
  const outputs = new TraceHash();
  const batches: RecordedBatch[] = [];
  const marks: string[] = [];
  const draws: number[] = [];
  const returns: unknown[] = [];
  const portNames = Object.keys(host.ports).filter((name) => !OWN_PORTS.has(name));
  let booted: Pick<ActorRecording, 'name' | 'incarnation' | 'input' | 'records'>;
  let bootedAt: Micros | undefined;
  const ports = host.ports as unknown as Record<string, object>;
  const own = portNames.map((name) => [name, watchPort(name, ports[name], outputs, returns)]);
  return {
    host: {
      ...forward(host),
      ports: { ...host.ports, ...Object.fromEntries(own), ...watchOutputs(host, outputs) },
      clock: {
        now: () => {
          const now = host.clock.now();
          // The first clock read is the boot time. A later read would give a different value.
          bootedAt ??= now;
          return now;
        },
      },
      random: {
        uint32: () => {
          const value = host.random.uint32();
          draws.push(value);
          return value;
        },
      },
      record: (now, inputs) => {
        marks.push(outputs.digest());
        batches.push({ now, inputs: inputs.map(copyInput) });
        host.record?.(now, inputs);
      },
    },
    booted: ({ name, incarnation, input, records }) => {
      booted = { name, incarnation, input, records: [...records] };
    },
    finish: (state, error) => ({
      version: RECORDING_VERSION,
      ...booted,
      bootedAt: bootedAt ?? 0,
      batches,
      draws,
      returns,
      portNames,
      outputs: [...marks, outputs.digest()],
      state: hashState(state),
      error: error === undefined ? null : messageOf(error),
    }),
  };
}

/**
 * Whether a replay matched its recording and, if not, where it first differed.
 *
 * @example
 * const result: ReplayResult = replay(recording, definition);
 * if (result.type === 'differs') console.log(`batch ${result.batch}: ${result.what}`);
 */
export type ReplayResult =
  | { readonly type: 'same'; readonly batches: number }
  /** `batch` is the number of batches replayed before the difference was found. */
  | { readonly type: 'differs'; readonly batch: number; readonly what: string };

/**
 * Feeds a recording to a fresh actor and reports the first difference in its behaviour. Use the
 * definition of the recorded actor, or a changed one to check that it still behaves the same.
 * Throws `USAGE` if an argument has the wrong type.
 *
 * @example
 * const recording = decodeRecording(readFileSync('actor.rec'));
 * console.log(replay(recording, definition).type); // 'same' or 'differs'
 */
export function replay(recording: ActorRecording, definition: AnyActorDefinition): ReplayResult {
  if (!RECORDING_LISTS.every((name) => Array.isArray(recording?.[name]))) {
    throw usage('replay needs a recording as its first argument: pass decodeRecording(bytes)');
  }
  if (definition?.machine === undefined) {
    throw usage('replay needs the result of defineActor as its second argument');
  }
  return new Replay(recording, definition).run();
}

class Replay {
  readonly #recording: ActorRecording;
  readonly #actor: Actor<never, ActorPorts, unknown>;
  readonly #outputs = new TraceHash();
  #now: Micros;
  /** The disk sync time recorded with the current batch. */
  #syncMicros: Micros | undefined;
  #drawn = 0;
  #returned = 0;
  /** The number of batches that the actor has reported receiving. */
  #entered = 0;
  #difference: ReplayResult | undefined;

  constructor(recording: ActorRecording, definition: AnyActorDefinition) {
    this.#recording = recording;
    this.#now = recording.bootedAt;
    this.#actor = new Actor(definition as never, this.#host() as never);
  }

  run(): ReplayResult {
    const { batches, draws, error } = this.#recording;
    const died = this.#runBatches();
    if (this.#difference !== undefined) return this.#difference;
    this.#compareOutputs();
    if (died !== error)
      this.#differs(`the actor ${died === null ? 'did not throw' : `threw: ${died}`}`);
    if (this.#drawn !== draws.length) this.#differs('fewer random numbers were drawn');
    if (hashState(this.#actor.state) !== this.#recording.state) this.#differs('the final state');
    return this.#difference ?? { type: 'same', batches: batches.length };
  }

  /** Runs all batches. Returns the message of the error that the actor threw, or null. */
  #runBatches(): string | null {
    const { name, incarnation, input, records, batches } = this.#recording;
    try {
      this.#actor.start({ name, incarnation, input, records });
      while (this.#entered < batches.length && this.#difference === undefined) {
        const before = this.#entered;
        this.#enter(batches[before] as RecordedBatch);
        if (this.#entered === before) this.#differs('the timer of this batch is not due');
      }
      return null;
    } catch (error) {
      return messageOf(error);
    }
  }

  /** Delivers a batch. Timer inputs are omitted, because the actor fires its own timers. */
  #enter({ now, inputs }: RecordedBatch): void {
    this.#now = now;
    const [first] = inputs;
    if (first?.type === 'persisted') {
      this.#syncMicros = first.syncMicros;
      this.#actor.durable(first.upTo);
    } else this.#actor.turn(first?.type === 'timer' ? [] : inputs);
  }

  #host(): ActorHost<ActorPorts> {
    const base: ActorHost<ActorPorts> = {
      ports: {
        router: { send: ignore },
        storage: { write: ignore, forget: ignore },
        logger: { log: ignore },
      },
      clock: { now: () => this.#now },
      random: { uint32: () => this.#draw() },
      // An actor requests the same effects in the same order whether or not its host syncs
      // immediately. So the replay always defers the sync, and the recording says when it
      // completes.
      commit: () => false,
      syncMicros: () => this.#syncMicros as Micros,
      wakeAt: ignore,
      record: (now, inputs) => this.#compareBatch(now, inputs),
    };
    const own = this.#recording.portNames.map((name) => [name, this.#ownPort(name)]);
    const ports = {
      ...base.ports,
      ...Object.fromEntries(own),
      ...watchOutputs(base, this.#outputs),
    };
    return { ...base, ports };
  }

  /** Returns a fake port that replays the recorded return values. */
  #ownPort(port: string): unknown {
    const call = (method: string, args: readonly unknown[]): unknown => {
      foldCall(this.#outputs, port, method, args);
      const answer = this.#recording.returns[this.#returned++] as [boolean, unknown] | undefined;
      return answer?.[0] === true ? answer[1] : undefined;
    };
    const get = (_: unknown, method: string | symbol) => {
      return (...args: readonly unknown[]) => call(String(method), args);
    };
    return new Proxy({}, { get });
  }

  #draw(): number {
    const value = this.#recording.draws[this.#drawn++];
    if (value === undefined) this.#differs('more random numbers were drawn');
    return value ?? 0;
  }

  #compareBatch(now: Micros, inputs: readonly Input[]): void {
    this.#compareOutputs();
    const expected = this.#recording.batches[this.#entered];
    if (expected?.now !== now || hashOf(expected.inputs) !== hashOf(inputs)) {
      this.#differs('a different batch arrived: its timers differ');
    }
    this.#entered++;
  }

  #compareOutputs(): void {
    if (this.#outputs.digest() !== this.#recording.outputs[this.#entered]) {
      this.#differs('the messages, writes or port calls before this batch');
    }
  }

  #differs(what: string): void {
    this.#difference ??= { type: 'differs', batch: this.#entered, what };
  }
}

/** Wraps the router and storage ports so that all messages and writes are added to a hash. */
function watchOutputs(
  host: ActorHost<ActorPorts>,
  outputs: TraceHash,
): Pick<ActorPorts, 'router' | 'storage'> {
  const { router, storage } = host.ports;
  return {
    router: {
      send: (message) => {
        foldOutgoing(outputs, message);
        router.send(message);
      },
    },
    storage: {
      write: (record, token) => {
        outputs.fold(2);
        outputs.foldInteger(token);
        for (const part of record instanceof Uint8Array ? [record] : record) {
          outputs.foldBytes(part);
        }
        storage.write(record, token);
      },
      forget: (before) => storage.forget(before),
    },
  };
}

function watchPort(port: string, target: unknown, outputs: TraceHash, returns: unknown[]): unknown {
  return new Proxy(target as object, {
    get(object, method) {
      const value = Reflect.get(object, method) as unknown;
      if (typeof value !== 'function') return value;
      return (...args: readonly unknown[]) => {
        foldCall(outputs, port, String(method), args);
        const answer: unknown = Reflect.apply(value, object, args);
        returns.push([answer !== undefined, copyData(answer) ?? null]);
        return answer;
      };
    },
  });
}

function foldOutgoing(outputs: TraceHash, message: Outgoing): void {
  outputs.fold(1);
  outputs.foldString(message.to);
  outputs.fold(codeOfKind(message.kind));
  outputs.foldString(message.rpc ?? 'none');
  outputs.foldInteger(message.correlation ?? 0);
  outputs.foldInteger(message.timeoutMicros ?? 0);
  outputs.foldBytes(payloadCopy(message.payload));
}

function foldCall(outputs: TraceHash, port: string, method: string, args: unknown): void {
  outputs.fold(3);
  outputs.foldString(port);
  outputs.foldString(method);
  outputs.foldValue(args);
}

/** Forwards the other host methods explicitly, because a spread would lose a class's methods. */
function forward(
  host: ActorHost<ActorPorts>,
): Omit<ActorHost<ActorPorts>, 'ports' | 'random' | 'clock'> {
  const { watchTimer, syncMicros } = host;
  return {
    ...(syncMicros && { syncMicros: () => syncMicros.call(host) }),
    lateCalls: host.lateCalls,
    commit: (upTo) => host.commit(upTo),
    wakeAt: (deadline) => host.wakeAt(deadline),
    // Look up `observe` on each call, because observers can attach and detach at any time.
    observe: (observation) => host.observe?.(observation),
    ...(watchTimer && { watchTimer: (timer, deadline) => watchTimer.call(host, timer, deadline) }),
  };
}

/** Copies an input, whose bytes may be a view of a reused buffer. */
function copyInput(input: Input): Input {
  if (input.type !== 'message') return copyData(input);
  const { envelope } = input;
  return { type: 'message', envelope: { ...envelope, payload: envelope.payload.slice() } };
}

function hashState(state: unknown): string {
  const snapshot = state as { value: unknown; context: unknown } | undefined;
  return hashOf([snapshot?.value, snapshot?.context]);
}

function ignore(): void {}
