/**
 * The live page of a system on threads, as its owner holds it. A thread of its own serves it; while
 * somebody looks, the system is observed and its events go there, a few at a time. The thread may
 * stand still or die: then events are left out, or it is started again.
 */

import { randomBytes } from 'node:crypto';
import { createServer } from 'node:net';
import { Worker } from 'node:worker_threads';
import { bundle } from '../bundle.js';
import { ConclaveError, codeOf, messageOf, usage } from '../errors.js';
import type { ActorSystem } from '../host/actor-system.js';
import { startFailure } from '../host/start-failure.js';
import { threadsHeader } from '../host/trace-writer.js';
import { listenAt } from '../redis/listening.js';
import type { SimAction } from '../sim/actions.js';
import { HAS_SOCKET_FILES } from '../system.js';
import { setTimeout } from '../timers.js';
import {
  type EventBatch,
  firstMessageOf,
  type Interest,
  renumberMessages,
} from '../trace/event-ring.js';
import { type AllServers, LATE_MICROS } from './all-servers.js';
import { interestIn } from './interest.js';
import type { CommandPort, FromLive, LiveBoot, ToLive } from './live-protocol.js';
import { Outbox } from './outbox.js';
import { LOOPBACK } from './page-server.js';
import { doTo, faultsOf, type Lives } from './system-faults.js';

export interface LivePageOptions {
  /** 0: any that is free. */
  readonly port: number;
  /** The file of a Unix socket, in the place of the port. */
  readonly socket?: string | undefined;
  /** Whether those who look may break things. */
  readonly allowFaults?: boolean;
  /** The thread has failed and is started again. */
  readonly onFailure?: (error: Error) => void;
}

/** A system on threads, and who may be killed there. */
export interface ShownSystem {
  readonly system: ActorSystem;
  readonly lives: Lives;
  /** Where it is one of several servers: all are observed, and acted on, through this. */
  readonly servers?: AllServers | undefined;
}

export interface Shown extends ShownSystem {
  readonly title: string;
  readonly commands?: CommandPort;
  /** Runs a MapReduce job, to be looked at; resolves with a line about it. */
  readonly runJob?: () => Promise<string>;
}

/** One that is shown, and how to stop observing it, while somebody looks. */
interface Watched extends ShownSystem {
  readonly firstMessage: number;
  stop: (() => Promise<void>) | undefined;
}

export const DEFAULT_HTTP_PORT = 8080;
const ENTRY = new URL('./live-entry.cjs', import.meta.url);
/** What the system's threads ship goes on together, so that fewer threads wake. */
const PASS_MS = 50;
const HEAP_MB_MAX = 192;
const AGAIN_MS = 500;
const CLOSE_MS_MAX = 1_000;

/** Rejects with `LISTEN` when the page could not be opened there now. */
export async function assertPortFree(port: number): Promise<void> {
  try {
    for (const server of await listenAt(LOOPBACK, port, createServer)) {
      await new Promise((resolve) => server.close(resolve));
    }
  } catch (error) {
    throw listenError(port, { code: codeOf(error) ?? 'UNKNOWN', message: messageOf(error) });
  }
}

export class LivePage {
  readonly #options: LivePageOptions;
  readonly #token = randomBytes(16).toString('hex');
  #port: number;
  #worker!: Worker;
  #shown: Shown | undefined;
  /** Browsers that came before there was anything to see. */
  #early: number[] = [];
  readonly #systems = new Set<Watched>();
  #systemCount = 0;
  #isWatched = false;
  #outbox = new Outbox();
  #passing: NodeJS.Timeout | undefined;
  #closing: Promise<void> | undefined;

  /** Rejects with `LISTEN` when the port cannot be opened. */
  static async listen(options: LivePageOptions): Promise<LivePage> {
    if (options.socket !== undefined && !HAS_SOCKET_FILES) {
      throw usage('this system has no sockets that are files: use --http-port instead');
    }
    const page = new LivePage(options);
    await page.#start();
    return page;
  }

  private constructor(options: LivePageOptions) {
    this.#options = options;
    this.#port = options.port;
  }

  /** With the token, which makes whoever has it an operator. */
  get address(): string {
    const { socket } = this.#options;
    const place = socket === undefined ? `http://${LOOPBACK}:${this.#port}/` : `unix:${socket}`;
    return `${place}#t=${this.#token}`;
  }

