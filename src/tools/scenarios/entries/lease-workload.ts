/** The activities that own something for a time: a kept key, a lock or a leadership. */
import { messageOf } from '../../../runtime/support/errors.js';
import { GUARANTEED_SHARE } from '../../../services/kv/entries/renewer.js';
import type { KeptKey } from '../../../services/kv/kept-key.js';
import type { HeldLock } from '../../../services/kv/lock.js';
import { ANSWER_MS_MIN } from '../../../services/kv/lock-attempt.js';
import type { LockCheck } from '../../../services/kv/transaction.js';
import { type Coroutine, waitFor } from '../coroutine.js';
import type { Settled } from '../sim-promise.js';
import { type CallRules, type CheckedClerk, hadNoEffect, TIMER_SLACK_MS } from './checked-clerk.js';
import type { Lifetime } from './expiry-checker.js';
import { KEYS, LOCK, LOCK_KEY, MILLI, TTLS_MS } from './plan.js';
import type { ClientProcess } from './process.js';
import type { ShardVersion } from './timeline.js';
import type { TrackedWrite } from './write-checker.js';

/** These are short, because all clients compete for one lock. */
const LOCK_TTLS_MS = [50, 300];
/** A candidate needs a renewal within a fraction of its TTL, or it never becomes the leader. */
const LEADER_TTL_MS = 200;
/** The rules of a call that waits in a lock's queue. */
const QUEUEING: CallRules = { defaultTimeoutMs: Infinity, graceMs: ANSWER_MS_MIN };

export function* keepAlive(client: ClientProcess): Coroutine {
  const { random, name, world } = client;
  const { sim, timeline, expiries, writes } = world;
  const clerk = client.pickClerk();
  const key = random.pick(KEYS.keepAlive);
  const value = client.uniqueValue();
  const ttlMs = random.pick(TTLS_MS);
  const lifetime = expiries.track(value, ttlMs);
  const write = writes.track({ client: name, key, value, isAppend: false });
  // After a slow put, the call waits for a renewal. That wait ends with the TTL, and not on close.
  const isSpecial = (result: Settled<unknown>): boolean =>
    (clerk.isClosed && (write.effect !== undefined || !write.isChecked)) ||
    (!result.ok && messageOf(result.error).includes('was put, but not renewed in time'));
  const ifMissing = random.bernoulli(1, 3);
  // The checkers identify a write by its value, so the clerk must not put the value again.
  const terms = { ttlMs, ifMissing, restore: false };
  const checkClaim = trackClaim(client, write);
  const result = yield* clerk.call(
    'keepAlive',
    (it, options) => it.keepAlive(key, client.argumentOf(value), { ...options, ...terms }),
    { isSpecial },
  );
  if (!result.ok) {
    if (hadNoEffect(result.error)) writes.refused(write);
    return;
  }
  const kept = result.value;
  if (ifMissing) checkClaim(kept);
  if (kept === undefined) return writes.refused(write);
  writes.acknowledged(write, { revision: kept.revision });
  if (kept.key !== key) timeline.fail('S125', `${name} keeps '${kept.key}' instead of '${key}'`);
  clerk.keptKeys.set(value, key);
  // The store may expire the key one TTL after the request that it has last confirmed.
  const checkFresh = (slackMs: number): void => {
    if (sim.now - lifetime.askedAt <= MILLI * (ttlMs + slackMs)) return;
    timeline.fail('S125', `${name} counts on '${key}' for longer than its TTL without a renewal`);
  };
  checkFresh(TIMER_SLACK_MS);
  const keptAt = sim.now;
  const isHeld = yield* hold(clerk, kept.signal, lifetime, 'key');
  if (sim.now > keptAt) checkFresh(0);
  const closing = new Map(isHeld ? [[value, key]] : []);
  clerk.keptKeys.delete(value);
  const method = random.bernoulli(1, 2) ? 'close' : Symbol.asyncDispose;
  yield* clerk.release(() => kept[method as 'close'](), closing);
  const why = messageOf(kept.signal.reason).split(': ').at(-1);
  if (kept.signal.aborted) sim.sometimes(`entries: a kept key ended: ${why}`);
  else timeline.fail('S125', `the signal of '${key}' is not aborted after its owner has closed it`);
}

