/**
 * One start of a Go program. Each method gives Go the thread until all goroutines wait. The program
 * talks to its host through `shims/conclave`, and what it emits collects in `events`.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { goFiles } from './go-files.js';
import { type GoModule, type GoRuntime, JUMPS_ADDRESS } from './go-module.js';
import {
  busyLoopText,
  type Crash,
  crashOf,
  floodOf,
  functionsIn,
  type Goroutine,
  overflowOf,
  readGoroutines,
} from './traceback.js';

export interface Printed {
  readonly type: 'print';
  readonly text: string;
}

export interface ProcessHost<Event> {
  now(): Micros;
  readonly random: Prng;
  /** The values of `conclave.Setting`. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** Turns the values of each `conclave.Emit` into an event, by the name of that event. */
  readonly decoders: Readonly<Record<string, (...values: never[]) => Event>>;
}

/** Each start is at a random time in the day after this one, in seconds since 1970. */
const EPOCH_SECONDS = 1_735_689_600;
const DAY_SECONDS = 86_400;
/**
 * Each run of Go takes this time, so that a sleep always lasts longer than it asks for, as on a
 * real machine. A prime number varies the last digits of `UnixNano()`, a popular seed.
 */
const RUN_NANOS = 1009;
/** Each further read in a run takes that time too, so that a short spin on the clock ends. */
const FREE_CLOCK_READS = 10_000;
/** In a page, a run with this many jumps is a busy loop. They take a second or two. */
const JUMPS_MAX = 200_000_000;
/** Further events of a step are dropped, so the run then ends without a verdict. */
const EVENTS_MAX = 100_000;
/** After this many events, a step's output is dropped, which leaves space for its other events. */
const PRINTS_MAX = EVENTS_MAX / 2;
/** The traceback of a flood of goroutines is cut off at this length. */
const TRACEBACK_CHARS_MAX = 1_000_000;
const DECODER = new TextDecoder();

export class GoProcess<Event> {
  /** The caller removes the events that it has handled. */
  readonly events: (Event | Printed)[] = [];
  /** Set when the program has ended, which a server never should. */
  crash: Crash | undefined;
  readonly #module: GoModule;
  readonly #host: ProcessHost<Event>;
  readonly #handlers: Record<string, (...values: unknown[]) => void> = {};
  readonly #timers = new Map<number, { readonly deadline: Micros; readonly fire: () => void }>();
  /** The inputs that arrive before `conclave.Ready`, while an `init` function waits. */
  readonly #early: [name: string, values: unknown[]][] = [];
  #go: GoRuntime | undefined;
  #isReady = false;
  #lastTimer = 0;
  /** The time that the program has used, and how often it has read the clock in this run. */
  #usedNanos = 0;
  #clockReads = 0;
  /** The text that Go's runtime has written in this run. It ends with the traceback of a crash. */
  #runtimeText = '';
  #traceback = '';

  constructor(module: GoModule, host: ProcessHost<Event>) {
    this.#module = module;
    this.#host = host;
  }

