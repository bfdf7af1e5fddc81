/**
 * The handle that spawns, kills and restarts actors on worker threads, and controls the network
 * between them. This code runs in the thread that started the system. That thread is also on the
 * network, and talks to the actors through endpoints.
 */

import { randomInt } from 'node:crypto';
import { stat } from 'node:fs';
import type { MessagePort } from 'node:worker_threads';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { Address, Micros } from '../../../actors/ports.js';
import {
  ActorThread,
  type ActorThreadOptions,
  type Incarnation,
  type ThreadDeath,
} from '../host/actor-thread.js';
import { ActorThreadPool } from '../host/actor-thread-pool.js';
import { Cell, type CellOwner } from '../host/cell.js';
import { processClock, SystemClock } from '../host/clock.js';
import {
  type ActorSetup,
  DRAIN_TIMEOUT_EVENT,
  FLAG_WORDS,
  type ThreadStats,
} from '../host/control-protocol.js';
import { Endpoint } from '../host/endpoint.js';
import type { EventListener } from '../host/event-hub.js';
import { describeFailure } from '../host/failure.js';
import { tickOnDemand } from '../host/liveness-ticks.js';
import { type Notice, NoticeBoard } from '../host/notices.js';
import { type BatchListener, Observation } from '../host/observation.js';
import { OverflowReports } from '../host/overflow-reports.js';
import { Registrar } from '../host/registrar.js';
import { SharedThreads } from '../host/shared-threads.js';
import {
  type ActorSpec,
  type ActorSystemOptions,
  assertPlain,
  type SystemEvent,
  setupOf,
  type ThreadOptions,
} from '../host/system-options.js';
import { ThreadHost } from '../host/thread-host.js';
import { LinkPolicy } from '../router/link-policy.js';
import { LinkTable } from '../router/link-table.js';
import { Network } from '../router/network.js';
import { processOffset } from '../router/request-numbers.js';
import { isServerAddress } from '../router/server-address.js';
import { NOWHERE } from '../router/thread-directory.js';
import { ThreadRouter } from '../router/thread-router.js';
import { DataDirectory } from '../storage/directory/data-directory.js';
import { lostJournalError } from '../storage/journal/lost-journals.js';
import {
  type Abortable,
  abortableCall,
  abortableStart,
  interrupted,
  onAbort,
  signalOf,
} from '../support/aborted.js';
import { ConclaveError } from '../support/errors.js';
import { listOf } from '../support/list-of.js';
import { checkOptions } from '../support/misspelt.js';
import { setImmediate } from '../support/timers.js';
import type { Interest } from '../trace/event-ring.js';
import { drainThreads } from './drain.js';
import { FailurePrinter } from './failure-printer.js';
import { Servers } from './servers.js';
import { assertSpelt, checkThreadOptions, SPEC_OPTIONS, THREAD_OPTIONS } from './system-names.js';

/** The thread that started the system. */
const MAIN_THREAD = 0;

/**
 * Runs actors on worker threads, supervises them, and connects them by a network with fault
 * injection.
 *
 * @example
 * const system = await ActorSystem.start({ dataDir: './counter-data' });
 * await system.spawn({ name: 'counter', module: counterUrl });
 * await system.restart('counter'); // recovers from its log
 * await system.close();
 */
