/**
 * One client connection. It parses commands, executes them in batches (see `Run`) and writes the
 * replies in order. Only one run is in flight at a time, so each command sees the effects of the
 * client's earlier commands.
 *
 * The connection applies backpressure: it stops reading the socket if the client sends faster than
 * commands execute, or does not read its replies.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { type EventLoop, THREAD_LOOP } from '../../../runtime/support/event-loop.js';
import type { ClientSocket } from '../clients/client-socket.js';
import type { ClientState, ConnectedClient } from '../clients/client-state.js';
import { DeferredReply, NOT_EXECUTED, OrderedReply } from '../clients/deferred-reply.js';
import { Pushes } from '../clients/pushes.js';
import type { ClientServices } from '../port/port-services.js';
import {
  INPUT_BYTES_HIGH,
  OUTPUT_BYTES_HIGH,
  PASSWORD_DELAY_MS,
  PASSWORD_FAILURES_MAX,
  TURN_COMMANDS_MAX,
} from '../protocol/limits.js';
import { ReplyWriter } from '../protocol/reply-writer.js';
import { type Arguments, Refusal, RequestParser } from '../protocol/request-parser.js';
import { Run } from '../requests/run.js';
import { type AnyRequest, isReply, isRequest } from '../requests/store-request.js';
import { commandOf } from '../store/commands.js';
import { stopAllPushes } from './command-observers.js';
import type { Execution } from './execution.js';

/** Shared by all connections. They run on one thread, and each flushes before the next writes. */
const writer = new ReplyWriter();

/**
 * After closing its side of a connection, the server reads and discards input for this long, so
 * that the client receives the last reply.
 */
const LINGER_MS = 1_000;

/** The start of an HTTP request. Such clients are dropped to prevent cross-protocol attacks. */
const OF_HTTP = new Set(['post', 'host:']);
const NO_WORD = new Uint8Array(0);

function isOfHttp([name = NO_WORD]: Arguments): boolean {
  return name.length <= 5 && OF_HTTP.has(stringOf(name).toLowerCase());
}

const ABOUT_PASSWORD = new Set<string | undefined>(['auth', 'hello', 'reset']);

export interface ConnectionOptions {
  readonly socket: ClientSocket;
  readonly state: ClientState;
  readonly services: ClientServices;
  readonly execution: Pick<Execution, 'isAlone' | 'execute'>;
  readonly onClose: (connection: Connection) => void;
  /** Defaults to this thread's event loop. */
  readonly loop?: EventLoop;
}

export class Connection implements ConnectedClient {
  readonly state: ClientState;
  readonly #options: ConnectionOptions;
  readonly #socket: ClientSocket;
  readonly #loop: EventLoop;
  readonly #parser = new RequestParser();
  /** A parsed command that must wait until the current run is complete. */
  #held: Arguments | AnyRequest | DeferredReply | undefined;
  #run: Run | undefined;
  /** For the slow log: the unanswered commands, and the time at which the first one arrived. */
  #pending: Arguments[] = [];
  #pendingSinceMs = 0;
  /** Cancels the current run's requests to the store. */
  #giveUp: (() => void) | undefined;
  /** The buffer for push messages. Created on the first push. */
  #pushes: Pushes | undefined;
  /** The run has more requests to send, but waits for the client to read its output. */
  #isRunHeld = false;
  #isScheduled = false;
  #awaitsCapacity = false;
  #isPaused = false;
  /** No more commands are executed. The connection closes once the replies are flushed. */
  #isEnding = false;
  /** The client has closed its sending side. */
  #isInputOver = false;
  #isClosed = false;
  #writtenBytes = 0;
  /** The time at which an incomplete request began, or 0 if there is none. */
  #partialSinceMs = 0;
  #takenBytes = 0;
  #takenMs = 0;

