/** The clients of `remote-failover`. One writes and keeps a key alive, and one only watches. */
import { bytesOf } from '../../../../actors/codec/byte-strings.js';
import { decodeGot, encodeAppend, encodeGet } from '../../../../actors/kv/commands.js';
import { decodePutRevision, encodeOperation } from '../../../../actors/kv/entry-commands.js';
import type { Micros } from '../../../../actors/ports.js';
import type { RequestKind } from '../../../../actors/rsm/requests.js';
import { KeyLease } from '../../../services/kv/entries/key-lease.js';
import { KeyRestorer } from '../../../services/kv/entries/key-restorer.js';
import { Renewer } from '../../../services/kv/entries/renewer.js';
import { WatchHub } from '../../../services/kv/entries/watch-hub.js';
import { Watcher } from '../../../services/kv/entries/watcher.js';
import { shardRouter } from '../../../services/kv/key-router.js';
import type { BaseClient } from '../../../store/clients/base-client.js';
import { type Coroutine, runCoroutine, waitFor } from '../coroutine.js';
import type { ClientMachine } from './client-machine.js';
import type { RemoteCluster } from './cluster.js';
import { MILLI, SECOND } from './plan.js';

const WATCHED_KEY = 'log';
const WRITE_INTERVAL_MS = 40;
/** The default of `keepAlive` and of elections. */
const TTL_MICROS = 5 * SECOND;
/** Most faults end the lease of this key. */
const RESTORED = { key: 'restored', ttlMicros: 600 * MILLI };

export class WritingClient {
  readonly machine: ClientMachine;
  /** When the latest acknowledged append was sent. */
  progressAt: Micros = 0;
  /** When each append was sent. Its value is its index in this list. */
  readonly sentAt: Micros[] = [];
  isAppending = true;
  readonly #cluster: RemoteCluster;
  #client!: BaseClient;

  constructor(cluster: RemoteCluster) {
    this.#cluster = cluster;
    this.machine = cluster.addClient('writer', ({ store }) => {
      this.#client = store.client().shard(0);
      runCoroutine(this.#keepAlive());
      runCoroutine(this.#keepRestoring());
      runCoroutine(this.#appendForever());
    });
  }

  /** Writes a value to a key that is not watched, and reads it back. */
  *writeAndRead(key: string, value: string): Coroutine {
    yield* this.#request('once', encodeAppend(key, bytesOf(value), false));
    yield* this.#request('read', encodeGet(key));
  }

  *checkRestoredKey(): Coroutine {
    if (decodeGot(yield* this.#request('read', encodeGet(RESTORED.key)))) return;
    this.#cluster.sim.violate('remote.L30', 'writer has not restored its key');
  }

  *#keepAlive(): Coroutine {
    const lease = yield* this.#put({ key: 'lease', ttlMicros: TTL_MICROS });
    const renewer = new Renewer(lease, this.machine.process);
    renewer.onEnd = (why) => this.#cluster.sim.violate('remote.L30', why);
  }

  *#keepRestoring(): Coroutine {
    const { process } = this.machine;
    const checks = [{ key: RESTORED.key, revision: 0 }];
    const puts = [{ ...RESTORED, value: bytesOf(''), keepsTtl: false }];
    const claim = encodeOperation({ type: 'transaction', checks, locks: [], puts, deletes: [] });
    const runtime = { loop: process, elapsedMs: () => process.elapsedMs() };
    const context = { storeClient: this.#client, runtime };
    const restorer = new KeyRestorer(yield* this.#put(RESTORED), claim, context);
    do {
      yield (resume) => {
        new Renewer(restorer.lease, process).onEnd = () => resume();
      };
    } while (yield* waitFor<boolean>((resume) => restorer.restore(resume)));
  }

  *#put(write: { key: string; ttlMicros: number }): Coroutine<KeyLease> {
    const { process } = this.machine;
    const askedMs = process.elapsedMs();
    const put = encodeOperation({ type: 'put', ...write, value: bytesOf('') });
    const revision = decodePutRevision(yield* this.#request('once', put));
    return new KeyLease({ ...write, revision, askedMs }, this.#client, process);
  }

  *#appendForever(): Coroutine {
    const { sim } = this.#cluster;
    for (;;) {
      yield (resume) => this.machine.process.after(WRITE_INTERVAL_MS, resume);
      if (!this.isAppending) continue;
      const sentAt = sim.now;
      const value = bytesOf(`${this.sentAt.push(sentAt) - 1};`);
      yield* this.#request('once', encodeAppend(WATCHED_KEY, value, false));
      this.progressAt = sentAt;
    }
  }

  #request(kind: RequestKind, bytes: Uint8Array): Coroutine<Uint8Array> {
    const { sim, parts } = this.#cluster;
    return waitFor((resume) => {
      parts.client(this.#client).requestWithin(kind, bytes, undefined, (outcome) => {
        if (outcome.ok) resume(outcome.result);
        else sim.violate('remote.S51', `writer got the error '${outcome.error}' without cause`);
      });
    });
  }
}

/** Checks that each append of the writer takes effect once, and in order. */
export class WatchingClient {
  readonly machine: ClientMachine;
  /** When the latest append that the client has seen was sent. */
  progressAt: Micros = 0;
  readonly #cluster: RemoteCluster;
  readonly #writer: WritingClient;
  #expected = '';
  #seenCount = 0;

  constructor(cluster: RemoteCluster, writer: WritingClient) {
    this.#cluster = cluster;
    this.#writer = writer;
    this.machine = cluster.addClient('watcher', ({ store, process }) => {
      const hub = new WatchHub(shardRouter(store.client(), store.shards), store, process);
      const watcher: Watcher = new Watcher(hub, { prefix: WATCHED_KEY }, () => {
        for (let change = watcher.take(); change !== undefined; change = watcher.take()) {
          if (change.type === 'put') this.#check(change.value);
        }
      });
    });
  }

  #check(value: string): void {
    while (this.#expected.length < value.length) this.#expected += `${this.#seenCount++};`;
    this.progressAt = this.#writer.sentAt[this.#seenCount - 1] ?? 0;
    if (value === this.#expected) return;
    this.#cluster.sim.violate('remote.S15', `watcher saw the appends '…${value.slice(-30)}'`);
  }
}