/** Call this before a `keepAlive` with `ifMissing`. The returned function checks its result. */
function trackClaim(
  { name, world }: ClientProcess,
  write: TrackedWrite,
): (kept: KeptKey | undefined) => void {
  const { key } = write;
  const check = world.writes.trackRead(name, key);
  // Without a change log, an expiry and a put may be one step of the timeline.
  const { hasLog } = world.timeline.of(key);
  return (kept) => {
    if (kept === undefined) {
      world.sim.sometimes('entries: keepAlive found that its key exists');
      check('undefined from keepAlive', (entries) => entries.has(key));
    } else if (hasLog && write.effect?.before !== undefined) {
      world.timeline.fail('S125', `${name} has replaced '${key}', which had to be missing`);
    }
  };
}

export function* lead(client: ClientProcess): Coroutine {
  const { world } = client;
  const clerk = client.pickClerk();
  const election = clerk.clerk.election(LOCK);
  const value = `candidate ${client.uniqueName()}`;
  const ttlMs = LEADER_TTL_MS;
  const claim = new LockClaim(client, ttlMs);
  const result = yield* clerk.call(
    'campaign',
    (_, options) =>
      election.campaign({ value, ttlMs, ...(options?.signal && { signal: options.signal }) }),
    { ...QUEUEING, lacksTimeout: true, abortMicros: MILLI * ttlMs },
  );
  if (!result.ok) return;
  const leadership = result.value;
  yield* hold(clerk, leadership.signal, claim.granted(leadership.token, value), 'leadership');
  yield* claim.write(clerk, leadership);
  const check = trackHolder(client);
  const leader = yield* clerk.call('leader', (_, options) => election.leader(options));
  // Null is not checked: a lock expires by log time, which can pass before its shard records that.
  if (leader.ok && leader.value !== null) check(`${leader.value.token} ${leader.value.value}`);
  const resigned = yield* clerk.call('resign', (_, options) => leadership.resign(options));
  if (resigned.ok) claim.released();
  if (leadership.isLeading) world.timeline.fail('S125', `${value} still leads after it resigned`);
  if (client.random.bernoulli(1, 2)) yield* claim.write(clerk, leadership);
}

export function* lock(client: ClientProcess): Coroutine {
  const { random, world } = client;
  const clerk = client.pickClerk();
  const owner = client.uniqueName();
  const ttlMs = random.pick(LOCK_TTLS_MS);
  const claim = new LockClaim(client, ttlMs);
  const method = random.pick(['acquire', 'tryAcquire'] as const);
  const result = yield* clerk.call<HeldLock | undefined>(
    method,
    (it, options) => it.lock(LOCK)[method]({ ...options, ttlMs, owner }),
    method === 'acquire' ? QUEUEING : { graceMs: ANSWER_MS_MIN },
  );
  if (!result.ok) return;
  const held = result.value;
  if (held === undefined) return claim.refused(owner);
  const lifetime = claim.granted(held.token, owner);
  const release = (): void => {
    lifetime.isReleased = true;
  };
  if (clerk.isClosed) release();
  clerk.closeListeners.add(release);
  for (let left = random.below(3); ; left--) {
    // The store must keep the lock for as long as the holder counts on it.
    lifetime.askedAt = Math.floor(MILLI * (held.untilMs - GUARANTEED_SHARE * ttlMs));
    if (lifetime.askedAt > world.sim.now) {
      world.timeline.fail('S126', `${owner} holds a lock for longer than its TTL of ${ttlMs} ms`);
    }
    yield* client.sleep((MILLI * ttlMs) / 2);
    if (random.bernoulli(1, 2)) yield* claim.write(clerk, held);
    if (left === 0) break;
    const hadLock = claim.isHeld;
    const renewed = yield* clerk.call('renew', (_, options) => held.renew(undefined, options));
    if (renewed.ok && (renewed.value ? hadLock === false : claim.isHeld)) {
      world.timeline.fail('S14', `the renewal of the lock by ${owner} returned ${renewed.value}`);
    }
  }
  release();
  clerk.closeListeners.delete(release);
  const wasHeld = claim.isHeld;
  const released = yield* clerk.call('release', (_, options) => held.release(options));
  if (!released.ok) return;
  claim.released();
  if (released.value && wasHeld === false) {
    world.timeline.fail('S14', `${owner} has released a lock that it had lost`);
  }
  if (!released.value && wasHeld) world.expiries.expired(LOCK_KEY, lifetime);
}

/**
 * Keeps a key or a leadership for up to three TTLs. Returns false if its signal was aborted. The
 * caller gives it up next.
 */
