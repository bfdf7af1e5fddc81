/** A client with a workload and some watches. After a crash, it resumes them from cursors. */
import { ConclaveError } from '../../../../runtime/support/errors.js';
import { Watcher } from '../../../../services/kv/entries/watcher.js';
import { type Coroutine, runCoroutine } from '../coroutine.js';
import { type Activity, LOCK_KEY, MILLI, PREFIXES, SECOND } from './plan.js';
import { ClientProcess, type EntriesWorld, ReadySignal } from './process.js';
import { WatchChecker } from './watch-checker.js';
import { WORKLOAD } from './workload.js';

const WATCH_COUNT = 2;

export class EntriesClient {
  readonly name: string;
  /** The number of activities that have not ended. */
  pendingCount = 0;
  readonly #world: EntriesWorld;
  /** Each has a copy of its keys and a cursor, which survive crashes. */
  readonly #watches = new Map<number, WatchChecker>();

  constructor(name: string, world: EntriesWorld) {
    this.name = name;
    this.#world = world;
    this.#start(1);
  }

  /** Describes a watch that is behind the store, if there is one. */
  get lag(): string | undefined {
    return [...this.#watches.values()].map(({ lag }) => lag).find(Boolean);
  }

  #start(incarnation: number): void {
    const { sim, plan } = this.#world;
    const client = new ClientProcess(this.name, incarnation, this.#world);
    this.pendingCount = plan.activities.length;
    for (const activity of plan.activities) runCoroutine(this.#repeat(client, activity));
    for (let slot = 0; slot < WATCH_COUNT; slot++) runCoroutine(this.#watch(client, slot));
    sim.after(1 + client.random.exponential(plan.uptimeMicros), () => {
      if (this.#world.isHealed || !sim.allowsFault('exit', this.name, 'crashes')) return;
      client.crash();
      sim.after(client.random.below(2 * SECOND), () => this.#start(incarnation + 1));
    });
  }

  /** The last round starts after the faults, so that the watchers must still receive changes. */
  *#repeat(client: ClientProcess, activity: Activity): Coroutine {
    const { sim, plan } = this.#world;
    for (let isLast = false; !isLast; ) {
      yield* client.sleep(this.#world.isHealed ? MILLI : plan.thinkMicros);
      isLast = this.#world.isHealed;
      if (sim.allowsOperation(this.name, this.name, `runs '${activity}'`)) {
        yield* WORKLOAD[activity](client);
      }
    }
    this.pendingCount--;
  }

  *#watch(client: ClientProcess, slot: number): Coroutine {
    const { sim, timeline } = this.#world;
    const { random } = client;
    let saved = this.#watches.get(slot);
    for (;;) {
      yield* client.sleep(500 * MILLI);
      const prefix = saved?.prefix ?? random.pick([...PREFIXES, LOCK_KEY]);
      if (!sim.allowsOperation('watch', this.name, `watches '${prefix}'`)) break;
      const checker = saved ?? new WatchChecker(this.name, prefix, timeline);
      this.#watches.set(slot, checker);
      try {
        yield* this.#consume(client, checker);
        saved = random.bernoulli(3, 4) ? checker : undefined;
      } catch (error) {
        if (!(error instanceof ConclaveError && error.code === 'CURSOR_EXPIRED')) throw error;
        sim.sometimes('entries: a cursor expired');
        checker.expired();
        saved = undefined;
      }
    }
    this.#watches.delete(slot);
  }

  /** Takes some events, at times slowly. After the faults, it takes all of them. */
  *#consume(client: ClientProcess, checker: WatchChecker): Coroutine {
    const world = this.#world;
    const { random, hub, loop } = client;
    const { prefix, cursor, isSynced } = checker;
    if (cursor)
      world.sim.sometimes(`entries: a watch resumed ${isSynced ? 'after' : 'before'} synced`);
    checker.opened();
    const ready = new ReadySignal(loop);
    const watcher = new Watcher(hub, { prefix, cursor }, ready.notify);
    const isSlow = random.bernoulli(1, 4);
    for (let left = random.pick([1, 3, 20, 200]); left > 0 || world.isHealed; ) {
      const change = watcher.take();
      if (change === undefined) yield* ready.wait();
      else {
        left--;
        checker.received(change);
        if (isSlow && !world.isHealed) yield* client.sleep(200 * MILLI);
      }
    }
    watcher.close();
  }
}
