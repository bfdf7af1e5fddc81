/**
 * Fault schedules for situations that independent random faults almost never produce. Each runs in
 * rounds until the faults stop, and only the clients' replies decide whether the store was correct.
 */
import { encodeAdminRequest } from '../../../../actors/raft/clients.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { hasBeenIdle } from '../../../../machines/raft/sleep.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import { type Coroutine, runCoroutine, sleep, waitFor } from '../coroutine.js';
import type { HintSource, Tenure } from '../raft/hints.js';
import type { WakeSource } from '../raft/sleep.js';
import type { KvSimClient } from './clients.js';
import type { KvPlan } from './plan.js';
import type { WallClocks } from './wall-clocks.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const LOCK_MICROS = 3 * SECOND;
/** The share of its TTL for which the guide promises a lock. */
const LOCK_SHARE = 0.999;
/** How late a lock may end after a restart with correct clocks. The guide says about 25 ms. */
const LATE_MICROS = 100 * MILLI;

export interface ScheduleWorld {
  readonly sim: Simulation;
  readonly plan: KvPlan;
  readonly nodes: readonly string[];
  readonly clients: readonly KvSimClient[];
  /** A client without a workload of its own. */
  readonly probe: KvSimClient;
  readonly hints: HintSource;
  readonly wakes: WakeSource;
  readonly clocks: WallClocks;
}

export class Schedules {
  readonly #world: ScheduleWorld;
  readonly #random: Prng;
  readonly #endpoint: Endpoint;
  #requests = 0;
  #isOver = false;

