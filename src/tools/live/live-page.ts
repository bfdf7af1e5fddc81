/**
 * The owner's handle to the live visualizer, which a separate thread serves. While a browser is
 * connected, the system is observed and its events are forwarded to that thread in batches. If the
 * thread stalls, events are dropped. If it dies, it is restarted.
 */

import { randomBytes } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { processClock } from '../../runtime/host/clock.js';
import { bundle } from '../../runtime/platform/bundle.js';
import { HAS_SOCKET_FILES } from '../../runtime/platform/system.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { assertFree } from '../../runtime/support/listening.js';
import { startFailure } from '../../runtime/support/start-failure.js';
import { clearInterval, setInterval, setTimeout } from '../../runtime/support/timers.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import { threadsHeader } from '../../runtime/system/trace-writer.js';
import { batchOf, firstMessageOf, renumberMessages } from '../../runtime/trace/event-ring.js';
import type { SimAction } from '../sim/actions.js';
import type { ScenarioRequest } from '../sim/scenario.js';
import { HEARTBEAT_MS } from '../viz/live/protocol.js';
import { type AllServers, LATE_MICROS } from './all-servers.js';
import { interestIn } from './interest.js';
import type { CommandPort, FromLive, LiveBoot, ToLive } from './live-protocol.js';
import { Outbox } from './outbox.js';
import { LOOPBACK } from './page-server.js';
import { adminWordsFor } from './requests.js';
import { applyAction, faultsOf, type Lives } from './system-faults.js';

export interface LivePageOptions {
  /** The HTTP port. 0 picks a free one. */
  readonly port: number;
  /** The path of a Unix socket to listen on instead of the port. */
  readonly socket?: string | undefined;
  /** Whether browsers may inject faults and send commands. */
  readonly allowFaults?: boolean;
  /** Observes the system even without a browser, and sends each new browser the recent past. */
  readonly hasHistory?: boolean;
  /** Called when the thread has failed, before it is restarted. */
  readonly onFailure?: (error: Error) => void;
}

/** A system on threads, and the actors in it that may be killed. */
export interface ShownSystem {
  readonly system: ActorSystem;
  readonly lives: Lives;
  /** In a multi-server cluster, all observation and actions go through this. */
  readonly servers?: AllServers | undefined;
}

export interface Shown extends ShownSystem {
  readonly title: string;
  /** For a module of `defineSystem`, its actors in the module's order. */
  readonly systemActors?: readonly string[];
  readonly commands?: CommandPort;
  /** Runs an admin command on a server without `commands`. */
  readonly administer?: (words: readonly string[]) => Promise<string>;
  /** Runs a demo MapReduce job. Resolves with a one-line summary. */
  readonly runJob?: () => Promise<string>;
  /** Answers the requests of `viz/live/system-requests.ts`. Only `conclave run` has it. */
  readonly askSystem?: (request: ScenarioRequest) => Promise<string>;
}

/** A system being shown. `stop` ends the observation and is set while a browser is connected. */
interface Watched extends ShownSystem {
  readonly firstMessage: number;
  stop: (() => Promise<void>) | undefined;
}

export const DEFAULT_HTTP_PORT = 8080;
const ENTRY = new URL('./live-entry.cjs', import.meta.url);
/** Events are forwarded at this interval, to reduce thread wake-ups. */
const PASS_MS = 50;
const HEAP_MB_MAX = 192;
const EXCEPTION_CHARS_MAX = 4_000;
const RETRY_MS = 500;
const CLOSE_MS_MAX = 1_000;

/** Rejects with `LISTEN` if the visualizer could not listen on this port right now. */
export function assertPortFree(port: number, advice?: string): Promise<void> {
  return assertFree(LOOPBACK, port, (failure) => listenError(port, failure, advice));
}

export class LivePage {
  readonly #options: LivePageOptions;
  readonly #token = randomBytes(16).toString('hex');
  #port: number;
  #worker!: Worker;
  #shown: Shown | undefined;
  /** Browsers that connected before `show` was called. */
  #early: number[] = [];
  readonly #systems = new Set<Watched>();
  #systemCount = 0;
  #isWatched = false;
  #outbox = new Outbox();
  #passing: NodeJS.Timeout | undefined;
  #heartbeat: NodeJS.Timeout | undefined;
  #closing: Promise<void> | undefined;

  /** Starts the visualizer. Rejects with `LISTEN` if the port cannot be opened. */
  static async listen(options: LivePageOptions): Promise<LivePage> {
    if (options.socket !== undefined && !HAS_SOCKET_FILES) {
      throw usage('this operating system has no Unix sockets: use --http-port instead');
    }
    const page = new LivePage(options);
    await page.#start();
    return page;
  }

  private constructor(options: LivePageOptions) {
    this.#options = options;
    this.#port = options.port;
  }

  /** The URL, including the token. Anyone who has the token can act as an operator. */
  get address(): string {
    const { socket } = this.#options;
    const place = socket === undefined ? `http://${LOOPBACK}:${this.#port}/` : `unix:${socket}`;
    return `${place}#t=${this.#token}`;
  }

