/**
 * Targeted faults, which trigger on a protocol state instead of at a random time. Random timing
 * needs a million runs to crash a leader in the single step between two entries; a targeted fault
 * needs a few. Each seed enables some of them. Each fires occasionally and is repaired after a
 * delay.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { RaftEffect } from '../../../../machines/raft/effects.js';
import { type RaftSnapshot, roleOf } from '../../../../machines/raft/invariants.js';
import { firstConflict, isUpToDate, lastTerm } from '../../../../machines/raft/log-metadata.js';
import type { RaftEvent } from '../../../../machines/raft/messages.js';
import { configurationOf } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';

/** One step of a node's machine. */
export interface Step {
  readonly name: string;
  /** Undefined for the first step after a start or restart. */
  readonly before: RaftSnapshot | undefined;
  readonly event: RaftEvent;
  readonly after: RaftSnapshot;
  readonly effects: readonly RaftEffect[];
}

/** The operations available to a targeted fault. */
export interface Tools {
  readonly sim: Simulation;
  readonly random: Prng;
  readonly nodes: readonly string[];
  /** The maximum election timeout. */
  readonly timeoutMicros: Micros;
  peerOf(name: string): RaftSnapshot | undefined;
  /** Runs later, unless the faults have stopped. */
  later(delayMicros: Micros, run: () => void): void;
  /** Whether the cluster can tolerate losing the node permanently. */
  mayLose(name: string): boolean;
  /** Prevents the node from ever restarting. Returns false if the cluster cannot tolerate that. */
  losePermanently(name: string): boolean;
  /** Restarts the node, unless it is running or permanently lost. */
  revive(name: string): void;
}

type TargetedFault = {
  /** Whether the step reaches the state that the fault waits for. */
  readonly isTriggered: (step: Step, tools: Tools) => boolean;
  readonly inject: (step: Step, tools: Tools) => void;
  /** Whether this injection only prepares a later one, which may then follow immediately. */
  readonly isPreparation?: (step: Step) => boolean;
};

export const role = (snapshot: RaftSnapshot | undefined) => {
  return snapshot === undefined ? undefined : roleOf(snapshot);
};

export const isElected = ({ before, after }: Step) => {
  return role(before) !== 'leader' && role(after) === 'leader';
};

const becomesCandidate = ({ before, after }: Step) => {
  return role(before) !== 'candidate' && role(after) === 'candidate';
};

/** Crashes the node between two effects of this turn or of one of the next turns. */
function crashSoon({ name }: Step, { sim, random }: Tools, effectsMax: number): void {
  const crash = random.bernoulli(2, 3) ? 'power' : 'process';
  sim.actor(name).killAfterEffects(random.below(effectsMax + 1), crash);
}

/** Cuts the node's links in one or both directions for a few election timeouts. */
function cutOff({ name }: Step, { sim, random, nodes, timeoutMicros, later }: Tools): void {
  const isMute = random.bernoulli(2, 3);
  const isDeaf = !isMute || random.bernoulli(1, 2);
  for (const other of nodes) {
    if (isMute) sim.network.cut(name, other);
    if (isDeaf) sim.network.cut(other, name);
  }
  later(random.uniform(timeoutMicros, 6 * timeoutMicros), () => {
    for (const other of nodes) {
      sim.network.mend(name, other);
      sim.network.mend(other, name);
    }
  });
}

/** A leader has an entry on some other disk that is not committed. */
function isHalfway({ after: { context }, event }: Step): boolean {
  const { leader, commitIndex } = context;
  if (leader === null || event.type !== 'appendResult' || !event.isSuccess) return false;
  return leader.progress.some(([, { matchIndex }]) => matchIndex > commitIndex);
}

/** The power fails at the leader and at some of those that have just acknowledged to it. */
function failPower({ name, after }: Step, { sim, random }: Tools): void {
  const { leader, commitIndex } = after.context;
  const holders = (leader?.progress ?? []).filter(([, it]) => it.matchIndex >= commitIndex);
  const others = random.shuffle(holders.map(([id]) => id));
  const victims = [name, ...others.slice(0, random.below(others.length + 1))];
  sim.after(random.below(2000), () => {
    for (const victim of victims) {
      if (victim === name || sim.allowsFault('power', victim, 'loses power too')) sim.kill(victim);
    }
  });
}

/**
 * Delays each follower's replies and then cuts the leader's outgoing links. The old replies arrive
 * while the followers elect another leader.
 */
function delayAnswers({ name }: Step, { sim, random, nodes, timeoutMicros, later }: Tools): void {
  for (const other of nodes) {
    const delay = random.uniform(timeoutMicros >> 2, (5 * timeoutMicros) >> 2);
    if (other !== name) sim.clog(other, name, sim.now + delay);
  }
  later(random.below(timeoutMicros >> 3), () => {
    for (const other of nodes) sim.network.cut(name, other);
    later(random.uniform(2 * timeoutMicros, 4 * timeoutMicros), () => {
      for (const other of nodes) sim.network.mend(name, other);
    });
  });
}

