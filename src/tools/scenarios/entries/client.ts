/** A client with a workload and some watches. After a restart, it resumes them from cursors. */
import { hasCode } from '../../../runtime/support/errors.js';
import type { Leader } from '../../../services/kv/election.js';
import { type Coroutine, runCoroutine } from '../coroutine.js';
import { type CallRules, CheckedCall, TIMER_SLACK_MS } from './checked-clerk.js';
import { CheckedIterator } from './checked-iterator.js';
import { type Activity, LOCK, LOCK_KEY, MILLI, PREFIXES, SECOND } from './plan.js';
import { ClientProcess } from './process.js';
import { storedValue } from './text.js';
import { WatchChecker } from './watch-checker.js';
import { WORKLOAD } from './workload.js';
import type { EntriesWorld } from './world.js';

const WATCH_COUNT = 2;
/** The mean time until a process closes one of its clerks. */
const CLERK_MICROS = 5 * SECOND;

const CONTACT_TIMEOUT_MS = 1500;

const WATCH_RULES: CallRules = {
  defaultTimeoutMs: Infinity,
  lacksTimeout: true,
  abortMicros: SECOND,
  isSpecial: (result) =>
    !result.ok && (hasCode(result.error, 'CURSOR_EXPIRED') || hasCode(result.error, 'UNREACHABLE')),
};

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
    const { plan } = this.#world;
    const client = new ClientProcess(this.name, incarnation, this.#world);
    this.pendingCount = plan.activities.length;
    for (const activity of plan.activities) runCoroutine(this.#repeat(client, activity));
    for (let slot = 0; slot < WATCH_COUNT; slot++) runCoroutine(this.#watch(client, slot));
    runCoroutine(this.#replaceClerks(client));
    runCoroutine(this.#restart(client, incarnation));
  }

  *#restart(client: ClientProcess, incarnation: number): Coroutine {
    const { sim, plan } = this.#world;
    yield* client.sleep(plan.uptimeMicros);
    const isClean = client.random.bernoulli(1, 2);
    const text = isClean ? 'shuts down' : 'crashes';
    if (this.#world.isHealed || !sim.allowsFault('exit', this.name, text)) return;
    if (isClean) yield* client.shutDown();
    client.crash();
    sim.after(client.random.below(2 * SECOND), () => this.#start(incarnation + 1));
  }

  *#replaceClerks(client: ClientProcess): Coroutine {
    for (;;) {
      yield* client.sleep(CLERK_MICROS);
      if (this.#world.isHealed || client.isStopping) return;
      if (this.#world.sim.allowsOperation('close', this.name, 'closes a clerk')) {
        yield* client.replaceClerk();
      }
    }
  }

  /** The last round starts after the faults, so that the watchers must still receive changes. */
  *#repeat(client: ClientProcess, activity: Activity): Coroutine {
    const { sim, plan } = this.#world;
    for (let isLast = false; !isLast;) {
      yield* client.sleep(this.#world.isHealed ? MILLI : plan.thinkMicros);
      if (client.isStopping) return;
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
      // After a long pause, the log may have dropped the changes that the cursor needs.
      const isLong = saved?.cursor !== undefined && random.bernoulli(1, 3);
      yield* client.sleep(isLong ? 3 * SECOND : 300 * MILLI);
      if (client.isStopping) return;
      const prefix = saved?.prefix ?? random.pick([...PREFIXES, LOCK_KEY]);
      if (!sim.allowsOperation('watch', this.name, `watches '${prefix}'`)) break;
      // The watch of an election has no cursor.
      const checker =
        (prefix !== LOCK_KEY && saved) ||
        new WatchChecker(this.name, { prefix, transactions: random.bernoulli(1, 2) }, timeline);
      this.#watches.set(slot, checker);
      const error = yield* (prefix === LOCK_KEY ? watchLeaders : watchKeys)(client, checker);
      saved = random.bernoulli(3, 4) ? checker : undefined;
      if (!hasCode(error, 'CURSOR_EXPIRED')) continue;
      sim.sometimes('entries: a cursor expired');
      checker.expired();
      saved = undefined;
    }
    this.#watches.delete(slot);
  }
}

/** Returns the error that has ended the watch, if any. */
function* watchKeys(client: ClientProcess, checker: WatchChecker): Coroutine<unknown> {
  const { prefix, cursor, transactions, isSynced } = checker;
  if (cursor) {
    client.world.sim.sometimes(`entries: a watch resumed ${isSynced ? 'after' : 'before'} synced`);
  }
  checker.opened();
  const bytes = client.random.pick([undefined, true]);
  const clerk = client.pickClerk();
  const call = new CheckedCall(clerk, 'watch', WATCH_RULES);
  const { sim, timeline } = client.world;
  const contactTimeoutMs = client.random.pick([undefined, undefined, CONTACT_TIMEOUT_MS]);
  const openedAt = sim.now;
  const changes = clerk.clerk.watch({
    contactTimeoutMs,
    prefix: prefix || undefined,
    cursor,
    transactions,
    bytes,
    ...call.options,
  });
  const error = yield* consume(client, new CheckedIterator(client, call, changes), (change) => {
    const isPut = change.type === 'put';
    checker.received(isPut ? { ...change, value: storedValue(change.value, bytes) } : change);
  });
  if (!hasCode(error, 'UNREACHABLE')) return error;
  sim.sometimes('entries: a watch lost the store');
  if (sim.now - openedAt < MILLI * ((contactTimeoutMs ?? Infinity) - TIMER_SLACK_MS)) {
    timeline.fail('S126', `a watch of ${client.name} ended before its contact timeout`);
  }
  return error;
}

function watchLeaders(client: ClientProcess, checker: WatchChecker): Coroutine<unknown> {
  checker.opened();
  const clerk = client.pickClerk();
  const call = new CheckedCall(clerk, 'election.watch', WATCH_RULES);
  const leaders = clerk.clerk.election(LOCK).watch(call.options);
  return consume(client, new CheckedIterator(client, call, leaders), (leader: Leader | null) => {
    checker.receivedLeader(leader && `${leader.token} ${leader.value}`);
  });
}

/** Takes some events, at times slowly. After the faults, it takes all of them. */
function* consume<T>(
  client: ClientProcess,
  iterator: CheckedIterator<T>,
  take: (event: T) => void,
): Coroutine<unknown> {
  const { name, random, world } = client;
  const isSlow = random.bernoulli(1, 4);
  let error: unknown;
  for (let left = random.pick([1, 3, 20, 200]); left > 0 || world.isHealed; left--) {
    const result = yield* iterator.read(take);
    if (!result.ok) error = result.error;
    else if (result.value) world.timeline.fail('S120', `a watch of ${name} ended without an error`);
    if (!result.ok || result.value) break;
    if (isSlow && !world.isHealed) yield* client.sleep(200 * MILLI);
  }
  yield* iterator.end();
  return error;
}