function* hold(
  clerk: CheckedClerk,
  signal: AbortSignal,
  lifetime: Lifetime,
  subject: 'key' | 'leadership',
): Coroutine<boolean> {
  const { random, loop, world } = clerk.process;
  const startedAt = world.sim.now;
  lifetime.isKept = () => !loop.isOver;
  const isHeld = yield* waitFor<boolean>((resume) => {
    if (signal.aborted) return resume(false);
    const aborted = (): void => {
      loop.cancel(timer);
      loop.gather(() => resume(false));
    };
    // Reading `signal.aborted` would check the clock, and so hide an abort event that is late.
    const timer = loop.after(random.below((3 * lifetime.ttlMicros) / MILLI), () => {
      signal.removeEventListener('abort', aborted);
      resume(true);
    });
    signal.addEventListener('abort', aborted);
  });
  lifetime.isReleased = true;
  const { now } = world.sim;
  if (isHeld && now - startedAt > 2 * lifetime.ttlMicros) {
    world.sim.sometimes(`entries: a ${subject} was kept for twice its TTL`);
  }
  if (isHeld && (now > clerk.closedAt || now - lifetime.endedAt > lifetime.ttlMicros)) {
    world.timeline.fail('S125', `the signal of an owner in ${clerk.process.name} has not aborted`);
  }
  return isHeld;
}

/** Call this before a read of the lock's holder, and pass the holder to the returned function. */
function trackHolder({ name, world }: ClientProcess): (holder: string) => void {
  // The timeline has every holder only while the shard logs its changes.
  if (!world.timeline.of(LOCK_KEY).hasLog) return () => {};
  const check = world.writes.trackRead(name, LOCK_KEY);
  return (holder) => {
    check(`the holder ${holder}`, (entries) => entries.get(LOCK_KEY)?.value === holder);
  };
}

/** Checks one attempt to get the lock against the timeline. Create it before the call. */
class LockClaim {
  readonly #client: ClientProcess;
  readonly #ttlMs: number;
  readonly #askedAt: number;
  readonly #isChecked: boolean;
  readonly #checkHolder: (holder: string) => void;
  #holder = '';

  constructor(client: ClientProcess, ttlMs: number) {
    this.#client = client;
    this.#ttlMs = ttlMs;
    this.#askedAt = client.world.sim.now;
    this.#isChecked = client.world.timeline.of(LOCK_KEY).hasLog;
    this.#checkHolder = trackHolder(client);
  }

  /** Undefined if the timeline does not show it. */
  get isHeld(): boolean | undefined {
    const { entries } = this.#client.world.timeline.of(LOCK_KEY).latest;
    return this.#isChecked ? entries.get(LOCK_KEY)?.value === this.#holder : undefined;
  }

  granted(token: number, owner: string): Lifetime {
    this.#holder = `${token} ${owner}`;
    this.#checkHolder(this.#holder);
    const tracked = this.#isChecked ? this.#holder : `unchecked ${this.#holder}`;
    const lifetime = this.#client.world.expiries.track(tracked, this.#ttlMs);
    lifetime.askedAt = this.#askedAt;
    return lifetime;
  }

  /** Writes a key on the condition that the grant still holds the lock. */
  *write(clerk: CheckedClerk, grant: LockCheck): Coroutine {
    const { name, world } = this.#client;
    const [key] = KEYS.lock;
    const value = this.#client.uniqueValue();
    const write = world.writes.track({ client: name, key, value, isAppend: false });
    const check = world.writes.trackRead(name, key);
    const transaction = { checks: [grant], puts: [{ key, value: this.#client.argumentOf(value) }] };
    const result = yield* clerk.call('atomic', (it, options) => it.atomic(transaction, options));
    if (!result.ok) return;
    if (result.value.ok) world.writes.acknowledged(write);
    else world.writes.refused(write);
    if (!this.#isChecked) return;
    const holds = (entries: ShardVersion['entries']) =>
      entries.get(LOCK_KEY)?.value === this.#holder;
    if (!result.value.ok) {
      world.sim.sometimes('entries: a former holder tried to write');
      return check('a failed check of its lock', (entries) => !holds(entries));
    }
    const [version] = world.timeline.of(key).since(write.effect?.after.revision);
    if (version !== undefined && holds(version.entries)) return;
    world.timeline.fail('S128', `'${this.#holder}' has written '${key}' without holding the lock`);
  }

  /** `owner` is unique, so the lock must never have had it. */
  refused(owner: string): void {
    const { timeline } = this.#client.world;
    const holders = timeline.of(LOCK_KEY).changes.filter(({ key }) => key === LOCK_KEY);
    if (!holders.some(({ value }) => value?.endsWith(` ${owner}`))) return;
    timeline.fail('S14', `${owner} got the lock, but tryAcquire reported that it was taken`);
  }

  released(): void {
    if (this.isHeld !== true) return;
    this.#client.world.timeline.fail(
      'S13',
      `'${this.#holder}' still holds the lock that it released`,
    );
  }
}
