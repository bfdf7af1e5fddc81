/**
 * The main thread's view of one incarnation of an actor thread: its control port, its pause flag
 * and its exit. A thread counts as dead when its control port closes, and only then may its storage
 * be reopened.
 *
 * The rejection of the thread's Piscina task does not prove that the thread has stopped. A killed
 * thread was seen writing to its file 88 ms after the rejection, but never after the port had
 * closed.
 */

import { MessageChannel, type MessagePort } from 'node:worker_threads';
import type { Address } from '../../../actors/ports.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import type { EventBatch, Interest } from '../trace/event-ring.js';
import type { ActorThreadPool, ResourceLimits, RunningThread } from './actor-thread-pool.js';
import { processClock } from './clock.js';
import {
  type Activity,
  type ActorSetup,
  FLAG_WORDS,
  type FromTenant,
  type FromThread,
  type LogLine,
  PAUSE_FLAG,
  type Peer,
  REPAIR_PROGRESS,
  type ThreadBoot,
  type ThreadStats,
  type ToTenant,
  type ToThread,
  UNTAKEN_FLAG,
} from './control-protocol.js';
import { failureError } from './failure.js';
import type { Notice, NoticeListener } from './notices.js';

/** Why a thread died. */
export interface ThreadDeath {
  /** `killed`, `stopped`: on request. `finished`: all its machines are final. `failed`: a crash. */
  readonly cause: 'killed' | 'stopped' | 'finished' | 'failed';
  /** The actor that threw the exception, if any. */
  readonly actor?: Address;
  readonly error?: Error;
}

/** One incarnation of a cell: a thread of its own, or a tenant of a shared thread. */
export type Incarnation = Omit<
  ActorThread,
  | 'connect'
  | 'open'
  | 'notify'
  | 'command'
  | 'drain'
  | 'observe'
  | 'unobserve'
  | 'shipEvents'
  | 'setStopTimer'
>;

export interface ActorThreadOptions {
  readonly pool: Pick<ActorThreadPool, 'run'>;
  readonly limits: ResourceLimits;
  readonly setups: readonly ActorSetup[];
  /** A shared thread has no `setups`. It loads the kind of code that this tenant needs. */
  readonly firstTenant?: ActorSetup;
  /** The settings and memory that all threads of the system share. */
  readonly shared: Omit<ThreadBoot, 'thread' | 'setups' | 'control' | 'flags' | 'clock'>;
  readonly thread: number;
  readonly onLog: (line: LogLine) => void;
  /** Called with each batch of trace events from the thread. */
  readonly onEvents: (batch: EventBatch) => void;
  /** Called with each notice that the thread publishes. */
  readonly onNotice?: NoticeListener;
  /** Called when a replica or the journal of this thread starts to replace its corrupt files. */
  readonly onRepair?: (directory: string) => void;
  /** Called when a tenant of a shared thread has booted or ended. */
  readonly onTenant?: ((message: FromTenant) => void) | undefined;
}

interface ControlRequest {
  readonly answer: (message: FromThread) => void;
  readonly reject: (error: ConclaveError) => void;
}

/** A thread that has not stopped after this long is killed. */
export const STOP_TIMEOUT_MS = 5_000;

/** @internal */
export class ActorThread {
  readonly thread: number;
  readonly setups: readonly ActorSetup[];
  /** Resolves when all its actors have booted; rejects with `ACTOR_FAILED` when one could not. */
  readonly ready: Promise<void>;
  /** Resolves when the thread has stopped executing. */
  readonly dead: Promise<ThreadDeath>;
  readonly #control: MessagePort;
  readonly #flags = new Int32Array(new SharedArrayBuffer(FLAG_WORDS * 4));
  readonly #running: RunningThread;
  /** Pending requests to the thread, which answers them in order. */
  readonly #requests: ControlRequest[] = [];
  #death: ThreadDeath | undefined;
  #isDead = false;

