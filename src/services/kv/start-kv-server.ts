/**
 * `startKvServer()`: an unreplicated, in-memory key/value server, as in lab 2. It has the same
 * clerks as the replicated store.
 */

import { DEFAULT_RSM_OPTIONS } from '../../../actors/rsm/rsm.js';
import type { ActorSystemOptions } from '../../runtime/host/system-options.js';
import type { Network } from '../../runtime/router/network.js';
import { abortableStart, signalOf } from '../../runtime/support/aborted.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import { unixMs } from '../../runtime/support/timers.js';
import { ActorSystem } from '../../runtime/system/actor-system.js';
import { RsmEndpoint } from '../../store/clients/rsm-endpoint.js';
import { notificationsOf } from '../../store/store-access.js';
import { CLERK_OPTIONS, Clerk, type ClerkOptions } from './clerk.js';
import { WatchHub } from './entries/watch-hub.js';
import { type OpenWatch, Watcher } from './entries/watcher.js';
import { groupRouter, type KeyRouter } from './key-router.js';
import type { SingleInput } from './kv-single.js';
import { LockHub } from './lock-session.js';
import { THREAD_RUNTIME } from './thread-runtime.js';

const SERVER = 'kv-server';
const MODULE = new URL('./kv-single.js', import.meta.url);

/** The options of `startKvServer`. */
export interface KvServerOptions {
  /** The simulated network between the server and its clerks. */
  readonly network?: ActorSystemOptions['network'];
  /** Aborts the start, which then rejects with `INTERRUPTED`. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

/**
 * Starts an unreplicated key/value server on a worker thread. Its data is in memory only.
 *
 * @example
 * const server = await startKvServer();
 * await server.clerk().put('k', 'v');
 * await server.close();
 */
export async function startKvServer(options: KvServerOptions = {}): Promise<KvServer> {
  checkOptions('startKvServer', options, { network: 0, signal: 0 });
  return abortableStart('startKvServer', signalOf(options), () => start(options));
}

async function start({ network }: KvServerOptions): Promise<KvServer> {
  // Like the other services, this one prints nothing on the application's standard error.
  const system = await ActorSystem.start({
    ...(network && { network }),
    memory: true,
    onEvent: () => {},
  });
  const { sessionTtlMicros } = DEFAULT_RSM_OPTIONS;
  const epochMicros = unixMs() * 1000 - system.now();
  const input: SingleInput = { sessionTtlMicros, epochMicros };
  await system.spawn({ name: SERVER, module: MODULE, input, supervision: { restart: 'never' } });
  return new KvServer(system, sessionTtlMicros);
}

/**
 * A running unreplicated key/value server.
 *
 * @example
 * const server = await startKvServer();
 * server.network.preset('lossy'); // clerks retry, and each write still takes effect once
 * await server.clerk().append('k', 'v');
 * await server.close();
 */
export class KvServer {
  readonly #system: ActorSystem;
  readonly #sessionTtlMicros: number;
  readonly #clerks: Clerk[] = [];
  readonly #locks: LockHub;
  #watches: WatchHub | undefined;

  constructor(system: ActorSystem, sessionTtlMicros: number) {
    this.#system = system;
    this.#locks = new LockHub(THREAD_RUNTIME, notificationsOf(system));
    this.#sessionTtlMicros = sessionTtlMicros;
  }

  /** The links between the server and its clerks. */
  get network(): Network {
    return this.#system.network;
  }

  /** Creates a clerk in this thread, with its own network endpoint. */
  clerk(options: ClerkOptions = {}): Clerk {
    checkOptions('clerk', options, CLERK_OPTIONS);
    const router = this.#newRouter(`clerk-${this.#clerks.length + 1}`);
    const host = { runtime: THREAD_RUNTIME, locks: this.#locks, watch: this.#watch };
    const clerk = new Clerk(router, options, host);
    this.#clerks.push(clerk);
    return clerk;
  }

  #newRouter(name: string): KeyRouter {
    const system = this.#system;
    const options = { nodes: [SERVER], sessionTtlMicros: this.#sessionTtlMicros };
    return groupRouter(new RsmEndpoint(system.endpoint(name), () => system.now(), options));
  }

  readonly #watch: OpenWatch = (options, onReady) => {
    const notifications = notificationsOf(this.#system);
    this.#watches ??= new WatchHub(this.#newRouter('watch-client'), notifications, THREAD_LOOP);
    return new Watcher(this.#watches, options, onReady);
  };

  /** Closes the clerks and stops the server. Its data is lost. */
  async close(): Promise<void> {
    await Promise.all(this.#clerks.map((clerk) => clerk.close()));
    this.#watches?.router.close();
    await this.#system.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
