/**
 * A system of actors on worker threads: the handle that spawns, kills and restarts them, and the
 * network between them. All of it runs in the thread that started the system, which is itself part
 * of the network: its endpoints talk to the actors.
 */

import { stat } from 'node:fs';
import type { MessagePort } from 'node:worker_threads';
import type { Address, Micros } from '../../actors/ports.js';
import {
  type Abortable,
  abortableCall,
  abortableStart,
  interrupted,
  onAbort,
  signalOf,
} from '../aborted.js';
import { ConclaveError } from '../errors.js';
import { Servers } from '../gateway/servers.js';
import { warnOfUnknownOptions } from '../misspelt.js';
import { LinkPolicy } from '../router/link-policy.js';
import { LinkTable } from '../router/link-table.js';
import { Network } from '../router/network.js';
import { ThreadRouter } from '../router/thread-router.js';
import { DataDirectory } from '../storage/data-directory.js';
import { setImmediate } from '../timers.js';
import type { Interest } from '../trace/event-ring.js';
import { ActorThread, type ThreadDeath } from './actor-thread.js';
import { ActorThreadPool } from './actor-thread-pool.js';
import { Cell, type CellOwner } from './cell.js';
import { processMicros, SystemClock } from './clock.js';
import { FLAG_WORDS, type ThreadStats } from './control-protocol.js';
import { NOWHERE } from './directory.js';
import { Endpoint } from './endpoint.js';
import type { EventListener } from './event-hub.js';
import { livenessTicks } from './liveness-ticks.js';
import { type BatchListener, Observation } from './observation.js';
import { Registrar } from './registrar.js';
import { assertSpelt, checkThreadOptions, SPEC_OPTIONS, THREAD_OPTIONS } from './system-names.js';
import {
  type ActorSpec,
  type ActorSystemOptions,
  assertPlain,
  type SystemEvent,
  seatOf,
  type ThreadOptions,
} from './system-options.js';
import { ThreadHost } from './thread-host.js';

/** The thread that started the system. */
const MAIN_THREAD = 0;

