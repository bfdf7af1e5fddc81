/** One incarnation of a client process, with the production client and watch hub. */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';
import type { Outcome } from '../../../../../actors/rsm/requests.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import { RequestNumbers } from '../../../../runtime/router/request-numbers.js';
import { WatchHub } from '../../../../services/kv/entries/watch-hub.js';
import { groupRouter, type KeyRouter, shardRouter } from '../../../../services/kv/key-router.js';
import { RsmEndpoint } from '../../../../store/clients/rsm-endpoint.js';
import type { Operation } from '../../../checker/index.js';
import { type Coroutine, waitFor } from '../coroutine.js';
import { SimEndpoint, SimThread } from '../sim-thread.js';
import type { ExpiryChecker } from './expiry-checker.js';
import { MILLI } from './plan.js';
import type { StoreWorld } from './replicas.js';

export interface EntriesWorld extends StoreWorld {
  /** The replicas of the only group, or of the controller. */
  readonly nodes: readonly string[];
  readonly expiries: ExpiryChecker;
  /** See `transaction-model.ts`. */
  readonly history: Operation[];
  isHealed: boolean;
}

export class ClientProcess {
  readonly name: string;
  readonly world: EntriesWorld;
  readonly random: Prng;
  readonly loop: SimThread;
  readonly router: KeyRouter;
  readonly hub: WatchHub;
  readonly timeoutMs: number;
  readonly #endpoint: SimEndpoint;
  readonly #incarnation: number;
  #valueCount = 0;

  constructor(name: string, incarnation: number, world: EntriesWorld) {
    const { sim, plan, nodes, bug } = world;
    const { store, requestTimeoutMs } = plan;
    const random = sim.stream(`client.${name}.${incarnation}`);
    const loop = new SimThread(sim, { random, roundMicros: 100 });
    const endpoint = new SimEndpoint(sim, loop, name, new RequestNumbers(0, incarnation));
    const options = { ...store.rsm, nodes, requestTimeoutMs, loop };
    const client = new RsmEndpoint(endpoint, () => sim.now, options);
    const listen = (_: string, listener: (text: string) => void): string => {
      endpoint.onNotification = (payload) => listener(stringOf(payload));
      return name;
    };
    this.name = name;
    this.world = world;
    this.random = random;
    this.loop = loop;
    this.router = plan.isSharded ? shardRouter(client, store.shards) : groupRouter(client);
    this.hub = new (bug?.hub ?? WatchHub)(this.router, { listen }, loop);
    this.timeoutMs = plan.timeoutMs;
    this.#endpoint = endpoint;
    this.#incarnation = incarnation;
  }

  crash(): void {
    this.loop.die();
    this.#endpoint.abandon();
  }

  uniqueValue(): string {
    const length = this.random.below(this.random.pick([1, 1, 20, 100]));
    return `${this.name}.${this.#incarnation}.${++this.#valueCount}`.padEnd(length, '-');
  }

  sleep(meanMicros: number): Coroutine {
    return waitFor((resume) =>
      this.loop.after(this.random.exponential(meanMicros) / MILLI, resume),
    );
  }

  /** Sends a command to the shard of `key`. */
  send(key: string, command: Uint8Array): Coroutine<Outcome> {
    return waitFor((resume) =>
      this.router.of(key).requestWithin('once', command, this.timeoutMs, resume),
    );
  }
}

/** Lets a coroutine wait for the `onReady` callback of a listing or a watcher. */
export class ReadySignal {
  readonly #loop: SimThread;
  #resume: (() => void) | undefined;

  constructor(loop: SimThread) {
    this.#loop = loop;
  }

  readonly notify = (): void => {
    if (this.#resume !== undefined) this.#loop.gather(this.#resume);
    this.#resume = undefined;
  };

  *wait(): Coroutine {
    yield (resume) => {
      this.#resume = resume;
    };
  }
}
