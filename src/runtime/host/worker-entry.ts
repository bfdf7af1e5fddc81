/**
 * The code that an actor thread runs, as a never-ending Piscina task. It creates the thread's
 * router and loop, imports and boots its actors, and then serves its ports. Every stop aborts the
 * task, so a thread is never reused for another actor.
 */

import type { MessagePort } from 'node:worker_threads';
import type { Address, Envelope } from '../../../actors/ports.js';
import { LinkPolicy } from '../router/link-policy.js';
import { LinkTable } from '../router/link-table.js';
import { Directory } from '../router/thread-directory.js';
import { ThreadRouter } from '../router/thread-router.js';
import type { ActorLog } from '../storage/actor-log.js';
import { openDiskLog } from '../storage/disk-log.js';
import { repairIfInDoubt } from '../storage/disk-repair.js';
import { CUT_LOG } from '../storage/log-repair.js';
import { MemoryLog } from '../storage/memory-log.js';
import { messageOf } from '../support/errors.js';
import { performance, setImmediate } from '../support/timers.js';
import { UserModule } from '../support/user-module.js';
import type { Interest } from '../trace/event-ring.js';
import {
  ACTOR,
  type ActorBinding,
  type BindingFactory,
  type EndpointBinding,
  type Relay,
} from './binding.js';
import { joinProcessClock, SystemClock } from './clock.js';
import {
  type ActorSetup,
  type FromThread,
  type LogLine,
  type ThreadBoot,
  type ThreadStats,
  type ToThread,
  UNTAKEN_FLAG,
} from './control-protocol.js';
import { Endpoint } from './endpoint.js';
import { describeFailure } from './failure.js';
import { LocalActor } from './local-actor.js';
import { NoticeBoard } from './notices.js';
import { ThreadHost } from './thread-host.js';
import { ThreadObserver } from './thread-observer.js';

type Load = (url: string) => Promise<UserModule>;