  /** The time at which a goroutine wakes up. Undefined if none sleeps. */
  get deadline(): Micros | undefined {
    let first = Infinity;
    for (const { deadline } of this.#timers.values()) first = Math.min(first, deadline);
    return first === Infinity ? undefined : first;
  }

  start(): void {
    const go = this.#module.createRuntime(this.#globals());
    this.#go = go;
    // From Go 1.24, `rand.Seed` does nothing by default. See `shims/environment` for the rest.
    go.env = { GODEBUG: 'randseednop=0' };
    go.exit = (code) => this.#ended(`exit status ${code}`);
    this.#replaceClocks(go);
    const exports = this.#module.instantiate(go);
    const main = exports['run'] as (...values: number[]) => void;
    // `go.run` is async, so it would hide an exception until after the simulation.
    const run = (...values: number[]): void => this.#run(() => main(...values));
    go.run({ exports: { ...exports, run } }).catch(() => {});
  }

  /** Starts the handler that the program has given to `conclave.Handle`. */
  send(name: string, ...values: unknown[]): void {
    // Without `this`, Go has one object less to track for each call.
    const handler = this.#handlers[name];
    if (!this.#isReady) this.#early.push([name, values]);
    else this.#run(() => handler?.(...values));
  }

  /** Wakes the goroutines whose deadline has passed. */
  wake(): void {
    const now = this.#host.now();
    for (const [id, { deadline, fire }] of this.#timers) {
      if (deadline > now) continue;
      this.#timers.delete(id);
      this.#run(fire);
    }
    if (this.#isReady)
      for (const [name, values] of this.#early.splice(0)) this.send(name, ...values);
  }

  /** Returns the goroutines that are in the user's code. */
  goroutines(): Goroutine[] {
    this.#run(() => this.#handlers['listGoroutines']?.());
    return readGoroutines(this.#traceback, this.#module.program.files);
  }

  #run(enter: () => void): void {
    if (this.crash !== undefined) return;
    this.#usedNanos += RUN_NANOS;
    this.#clockReads = 0;
    this.#module.hooks.onSwitch?.();
    this.#go?.mem.setUint32(JUMPS_ADDRESS, JUMPS_MAX, true);
    try {
      enter();
    } catch (error) {
      if (error instanceof RangeError) this.#overflowed(error);
      else if (this.#go?.mem.getUint32(JUMPS_ADDRESS) === 0) this.#looped(error as Error);
      else this.#ended(String(error));
    }
    this.#module.hooks.onSwitch?.();
    if (this.#runtimeText !== '' && this.crash === undefined) this.#print(this.#runtimeText);
    this.#runtimeText = '';
    if (this.events.length < EVENTS_MAX) return;
    const problem = 'has sent, saved or applied too much without waiting, a limit of Conclave';
    this.crash ??= { place: '', problem, isLimit: true };
  }

  /**
   * Recursion fills the stack of JavaScript before Go's, and that stack has no lines. Go's runtime
   * then resumes on top of the interrupted goroutine, so it can still list that goroutine.
   */
  #overflowed(error: RangeError): void {
    try {
      this.#handlers['listGoroutines']?.();
    } catch {
      // The overflow has interrupted the runtime itself.
    }
    this.crash = overflowOf(error, this.#traceback, this.#module.program.files);
  }

  #looped({ stack = '' }: Error): void {
    const loop = busyLoopText(functionsIn(stack, this.#module.program.files));
    this.crash ??= { place: '', problem: `is stuck: ${loop}`, isLimit: true };
  }

  #ended(reason: string): void {
    const printed = this.events.findLast((it) => (it as Printed).type === 'print') as Printed;
    const { files } = this.#module.program;
    this.crash ??= crashOf(this.#runtimeText, files, { reason, lastOutput: printed?.text });
  }

  #add(event: Event | Printed): void {
    if (this.events.length < EVENTS_MAX) this.events.push(event);
  }

  #print(text: string): void {
    if (this.events.length < PRINTS_MAX) this.#add({ type: 'print', text });
  }

  /** wasm_exec has only whole milliseconds for the date. */
  #replaceClocks(go: GoRuntime): void {
    const { random, now } = this.#host;
    const startSeconds = EPOCH_SECONDS + random.below(DAY_SECONDS);
    const offsetNanos = 1 + random.below(1e9);
    const nanos = (): number => offsetNanos + now() * 1000 + this.#usedNanos;
    // Go passes its stack pointer, and expects the results 8 bytes above it.
    const setResult = (stack: number, offset: number, value: number): void => {
      go.mem.setUint32((stack >>> 0) + offset, value, true);
      go.mem.setUint32((stack >>> 0) + offset + 4, value / 2 ** 32, true);
    };
    Object.assign(go.importObject['gojs'] ?? go.importObject['go'] ?? {}, {
      'runtime.nanotime1': (stack: number) => {
        if (++this.#clockReads > FREE_CLOCK_READS) this.#usedNanos += RUN_NANOS;
        setResult(stack, 8, nanos());
      },
      'runtime.walltime': (stack: number) => {
        setResult(stack, 8, startSeconds + Math.floor(nanos() / 1e9));
        go.mem.setInt32((stack >>> 0) + 16, nanos() % 1e9, true);
      },
    });
  }

  #globals(): Record<string, unknown> {
    const { random, now } = this.#host;
    const fs = goFiles(
      (bytes) => this.#print(DECODER.decode(bytes)),
      (_, bytes) => {
        this.#runtimeText += DECODER.decode(bytes);
        if (this.#runtimeText.length > TRACEBACK_CHARS_MAX) throw new Error('too much output');
      },
    );
    const getRandomValues = (bytes: Uint8Array): void => {
      for (let at = 0; at < bytes.length; at++) bytes[at] = random.below(256);
    };
    return {
      conclave: this.#bridge(),
      fs,
      process: { pid: 1, ppid: 0, cwd: () => '/', getuid: () => 0, getgid: () => 0 },
      crypto: { getRandomValues },
      performance: { now: () => 0 },
      Date: UtcDate,
      setTimeout: (fire: () => void, millis: number) => {
        this.#timers.set(++this.#lastTimer, { deadline: now() + Math.max(1, millis) * 1000, fire });
        return this.#lastTimer;
      },
      clearTimeout: (id: number) => this.#timers.delete(id),
      console: { log() {}, warn() {}, error() {} },
      // This lets `start` pass a plain object as the instance.
      WebAssembly: { Instance: Object },
      TextEncoder,
      TextDecoder,
      Object,
      Array,
      Uint8Array,
    };
  }

  #bridge(): object {
    const { settings, random, decoders } = this.#host;
    const emitters = Object.entries(decoders).map(([name, decode]) => {
      return [name, (...values: never[]) => this.#add(decode(...values))];
    });
    return {
      ...Object.fromEntries(emitters),
      settings,
      handlers: this.#handlers,
      ready: () => {
        this.#isReady = true;
      },
      variable: (name: string) => {
        const { program, hooks } = this.#module;
        return program.environment[name] ?? hooks.variable?.(name);
      },
      random: () => random.uint32(),
      allocate: (length: number) => new Uint8Array(length),
      print: (text: string) => this.#print(text),
      goroutines: (traceback: string) => {
        this.#traceback = traceback;
      },
      flood: (limit: number, traceback: string) => {
        const goroutines = readGoroutines(traceback, this.#module.program.files);
        this.crash ??= floodOf(`there are more than ${limit / 1000},000`, goroutines);
        // Go turns this exception into a panic, which ends the program.
        throw new Error('too many goroutines');
      },
    };
  }
}

/** Go reads only its time zone from this class. */
class UtcDate {
  static now = (): number => 0;
  getTimezoneOffset = (): number => 0;
}
