/** The fault classes that affect actors: crashes, pauses, clocks, timers, mailboxes and disks. */
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { millis } from './choices.js';
import type { FaultTools } from './fault-tools.js';
import type { Crash } from './simulated-disk.js';

const MILLI = 1000;
const SECOND = 1_000_000;

/** A crash: the actors that it kills, and whether it is a process crash or a power failure. */
interface CrashPlan {
  readonly name: string;
  readonly victims: readonly Address[];
  readonly crash: Crash;
}

/**
 * Crashes a single actor, a whole process, or several servers at once (a power failure). Half of
 * the crashes happen in the middle of a turn, between two effects. The actors restart after a
 * random delay.
 */
export function crashActors(tools: FaultTools, random: Prng): void {
  const { sim, targets } = tools;
  const meanMicros = Math.ceil(random.uniform(5 * SECOND, 60 * SECOND) / targets.actors.length);
  const restartMaxMicros = random.uniform(10 * MILLI, 10 * SECOND);
  tools.repeat(random, meanMicros, () => {
    const { name: fault, victims, crash } = pickCrash(tools, random);
    const isLate = random.bernoulli(1, 2);
    for (const name of victims) {
      const actor = sim.actor(name);
      const wasAlive = actor.isAlive;
      const effects = isLate && wasAlive ? random.below(6) : undefined;
      const downMicros = wasAlive ? random.uniform(0, restartMaxMicros) : 0;
      const text = crash === 'power' ? 'has a power failure' : 'has a process crash';
      if (!sim.allowsFault('crash', name, effects === undefined ? text : `soon ${text}`)) continue;
      if (effects !== undefined) actor.killAfterEffects(effects, crash);
      // A power failure also affects dead actors, whose last writes may still be in the cache.
      else actor.kill(crash);
      if (!wasAlive) continue;
      tools.fault(fault, name);
      tools.later(downMicros, () => tools.revive(name));
    }
  });
}

function pickCrash({ targets, processes }: FaultTools, random: Prng): CrashPlan {
  const { actors, servers = actors.map((name) => [name]) } = targets;
  const roll = random.below(10);
  if (roll === 0) {
    const count = random.bernoulli(1, 2) ? servers.length : random.uniform(1, servers.length);
    const victims = random.shuffle(servers).slice(0, count).flat();
    return { name: 'power loss', victims, crash: 'power' };
  }
  if (roll < 4) return { name: 'process crash', victims: random.pick(processes), crash: 'process' };
  const crash = random.pick(['power', 'process'] as const);
  return { name: 'crash', victims: [random.pick(actors)], crash };
}

/** Pauses all actors of a process for a while, like a long garbage collection or SIGSTOP. */
export function pauseActors(tools: FaultTools, random: Prng): void {
  const { sim, processes } = tools;
  const meanMicros = Math.ceil(random.uniform(5 * SECOND, 30 * SECOND) / processes.length);
  tools.repeat(random, meanMicros, () => {
    const awake = random.pick(processes).filter((name) => {
      const actor = sim.actor(name);
      return actor.isAlive && !actor.isPaused;
    });
    const duration = random.uniform(100 * MILLI, 20 * SECOND);
    for (const name of awake) {
      if (!sim.allowsFault('pause', name, `is paused for ${millis(duration)}`)) continue;
      sim.pause(name);
      tools.fault('pause', name);
      tools.later(duration, () => sim.resume(name));
    }
    if (awake.length > 1) sim.sometimes('fault: pause of a shared process');
  });
}

/** Makes clocks run up to 5% fast or slow, and start up to an hour apart. */
export function driftClocks(tools: FaultTools, random: Prng): void {
  const { sim, targets } = tools;
  const drift = (name: Address, jumpMicros?: number): boolean => {
    const ratePpm = random.uniform(-50_000, 50_000);
    const rate = `${(Math.abs(ratePpm) / 10_000).toFixed(1)}% ${ratePpm < 0 ? 'slow' : 'fast'}`;
    const offset = jumpMicros === undefined ? '' : ` and starts ${jumpMicros / SECOND} s ahead`;
    if (!sim.allowsFault('drift', name, `has a clock that runs ${rate}${offset}`)) return false;
    if (jumpMicros !== undefined) sim.actor(name).jumpClock(jumpMicros);
    sim.actor(name).setClockRate(ratePpm);
    return true;
  };
  for (const name of targets.actors) drift(name, random.uniform(0, 3600) * SECOND);
  tools.repeat(random, 10 * SECOND, () => {
    const name = random.pick(targets.actors);
    if (drift(name)) tools.fault('clock', name);
  });
}