  /** From now on there is something to see. */
  show(shown: Shown): void {
    this.#shown = shown;
    this.#exhibit(shown);
    this.beside(shown);
    for (const browser of this.#early.splice(0)) this.#joined(browser);
  }

  /** Another system of the same time is shown, too, until what this returns is called. */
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

  /** Ends its thread at any instant; a new one begins with the same address. */
  async kill(): Promise<void> {
    await this.#worker.terminate();
  }

  /** The system may go on without it. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#desert();
    const ended = new Promise((resolve) => this.#worker.once('exit', resolve));
    this.#tell({ type: 'close' });
    const late = new Promise((resolve) => setTimeout(resolve, CLOSE_MS_MAX).unref());
    await Promise.race([ended, late]);
    await this.#worker.terminate();
  }

  #start(): Promise<void> {
    const { allowFaults = false, socket } = this.#options;
    const workerData: LiveBoot = { port: this.#port, socket, token: this.#token, allowFaults };
    let worker: Worker;
    try {
      const resourceLimits = { maxOldGenerationSizeMb: HEAP_MB_MAX };
      const entry = new URL(bundle('live') ?? ENTRY);
      worker = new Worker(entry, { workerData, name: 'live-page', resourceLimits });
    } catch (error) {
      // The system has no thread to give; later it may.
      const notStarted = startError(error);
      this.#ended(notStarted);
      return Promise.reject(notStarted);
    }
    this.#worker = worker;
    let failure: Error | undefined;
    worker.on('error', (error) => {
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
        this.#hear(message);
      });
      worker.on('exit', () => {
        const error = failure ?? new Error('the thread of the page has ended');
        reject(startError(error));
        this.#ended(error);
      });
    });
  }

  #ended(error: Error): void {
    if (this.#closing !== undefined || this.#shown === undefined) return;
    void this.#desert();
    // What it had not taken went with it.
    this.#outbox = new Outbox();
    this.#options.onFailure?.(error);
    setTimeout(() => {
      if (this.#closing !== undefined) return;
      this.#start().catch(() => {});
      if (this.#shown !== undefined) this.#exhibit(this.#shown);
    }, AGAIN_MS).unref();
  }

  #exhibit({ title, system, commands, runJob, servers }: Shown): void {
    const { epochMicros } = system;
    const hasJob = runJob !== undefined;
    const lateMicros = servers === undefined ? 0 : LATE_MICROS;
    const header = threadsHeader(system);
    const exhibit = { title, header, epochMicros, lateMicros, commands, hasJob };
    this.#tell({ type: 'exhibit', exhibit });
  }

  #hear(message: FromLive): void {
    switch (message.type) {
      case 'joined':
        this.#joined(message.browser);
        break;
      case 'deserted':
        void this.#desert();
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
    this.#isWatched = true;
    const systems = [...this.#systems];
    for (const watched of systems) this.#watch(watched);
    const actors = systems.flatMap(({ lives }) => lives.nodes);
    const faults = systems.flatMap(({ system }) => faultsOf(system.network));
    this.#tell({ type: 'welcome', browser, actors, faults });
  }

  #watch(watched: Watched): void {
    const { system, servers, firstMessage } = watched;
    watched.stop ??= (servers ?? system).tap((batch) => {
      if (firstMessage > 0) renumberMessages(batch, firstMessage);
      this.#take(batch);
    }, this.#interest);
  }

  get #interest(): Interest {
    return interestIn({ ...this.#options, password: this.#shown?.commands?.password });
  }

  async #desert(): Promise<void> {
    this.#isWatched = false;
    const stops = [...this.#systems].map((watched) => {
      const { stop } = watched;
      watched.stop = undefined;
      return stop?.();
    });
    await Promise.all(stops);
  }

  #take(batch: EventBatch): void {
    this.#outbox.add(batch);
    this.#passSoon();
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
    if (batches !== undefined) this.#tell({ type: 'events', batches });
  }

  async #do({ browser, id, action }: Extract<FromLive, { type: 'do' }>): Promise<void> {
    // The browsers of a thread that begins meanwhile have the same numbers.
    const asker = this.#worker;
    let error: string | undefined;
    let text = 'done';
    try {
      if (action.type === 'ask') text = await this.#runJob();
      else if (this.#shown?.servers !== undefined) await this.#shown.servers.do(action);
      else for (const { system, lives } of this.#meant(action)) await doTo(system, lives, action);
    } catch (thrown) {
      error = messageOf(thrown);
    }
    asker.postMessage({ type: 'done', browser, id, error, text } satisfies ToLive);
  }

  async #runJob(): Promise<string> {
    const run = this.#shown?.runJob;
    if (run === undefined) throw new RangeError('nobody has a job here');
    return run();
  }

  /** The system that has the actor or the link; all, where all links are meant. */
  #meant(action: SimAction): readonly ShownSystem[] {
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

  #tell(message: ToLive): void {
    this.#worker.postMessage(message);
  }
}

function startError(cause: unknown): ConclaveError {
  const message = `${startFailure("the page's thread", cause)}; --no-http does without the page`;
  return new ConclaveError('LISTEN', message, { cause });
}

const WHY: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another program uses it',
  EACCES: 'this user may not open it',
};

function listenError(
  place: number | string,
  { code, message }: Pick<Extract<FromLive, { type: 'refused' }>, 'code' | 'message'>,
): ConclaveError {
  const why = WHY[code] ?? message;
  const what = typeof place === 'number' ? 'port' : 'socket';
  const how = `choose another with --http-${what}, or none with --no-http`;
  return new ConclaveError(
    'LISTEN',
    `the page's ${what} ${place} cannot be opened: ${why}; ${how}`,
  );
}