/** The Piscina task. It never resolves, and ends when the thread is terminated. */
export default async function runThread(
  boot: ThreadBoot,
  load: Load = UserModule.load,
): Promise<never> {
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
  readonly #now: () => number;
  readonly #directory: Directory;
  readonly #actors: LocalActor[] = [];
  readonly #notices = new NoticeBoard((notice, isLocal) => {
    this.#post({ type: 'notice', notice, isLocal });
  });
  /** Channels that arrived before the actors had booted. */
  #waiting: Extract<ToThread, { type: 'channel' }>[] | undefined = [];
  #isStopping = false;
  readonly #cleanups: (() => void | Promise<void>)[] = [];
  /** The `onChannel` listener of each endpoint. */
  readonly #channelListeners = new Map<Address, (port: MessagePort) => void>();

  constructor(boot: ThreadBoot, load: Load) {
    this.#boot = boot;
    this.#load = load;
    joinProcessClock(boot.clock, () => this.#post({ type: 'clockWanted' }));
    const clock = new SystemClock(boot.epochMicros);
    this.#now = () => clock.now();
    this.#directory = new Directory(boot.directory);
    const flags = new Int32Array(boot.flags);
    const links = new LinkTable(boot.links, this.#directory.capacity);
    this.#host = new ThreadHost({
      now: this.#now,
      flags,
      onFailure: (resident, error) => this.#fail(resident.name, error),
    });
    this.#router = new ThreadRouter({
      thread: boot.thread,
      directory: this.#directory,
      policy: new LinkPolicy({
        table: links,
        seed: boot.seed,
        nameOf: (id) => this.#directory.nameOf(id) ?? '',
      }),
      now: this.#now,
      arrived: () => this.#host.arrived(),
      wake: () => this.#host.wake(),
    });
    this.#host.use(this.#router);
    this.#observer = new ThreadObserver({
      thread: boot.thread,
      now: this.#now,
      router: this.#router,
      nameOf: (id) => this.#directory.nameOf(id),
      isTaken: () => Atomics.load(flags, UNTAKEN_FLAG) === 0,
      ship: (batch) => {
        Atomics.store(flags, UNTAKEN_FLAG, 1);
        this.#post({ type: 'events', batch });
      },
    });
    if (boot.observed !== undefined) this.#observer.start(boot.observed);
  }

  async start(): Promise<void> {
    this.#boot.control.on('message', (message: ToThread) => this.#onMessage(message));
    for (const setup of this.#boot.setups) {
      try {
        await this.#create(setup);
      } catch (error) {
        this.#fail(setup.name, error);
      }
    }
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const channel of waiting) this.#open(channel);
    this.#router.open();
    this.#post({ type: 'ready' });
    this.#finish();
  }

  async #create(setup: ActorSetup): Promise<void> {
    const binding = await bindingOf(setup, await this.#load(setup.module));
    if ('serve' in binding) this.#createEndpoint(setup, binding);
    else this.#createActor(setup, binding);
  }

  #createActor(setup: ActorSetup, binding: ActorBinding): void {
    const actor: LocalActor = new LocalActor({
      setup,
      binding,
      router: this.#router,
      log: this.#openLog(setup),
      fsync: this.#boot.fsync,
      seed: this.#boot.seed,
      processOffset: this.#boot.processOffset,
      now: this.#now,
      clusterClock: () => this.#directory.clusterClock(),
      clusterVersion: () => this.#directory.clusterVersion(),
      notices: this.#notices,
      host: this.#host,
      observer: this.#observer,
      onLog: (line) => this.#log(line),
      onFinished: () => this.#finish(),
      isRecorded: this.#boot.recording,
    });
    this.#actors.push(actor);
    this.#router.attach(setup.id, actor);
    this.#host.add(actor, () => actor.start());
  }

  #createEndpoint(setup: ActorSetup, binding: EndpointBinding): void {
    const endpoint = new Endpoint({
      ...setup,
      processOffset: this.#boot.processOffset,
      router: this.#router,
      now: this.#now,
      alarm: (deadline) => this.#host.alarm(deadline),
      notices: this.#notices,
      onClose: (closed) => {
        this.#router.detach(setup.id);
        this.#host.remove(closed);
      },
    });
    this.#router.attach(setup.id, endpoint);
    this.#host.add(endpoint, () =>
      binding.serve(endpoint, {
        ...setup,
        complete: () => {
          throw new Error('an endpoint has no mailbox for completions; call its own code');
        },
        onStop: (cleanup) => this.#cleanups.push(cleanup),
        onChannel: (listener) => this.#channelListeners.set(setup.name, listener),
        now: this.#now,
        servers: () => this.#directory.servers(),
        clusterVersion: () => this.#directory.clusterVersion(),
        notices: this.#notices,
        openRelay: (deliver) => this.#openRelay(deliver),
      }),
    );
  }

  #openRelay(deliver: (envelope: Envelope) => void): Relay {
    const router = this.#router;
    router.gateway = {
      deliver: (envelope) => {
        deliver(envelope);
        return undefined;
      },
      // Message loss between servers is not reported. The request times out instead.
      lost: () => {},
    };
    return {
      forward: (server, message) => router.forward(server, message),
      flush: () => router.flush(),
    };
  }

  #openLog({ name, storageDir, incarnation }: ActorSetup): ActorLog {
    if (storageDir === undefined) return new MemoryLog();
    const fsync = this.#boot.fsync ? 'always' : 'never';
    // A power failure can only have happened before the first incarnation in this process.
    const where = incarnation === 1 ? repairIfInDoubt(storageDir, fsync) : undefined;
    if (where !== undefined) {
      const message = `${CUT_LOG} ${where}`;
      const line = { type: 'log', actor: name, at: this.#now(), level: 'warn' } as const;
      this.#log({ ...line, message, fields: undefined });
    }
    return openDiskLog({ directory: storageDir, fsync });
  }

  #onMessage(message: ToThread): void {
    switch (message.type) {
      case 'connect':
        this.#router.connect(message.peer.thread, message.peer.port);
        break;
      case 'channel':
        if (this.#waiting === undefined) this.#open(message);
        else this.#waiting.push(message);
        break;
      case 'notice':
        // Receive pending messages first. A follower takes a message that follows a failure hint
        // as a sign that its leader is alive.
        setImmediate(() => this.#notices.deliver(message.notice, message.isLocal));
        break;
      case 'observe':
        this.#observe(message.interest);
        break;
      case 'shipEvents':
        this.#observer.flush();
        this.#post({ type: 'observed' });
        break;
      case 'stop':
        void this.#stop('stopped');
        break;
      case 'takeStats':
        this.#post({ type: 'stats', stats: this.#stats() });
        break;
      case 'takeRecordings':
        this.#post({ type: 'recordings', recordings: this.#recordings() });
        break;
    }
  }

  #open({ actor, port }: Extract<ToThread, { type: 'channel' }>): void {
    const found = this.#actors.find(({ name }) => name === actor);
    const listener = this.#channelListeners.get(actor);
    if (found !== undefined) found.channel(port);
    else if (listener !== undefined) listener(port);
    else port.close();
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

  #stats(): ThreadStats {
    return {
      utilization: performance.eventLoopUtilization().utilization,
      heapUsedBytes: process.memoryUsage().heapUsed,
      unknownCount: this.#router.unknownCount,
      actors: this.#actors.map((actor) => actor.stats()),
    };
  }

  /** Stops the thread once the machines of all its actors are final. */
  #finish(): void {
    const isOver = this.#boot.setups.length === this.#actors.length;
    if (isOver && this.#actors.every((actor) => actor.isFinished)) void this.#stop('finished');
  }

  async #stop(reason: 'stopped' | 'finished'): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    this.#host.halt();
    for (const cleanup of this.#cleanups) await cleanup();
    for (const actor of this.#actors) await actor.stop();
    this.#observer.flush();
    this.#post({ type: 'stopped', reason });
  }

  /** The thread is one failure domain, so an exception in any of its actors ends it. */
  #fail(actor: string, error: unknown): never {
    this.#observer.flush();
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

  #post(message: FromThread): void {
    this.#boot.control.postMessage(message);
  }
}

async function bindingOf(
  setup: ActorSetup,
  module: UserModule,
): Promise<ActorBinding | EndpointBinding> {
  const exported =
    module.named(setup.exportName) ??
    (setup.exportName === ACTOR ? module.whole(isBinding) : undefined);
  const isFactory = typeof exported === 'function';
  const binding = isFactory ? await (exported as BindingFactory)(setup.input) : exported;
  if (isBinding(binding)) return binding;
  throw new TypeError(
    `${setup.module} does not export a binding '${setup.exportName}'; ` +
      `export const ${setup.exportName}: ActorBinding = { definition }`,
  );
}

function isBinding(value: unknown): value is ActorBinding | EndpointBinding {
  return typeof value === 'object' && value !== null && ('definition' in value || 'serve' in value);
}
