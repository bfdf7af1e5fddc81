/**
 * The code that an actor thread runs, as a never-ending Piscina task. It creates the thread's
 * router and loop, imports and boots its actors, and then serves its ports. A dedicated thread ends
 * with its actors. A shared thread starts empty, and its tenants come and go.
 */

import { dirname } from 'node:path';
import type { Address } from '../../../actors/ports.js';
import { loadModule } from '../loader/load.js';
import { LinkPolicy } from '../router/link-policy.js';
import { LinkTable } from '../router/link-table.js';
import { Directory } from '../router/thread-directory.js';
import { ThreadRouter } from '../router/thread-router.js';
import { RepairGuard } from '../storage/directory/deletion.js';
import { diskJournal } from '../storage/journal/disk-journal.js';
import type { ThreadJournal } from '../storage/journal/thread-journal.js';
import { messageOf } from '../support/errors.js';
import { nextTurn, performance, setImmediate } from '../support/timers.js';
import type { UserModule } from '../support/user-module.js';
import type { Interest } from '../trace/event-ring.js';
import { joinProcessClock, SystemClock } from './clock.js';
import {
  type Activity,
  type FromThread,
  type LogLine,
  type ThreadBoot,
  type ThreadStats,
  type ToTenant,
  type ToThread,
  UNTAKEN_FLAG,
} from './control-protocol.js';
import { describeFailure } from './failure.js';
import { Hosted } from './hosted.js';
import type { LocalActor, ThreadParts } from './local-actor.js';
import type { Notice } from './notices.js';
import { OverflowReports } from './overflow-reports.js';
import { reportRepair } from './repair-report.js';
import { ThreadHost } from './thread-host.js';
import { ThreadObserver } from './thread-observer.js';

/** Wraps what an actor has thrown, which may be undefined. */
interface Crash {
  readonly error: unknown;
}

type Load = (url: string) => Promise<UserModule>;

/** The Piscina task. It never resolves, and ends when the thread is terminated. */
export default async function runThread(boot: ThreadBoot, load: Load = loadModule): Promise<never> {
  const thread = new ThreadMain(boot, load);
  await thread.start();
  return new Promise<never>(() => {});
}

class ThreadMain {
  readonly #boot: ThreadBoot;
  readonly #load: Load;
  readonly #host: ThreadHost;
  readonly #router: ThreadRouter;
  readonly #observer: ThreadObserver;
  readonly #parts: ThreadParts;
  readonly #overflows: OverflowReports;
  readonly #hosted = new Map<Address, Hosted>();
  /** The tenants that are ending, with their first crash. A tenant may crash while it stops. */
  readonly #ending = new Map<Hosted, Crash | undefined>();
  /** Tenants boot one at a time, so that the others take turns in between. */
  #booting: Promise<void> = Promise.resolve();
  #journal: ThreadJournal | undefined;
  #isStopping = false;