export class ActorSystem {
  readonly network: Network;
  readonly #options: ActorSystemOptions;
  readonly #directory: Registrar;
  readonly #links: SharedArrayBuffer;
  readonly #pool = new ActorThreadPool();
  /** When its time began, by `processMicros()`: for clocks of other threads and systems. */
  readonly epochMicros: Micros;
  readonly #clock: SystemClock;
  readonly #data: DataDirectory | undefined;
  readonly #seed: string;
  readonly #host: ThreadHost;
  readonly #router: ThreadRouter;
  readonly #observation: Observation;
  readonly #cells = new Map<Address, Cell>();
  readonly #cellOwner: CellOwner = {
    live: (cell) => this.#live(cell),
    leave: (cell) => this.#leave(cell),
    ended: (cell, death, restartInMs) => this.#ended(cell, death, restartInMs),
    forget: (cell) => this.#forget(cell),
  };
  readonly #endpoints = new Map<Address, Endpoint>();
  /** What each actor died of, from its crash until it is started again or stopped. */
  readonly #crashes = new Map<Address, Error>();
  readonly #threads = new Map<number, ActorThread>();
  readonly #servers: Servers | undefined;
  #threadCount = MAIN_THREAD + 1;
  #closing: Promise<void> | undefined;
  #stopTicking: (() => void) | undefined;

  /** Starts an empty system. Rejects with what `DataDirectory.open` and `Servers.open` throw. */
  static async start(options: ActorSystemOptions = {}): Promise<ActorSystem> {
    assertSpelt(options);
    return abortableStart('ActorSystem.start', signalOf(options), () => ActorSystem.#open(options));
  }

  static async #open(options: ActorSystemOptions): Promise<ActorSystem> {
    // Node.js makes the threads that write files when it first needs them, and aborts when it gets
    // none: they come before the actors'.
    stat('/', () => {});
    const { dataDir } = options;
    const data = dataDir === undefined ? undefined : await DataDirectory.open(dataDir);
    try {
      const system = new ActorSystem(options, data);
      await system.#servers?.open(system);
      // An actor's thread blocks during a sync, and cannot tell whether the process was paused.
      if (data !== undefined) system.#stopTicking = livenessTicks.start();
      return system;
    } catch (error) {
      data?.close();
      throw error;
    }
  }

  private constructor(options: ActorSystemOptions, data: DataDirectory | undefined) {
    this.#options = options;
    this.epochMicros = options.epochMicros ?? processMicros();
    this.#clock = new SystemClock(this.epochMicros);
    this.#seed = String(options.network?.seed ?? processMicros());
    const now = () => this.#clock.now();
    this.#directory = new Registrar({
      ...(options.namesMax !== undefined && { capacity: options.namesMax }),
      onAdded: (name) => this.network.added(name),
      onForgotten: (name) => this.network.forgotten(name),
    });
    const { capacity } = this.#directory;
    this.#links = new SharedArrayBuffer(LinkTable.bytes(capacity));
    const table = new LinkTable(this.#links, capacity);
    const known = {
      idOf: (name: Address) => this.#directory.register(name),
      find: (name: Address) => this.#directory.idOf(name),
      names: () => this.#directory.names(),
    };
    // Nobody observes before the system has started: a wrong preset must leave nothing open.
    this.network = new Network(table, known, (...fault) => this.#observation?.faulted(...fault));
    if (options.network?.preset !== undefined) this.network.preset(options.network.preset);
    this.#data = data;
    this.#host = new ThreadHost({
      now,
      flags: new Int32Array(new SharedArrayBuffer(FLAG_WORDS * 4)),
      onFailure: (_, error) => {
        throw error;
      },
    });
    const nameOf = (id: number) => this.#directory.nameOf(id) ?? '';
    this.#router = new ThreadRouter({
      thread: MAIN_THREAD,
      directory: this.#directory,
      policy: new LinkPolicy({ table, seed: this.#seed, nameOf }),
      now,
      arrived: () => this.#host.arrived(),
      wake: () => this.#host.wake(),
    });
    this.#host.use(this.#router);
    this.#router.open();
    this.#observation = new Observation({
      thread: MAIN_THREAD,
      now,
      router: this.#router,
      nameOf: (id) => this.#directory.nameOf(id),
      threads: () => this.#threads.values(),
    });
    this.#servers = Servers.of(options, this.#directory);
  }

  /** The other servers. Throws `USAGE` in a system that was started without a name of its own. */
  get servers(): Servers {
    if (this.#servers !== undefined) return this.#servers;
    throw new ConclaveError('USAGE', `the system is alone: start it with 'server', its name`);
  }

  /**
   * The address by which all servers reach an actor or endpoint of this one.
   *
   * @example
   * system.addressOf('counter'); // 'counter@bank', or 'counter' in a system that is alone
   */
  addressOf(name: Address): Address {
    return name + (this.#servers?.address ?? '');
  }

  /** Microseconds since this system started. */
  now(): Micros {
    return this.#clock.now();
  }

  /**
   * Starts an actor in a thread of its own and resolves when it has booted. Rejects with
   * `NAME_IN_USE` when the name is taken, `ACTOR_FAILED` when the actor cannot be made; the name
   * is free again then.
   */
  spawn(spec: ActorSpec & ThreadOptions): Promise<void> {
    warnOfUnknownOptions('spawn', spec, { ...SPEC_OPTIONS, ...THREAD_OPTIONS });
    return this.#spawn([spec], spec);
  }

  /** Starts several actors in one thread: they live, die, pause and restart together. */
  async spawnTogether(specs: readonly ActorSpec[], options: ThreadOptions = {}): Promise<void> {
    for (const spec of specs) warnOfUnknownOptions('an actor of spawnTogether', spec, SPEC_OPTIONS);
    warnOfUnknownOptions('spawnTogether', options, THREAD_OPTIONS);
    await this.#spawn(specs, options);
  }

  async #spawn(specs: readonly ActorSpec[], options: ThreadOptions): Promise<void> {
    this.#assertOpen();
    checkThreadOptions(options);
    if (specs.length === 0) throw new RangeError('a thread needs at least one actor');
    const names = new Set<Address>();
    for (const { name, input } of specs) {
      this.#assertFree(name);
      if (names.has(name)) throw new ConclaveError('NAME_IN_USE', `'${name}' is given twice`);
      names.add(name);
      assertPlain(name, input);
    }
    const signal = signalOf(options);
    if (signal?.aborted) throw interrupted('spawn was aborted before it began', signal);
    const cell = new Cell(this.#cellOwner, specs, options);
    const booted = cell.spawn();
    const unsubscribe = onAbort(signal, () => void cell.kill());
    try {
      await booted.finally(unsubscribe);
      if (!signal?.aborted) return;
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
    await cell.stop();
    throw interrupted('spawn was aborted', signal);
  }

  /**
   * Ends the actor's thread at any instant: nothing is flushed. Resolves when it is dead. It stays
   * dead, and its name taken, until `restart` or `stop`.
   */
  async kill(name: Address, options?: Abortable): Promise<void> {
    await abortableCall('kill', options, () => this.#cell(name).kill());
  }

  /** Ends the actor after its current turn, its log closed, and frees its name. */
  async stop(name: Address, options?: Abortable): Promise<void> {
    await abortableCall('stop', options, () => this.#cell(name).stop());
  }

  /**
   * Kills it if it is alive, and gives it a new life with the storage of the last. Rejects with
   * `ACTOR_FAILED` when it does not boot, or when a later order of the same kind came between.
   */
  async restart(name: Address, options?: Abortable): Promise<void> {
    const cell = this.#cell(name);
    this.#assertOpen();
    await abortableCall('restart', options, () => cell.restart());
  }

  /** Stands still at the next turn boundary, timers included; messages wait. */
  pause(name: Address): void {
    this.#cell(name).thread.pause();
    this.#observation.paused(name, true);
  }

  /** Goes on; timers that came due meanwhile fire late. */
  resume(name: Address): void {
    this.#cell(name).thread.resume();
    this.#observation.paused(name, false);
  }

  /** The actor's life, counted from 1. */
  incarnationOf(name: Address): number {
    return this.#cell(name).incarnation;
  }

  /** Resolves with the reason when the actor's present life ends. */
  exited(name: Address, options?: Abortable): Promise<ThreadDeath> {
    const { dead } = this.#cell(name).thread;
    return abortableCall('exited', options, () => dead);
  }

  /**
   * A port to the own ports of the actor's present life (`ThreadContext.onChannel`), beside the
   * network: it loses nothing, and closes when that life ends.
   */
  channel(name: Address): MessagePort {
    return this.#cell(name).thread.channel(name);
  }

  /** How the actor's thread fares. */
  stats(name: Address, options?: Abortable): Promise<ThreadStats> {
    const { thread } = this.#cell(name);
    return abortableCall('stats', options, () => thread.stats());
  }

  /**
   * Calls the listener with all that happens (`trace/record.ts`), in batches and one order, some
   * 0.3 s later. A thread that cannot ship as fast lets events go and says how many (`gap`); no
   * message waits. Returns how to stop, which resolves when the listener has all until then.
   */
  observe(listener: EventListener): () => Promise<void> {
    this.#assertOpen();
    return this.#observation.observe(listener);
  }

  /**
   * The same as threads ship it, for who has time to open it and to bring it into an order
   * (`EventHub`) elsewhere, and wants only so much of a flood.
   */
  tap(listener: BatchListener, interest: Interest): () => Promise<void> {
    this.#assertOpen();
    return this.#observation.tap(listener, interest);
  }

  /** The network's seed. */
  get seed(): string {
    return this.#seed;
  }

  /** The inputs of the actor's present life (`recording` must be on), for `replay()`. */
  async recordingOf(name: Address, options?: Abortable): Promise<Uint8Array> {
    const { thread } = this.#cell(name);
    const recordings = await abortableCall('recordingOf', options, () => thread.recordings());
    const found = recordings.find(([actor]) => actor === name);
    if (found === undefined) {
      throw new ConclaveError('INPUT', `no recording of '${name}': start with recording: true`);
    }
    return found[1];
  }

  /** Opens a mailbox of this thread on the network. */
  endpoint(name: Address): Endpoint {
    this.#assertOpen();
    this.#assertFree(name);
    const id = this.#directory.claim(name);
    const incarnation = this.#directory.incarnationOf(id) + 1;
    const endpoint = new Endpoint({
      name,
      id,
      incarnation,
      router: this.#router,
      now: () => this.#clock.now(),
      alarm: (deadline) => this.#host.alarm(deadline),
      onClose: (closed) => this.#closed(closed),
      crashOf: (actor) => this.#crashes.get(actor),
    });
    this.#endpoints.set(name, endpoint);
    this.#router.attach(id, endpoint);
    this.#directory.place(id, MAIN_THREAD, incarnation);
    this.#host.add(endpoint, () => {});
    return endpoint;
  }

  /** Stops every actor cleanly, then ends all threads. A paused one goes on to stop. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    for (const endpoint of this.#endpoints.values()) endpoint.close();
    const cells = new Set(this.#cells.values());
    for (const cell of cells) cell.hold();
    // The last messages to other servers leave before their gateway does.
    const gateway = this.#cells.get(this.#servers?.address ?? '');
    await Promise.all([...cells].map((cell) => (cell === gateway ? undefined : cell.stop())));
    await gateway?.stop();
    this.#stopTicking?.();
    this.#host.halt();
    this.#router.close();
    await this.#pool.destroy();
    this.#observation.close();
    this.#servers?.close();
    this.#data?.close();
  }

  /** Starts the next life of a cell. When it throws, names that this has claimed are free. */
  #live(cell: Cell): ActorThread {
    this.#assertOpen();
    const ids = this.#directory.claimAll(cell.specs.map(({ name }) => name));
    try {
      return this.#liveAs(cell, ids);
    } catch (error) {
      for (const [at, { name }] of cell.specs.entries()) {
        if (this.#cells.get(name) !== cell) this.#directory.release(ids[at] as number);
      }
      throw error;
    }
  }

  #liveAs(cell: Cell, ids: readonly number[]): ActorThread {
    const thread = this.#threadCount++;
    const incarnation = 1 + Math.max(...ids.map((id) => this.#directory.incarnationOf(id)));
    const seats = cell.specs.map((spec, at) => {
      const storageDir = this.#data?.actorDirectory(spec.name);
      return seatOf(spec, { id: ids[at] as number, incarnation, storageDir });
    });
    const actorThread = new ActorThread({
      pool: this.#pool,
      limits: cell.options.limits ?? {},
      seats,
      shared: {
        directory: this.#directory.buffer,
        links: this.#links,
        epochMicros: this.epochMicros,
        seed: this.#seed,
        fsync: this.#options.fsync ?? true,
        recording: this.#options.recording ?? false,
        observed: this.#observation.interest,
      },
      thread,
      onLog: (line) => this.#emit(line),
      onEvents: this.#observation.take,
    });
    cell.incarnation = incarnation;
    this.#router.connect(thread, actorThread.open(MAIN_THREAD));
    for (const [it, other] of this.#threads) other.connect({ thread, port: actorThread.open(it) });
    this.#threads.set(thread, actorThread);
    for (const { id, name } of seats) {
      this.#cells.set(name, cell);
      this.#crashes.delete(name);
      this.#directory.place(id, thread, incarnation);
    }
    for (const { name } of seats) {
      this.#observation.lived(name, incarnation);
      this.#emit({ type: 'spawned', actor: name, incarnation });
    }
    this.#servers?.lived(actorThread);
    void actorThread.dead.then(() => this.#threads.delete(thread));
    return actorThread;
  }

  #ended(cell: Cell, death: ThreadDeath, restartInMs: number | undefined): void {
    const { incarnation } = cell;
    for (const { name } of cell.specs) {
      if (death.cause === 'failed' && death.error !== undefined && this.#cells.has(name)) {
        this.#crashes.set(name, death.error);
        for (const endpoint of this.#endpoints.values()) endpoint.actorCrashed(name, death.error);
      }
      this.#observation.died(name, incarnation, death);
      this.#emit({ type: 'exited', actor: name, incarnation, death, restartInMs });
    }
  }

  #leave(cell: Cell): void {
    for (const { name } of cell.specs) {
      const id = this.#directory.idOf(name);
      if (id === undefined || this.#cells.get(name) !== cell) continue;
      this.#directory.place(id, NOWHERE, cell.incarnation);
    }
  }

  #forget(cell: Cell): void {
    for (const { name } of cell.specs) {
      if (this.#cells.get(name) !== cell) continue;
      this.#cells.delete(name);
      this.#crashes.delete(name);
      this.#directory.release(this.#directory.register(name));
    }
  }

  #emit(event: SystemEvent): void {
    try {
      this.#options.onEvent?.(event);
    } catch (error) {
      // The listener's mistake must not leave an actor half started.
      setImmediate(() => {
        throw error;
      });
    }
  }

  #closed(endpoint: Endpoint): void {
    const { id, name } = endpoint;
    this.#endpoints.delete(name);
    this.#router.detach(id);
    this.#host.remove(endpoint);
    this.#directory.release(id);
  }

  #cell(name: Address): Cell {
    const cell = this.#cells.get(name);
    if (cell !== undefined) return cell;
    throw new ConclaveError('NO_SUCH_ACTOR', `there is no actor '${name}'`);
  }

  #assertFree(name: Address): void {
    if (this.#cells.has(name) || this.#endpoints.has(name)) {
      const message = `'${name}' is taken by a living or killed actor, or by an endpoint`;
      throw new ConclaveError('NAME_IN_USE', message);
    }
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new ConclaveError('CLOSED', 'the system is closed');
  }
}