  constructor(world: ScheduleWorld) {
    this.#world = world;
    this.#random = world.sim.stream('schedule');
    this.#endpoint = world.sim.endpoint('schedule', () => {});
    if (world.plan.schedule === 'sessions') this.#repeatRequests();
    if (world.plan.schedule !== undefined) runCoroutine(this.#run());
  }

  stop(): void {
    this.#isOver = true;
  }

  /**
   * Reads at once from a new leader, which may not know all commits yet. Also writes through the
   * new leader, and then reads from the old one, which may not know that it was deposed.
   */
  leaderChanged(old: string, leader: string): void {
    const { probe, plan } = this.#world;
    if (this.#isOver || plan.schedule === 'idleClocks') return;
    if (!this.#world.sim.kernel.choices.allowsGroup('probe')) return;
    probe.preferNode(leader);
    probe.perform('get', 'k0', () => {});
    probe.perform('put', 'probe', () => {
      probe.preferNode(old);
      probe.perform('get', 'probe', () => {});
    });
  }

  *#run(): Coroutine {
    const { plan, hints } = this.#world;
    for (;;) {
      yield* this.#sleep(plan.options.electionMaxMicros);
      if (hints.latest === undefined) continue;
      if (plan.schedule === 'sessions') yield* this.#expireSession();
      else if (plan.schedule === 'idleClocks') yield* this.#stepIdleClocks();
      else if (plan.schedule === 'sleep') yield* this.#deposeSleeper(hints.latest);
      else yield* this.#deposeLeader(hints.latest);
    }
  }

  /** Replaces a leader as early as Raft allows, while clients can still reach it. */
  *#deposeLeader({ name: leader, term }: { name: string; term: number }): Coroutine {
    const { sim, plan, nodes, hints } = this.#world;
    const { electionMinMicros: timeout, heartbeatMicros, clockDriftPpm } = plan.options;
    const followers = this.#random.shuffle(nodes.filter((it) => it !== leader));
    const [rival] = followers;
    if (rival === undefined) return;
    const variant = this.#random.pick([
      'clock drift',
      'late replies',
      'restart',
      'transfer',
    ] as const);
    if (!sim.allowsFault('depose', leader, `is cut off from its peers (${variant})`)) return;
    for (const it of nodes) {
      sim.actor(it).setClockRate(it === leader ? -clockDriftPpm : clockDriftPpm);
    }
    if (variant === 'late replies') {
      for (const it of followers) sim.clog(it, leader, sim.now + Math.floor(0.7 * timeout));
      yield* this.#sleep(heartbeatMicros);
    } else if (variant === 'restart') {
      // The rival is already campaigning when the others restart and forget their leader.
      this.#cut([leader], [rival]);
      yield* this.#sleep(this.#random.uniform(timeout, 2 * timeout));
      this.#restart(followers.slice(1), 0);
    } else if (variant === 'transfer') {
      // The rival may receive its `timeoutNow` after the leader has aborted the transfer.
      const delay = this.#random.uniform(5 * MILLI, 2 * timeout);
      sim.clog(leader, rival, sim.now + delay);
      this.#send(leader, 'raftAdmin', encodeAdminRequest({ type: 'transfer', target: rival }));
      yield* this.#sleep(delay);
      this.#cut(followers, [leader]);
      yield* this.#sleep(5 * MILLI);
    }
    this.#cut([leader], followers);
    yield* this.#sleep(5 * MILLI);
    if (variant !== 'late replies') this.#cut(followers, [leader]);
    hints.send(followers, { term, isCertain: false }, 0);
    yield* this.#sleep(0.7 * timeout);
    this.#cut(followers, [leader]);
    yield* this.#sleep(timeout);
    sim.network.heal();
  }

  /**
   * Cuts a sleeping leader off and wakes its followers, during its lease or after it. The leader's
   * host may not notice, so that the next read finds the replaced leader still asleep.
   */
  *#deposeSleeper({ name: leader, term }: Tenure): Coroutine {
    const { sim, plan, nodes, hints, wakes } = this.#world;
    const { electionMinMicros: timeout, heartbeatMicros, clockDriftPpm } = plan.options;
    const random = this.#random;
    const followers = random.shuffle(nodes.filter((it) => it !== leader));
    const isAboutToSleep = (it: RaftContext): boolean =>
      !it.isAsleep && hasBeenIdle(it, sim.actor(leader).clock.now() + heartbeatMicros);
    // The group wakes first, so that it falls asleep with a fresh lease.
    wakes.suspect(leader, leader, 0);
    if (followers.length === 0 || !(yield* this.#waitUntil(leader, isAboutToSleep))) return;
    if (!sim.allowsFault('depose', leader, 'is cut off from its peers as it falls asleep')) return;
    for (const it of nodes) {
      sim.actor(it).setClockRate(it === leader ? -clockDriftPpm : clockDriftPpm);
    }
    if (random.bernoulli(3, 4)) wakes.delayDetection(leader, 5 * timeout);
    // A follower that misses the last heartbeat campaigns before the lease ends.
    if (random.bernoulli(1, 2)) this.#cut([leader], followers.slice(0, 1));
    if (yield* this.#waitUntil(leader, (it) => it.isAsleep)) {
      sim.sometimes('kv: a sleeping leader was cut off');
    }
    yield* this.#sleep(random.pick([3 * MILLI, 3 * MILLI, random.below(2 * timeout)]));
    this.#cut([leader], followers);
    this.#cut(followers, [leader]);
    for (const it of followers) {
      if (random.bernoulli(3, 4)) wakes.suspect(it, leader, random.pick([0, timeout, timeout]));
    }
    if (random.bernoulli(1, 3)) hints.send(followers, { term, isCertain: false }, 0);
    yield* this.#sleep(2.5 * timeout);
    sim.network.heal();
  }

  /** Waits for a state of a node, for at most five heartbeats. Returns whether it was reached. */
  *#waitUntil(name: string, isReached: (context: RaftContext) => boolean): Coroutine<boolean> {
    const { sim, plan } = this.#world;
    for (let polls = 0; polls < 20; polls++) {
      const context = sim.state<RaftSnapshot>(name)?.context;
      if (context !== undefined && isReached(context)) return true;
      yield* this.#sleep(plan.options.heartbeatMicros / 4);
    }
    return false;
  }

  /** A client loses a reply, and keeps queuing requests while it is cut off for about a TTL. */
  *#expireSession(): Coroutine {
    const { sim, plan, nodes, clients } = this.#world;
    const client = this.#random.pick(clients);
    if (!sim.allowsFault('cut-client', client.name, 'is cut off from the store')) return;
    this.#cut(nodes, [client.name]);
    for (let left = this.#random.uniform(2, 6); left > 0; left--) {
      client.perform('append', 'k0', () => {});
      yield* this.#sleep(5 * MILLI);
      this.#cut([client.name], nodes);
      yield* this.#sleep(plan.rsm.sessionTtlMicros / 3);
    }
    sim.network.heal();
  }

  /** Sends commands again long after their replies, also after their sessions have expired. */
  #repeatRequests(): void {
    const { sim, plan, hints } = this.#world;
    sim.watchSends(({ from, to, kind, payload }) => {
      if (kind !== 'rsmSubmit' || from === this.#endpoint.name || !this.#random.bernoulli(1, 5))
        return;
      const copy = payload.slice();
      sim.after(this.#random.below(3 * plan.rsm.sessionTtlMicros), () => {
        if (this.#isOver || !sim.allowsFault('repeat-call', from, 'repeats an old call')) return;
        this.#send(hints.latest?.name ?? to, kind, copy);
      });
    });
  }

  /**
   * Takes a lock, steps wall clocks while no client writes, and then replaces the leader or
   * restarts the store. The lock must be held just before its TTL ends, and be free soon after.
   */
  *#stepIdleClocks(): Coroutine {
    const { sim, nodes, probe, hints, clocks } = this.#world;
    const sentAt = sim.now;
    const tryLock = (micros: number) =>
      waitFor<boolean>((resume) => probe.tryLock(`idle${sentAt}`, micros, resume));
    yield* tryLock(LOCK_MICROS);
    const grantedAt = sim.now;
    const isFailover = nodes.length > 2 && this.#random.bernoulli(1, 2);
    yield* this.#sleep(this.#random.below(500 * MILLI));
    if (isFailover && sim.allowsFault('slow-election', '', 'the next election is delayed')) {
      this.#cut(nodes, nodes);
    }
    if (isFailover) this.#restart([hints.latest?.name as string], LOCK_MICROS);
    const steps = this.#random.below(4);
    for (let left = steps; left > 0; left--) {
      clocks.stepSome();
      yield* this.#sleep(this.#random.pick([10, 400]) * MILLI);
    }
    sim.network.heal();
    // A restarted store cannot tell a step from downtime unless its leader had time to record it.
    yield* this.#sleep(500 * MILLI);
    if (!isFailover) this.#restart(nodes, this.#random.below(SECOND));
    yield* this.#sleep(sentAt + LOCK_SHARE * LOCK_MICROS - 15 * MILLI - sim.now);
    const lock = `a lock with a TTL of ${LOCK_MICROS} µs`;
    if ((yield* tryLock(1)) && sim.now - sentAt < LOCK_SHARE * LOCK_MICROS) {
      sim.violate('time.S95', `${lock} was granted again after ${sim.now - sentAt} µs`);
    }
    yield* this.#sleep(grantedAt + LOCK_MICROS + LATE_MICROS - sim.now);
    // Steps and differences between the clocks may make the lock end later.
    const isExact = isFailover ? !clocks.hasStepped : steps === 0 && clocks.areEqual;
    if (!(yield* tryLock(1)) && isExact && !this.#isOver) {
      sim.violate('time.S46', `${lock} was still held after ${sim.now - grantedAt} µs`);
    }
    yield* this.#sleep(500 * MILLI);
  }

  /** Ends the schedule if the faults have stopped meanwhile. */
  *#sleep(micros: number): Coroutine {
    yield* sleep(this.#world.sim, micros);
    if (this.#isOver) yield () => {};
  }

  #cut(senders: readonly string[], receivers: readonly string[]): void {
    for (const from of senders) for (const to of receivers) this.#world.sim.network.cut(from, to);
  }

  #restart(names: readonly string[], downMicros: number): void {
    const { sim } = this.#world;
    for (const actor of names.map((it) => sim.actor(it)).filter((it) => it.isAlive)) {
      if (!sim.allowsFault('restart', actor.name, 'restarts')) continue;
      actor.kill('process');
      sim.after(downMicros, () => {
        if (!this.#isOver && !actor.isAlive) actor.start();
      });
    }
  }

  #send(to: string, kind: 'raftAdmin' | 'rsmSubmit', payload: Uint8Array): void {
    this.#endpoint.send({ to, kind, rpc: 'request', correlation: ++this.#requests, payload });
  }
}