  constructor(options: ConnectionOptions) {
    const { socket, state } = options;
    this.#options = options;
    this.#socket = socket;
    this.#loop = options.loop ?? THREAD_LOOP;
    this.state = state;
    this.#parser.isUnauthenticated = !state.isAuthenticated;
    socket.on('data', (chunk) => this.#receive(chunk));
    socket.on('drain', () => this.#drained());
    socket.on('end', () => {
      this.#isInputOver = true;
      this.#work();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#close());
  }

  get inputBytes(): number {
    return this.#parser.waitingBytes + this.#parser.begunBytes;
  }

  get outputBytes(): number {
    const heldBytes = this.#run?.heldBytes ?? 0;
    return this.#socket.writableLength + (this.#pushes?.sizeBytes ?? 0) + heldBytes;
  }

  get isWaiting(): boolean {
    return this.#run !== undefined || this.#hasHeldStep;
  }

  /** A command has been accepted, but did not fit into the current run. */
  get #hasHeldStep(): boolean {
    return this.#held !== undefined && !Array.isArray(this.#held);
  }

  /** True if no request is in flight and no output is buffered. */
  get isQuiet(): boolean {
    return this.#run === undefined && this.#socket.writableLength === 0;
  }

  cut(): void {
    // Deferred, so that a client that kills itself still receives the reply.
    this.#loop.soon(() => this.#socket.destroy());
  }

  push(bytes: Uint8Array): void {
    // A write after `end` would destroy the socket, together with its unsent output.
    if (this.#isClosed || this.#socket.destroyed || this.#socket.writableEnded) return;
    this.#options.services.clientCheck?.request();
    this.#pushes ??= new Pushes((all) => this.#send(all));
    if (this.#pushes.add(bytes)) this.#loop.gather(() => this.#pushes?.flush());
    if (this.#isBeyondLimit(this.#loop.unixMs())) {
      this.#options.services.counters.cutConnections++;
      this.#socket.destroy();
    }
  }

  /** Returns true if unread push messages exceed the output buffer limit. */
  #isBeyondLimit(nowMs: number): boolean {
    const { outputLimit } = this.#options.services.settings;
    return this.#pushes?.exceeds(outputLimit, this.outputBytes, nowMs) === true;
  }

  /** Closes gracefully: answers the requests in flight and executes no new ones. */
  end(): void {
    this.#isEnding = true;
    this.#finishIfOver();
  }

  /** Called periodically. Disconnects a stalled client and returns true if it did. */
  check(nowMs: number): boolean {
    if (!this.#isStalled(nowMs)) return false;
    this.#socket.destroy();
    return true;
  }

  #isStalled(nowMs: number): boolean {
    const { state } = this;
    const { times } = this.#options.services.input;
    if (this.#isBeyondLimit(nowMs)) return true;
    if (this.#socket.writableLength > 0) {
      const taken = this.#writtenBytes - this.#socket.writableLength;
      if (taken !== this.#takenBytes || this.#takenMs === 0) {
        this.#takenBytes = taken;
        this.#takenMs = nowMs;
      }
      // Node reports no progress within one large write, so scale the timeout with its size.
      const share = Math.max(1, this.#socket.writableLength / OUTPUT_BYTES_HIGH());
      return nowMs - this.#takenMs >= share * times.stalledMs;
    }
    this.#takenMs = 0;
    // Do not time out the client while the server is busy: the rest of its request may already be
    // buffered.
    if (this.#run !== undefined || this.#awaitsCapacity) return false;
    const sinceMs = this.#partialSinceMs;
    if (sinceMs !== 0 && !this.#isPaused && nowMs - sinceMs >= times.partialMs) return true;
    if (!state.isAuthenticated && nowMs - state.connectedMs >= times.authMs) return true;
    return times.idleMs > 0 && !state.isSubscribed && nowMs - state.lastUsedMs >= times.idleMs;
  }

  #receive(chunk: Uint8Array): void {
    this.#options.services.counters.inputBytes += chunk.length;
    this.#options.services.clientCheck?.request();
    if (this.#isEnding) return;
    this.#parser.push(chunk);
    if (this.#run === undefined && !this.#isScheduled) this.#work();
    this.#pace();
  }

  /** Pauses the socket while too much input is buffered, and resumes it at half the limit. */
  #pace(): void {
    const waitingBytes = this.#parser.waitingBytes;
    if (!this.#isPaused && waitingBytes > INPUT_BYTES_HIGH()) {
      this.#isPaused = true;
      this.#socket.pause();
    } else if (this.#isPaused && (this.#isEnding || waitingBytes <= INPUT_BYTES_HIGH() / 2)) {
      this.#isPaused = false;
      this.#socket.resume();
    }
  }

  /** Starts the next run, unless one is in flight or backpressure applies. */
  #work(): void {
    if (this.#run !== undefined || this.#isScheduled || this.#isClosed || this.#isEnding) return;
    if (this.#socket.writableLength > OUTPUT_BYTES_HIGH()) return;
    const { store } = this.#options.services;
    if (!store.backpressure.hasCapacity) {
      if (this.#awaitsCapacity) return;
      this.#awaitsCapacity = true;
      store.backpressure.whenFree(() => {
        this.#awaitsCapacity = false;
        this.#work();
      });
      return;
    }
    if (this.#held !== undefined || this.#parser.waitingBytes > 0) this.#begin(new Run());
    this.#finishIfOver();
    this.#pace();
  }

  #begin(run: Run): void {
    this.state.lastUsedMs = this.#loop.unixMs();
    const isMore = this.#fill(run);
    if (run.isAsking) this.#ask(run);
    else {
      if (!run.isEmpty) {
        this.#write(run);
        this.#flush();
        this.#completed();
      }
      if (isMore && this.#run === undefined) this.#schedule();
    }
  }

  /** Continues in a later turn of the event loop, so that other connections are served. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#loop.soon(() => {
      this.#isScheduled = false;
      this.#work();
    });
  }

  /** Adds parsed commands to the run. Returns true if more commands may be waiting. */
  #fill(run: Run): boolean {
    for (let left = TURN_COMMANDS_MAX(); ; left--) {
      if ((left <= 0 && !run.isAsking) || run.isFull) return true;
      const found = this.#held ?? this.#parser.next();
      this.#held = undefined;
      if (found === undefined) {
        this.#notePartialRequest();
        return false;
      }
      this.#partialSinceMs = 0;
      if (found instanceof Refusal) {
        run.reply({ error: found.message });
        if (found.isFatal) this.#isEnding = true;
        if (found.isFatal) return false;
      } else if (found instanceof DeferredReply) {
        this.#await(found);
        return true;
      } else if (isRequest(found)) run.ask(found);
      else if (!this.#execute(found, run)) return true;
    }
  }

  #notePartialRequest(): void {
    const { isWithinRequest } = this.#parser;
    if (!isWithinRequest) this.#partialSinceMs = 0;
    else if (this.#partialSinceMs === 0) this.#partialSinceMs = this.#loop.unixMs();
  }

  /** Executes one command or adds it to the run. Returns false if the run must end here. */
  #execute(argv: Arguments, run: Run): boolean {
    const { execution, services } = this.#options;
    const { state } = this;
    const spec = commandOf(argv);
    if (spec === undefined && isOfHttp(argv)) {
      this.#socket.destroy();
      this.#isEnding = true;
      return false;
    }
    const isAlone = execution.isAlone(state, spec, argv);
    if (isAlone && !run.isEmpty) {
      this.#held = argv;
      return false;
    }
    services.counters.commands++;
    services.stats?.countCommand(spec?.name);
    if (services.slowLog !== undefined && state.isAuthenticated) {
      if (this.#pending.push(argv) === 1) this.#pendingSinceMs = this.#loop.elapsedMs();
    }
    const step = execution.execute(state, spec, argv);
    if (isReply(step) || step instanceof OrderedReply) run.reply(step);
    else if (isRequest(step)) {
      if (!run.takes(step)) {
        this.#held = step;
        return false;
      }
      run.ask(step);
    } else {
      // A deferred reply must not overtake the replies to earlier commands.
      if (run.isEmpty) this.#await(step);
      else this.#held = step;
      return false;
    }
    if (spec?.name === 'quit') this.#isEnding = true;
    if (ABOUT_PASSWORD.has(spec?.name)) this.#checkPassword();
    return !isAlone && !this.#isEnding;
  }

  #checkPassword(): void {
    const { state } = this;
    this.#parser.isUnauthenticated = !state.isAuthenticated;
    if (state.passwordFailures < PASSWORD_FAILURES_MAX) return;
    this.#isEnding = true;
    this.#loop.after(PASSWORD_DELAY_MS, () => this.#socket.destroy());
  }

  /** Waits for a deferred reply, in a run of its own. */
  #await(later: DeferredReply): void {
    const run = new Run();
    this.#run = run;
    later.begin((reply) => {
      run.reply(reply === null && later.isTransaction ? NOT_EXECUTED : reply);
      this.#write(run);
      this.#over();
    });
  }

  #ask(run: Run): void {
    this.#run = run;
    let isOver = false;
    const giveUp = run.send(this.#options.services.store, () => {
      isOver = true;
      this.#giveUp = undefined;
      this.#answered(run);
    });
    // `send` can complete synchronously, in which case the next run may already be in flight.
    if (!isOver) this.#giveUp = giveUp;
  }

  #answered(run: Run): void {
    if (this.#isClosed && !run.hasSideEffects) return;
    this.#write(run);
    if (run.isAsking) {
      this.#flush();
      if (this.#socket.writableLength > OUTPUT_BYTES_HIGH()) this.#isRunHeld = true;
      else this.#ask(run);
    } else this.#over();
  }

  #drained(): void {
    if (this.#isRunHeld && this.#run !== undefined) {
      this.#isRunHeld = false;
      this.#ask(this.#run);
    } else this.#work();
  }

  #over(): void {
    this.#run = undefined;
    this.#flush();
    this.#completed();
    this.#work();
    this.#finishIfOver();
  }

  /**
   * Called when all replies of a run have been written. Until then a read may still be pending, and
   * the keys that it returns must stay tracked.
   */
  #completed(): void {
    const { tracking, slowLog } = this.#options.services;
    if (this.state.tracked !== undefined && !this.#hasHeldStep) tracking.answered(this);
    if (this.#pending.length === 0) return;
    const micros = Math.round(1000 * (this.#loop.elapsedMs() - this.#pendingSinceMs));
    const answered = this.#pending;
    this.#pending = this.#hasHeldStep ? answered.splice(-1) : [];
    this.#pendingSinceMs += micros / 1000;
    slowLog?.record(this.state, answered, micros);
  }

  /**
   * Writes the push messages that are already buffered, and then the replies. Push messages that
   * the run itself causes are written later.
   */
  #write(run: Run): void {
    this.#pushes?.flush();
    writer.errors = this.#options.services.errors;
    run.write(writer, this.state);
  }

  #flush(): void {
    for (const bytes of writer.takeAll()) this.#send(bytes);
  }

  #send(bytes: Uint8Array): void {
    if (bytes.length === 0 || this.#isClosed || this.#socket.destroyed) return;
    this.#writtenBytes += bytes.length;
    this.#options.services.counters.outputBytes += bytes.length;
    this.#options.services.clientCheck?.request();
    this.#socket.write(bytes);
  }

  /**
   * Closes the connection once all replies are written, so that a fatal error reaches the client.
   */
  #finishIfOver(): void {
    if (this.#run !== undefined || this.#isClosed || this.#socket.writableEnded) return;
    const isInputUsed = this.#isInputOver && !this.#isScheduled && this.#held === undefined;
    if (!this.#isEnding && !isInputUsed) return;
    if (!this.#isEnding && this.#hasBackpressure()) return;
    if (this.state.passwordFailures >= PASSWORD_FAILURES_MAX) return;
    this.#isEnding = true;
    this.#pace();
    this.#pushes?.flush();
    this.#socket.end(() => {
      this.#loop.after(LINGER_MS, () => this.#socket.destroy());
    });
  }

  /** Returns true if backpressure is holding back buffered input. */
  #hasBackpressure(): boolean {
    return this.#awaitsCapacity || this.#socket.writableLength > OUTPUT_BYTES_HIGH();
  }

  #close(): void {
    this.#isClosed = true;
    stopAllPushes(this, this.#options.services);
    if (this.#run?.hasSideEffects !== true) this.#giveUp?.();
    this.#options.onClose(this);
  }
}