  /** Sets the main system to show. */
  show(shown: Shown): void {
    this.#shown = shown;
    this.#exhibit(shown);
    this.beside(shown);
    for (const browser of this.#early.splice(0)) this.#joined(browser);
  }

  /** Also shows a second system that has the same clock. Returns a function that removes it. */
  beside({ system, lives, servers }: ShownSystem): () => void {
    const firstMessage = firstMessageOf(this.#systemCount++);
    const watched: Watched = { system, lives, servers, firstMessage, stop: undefined };
    this.#systems.add(watched);
    if (this.#isWatched) this.#watch(watched);
    return () => {
      this.#systems.delete(watched);
      void watched.stop?.();
    };
  }

  /** Shows an exception at its actor. Traces have no exceptions that an actor survives. */
  reportException(actor: string, text: string): void {
    const at = this.#shown?.system.now() ?? 0;
    const message = text.slice(0, EXCEPTION_CHARS_MAX);
    this.#outbox.add(batchOf([{ at, actor, type: 'log', level: 'error', message }]));
    this.#passSoon();
  }

  /** Kills the visualizer's thread. It is restarted with the same address. */
  async kill(): Promise<void> {
    await this.#worker.terminate();
  }

  /** Stops the visualizer. The system keeps running. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#stopObserving();
    const ended = new Promise((resolve) => this.#worker.once('exit', resolve));
    this.#send({ type: 'close' });
    const late = new Promise((resolve) => setTimeout(resolve, CLOSE_MS_MAX).unref());
    await Promise.race([ended, late]);
    await this.#worker.terminate();
  }

  #start(): Promise<void> {
    const { allowFaults = false, hasHistory = false, socket } = this.#options;
    const [port, token, clock] = [this.#port, this.#token, processClock.share()];
    const workerData: LiveBoot = { port, socket, token, allowFaults, hasHistory, clock };
    let worker: Worker;
    try {
      const resourceLimits = { maxOldGenerationSizeMb: HEAP_MB_MAX };
      const entry = new URL(bundle('live') ?? ENTRY);
      worker = new Worker(entry, { workerData, name: 'live-page', resourceLimits });
    } catch (error) {
      // The OS could not start a thread. A later attempt may succeed.
      const notStarted = startError(error);
      this.#ended(notStarted);
      return Promise.reject(notStarted);
    }
    this.#worker = worker;
    let failure: Error | undefined;
    worker.on('error', (error: Error) => {
      failure = error;
    });
    return new Promise((resolve, reject) => {
      worker.on('message', (message: FromLive) => {
        if (message.type === 'refused') {
          reject(listenError(socket ?? this.#port, message));
          void worker.terminate();
        }
        if (message.type === 'listening') {
          this.#port = message.port;
          resolve();
        }
        this.#receive(message);
      });
      worker.on('exit', () => {
        const error = failure ?? new Error("the visualizer's thread exited");
        reject(startError(error));
        this.#ended(error);
      });
    });
  }

  #ended(error: Error): void {
    if (this.#closing !== undefined || this.#shown === undefined) return;
    void this.#stopObserving();
    // The batches in flight were lost with the thread, so reset the flow control.
    this.#outbox = new Outbox();
    this.#options.onFailure?.(error);
    setTimeout(() => {
      if (this.#closing !== undefined) return;
      this.#start().catch(() => {});
      if (this.#shown !== undefined) this.#exhibit(this.#shown);
    }, RETRY_MS).unref();
  }

  #exhibit({ title, system, commands, runJob, servers, systemActors, askSystem }: Shown): void {
    const { epochMicros } = system;
    const hasJob = runJob !== undefined;
    const lateMicros = servers === undefined ? 0 : LATE_MICROS;
    const header = { ...threadsHeader(system), ...(systemActors && { options: { systemActors } }) };
    const takesEvents = askSystem !== undefined;
    const exhibit = { title, header, epochMicros, lateMicros, commands, hasJob, takesEvents };
    this.#send({ type: 'exhibit', exhibit });
    if (this.#options.hasHistory) this.#startObserving();
  }

  #receive(message: FromLive): void {
    switch (message.type) {
      case 'clockWanted':
        processClock.publish();
        break;
      case 'joined':
        this.#joined(message.browser);
        break;
      case 'deserted':
        void this.#stopObserving();
        break;
      case 'taken':
        this.#outbox.taken();
        if (this.#outbox.isWaiting) this.#passSoon();
        break;
      case 'do':
        void this.#do(message);
        break;
      case 'listening':
      case 'refused':
        break;
    }
  }

  #joined(browser: number): void {
    if (this.#shown === undefined) {
      this.#early.push(browser);
      return;
    }
    this.#startObserving();
    // The heartbeat takes the same path as the events, so it stops if either thread stalls.
    this.#heartbeat ??= setInterval(() => {
      this.#outbox.add(batchOf([]));
      this.#passSoon();
    }, HEARTBEAT_MS).unref();
    const systems = [...this.#systems];
    const actors = systems.flatMap(({ lives }) => lives.nodes);
    const faults = systems.flatMap(({ system }) => faultsOf(system.network));
    this.#send({ type: 'welcome', browser, actors, faults });
  }

  #startObserving(): void {
    this.#isWatched = true;
    for (const watched of this.#systems) this.#watch(watched);
  }

  #watch(watched: Watched): void {
    const { system, servers, firstMessage } = watched;
    const interest = interestIn({ ...this.#options, password: this.#shown?.commands?.password });
    watched.stop ??= (servers ?? system).tap((batch) => {
      if (firstMessage > 0) renumberMessages(batch, firstMessage);
      this.#outbox.add(batch);
      this.#passSoon();
    }, interest);
  }

  async #stopObserving(): Promise<void> {
    this.#isWatched = false;
    clearInterval(this.#heartbeat);
    this.#heartbeat = undefined;
    const stops = [...this.#systems].map((watched) => {
      const { stop } = watched;
      watched.stop = undefined;
      return stop?.();
    });
    await Promise.all(stops);
  }

  #passSoon(): void {
    this.#passing ??= setTimeout(() => this.#pass(), PASS_MS).unref();
  }

  #pass(): void {
    this.#passing = undefined;
    if (this.#shown === undefined || !this.#isWatched) {
      this.#outbox.clear();
      return;
    }
    const batches = this.#outbox.next(this.#shown.system.now());
    if (batches !== undefined) this.#send({ type: 'events', batches });
  }

  async #do({ browser, id, action }: Extract<FromLive, { type: 'do' }>): Promise<void> {
    // Reply only to the thread that sent the request. A restarted thread reuses browser numbers, so
    // it could pass the reply to the wrong browser.
    const asker = this.#worker;
    let error: string | undefined;
    let text = 'done';
    try {
      // This precedes the restart, so that a new exception stays.
      if (action.type === 'restart') this.#clearException(action.actor, 'is restarted by hand');
      if (action.type === 'ask') text = await this.#ask(action.request);
      else if (this.#shown?.servers !== undefined) await this.#shown.servers.do(action);
      else
        for (const { system, lives } of this.#targetSystems(action))
          await applyAction(system, lives, action);
    } catch (thrown) {
      error = messageOf(thrown);
    }
    asker.postMessage({ type: 'done', browser, id, error, text } satisfies ToLive);
  }

  async #ask(request: ScenarioRequest): Promise<string> {
    if (this.#shown?.askSystem !== undefined) {
      const text = await this.#shown.askSystem(request);
      if (request.type === 'retry') {
        this.#clearException(String(request['actor']), 'has handled a dead letter');
      }
      return text;
    }
    if (request.type === 'job') return this.#runJob();
    const words = adminWordsFor(request)?.map(String);
    const administer = this.#shown?.administer;
    if (words && administer) return `admin ${words.join(' ')}: ${await administer(words)}`;
    throw new RangeError('this system does not accept commands; use one of its clients');
  }

  /** Removes the mark of an exception, after the user has dealt with it. */
  #clearException(actor: string, message: string): void {
    if (!this.#shown?.systemActors?.includes(actor)) return;
    const at = this.#shown.system.now();
    const fields = { clearsException: true };
    this.#outbox.add(batchOf([{ at, actor, type: 'log', level: 'info', message, fields }]));
    this.#passSoon();
  }

  async #runJob(): Promise<string> {
    const run = this.#shown?.runJob;
    if (run === undefined) throw new RangeError('this system has no MapReduce job to run');
    return run();
  }

  /**
   * Returns the system that owns the action's actor or link. For an action on all links, returns
   * all systems.
   */
  #targetSystems(action: SimAction): readonly ShownSystem[] {
    const systems = [...this.#systems];
    const isAll = action.type === 'heal' || ('from' in action && action.from === action.to);
    if (isAll) return systems;
    const owner = systems.find(({ system, lives }) => {
      if ('actor' in action) return lives.nodes.includes(action.actor);
      const { names } = system.network;
      return 'from' in action && [action.from, action.to].some((name) => names.includes(name));
    });
    return [owner ?? systems[0]].filter((it) => it !== undefined);
  }

  #send(message: ToLive): void {
    this.#worker.postMessage(message);
  }
}

function startError(cause: unknown): ConclaveError {
  const message = `${startFailure("the visualizer's thread", cause)}; --no-http turns it off`;
  return new ConclaveError('LISTEN', message, { cause });
}

const WHY: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another program uses it',
  EACCES: 'permission denied',
};

function listenError(
  place: number | string,
  { code, message }: Pick<Extract<FromLive, { type: 'refused' }>, 'code' | 'message'>,
  advice?: string,
): ConclaveError {
  const why = WHY[code] ?? message;
  const what = typeof place === 'number' ? 'port' : 'socket';
  const how = advice ?? `choose another with --http-${what}, or turn it off with --no-http`;
  return new ConclaveError(
    'LISTEN',
    `the visualizer's ${what} ${place} cannot be opened: ${why}; ${how}`,
  );
}
