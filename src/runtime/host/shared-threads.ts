/**
 * The main thread's view of the threads that several actors share. Each actor on such a thread is a
 * tenant, which is killed, paused and restarted on its own. An exception in its turn ends only that
 * tenant. If the thread itself dies, for example out of memory, all its tenants crash.
 */
import { ConclaveError } from '../support/errors.js';
import {
  type ActorThread,
  type ActorThreadOptions,
  deathError,
  type Incarnation,
  STOP_TIMEOUT_MS,
  type ThreadDeath,
} from './actor-thread.js';
import { type ActorSetup, FLAG_WORDS, type FromTenant, PAUSE_FLAG } from './control-protocol.js';
import { failureError } from './failure.js';
import type { SharedThreadOptions } from './system-options.js';

type StartThread = (
  options: Pick<ActorThreadOptions, 'setups' | 'limits' | 'onTenant' | 'firstTenant'>,
) => ActorThread;

interface SharedThread {
  readonly thread: ActorThread;
  readonly tenants: Map<string, Tenant>;
}

export class SharedThreads {
  /** While the system closes, a tenant that does not stop in time ends its whole thread. */
  isClosing = false;
  readonly #start: StartThread;
  readonly #running = new Map<number, SharedThread>();

  constructor(start: StartThread) {
    this.#start = start;
  }

  /** Starts an actor on a shared thread, and that thread if it is not running. */
  add({ index, limits }: SharedThreadOptions, setup: ActorSetup): Incarnation {
    const { thread, tenants } = this.#running.get(index) ?? this.#open(index, limits, setup);
    const tenant = new Tenant(thread, index, setup, () => this.isClosing);
    tenants.set(setup.name, tenant);
    return tenant;
  }

  #open(
    index: number,
    limits: SharedThreadOptions['limits'],
    firstTenant: ActorSetup,
  ): SharedThread {
    const tenants = new Map<string, Tenant>();
    const forget = (): void => {
      if (this.#running.get(index) === shared) this.#running.delete(index);
    };
    const onTenant = (message: FromTenant): void => {
      const tenant = tenants.get(message.actor);
      if (message.type === 'tenantReady') {
        tenant?.booted();
        return;
      }
      tenants.delete(message.actor);
      const ended = () => tenant?.ended(message.error && failureError(message.error));
      if (tenants.size > 0) ended();
      else {
        forget();
        void shared.thread.kill().then(ended);
      }
    };
    const shared = { thread: this.#start({ setups: [], limits, onTenant, firstTenant }), tenants };
    this.#running.set(index, shared);
    void shared.thread.dead.then(({ error }) => {
      forget();
      const cause = error ?? new ConclaveError('ACTOR_FAILED', 'its thread was terminated');
      for (const tenant of tenants.values()) tenant.ended(cause);
    });
    return shared;
  }
}

class Tenant implements Incarnation {
  readonly setups: readonly ActorSetup[];
  readonly ready: Promise<void>;
  readonly dead: Promise<ThreadDeath>;
  booted = (): void => {};
  readonly #host: ActorThread;
  readonly #actor: string;
  readonly #isClosing: () => boolean;
  readonly #flags = new Int32Array(new SharedArrayBuffer(FLAG_WORDS * 4));
  readonly #resolveDead: (death: ThreadDeath) => void;
  #requested: 'killed' | 'stopped' | undefined;
  /** Commands name the actor, so those for an ended tenant would reach the next incarnation. */
  #isDead = false;

  constructor(host: ActorThread, index: number, setup: ActorSetup, isClosing: () => boolean) {
    this.setups = [setup];
    this.#host = host;
    this.#actor = setup.name;
    this.#isClosing = isClosing;
    ({ promise: this.dead, resolve: this.#resolveDead } = Promise.withResolvers<ThreadDeath>());
    this.ready = new Promise((resolve, reject) => {
      this.booted = resolve;
      void this.dead.then((death) => reject(deathError(this.setups, death)));
    });
    // `spawn` awaits this promise, but a restart by the supervisor does not.
    this.ready.catch(() => {});
    host.command({ type: 'addTenant', setup, flags: this.#flags, index });
  }

  get thread(): number {
    return this.#host.thread;
  }

  /** A tenant that ends without a request or an error has reached a final state. */
  ended(error: Error | undefined): void {
    this.#isDead = true;
    const cause = this.#requested ?? 'finished';
    const hasFailed = error !== undefined && cause !== 'killed';
    this.#resolveDead(hasFailed ? { cause: 'failed', actor: this.#actor, error } : { cause });
  }

  /** The flag keeps the tenant from taking another turn before its thread reads the command. */
  async kill(): Promise<void> {
    this.pause();
    this.#end('killed');
    await this.dead;
  }

  async stop(timeoutMs = STOP_TIMEOUT_MS): Promise<void> {
    this.#end('stopped');
    const cancel = this.#host.setStopTimer(() => {
      void this.kill();
      if (this.#isClosing()) void this.#host.kill();
    }, timeoutMs);
    await this.dead;
    cancel();
  }

  pause(): void {
    Atomics.store(this.#flags, PAUSE_FLAG, 1);
  }

  resume(): void {
    if (this.#requested !== undefined || this.#isDead) return;
    Atomics.store(this.#flags, PAUSE_FLAG, 0);
    this.#host.command({ type: 'resumeTenant', actor: this.#actor });
  }

  get isPaused(): boolean {
    return Atomics.load(this.#flags, PAUSE_FLAG) === 1;
  }

  channel(actor: string): ReturnType<ActorThread['channel']> {
    // No tenant has an empty name, so the thread closes that channel.
    return this.#host.channel(this.#isDead ? '' : actor);
  }

  async stats(): ReturnType<ActorThread['stats']> {
    if (this.#isDead) throw deathError(this.setups, await this.dead);
    const stats = await this.#host.stats();
    return { ...stats, actors: stats.actors.filter(({ name }) => name === this.#actor) };
  }

  recordings(): ReturnType<ActorThread['recordings']> {
    return this.#host.recordings();
  }

  #end(cause: 'killed' | 'stopped'): void {
    if (this.#isDead || this.#requested === 'killed') return;
    this.#requested = cause;
    this.#host.command({ type: 'endTenant', actor: this.#actor, isClean: cause === 'stopped' });
  }
}