/** Returns the voter with the most up-to-date log, or undefined if that is this node. */
function bestOther({ name, after }: Step, { nodes, peerOf }: Tools): string | undefined {
  const { voters } = configurationOf(after.context);
  let [best, log] = [undefined as string | undefined, after.context.log];
  for (const id of nodes) {
    const other = id === name || !voters.includes(id) ? undefined : peerOf(id)?.context.log;
    if (other === undefined || isUpToDate(other, lastTerm(log), log.lastIndex)) continue;
    [best, log] = [id, other];
  }
  return best;
}

/**
 * Whether, without this node, no candidate can win until it learns of a later term. The nodes in
 * that term have short logs, and the nodes with long logs are in an older term (C2, C5).
 */
function leavesGap({ name, after }: Step, { nodes, peerOf }: Tools): boolean {
  const { voters } = configurationOf(after.context);
  const others = nodes.filter((id) => id !== name && voters.includes(id)).map(peerOf);
  const needed = Math.floor(voters.length / 2) + 1;
  return others.every((candidate) => {
    if (candidate === undefined) return false;
    const { log, currentTerm } = candidate.context;
    const votes = others.filter((it) => {
      if (it === undefined) return false;
      if (it === candidate) return true;
      const isAsked = it.context.currentTerm <= currentTerm;
      return isAsked && isUpToDate(it.context.log, lastTerm(log), log.lastIndex);
    });
    return votes.length < needed;
  });
}

const ALL = {
  'new leader crashes': {
    isTriggered: isElected,
    inject: (step, tools) => crashSoon(step, tools, 8),
  },
  'new leader is cut off': { isTriggered: isElected, inject: cutOff },
  'leader crashes during replication': {
    isTriggered: isHalfway,
    inject: (step, tools) => crashSoon(step, tools, 3),
  },
  'leader is cut off during replication': { isTriggered: isHalfway, inject: cutOff },
  'leader pauses beyond its lease': {
    isTriggered: ({ event, after: { context } }) => {
      return event.type === 'readsRequested' && context.leader !== null;
    },
    inject: ({ name }, { sim, random, timeoutMicros, later }) => {
      sim.pause(name);
      later(random.uniform(timeoutMicros >> 1, 4 * timeoutMicros), () => sim.resume(name));
    },
  },
  'answers hang': {
    isTriggered: ({ event, after: { context } }) => {
      return event.type === 'readsRequested' && context.leader !== null;
    },
    inject: delayAnswers,
  },
  'power fails after a commit': {
    isTriggered: ({ before, after: { context } }) => {
      if (context.leader === null || before === undefined) return false;
      return context.commitIndex > before.context.commitIndex;
    },
    inject: failPower,
  },
  'crash after a vote': {
    isTriggered: ({ event, before, after }) => {
      if (event.type !== 'requestVote') return false;
      return before?.context.votedFor !== after.context.votedFor;
    },
    inject: (step, tools) => crashSoon(step, tools, 2),
  },
  'vote requests are lost': {
    isTriggered: (step) => becomesCandidate(step),
    inject: ({ name }, { sim, random, nodes, timeoutMicros, later }) => {
      const deaf = random.shuffle(nodes).slice(0, random.uniform(1, nodes.length));
      for (const other of deaf) sim.network.cut(name, other);
      later(random.uniform(timeoutMicros >> 1, 3 * timeoutMicros), () => {
        for (const other of deaf) sim.network.mend(name, other);
      });
    },
  },
  'leader crashes in a joint configuration': {
    isTriggered: ({ before, after: { context } }) => {
      if (context.leader === null || before === undefined) return false;
      const { configurations } = context.log;
      return configurations !== before.context.log.configurations;
    },
    inject: (step, tools) => crashSoon(step, tools, 6),
  },
  'crash in a snapshot': {
    isTriggered: ({ event }) => event.type === 'installSnapshot' || event.type === 'snapshotTaken',
    inject: (step, tools) => crashSoon(step, tools, 3),
  },
  'crash in a truncation': {
    isTriggered: ({ before, event }) => {
      if (event.type !== 'appendEntries' || before === undefined) return false;
      const { log, currentTerm } = before.context;
      if (event.term < currentTerm) return false;
      return firstConflict(log, event.prevIndex + 1, event.runs) !== undefined;
    },
    inject: (step, tools) => crashSoon(step, tools, 2),
  },
  'transfer target fails': {
    isTriggered: ({ before, after: { context } }) => {
      return context.leader?.transfer != null && before?.context.leader?.transfer == null;
    },
    inject: ({ after }, { sim, random, timeoutMicros, later }) => {
      const target = after.context.leader?.transfer?.target ?? '';
      if (random.bernoulli(1, 2)) sim.after(random.below(3000), () => sim.kill(target));
      else {
        sim.pause(target);
        later(2 * timeoutMicros, () => sim.resume(target));
      }
    },
  },
  'new leader is lost permanently': {
    isTriggered: (step, tools) => {
      if (!tools.mayLose(step.name)) return false;
      if (isElected(step)) return leavesGap(step, tools);
      return becomesCandidate(step) && bestOther(step, tools) !== undefined;
    },
    inject: (step, tools) => {
      const { name } = step;
      const { sim, timeoutMicros, later } = tools;
      if (isElected(step)) {
        if (tools.losePermanently(name)) sim.actor(name).killAfterEffects(0, 'power');
        return;
      }
      // Hide the new term from the voter that would reject the candidate.
      const best = bestOther(step, tools) ?? name;
      sim.network.cut(name, best);
      later(4 * timeoutMicros, () => sim.network.mend(name, best));
    },
    isPreparation: (step) => !isElected(step),
  },
} as const satisfies Readonly<Record<string, TargetedFault>>;