/** Makes timers fire up to 50 ms late. */
export function delayTimers({ sim, targets }: FaultTools, random: Prng): void {
  for (const name of targets.actors) {
    const latenessMicrosMax = random.uniform(0, 50 * MILLI);
    const text = `has timers that fire up to ${millis(latenessMicrosMax)} late`;
    if (sim.allowsFault('timers', name, text)) sim.actor(name).setLimits({ latenessMicrosMax });
  }
}

/** Shrinks mailboxes so that they overflow, and limits the number of inputs per turn. */
export function shrinkMailboxes({ sim, targets }: FaultTools, random: Prng): void {
  for (const name of targets.actors) {
    const mailboxCapacity = random.bernoulli(1, 2) ? random.uniform(4, 256) : 65_536;
    const turnInputsMax = random.pick([1, 2, 8, 1024]);
    const text = `queues at most ${mailboxCapacity} messages, ${turnInputsMax} per turn`;
    if (!sim.allowsFault('mailbox', name, text)) continue;
    sim.actor(name).setLimits({ mailboxCapacity, turnInputsMax });
  }
}

/** Makes disks slow, stall, fail, fill up and hang. */
export function degradeDisks(tools: FaultTools, random: Prng): void {
  const { sim, targets } = tools;
  for (const name of targets.actors) {
    const slow = {
      syncMicrosMin: random.uniform(100, 10 * MILLI),
      syncMicrosMean: random.uniform(1, 100 * MILLI),
      stallChance: 5000,
      stallMicros: SECOND,
    };
    const text = `has disk syncs of about ${millis(slow.syncMicrosMin + slow.syncMicrosMean)}`;
    sim.disk(name).setFaults({
      ...(sim.allowsFault('slow-disk', name, text) && slow),
      syncFailureChance: random.bernoulli(1, 2) ? 0 : random.uniform(0, 20_000),
      writeFailureChance: random.bernoulli(1, 2) ? 0 : random.uniform(0, 10_000),
    });
  }
  const block = (state: string, flag: 'isFull' | 'isHung'): void => {
    const name = random.pick(targets.actors);
    const micros = random.uniform(SECOND, 20 * SECOND);
    if (!sim.allowsFault(`disk-${state}`, name, `has a ${state} disk for ${millis(micros)}`))
      return;
    sim.disk(name).setFaults({ [flag]: true });
    tools.fault(`disk ${state}`, name);
    tools.later(micros, () => sim.disk(name).setFaults({ [flag]: false }));
  };
  tools.repeat(random, 15 * SECOND, () => block('full', 'isFull'));
  tools.repeat(random, 30 * SECOND, () => block('hung', 'isHung'));
  // Restart actors that a disk error killed, as a supervisor would.
  tools.repeat(random, SECOND, () => {
    for (const name of targets.actors) if (!sim.actor(name).isAlive) tools.revive(name);
  });
}

/**
 * Flips bits in data that was synced earlier, on no more disks than the scenario tolerates.
 * Recovery must detect the corruption and refuse to start from such a disk.
 */
export function rotDisks(tools: FaultTools, random: Prng): void {
  const { sim, targets } = tools;
  const { actors = [], limit = 0 } = targets.rot ?? {};
  const bad = random.shuffle(actors).slice(0, limit);
  tools.repeat(random, 10 * SECOND, () => {
    const name = random.pick(bad);
    const actor = sim.actor(name);
    const text = 'gets a flipped bit in the synced part of its log';
    if (!actor.isAlive || !sim.allowsFault('rot', name, text) || !actor.disk.rot()) return;
    tools.fault('rot', name);
    actor.kill(random.pick(['power', 'process'] as const));
    tools.later(random.uniform(0, SECOND), () => tools.revive(name));
  });
}