  constructor(boot: ThreadBoot, load: Load) {
    this.#boot = boot;
    this.#load = load;
    joinProcessClock(boot.clock, () => this.#post({ type: 'clockWanted' }));
    const { now } = new SystemClock(boot.epochMicros);
    const directory = new Directory(boot.directory, boot.versionCell);
    const flags = new Int32Array(boot.flags);
    const links = new LinkTable(boot.links, directory.capacity);
    const isShared = boot.setups.length === 0;
    this.#overflows = new OverflowReports(now, (line) => this.#log(line));
    this.#host = new ThreadHost({
      now,
      flags,
      isShared,
      onFailure: (resident, error) => this.#fail(resident.name, error),
    });
    this.#router = new ThreadRouter({
      thread: boot.thread,
      directory,
      policy: new LinkPolicy({
        table: links,
        seed: boot.seed,
        nameOf: (id) => directory.nameOf(id) ?? '',
      }),
      now,
      arrived: () => this.#host.arrived(),
      wake: () => this.#host.wake(),
      hasTenants: isShared,
      onOverflow: this.#overflows.add,
    });
    this.#host.use(this.#router);
    this.#observer = new ThreadObserver({
      thread: boot.thread,
      now,
      router: this.#router,
      nameOf: (id) => directory.nameOf(id),
      isTaken: () => Atomics.load(flags, UNTAKEN_FLAG) === 0,
      ship: (batch) => {
        Atomics.store(flags, UNTAKEN_FLAG, 1);
        this.#post({ type: 'events', batch });
      },
    });
    if (boot.observed !== undefined) this.#observer.start(boot.observed);
    this.#parts = {
      ...{ boot, directory, now },
      host: this.#host,
      router: this.#router,
      observer: this.#observer,
      publish: (notice, isLocal) => {
        // The main thread forwards the notice to the other threads. This one need not wait for it.
        this.#deliverNotice(notice, isLocal);
        this.#post({ type: 'notice', notice, isLocal });
      },
      onLog: (line) => this.#log(line),
      onOverflow: this.#overflows.add,
      onFinished: () => this.#finish(),
      onRepair: (directory) => this.#post({ type: 'repairStarted', directory }),
    };
    if (isShared) process.on('uncaughtException', (error) => this.#failEndpoints(error));
    for (const setup of boot.setups) this.#hosted.set(setup.name, new Hosted(setup, this.#parts));
  }

  async start(): Promise<void> {
    this.#boot.control.on('message', (message: ToThread) => this.#onMessage(message));
    for (const hosted of [...this.#hosted.values()]) await this.#start(hosted);
    this.#router.open();
    this.#post({ type: 'ready' });
    this.#finish();
  }

  async #start(hosted: Hosted, onWait?: () => void): Promise<void> {
    const { name, module } = hosted.setup;
    try {
      await hosted.start(await this.#load(module), onWait);
    } catch (error) {
      if (this.#hosted.get(name) === hosted) this.#fail(name, error);
    }
  }

  get #actors(): LocalActor[] {
    return [...this.#hosted.values()].flatMap(({ actor }) => actor ?? []);
  }

  #onMessage(message: ToThread): void {
    switch (message.type) {
      case 'connect':
        this.#router.connect(message.peer.thread, message.peer.port);
        break;
      case 'channel': {
        const hosted = this.#hosted.get(message.actor);
        if (hosted === undefined) message.port.close();
        else hosted.channel(message.port);
        break;
      }
      case 'notice':
        this.#deliverNotice(message.notice, message.isLocal);
        break;
      case 'observe':
        this.#observe(message.interest);
        break;
      case 'shipEvents':
        this.#observer.flush();
        this.#post({ type: 'observed' });
        break;
      case 'stop':
        detach(this.#stop('stopped'));
        break;
      case 'checkFiles':
        for (const actor of this.#actors) this.#host.guard(actor, () => actor.checkFiles());
        break;
      case 'drain':
        this.#post({ type: 'activity', actors: this.#drain() });
        break;
      case 'takeStats':
        this.#post({ type: 'stats', stats: this.#stats() });
        break;
      case 'takeRecordings':
        this.#post({ type: 'recordings', recordings: this.#recordings() });
        break;
      default:
        this.#onTenantCommand(message);
    }
  }

  #onTenantCommand(command: ToTenant): void {
    if (command.type === 'addTenant') {
      const actor = command.setup.name;
      const tenant = new Hosted(
        command.setup,
        this.#parts,
        command.flags,
        this.#journalFor(command),
      );
      const isLive = (): boolean => this.#hosted.get(actor) === tenant && !this.#ending.has(tenant);
      this.#hosted.set(actor, tenant);
      const boot = async (bootNext: () => void): Promise<void> => {
        await this.#start(tenant, bootNext);
        if (isLive()) this.#post({ type: 'tenantReady', actor });
        await nextTurn();
        bootNext();
      };
      this.#booting = this.#booting.then(() => new Promise((bootNext) => detach(boot(bootNext))));
      return;
    }
    const tenant = this.#hosted.get(command.actor);
    if (tenant === undefined) return;
    if (command.type === 'endTenant') detach(this.#endTenant(tenant, command.isClean));
    else tenant.resume();
  }

  #journalFor({ setup, index }: ToTenant & { type: 'addTenant' }): ThreadJournal | undefined {
    if (setup.storageDir === undefined || !this.#boot.fsync) return undefined;
    const actors = dirname(setup.storageDir);
    const guard = new RepairGuard(dirname(actors));
    this.#journal ??= diskJournal(actors, index, {
      before: (journal) => {
        guard.waitForDeletions();
        this.#parts.onRepair(journal);
      },
      after: (corruption, notice) => {
        const outcome = `The logs are synced, and do not need this journal. ${notice}`;
        reportRepair(this.#parts, `journal.${index}`, { corruption, outcome });
      },
    });
    return this.#journal;
  }

  /** Ends one tenant. The main thread learns of it once the tenant's files are closed. */
  async #endTenant(tenant: Hosted, isClean: boolean, crash?: Crash): Promise<void> {
    if (!isClean) tenant.mute();
    const isEnding = this.#ending.has(tenant);
    this.#ending.set(tenant, this.#ending.get(tenant) ?? crash);
    if (isEnding) return;
    if (isClean) {
      await this.#booting;
      await tenant.stop().catch((error: unknown) => this.#ending.set(tenant, { error }));
      tenant.mute();
    }
    // Messages from the tenant must not follow the notice that it is down.
    await nextTurn();
    this.#router.flush();
    let failure = this.#ending.get(tenant);
    const corruption = tenant.repairable(failure?.error);
    if (corruption === undefined) await tenant.release();
    else failure = { error: await tenant.repair(corruption) };
    const actor = tenant.setup.name;
    this.#hosted.delete(actor);
    this.#ending.delete(tenant);
    this.#post({ type: 'tenantEnded', actor, error: failure && describeFailure(failure.error) });
  }

  #observe(interest: Interest | undefined): void {
    if (interest !== undefined) {
      this.#observer.start(interest);
      return;
    }
    this.#observer.stop();
    this.#post({ type: 'observed' });
  }

  #recordings(): (readonly [Address, Uint8Array])[] {
    return this.#actors.flatMap((actor) => {
      const bytes = actor.recording();
      return bytes === undefined ? [] : [[actor.name, bytes] as const];
    });
  }

  /** The answer covers every message that was sent to this thread before the question. */
  #drain(): Activity[] {
    const router = this.#router;
    router.receiveNow();
    const hasMessages = router.hasLocal || router.nextDeadline() !== undefined;
    return [...this.#hosted.values()].flatMap(({ setup, actor, isEndpoint, isMuted, isPaused }) => {
      if (isEndpoint || isMuted || isPaused) return [];
      if (actor === undefined) return [{ name: setup.name, inputCount: 0, isBusy: true }];
      const activity = actor.drain();
      return activity ? [{ ...activity, isBusy: activity.isBusy || hasMessages }] : [];
    });
  }

  #stats(): ThreadStats {
    return {
      utilization: performance.eventLoopUtilization().utilization,
      heapUsedBytes: process.memoryUsage().heapUsed,
      unknownCount: this.#router.unknownCount,
      actors: this.#actors.map((actor) => actor.stats()),
    };
  }

  /** Ends each tenant whose machine is final, or a dedicated thread whose machines all are. */
  #finish(): void {
    const finished = [...this.#hosted.values()].filter(({ actor }) => actor?.isFinished);
    const { length } = this.#boot.setups;
    if (length === 0) for (const tenant of finished) detach(this.#endTenant(tenant, true));
    else if (finished.length === length) detach(this.#stop('finished'));
  }

  async #stop(reason: 'stopped' | 'finished'): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    this.#host.halt();
    const all = [...this.#hosted.values()];
    for (const hosted of all) if (hosted.actor === undefined) await hosted.stop();
    for (const hosted of all.filter(({ actor }) => actor !== undefined)) {
      await hosted.stop().catch((error: unknown) => this.#repairAndExit(hosted, error));
    }
    this.#observer.flush();
    this.#overflows.flush();
    this.#post({ type: 'stopped', reason });
  }

  /**
   * Actors run under `ThreadHost.guard`, but endpoints run in the callbacks of their sockets. An
   * uncaught exception therefore crashes the thread's endpoints, and the actors keep running.
   */
  #failEndpoints(error: unknown): void {
    const endpoints = [...this.#hosted.values()].filter(({ isEndpoint }) => isEndpoint);
    for (const { setup } of endpoints) this.#fail(setup.name, error);
    if (endpoints.length === 0) this.#exit('', error);
  }

  /** A dedicated thread is one failure domain, so an exception in any of its actors ends it. */
  #fail(actor: string, error: unknown): void {
    const hosted = this.#hosted.get(actor) as Hosted;
    if (this.#boot.setups.length === 0) detach(this.#endTenant(hosted, false, { error }));
    else detach(this.#repairAndExit(hosted, error));
  }

  /** Ends a dedicated thread. It exits at once, unless a replica can repair its files. */
  async #repairAndExit(hosted: Hosted, error: unknown): Promise<never> {
    const { name } = hosted.setup;
    const corruption = hosted.repairable(error);
    if (corruption === undefined) this.#exit(name, error);
    this.#isStopping = true;
    hosted.mute();
    return this.#exit(name, await hosted.repair(corruption));
  }

  #exit(actor: string, error: unknown): never {
    this.#observer.flush();
    this.#overflows.flush();
    this.#post({ type: 'failed', actor, error: describeFailure(error) });
    process.exit(1);
  }

  #log(line: LogLine): void {
    try {
      this.#post(line);
    } catch (error) {
      // A log line that cannot be sent must not crash the actor.
      this.#post({
        ...line,
        fields: { dropped: `fields are not plain data: ${messageOf(error)}` },
      });
    }
  }

  /**
   * Pending messages are received first, because a follower takes a message that follows a failure
   * hint as a sign that its leader is alive.
   */
  #deliverNotice(notice: Notice, isLocal: boolean): void {
    setImmediate(() => {
      for (const { notices } of this.#hosted.values()) notices.deliver(notice, isLocal);
    });
  }

  #post(message: FromThread): void {
    this.#boot.control.postMessage(message);
  }
}

/** A system's thread survives unhandled rejections. A failure of the runtime must still end it. */
function detach(work: Promise<unknown>): void {
  work.catch((error: unknown) => {
    process.nextTick(() => {
      throw error;
    });
  });
}