export type TargetedFaultName = keyof typeof ALL;

/** Only append to this list. Its order determines which faults a seed enables. */
export const TARGETED_FAULTS = Object.keys(ALL) as readonly TargetedFaultName[];

/** The fault that loses a node permanently. */
export const RAREST_TARGETED_FAULT = 'new leader is lost permanently' satisfies TargetedFaultName;

/** The mean number of election timeouts for which the cluster may recover after a fault. */
const COOL_DOWN_TIMEOUTS = 8;

export interface TargetedFaultOptions {
  readonly names: readonly TargetedFaultName[];
  readonly nodes: readonly string[];
  readonly timeoutMicros: Micros;
  /** The nodes that may be lost permanently, at most `lossMax` of them. */
  readonly expendable?: readonly string[];
  readonly lossMax: number;
  readonly peerOf: (name: string) => RaftSnapshot | undefined;
}

export class TargetedFaults {
  readonly #sim: Simulation;
  readonly #names: readonly TargetedFaultName[];
  readonly #lossMax: number;
  readonly #expendable: readonly string[];
  readonly tools: Tools;
  readonly #doomed: string[] = [];
  #coolDownUntil = 0;
  #isOver = false;

  constructor(sim: Simulation, { names, lossMax, expendable = [], ...rest }: TargetedFaultOptions) {
    this.#sim = sim;
    this.#names = names;
    this.#lossMax = lossMax;
    this.#expendable = expendable;
    this.tools = {
      sim,
      random: sim.stream('ambush'),
      ...rest,
      later: (delayMicros, run) => {
        sim.after(delayMicros, () => {
          if (!this.#isOver) run();
        });
      },
      mayLose: (name) => this.#mayLose(name),
      losePermanently: (name) => this.#losePermanently(name),
      revive: (name) => this.revive(name),
    };
  }

  /** The permanently lost nodes. */
  get doomed(): readonly string[] {
    return this.#doomed;
  }

  /** Stops injecting faults. */
  stop(): void {
    this.#isOver = true;
  }

  /** Called after every step, before its effects are performed. */
  observe(step: Step): void {
    if (this.#isOver || this.#names.length === 0 || step.before === undefined) return;
    // This fault's trigger is so rare that it ignores the cool-down.
    if (
      this.#names.includes(RAREST_TARGETED_FAULT) &&
      ALL[RAREST_TARGETED_FAULT].isTriggered(step, this.tools)
    ) {
      this.#inject(RAREST_TARGETED_FAULT, step);
      return;
    }
    if (this.#sim.now < this.#coolDownUntil) return;
    for (const name of this.#names) {
      if (!ALL[name].isTriggered(step, this.tools)) continue;
      // Skip half of the triggers, so that the run also reaches the states after them.
      if (this.tools.random.bernoulli(1, 2)) this.#inject(name, step);
      return;
    }
  }

  #inject(name: TargetedFaultName, step: Step): void {
    const { random, timeoutMicros } = this.tools;
    const source = name.replace(/\W+/g, '-');
    if (!this.#sim.allowsFault(source, step.name, `triggers "${name}"`)) {
      this.#coolDownUntil = this.#sim.now + timeoutMicros;
      return;
    }
    this.#sim.sometimes(`targeted: ${name}`);
    this.#sim.kernel.record(step.name, { type: 'fault', fault: `targeted: ${name}` });
    const fault: TargetedFault = ALL[name];
    fault.inject(step, this.tools);
    if (fault.isPreparation?.(step) === true) return;
    this.#coolDownUntil = this.#sim.now + random.exponential(COOL_DOWN_TIMEOUTS * timeoutMicros);
    this.tools.later(random.uniform(timeoutMicros >> 3, 6 * timeoutMicros), () => this.#revive());
    // A crash that waits for further effects may happen after the first restart.
    this.tools.later(10 * timeoutMicros, () => this.#revive());
  }

  #revive(): void {
    for (const name of this.tools.nodes) this.revive(name);
  }

  /** Restarts the node, unless it is running or permanently lost. */
  revive(name: string): void {
    const actor = this.#sim.actor(name);
    if (actor.isAlive || actor.isRefused || this.#doomed.includes(name)) return;
    actor.start();
  }

  #mayLose(name: string): boolean {
    const isOne = this.#expendable.includes(name) && !this.#doomed.includes(name);
    return isOne && this.#doomed.length < this.#lossMax;
  }

  #losePermanently(name: string): boolean {
    if (!this.#mayLose(name)) return false;
    this.#doomed.push(name);
    return true;
  }
}