  constructor(options: ActorThreadOptions) {
    const { port1, port2 } = new MessageChannel();
    this.thread = options.thread;
    this.setups = options.setups;
    this.#control = port1;
    const closed = new Promise<void>((resolve) => port1.once('close', resolve));
    const { shared, thread, setups } = options;
    const flags = this.#flags.buffer as SharedArrayBuffer;
    const boot = { ...shared, thread, setups, control: port2, flags, clock: processClock.share() };
    const modules = (options.firstTenant ? [options.firstTenant] : setups).map((it) => it.module);
    this.#running = options.pool.run(boot, options.limits, modules);
    this.dead = Promise.all([this.#running.ended, closed]).then(([reason]) => this.#onExit(reason));
    this.ready = new Promise((resolve, reject) => {
      this.#listen(options, resolve);
      // Wait for `dead`, so that the error includes the reason.
      void this.dead.then(() => reject(this.#deathError()));
    });
    // `spawn` awaits this promise, but a restart by the supervisor does not.
    this.ready.catch(() => {});
  }

  /**
   * Connects this thread to another. The port is sent over the control channel, not with the
   * Piscina task. The task is transferred only once the thread has started, and that transfer would
   * fail if the port's other end had died in the meantime.
   */
  connect(peer: Peer): void {
    this.#post({ type: 'connect', peer }, [peer.port]);
  }

  /** Creates a channel between this thread and `thread`, and returns the port for `thread`. */
  open(thread: number): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.connect({ thread, port: port2 });
    return port1;
  }

  /**
   * Opens a channel to an actor (`ThreadContext.onChannel`). It is queued until the actor boots.
   */
  channel(actor: Address): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.#post({ type: 'channel', actor, port: port2 }, [port2]);
    return port1;
  }

  notify(notice: Notice, isLocal: boolean): void {
    this.#post({ type: 'notice', notice, isLocal });
  }

  command(message: ToTenant | { readonly type: 'checkFiles' }): void {
    this.#post(message);
  }

  /** Terminates the thread at once, without flushing. */
  async kill(): Promise<void> {
    this.#end({ cause: 'killed' });
    await this.dead;
  }

  /** Lets the actors finish their turn and close their logs. Kills the thread after the timeout. */
  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<void> {
    this.resume();
    this.#post({ type: 'stop' });
    const cancel = this.setStopTimer(() => void this.kill(), timeoutMs);
    await this.dead;
    cancel();
  }

  /**
   * Calls `kill` after the timeout, and returns a function that cancels the call. The timeout is
   * repeated while a repair makes progress, because the thread may hold the only copy of the data.
   */
  setStopTimer(kill: () => void, timeoutMs: number): () => void {
    let progress = Atomics.load(this.#flags, REPAIR_PROGRESS);
    const expire = (): void => {
      const before = progress;
      progress = Atomics.load(this.#flags, REPAIR_PROGRESS);
      if (progress === before) kill();
      else timer = setTimeout(expire, timeoutMs);
    };
    let timer = setTimeout(expire, timeoutMs);
    return () => clearTimeout(timer);
  }

  /** Pauses the thread, including its timers, before its next turn and until `resume`. */
  pause(): void {
    Atomics.store(this.#flags, PAUSE_FLAG, 1);
  }

  resume(): void {
    Atomics.store(this.#flags, PAUSE_FLAG, 0);
    Atomics.notify(this.#flags, PAUSE_FLAG);
  }

  get isPaused(): boolean {
    return Atomics.load(this.#flags, PAUSE_FLAG) === 1;
  }

  /** Makes the thread start sending trace events. */
  observe(interest: Interest): void {
    this.#post({ type: 'observe', interest });
  }

  /** Stops the trace events. Resolves when the last ones have arrived or the thread has died. */
  unobserve(): Promise<void> {
    return this.#lastEvents({ type: 'observe', interest: undefined });
  }

  /** Flushes the trace events. Resolves when they have arrived or the thread has died. */
  shipEvents(): Promise<void> {
    return this.#lastEvents({ type: 'shipEvents' });
  }

  #lastEvents(question: ToThread): Promise<void> {
    return this.#ask(question, 'observed').then(
      () => {},
      () => {},
    );
  }

  /** Rejects with `ACTOR_FAILED` when the thread dies first. */
  stats(): Promise<ThreadStats> {
    return this.#ask({ type: 'takeStats' }, 'stats').then(({ stats }) => stats);
  }

  /** Asks the actors for their activity. A thread that dies first has none. */
  drain(): Promise<readonly Activity[]> {
    return this.#ask({ type: 'drain' }, 'activity').then(
      ({ actors }) => actors,
      () => [],
    );
  }

  /** The encoded inputs of each actor since it booted. Recording continues. */
  recordings(): Promise<readonly (readonly [Address, Uint8Array])[]> {
    return this.#ask({ type: 'takeRecordings' }, 'recordings').then((answer) => answer.recordings);
  }

  #ask<T extends FromThread['type']>(
    question: ToThread,
    type: T,
  ): Promise<Extract<FromThread, { type: T }>> {
    return new Promise((resolve, reject) => {
      if (this.#isDead) throw this.#deathError();
      const answer = (message: FromThread): void => {
        if (message.type === type) resolve(message as Extract<FromThread, { type: T }>);
      };
      this.#requests.push({ answer, reject });
      this.#post(question);
    });
  }

  #listen(options: ActorThreadOptions, onReady: () => void): void {
    const { onLog, onEvents, onNotice, onRepair, onTenant } = options;
    this.#control.on('message', (message: FromThread) => {
      if (message.type === 'ready') onReady();
      else if (message.type === 'clockWanted') processClock.publish();
      else if (message.type === 'log') onLog(message);
      else if (message.type === 'notice') onNotice?.(message.notice, message.isLocal);
      else if (message.type === 'repairStarted') onRepair?.(message.directory);
      else if (message.type === 'events') {
        onEvents(message.batch);
        Atomics.store(this.#flags, UNTAKEN_FLAG, 0);
      } else if (message.type === 'stopped') this.#end({ cause: message.reason });
      else if (message.type === 'failed') {
        // The thread exits by itself, and is aborted only as a safeguard.
        this.#end({ cause: 'failed', actor: message.actor, error: failureError(message.error) });
      } else if (message.type === 'tenantReady' || message.type === 'tenantEnded')
        onTenant?.(message);
      else this.#requests.shift()?.answer(message);
    });
  }

  /** Aborts the thread. Only the first cause of death is kept. */
  #end(death: ThreadDeath): void {
    this.#death ??= death;
    this.#running.abort();
  }

  #onExit(reason: Error): ThreadDeath {
    this.#death ??= { cause: 'failed', error: reason };
    this.#isDead = true;
    for (const { reject } of this.#requests.splice(0)) reject(this.#deathError());
    return this.#death;
  }

  #deathError(): ConclaveError {
    return deathError(this.setups, this.#death);
  }

  #post(message: ToThread, transfer: MessagePort[] = []): void {
    this.#control.postMessage(message, transfer);
  }
}

/** The error for a caller that was waiting for these actors. */
export function deathError(
  setups: readonly ActorSetup[],
  death: ThreadDeath | undefined,
): ConclaveError {
  const names = setups.map(({ name }) => `'${name}'`).join(', ');
  const cause = death?.error;
  const why = cause === undefined ? (death?.cause ?? 'its thread ended') : messageOf(cause);
  return new ConclaveError('ACTOR_FAILED', `actor ${names}: ${why}`, { cause });
}