export class ActorSystem {
  /** The network between the actors and endpoints, for fault injection and counters. */
  readonly network: Network;
  readonly #options: ActorSystemOptions;
  readonly #directory: Registrar;
  readonly #links: SharedArrayBuffer;
  readonly #pool = new ActorThreadPool();
  /** The origin of this system's clock, on the process clock. Other systems can share it. */
  readonly epochMicros: Micros;
  readonly #clock: SystemClock;
  readonly #data: DataDirectory | undefined;
  readonly #seed: string;
  readonly #processOffset: number;
  readonly #host: ThreadHost;
  readonly #router: ThreadRouter;
  readonly #observation: Observation;
  readonly #cells = new Map<Address, Cell>();
  readonly #cellOwner: CellOwner = {
    start: (cell) => this.#startIncarnation(cell),
    leave: (cell) => this.#leave(cell),
    ended: (cell, death, restartInMs) => this.#ended(cell, death, restartInMs),
    forget: (cell) => this.#forget(cell),
  };
  readonly #endpoints = new Map<Address, Endpoint>();
  /** The error of each crashed actor, until it is restarted or stopped. */
  readonly #crashes = new Map<Address, Error>();
  readonly #threads = new Map<number, ActorThread>();
  readonly #sharedThreads = new SharedThreads((options) => this.#startThread(options));
  readonly #notices = new NoticeBoard((notice, isLocal) => this.#broadcast(notice, isLocal));
  readonly #servers: Servers | undefined;
  readonly #printer = new FailurePrinter();
  readonly #overflows = new OverflowReports(
    () => this.now(),
    (line) => this.#emit(line),
  );
  #threadCount = MAIN_THREAD + 1;
  #closing: Promise<void> | undefined;
  #stopTicking: (() => void) | undefined;

  /** Starts a system without actors. Rejects if the data directory or the port cannot be opened. */
  static async start(options: ActorSystemOptions = {}): Promise<ActorSystem> {
    assertSpelt(options);
    return abortableStart('ActorSystem.start', signalOf(options), () => ActorSystem.#open(options));
  }

  static async #open(options: ActorSystemOptions): Promise<ActorSystem> {
    // Node.js creates its file I/O thread pool lazily, and aborts the process if that fails. Create
    // the pool now, before actors can exhaust the thread limit.
    stat('/', () => {});
    const { dataDir } = options;
    const data = dataDir === undefined ? undefined : await DataDirectory.open(dataDir);
    try {
      if (data !== undefined) options.checkDataDir?.(data.path);
      const system = new ActorSystem(options, data);
      await system.#servers?.open(system);
      // An actor's thread blocks during a sync, so it cannot detect a pause of the process. This
      // thread advances the liveness ticks for it.
      if (data !== undefined) system.#stopTicking = tickOnDemand();
      return system;
    } catch (error) {
      data?.close();
      throw error;
    }
  }

  private constructor(options: ActorSystemOptions, data: DataDirectory | undefined) {
    this.#options = options;
    this.epochMicros = options.epochMicros ?? processClock.now();
    this.#clock = new SystemClock(this.epochMicros);
    this.#seed = String(options.network?.seed ?? processClock.now());
    // Only another server or a disk can hold a request while this process restarts.
    const hasLateReplies = options.server !== undefined || options.storesRequests;
    this.#processOffset = hasLateReplies ? processOffset(() => randomInt(2 ** 32)) : 0;
    const now = () => this.#clock.now();
    this.#directory = new Registrar({
      ...(options.namesMax !== undefined && { capacity: options.namesMax }),
      versionCell: options.versionCell,
      onAdded: (name) => this.network.added(name),
      onForgotten: (name) => this.network.forgotten(name),
    });
    const { capacity } = this.#directory;
    this.#links = new SharedArrayBuffer(LinkTable.bytes(capacity));
    const table = new LinkTable(this.#links, capacity);
    const entryOf = (name: Address) => this.#directory.entryOf(name);
    const known = {
      entryOf,
      idOf: (name: Address) => this.#directory.register(entryOf(name)),
      find: (name: Address) => this.#directory.idOf(entryOf(name)),
      names: () => this.#directory.names(),
    };
    // Nothing is open yet, so an invalid preset can throw here without leaking resources.
    this.network = new Network(table, known, (...fault) => this.#observation?.faulted(...fault));
    if (options.network?.preset !== undefined) this.network.preset(options.network.preset);
    this.#data = data;
    if (data !== undefined) this.#directory.setClusterVersion(data.version);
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
      onOverflow: this.#overflows.add,
    });
    this.#host.use(this.#router);
    this.#router.open();
    this.#observation = new Observation({
      thread: MAIN_THREAD,
      now,
      router: this.#router,
      nameOf: (id) => this.#directory.nameOf(id),
      threads: () => this.#threads.values(),
      untraced: options.untraced,
    });
    this.#servers = Servers.of(options, this.#directory, data);
  }

  /**
   * The version of the formats that this system writes and sends. It is older than this release's
   * only in a cluster whose rolling upgrade is not finished.
   */
  get clusterVersion(): number {
    return this.#directory.clusterVersion();
  }

  /**
   * See `ActorSystemOptions.versionCell`.
   *
   * @internal
   */
  get versionCell(): Int32Array {
    return this.#directory.versionCell;
  }

  /**
   * The version of the data directory. It rises before `clusterVersion` does, on this server and on
   * each peer that is connected to it.
   *
   * @internal
   */
  get storedVersion(): number {
    return this.#data?.version ?? CLUSTER_VERSION;
  }

  /**
   * See `DataDirectory.finishRaise`.
   *
   * @internal
   */
  finishRaise(): void {
    this.#data?.finishRaise();
  }

  /** Whether the cluster has this release's newest version. Once true, it stays true. */
  get isUpgraded(): boolean {
    return this.clusterVersion === CLUSTER_VERSION;
  }

  /** The connections to other servers. Throws `USAGE` if the `server` option was not set. */
  get servers(): Servers {
    if (this.#servers !== undefined) return this.#servers;
    throw new ConclaveError('USAGE', "this system has no peers: start it with the 'server' option");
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

  /** The names of the actors that have been spawned and not stopped, including killed ones. */
  get actors(): readonly Address[] {
    return [...this.#cells.keys()];
  }

  /** Microseconds since this system started. */
  now(): Micros {
    return this.#clock.now();
  }

  /**
   * Starts an actor in its own thread and resolves when it has booted. Rejects with `NAME_IN_USE`
   * if the name is taken. Rejects with `ACTOR_FAILED` if the actor cannot boot, which frees the
   * name.
   */
  async spawn(spec: ActorSpec & ThreadOptions): Promise<void> {
    checkOptions('spawn', spec, { ...SPEC_OPTIONS, ...THREAD_OPTIONS });
    return this.#spawn([spec], spec);
  }

  /** Starts several actors in one thread. They crash, pause and restart together. */
  async spawnTogether(specs: readonly ActorSpec[], options: ThreadOptions = {}): Promise<void> {
    for (const spec of specs) checkOptions('an actor of spawnTogether', spec, SPEC_OPTIONS);
    checkOptions('spawnTogether', options, THREAD_OPTIONS);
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
      if (!signal?.aborted) this.#printer.rethrow(error);
    }
    await cell.stop();
    throw interrupted('spawn was aborted', signal);
  }

  /**
   * Terminates the actor's thread at once, without flushing. Resolves when the thread has exited.
   * The actor stays dead, and keeps its name, until `restart` or `stop`.
   */
  async kill(name: Address, options?: Abortable): Promise<void> {
    await abortableCall('kill', options, () => this.#cell(name).kill());
  }

  /** Stops the actor after its current turn, closes its log and frees its name. */
  async stop(name: Address, options?: Abortable): Promise<void> {
    await abortableCall('stop', options, () => this.#cell(name).stop());
  }

  /**
   * Kills the actor if it is running, and starts a new incarnation from its storage. Rejects with
   * `ACTOR_FAILED` if it does not boot, or if a later `kill`, `stop` or `restart` supersedes this
   * call.
   */
  async restart(name: Address, options?: Abortable): Promise<void> {
    const cell = this.#cell(name);
    this.#assertOpen();
    await abortableCall('restart', options, () => cell.restart()).catch(this.#printer.rethrow);
  }

  /** Pauses the actor's thread, including its timers, before its next turn. Messages are queued. */
  pause(name: Address): void {
    this.#cell(name).thread.pause();
    this.#observation.paused(name, true);
  }

  /** Resumes a paused actor. Timers that became due during the pause fire now. */
  resume(name: Address): void {
    this.#cell(name).thread.resume();
    this.#observation.paused(name, false);
  }

  /** @internal */
  isPaused(name: Address): boolean {
    return this.#cell(name).thread.isPaused;
  }

  /**
   * Tells all threads and servers that the actor may have failed. This wakes its Raft group.
   *
   * @internal
   */
  suspect(name: Address, silentMicros: Micros): void {
    this.#broadcast({ type: 'suspect', node: name, silentMicros }, true);
  }

  /** The actor's incarnation number: 1 at first, and higher after each restart. */
  incarnationOf(name: Address): number {
    return this.#cell(name).incarnation;
  }

  /** Resolves with the reason when the actor's current incarnation ends. */
  exited(name: Address, options?: Abortable): Promise<ThreadDeath> {
    const { dead } = this.#cell(name).thread;
    return abortableCall('exited', options, () => dead).then((death) => {
      this.#printer.observed(death.error);
      return death;
    });
  }

  /**
   * Opens a direct `MessagePort` to the actor's current incarnation (`ThreadContext.onChannel`). It
   * bypasses the network, loses no messages, and closes when that incarnation ends.
   */
  channel(name: Address): MessagePort {
    return this.#cell(name).thread.channel(name);
  }

  /** Statistics of the actor's thread: utilization, heap, turns and storage. */
  stats(name: Address, options?: Abortable): Promise<ThreadStats> {
    const { thread } = this.#cell(name);
    return abortableCall('stats', options, () => thread.stats());
  }

  /**
   * Calls the listener with batches of trace events (`trace/record.ts`) in time order, about 0.3 s
   * after they happen. Observing never blocks messages: an overloaded thread drops events and
   * reports their number in a `gap` event. Returns a function that stops observing, and resolves
   * once the listener has received the remaining events.
   */
  observe(listener: EventListener): () => Promise<void> {
    this.#assertOpen();
    return this.#observation.observe(listener);
  }

  /**
   * Like `observe`, but passes on the threads' raw batches, so that they can be decoded and sorted
   * elsewhere (`EventHub`). `interest` limits the event rate and the payload size.
   */
  tap(listener: BatchListener, interest: Interest): () => Promise<void> {
    this.#assertOpen();
    return this.#observation.tap(listener, interest);
  }

  /** The network's seed. */
  get seed(): string {
    return this.#seed;
  }

  /** The recorded inputs of the current incarnation, for `replay()`. Requires `recording`. */
  async recordingOf(name: Address, options?: Abortable): Promise<Uint8Array> {
    const { thread } = this.#cell(name);
    const recordings = await abortableCall('recordingOf', options, () => thread.recordings());
    const found = recordings.find(([actor]) => actor === name);
    if (found === undefined) {
      throw new ConclaveError('INPUT', `no recording of '${name}': start with recording: true`);
    }
    return found[1];
  }

  /** Opens an endpoint, through which the calling thread sends and receives messages. */
  endpoint(name: Address): Endpoint {
    this.#assertOpen();
    this.#assertFree(name);
    const id = this.#directory.claim(name);
    const incarnation = this.#directory.incarnationOf(id) + 1;
    const endpoint = new Endpoint({
      name,
      id,
      incarnation,
      processOffset: this.#processOffset,
      router: this.#router,
      now: () => this.#clock.now(),
      alarm: (deadline) => this.#host.alarm(deadline),
      onClose: (closed) => this.#closed(closed),
      notices: this.#notices,
      crashOf: (actor) => this.#crashes.get(actor),
    });
    this.#endpoints.set(name, endpoint);
    this.#router.attach(id, endpoint);
    this.#directory.place(id, MAIN_THREAD, incarnation);
    this.#host.add(endpoint, () => {});
    return endpoint;
  }

  /**
   * Waits until the actors with a `ThreadContext.onDrain` listener have no message left to handle.
   * After `timeoutMs`, it warns of the busy ones instead.
   *
   * @internal
   */
  async drain(timeoutMs: number, waitsAgain = (_waits: number) => false): Promise<void> {
    const { busy, waits } = await drainThreads(timeoutMs, waitsAgain, {
      threads: () => this.#threads.values(),
      actorsOf: ({ thread }) => this.actors.filter((it) => this.#cell(it).thread.thread === thread),
      router: this.#router,
    });
    if (busy.length === 0) return;
    const message =
      `close() stops these busy actors after ${waits * timeoutMs} ms: ${listOf(busy)}. ` +
      'That aborts their promises, and loses their pending messages, except those between ' +
      'persistent actors that are not lossy. To wait longer, pass drainMs';
    this.warn(DRAIN_TIMEOUT_EVENT, message, { actors: busy });
  }

  /**
   * Reports a problem of the whole system to `onEvent`, or prints it.
   *
   * @internal
   */
  warn(event: string, message: string, fields: Readonly<Record<string, unknown>>): void {
    this.#emit({ type: 'log', event, actor: '', at: this.now(), level: 'warn', message, fields });
  }

  /** Stops every actor cleanly, including paused ones, and then ends all threads. */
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
    this.#sharedThreads.isClosing = true;
    // Stop the gateway last, so that it can forward the other actors' final messages.
    const gateway = this.#cells.get(this.#servers?.address ?? '');
    await Promise.all([...cells].map((cell) => (cell === gateway ? undefined : cell.stop())));
    await gateway?.stop();
    this.#stopTicking?.();
    this.#host.halt();
    this.#router.close();
    await this.#pool.destroy();
    this.#overflows.flush();
    this.#printer.flush();
    this.#observation.close();
    this.#servers?.close();
    await this.#data?.repairCleanup.run();
    this.#data?.close();
  }

  /** Starts a cell's next incarnation. On failure, releases the names that it newly claimed. */
  #startIncarnation(cell: Cell): Incarnation {
    this.#assertOpen();
    const ids = this.#directory.claimAll(cell.specs.map(({ name }) => name));
    try {
      return this.#startCell(cell, ids);
    } catch (error) {
      for (const [at, { name }] of cell.specs.entries()) {
        if (this.#cells.get(name) !== cell) this.#directory.release(ids[at] as number);
      }
      throw error;
    }
  }

  #startCell(cell: Cell, ids: readonly number[]): Incarnation {
    const incarnation = 1 + Math.max(...ids.map((id) => this.#directory.incarnationOf(id)));
    const setups = cell.specs.map((spec, at) => {
      const storageDir = this.#data?.actorDirectory(spec.name);
      const lost = storageDir === undefined ? undefined : lostJournalError(storageDir);
      const journalError = lost && describeFailure(lost);
      return setupOf(spec, { id: ids[at] as number, incarnation, storageDir, journalError });
    });
    const { sharedThread, limits = {} } = cell.options;
    const started =
      sharedThread === undefined
        ? this.#startThread({ setups, limits })
        : this.#sharedThreads.add(sharedThread, setups[0] as ActorSetup);
    cell.incarnation = incarnation;
    for (const { id, name } of setups) {
      this.#cells.set(name, cell);
      this.#crashes.delete(name);
      this.#directory.place(id, started.thread, incarnation);
    }
    for (const { name } of setups) {
      this.#observation.lived(name, incarnation);
      this.#emit({ type: 'spawned', actor: name, incarnation });
    }
    this.#servers?.lived(started);
    return started;
  }

  #startThread(
    own: Pick<ActorThreadOptions, 'setups' | 'limits' | 'onTenant' | 'firstTenant'>,
  ): ActorThread {
    const thread = this.#threadCount++;
    const actorThread = new ActorThread({
      ...own,
      pool: this.#pool,
      shared: {
        directory: this.#directory.buffer,
        versionCell: this.versionCell,
        links: this.#links,
        epochMicros: this.epochMicros,
        seed: this.#seed,
        processOffset: this.#processOffset,
        fsync: this.#options.fsync ?? true,
        memory: this.#options.memory ?? false,
        recording: this.#options.recording ?? false,
        observed: this.#observation.interest,
      },
      thread,
      onLog: (line) => this.#emit(line),
      onEvents: this.#observation.take,
      onNotice: (notice, isLocal) => this.#broadcast(notice, isLocal, thread),
      onRepair: (directory) => {
        this.#data?.repairCleanup.add(directory);
        for (const it of this.#threads.values()) it.command({ type: 'checkFiles' });
      },
    });
    this.#router.connect(thread, actorThread.open(MAIN_THREAD));
    for (const [it, other] of this.#threads) other.connect({ thread, port: actorThread.open(it) });
    this.#threads.set(thread, actorThread);
    void actorThread.dead.then(() => this.#threads.delete(thread));
    return actorThread;
  }

  #ended(cell: Cell, death: ThreadDeath, restartInMs: number | undefined): void {
    const { incarnation } = cell;
    for (const { name } of cell.specs) {
      // The gateway is named `@server`. A notice with that name would report all actors as dead.
      if (!isServerAddress(name)) {
        this.#broadcast({ type: 'down', node: name, at: this.now(), isCertain: true }, true);
      }
      if (death.cause === 'failed' && death.error !== undefined && this.#cells.has(name)) {
        this.#crashes.set(name, death.error);
        for (const endpoint of this.#endpoints.values()) {
          endpoint.actorCrashed(name, death.error, restartInMs);
        }
      }
      this.#observation.died(name, incarnation, death);
      this.#emit({ type: 'exited', actor: name, incarnation, death, restartInMs });
    }
  }

  /** A worker thread that publishes a notice has already delivered it to its own actors. */
  #broadcast(notice: Notice, isLocal: boolean, publisher: number = MAIN_THREAD): void {
    if (this.#closing !== undefined) return;
    for (const [id, thread] of this.#threads) {
      if (id === publisher) continue;
      // A suspicion repeats while its cause lasts, and would pile up in a paused thread's port.
      if (notice.type !== 'suspect' || !thread.isPaused) thread.notify(notice, isLocal);
    }
    this.#notices.deliver(notice, isLocal);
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
      this.#options.eventObserver?.(event);
      if (this.#options.onEvent) this.#options.onEvent(event);
      else this.#printer.onEvent(event);
    } catch (error) {
      // Rethrow later, so that an exception in the listener cannot leave an actor half started.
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
      const message = `'${name}' is taken by a running or killed actor, or by an endpoint`;
      throw new ConclaveError('NAME_IN_USE', message);
    }
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new ConclaveError('CLOSED', 'the system is closed');
  }
}
