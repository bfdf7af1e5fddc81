/**
 * A node is one actor's part of a state; see `state.ts`. This file gives each distinct node a
 * number, and computes the node after a step, a crash, a new message or a jump of time.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { SystemActor } from '../../../services/system/define.js';
import { DELAY_MICROS_MAX } from '../../../services/system/stepping/stepper.js';
import { keepsDeadlines } from '../../../services/system/storage/records.js';
import type { Attempt, Sampled } from './attempt.js';
import { EQUAL_ORPHANS_MAX } from './budget.js';
import type { Backoff, CheckResults, Job } from './check-results.js';
import type { DeadMessages } from './dead-messages.js';
import { Interned } from './fingerprint.js';
import { type Message, repeatingSendersIn, withMessage } from './links.js';
import type { Local, Outcome, StubResult } from './local-steps.js';

export interface PendingTimer {
  /** Its position in the local state. */
  readonly at: number;
  /** In a model without time, a delay that may be random is NaN. */
  readonly delay: Micros;
  /** The time that is left. In a model without time, it is only a limit, and equals `delay`. */
  readonly wait: Micros;
}

/** A job, with its input as it was at the start, until its stub has run. Then the result. */
export type PendingInvoke = Job | StubResult | Backoff;

export interface NodeParts {
  readonly local: Local;
  /**
   * A `crashing` actor is about to crash, and only its reliable messages still leave. A `down`
   * actor can restart, and a `dead` one cannot. A member has the mode of its family.
   */
  readonly mode: 'up' | 'crashing' | 'down' | 'dead';
  /** The member's family has restarted, but has yet to start the member from its record. */
  readonly isStored: boolean;
  /** The ids of the limited requests that the actor has handled, in order, with repetitions. */
  readonly requested: readonly number[];
  /** A timer cannot fire before an earlier one that has no longer to wait; see reduction 8. */
  readonly timers: readonly PendingTimer[];
  /** In the order of the local state. */
  readonly invokes: readonly PendingInvoke[];
  /** The abandoned invokes whose stubs may still run. */
  readonly orphans: readonly Job[];
  /** The messages in flight to the actor; see `links.ts`. */
  readonly inbox: readonly Message[];
}

export interface Node extends NodeParts {
  readonly id: number;
  readonly isDown: boolean;
  /** The actor has crashed for ever, or is about to. */
  readonly isLost: boolean;
  /** The senders whose reliable queues to the actor hold two equal messages. */
  readonly repeatingSenders: readonly number[];
  /** The known nodes with one more message. */
  readonly plus: Map<Message, Node>;
}

export class Nodes {
  readonly #attempt: Attempt;
  readonly #checks: CheckResults;
  readonly #dead: DeadMessages | undefined;
  readonly #interned = new Interned<Node>();
  readonly all = this.#interned.all;

  constructor(attempt: Attempt, checks: CheckResults, dead: DeadMessages | undefined) {
    this.#attempt = attempt;
    this.#checks = checks;
    this.#dead = dead;
  }

  /** Returns the node with these parts, without dead messages. A `Node` is returned as it is. */
  of(parts: NodeParts | Node): Node {
    if ('id' in parts && this.all[parts.id] === parts) return parts;
    const { local, mode, inbox } = parts;
    const isKept = (it: Message): boolean => mode !== 'dead' && !this.#dead?.drops(local, it);
    this.#attempt.budget.spend('echo', 4 * inbox.length);
    return this.#intern(parts, inbox.filter(isKept));
  }

  #intern(parts: NodeParts, inbox: readonly Message[]): Node {
    const { local, mode, isStored, requested, timers, invokes, orphans } = parts;
    let key = `${local.id} ${mode}`;
    if (isStored) key += ' stored';
    for (const id of requested) key += ` r${id}`;
    for (const { at, delay, wait } of timers) key += ` t${at} ${delay} ${wait}`;
    for (const { kind, id } of invokes) key += ` ${kind}${id}`;
    for (const { id } of orphans) key += ` o${id}`;
    for (const { id } of inbox) key += ` ${id}`;
    this.#attempt.budget.spend('node');
    return this.#interned.of(key, (id) => {
      this.#attempt.hold(key + key);
      const isDown = mode === 'down' || mode === 'dead' || isStored;
      const { mayRestart } = this.#attempt.rules.actor(local.actor);
      const isLost = mode === 'dead' || (mode !== 'up' && !mayRestart);
      const plus = new Map();
      return {
        id,
        local,
        mode,
        isStored,
        requested,
        timers,
        invokes,
        orphans,
        inbox,
        isDown,
        isLost,
        repeatingSenders: repeatingSendersIn(inbox),
        plus,
      };
    });
  }

  /** Returns the node after a message was sent to it. */
  plus(node: Node, message: Message): Node {
    let sum = node.plus.get(message);
    if (sum === undefined) {
      const isDropped = node.mode === 'dead' || this.#dead?.drops(node.local, message);
      const inbox = isDropped ? node.inbox : withMessage(node.inbox, message);
      sum = inbox === node.inbox ? node : this.#intern(node, inbox);
      node.plus.set(message, sum);
    }
    return sum;
  }

  /** Returns the first node of a family or a member. */
  blank(local: Local): Node {
    const lists = { requested: [], timers: [], invokes: [], orphans: [], inbox: [] };
    return this.of({ local, mode: 'up', isStored: false, ...lists });
  }

  /** Replaces the local state without a step. */
  withLocal(before: NodeParts, local: Local): NodeParts {
    this.#dead?.noteMove(before.local, local);
    return { ...before, local };
  }

  /** Returns the parts after a step. Undefined `before` is the actor's first step. */
  afterStep(before: NodeParts | undefined, step: Sampled<Outcome>): NodeParts {
    const { result } = step;
    const local = result.local as Local;
    const { requested = [], invokes = [], orphans = [], inbox = [] } = before ?? {};
    if (before !== undefined) this.#dead?.noteMove(before.local, local);
    const abandoned = invokes.filter((_, at) => !result.invokes.includes(at));
    return {
      local,
      mode: before?.mode === 'crashing' ? 'crashing' : 'up',
      isStored: false,
      requested,
      timers: this.#timersAfter(before, step),
      invokes: result.invokes.map((was, at) => invokes[was] ?? this.#checks.jobOf(local, at)),
      orphans: this.#orphansWith(orphans, abandoned),
      inbox,
    };
  }

  /**
   * With deadlines, the timers are sorted by them. Without, the search does not know how long the
   * older timers have run, so they stay in front of the new ones.
   */
  #timersAfter(
    before: NodeParts | undefined,
    { result, sample }: Sampled<Outcome>,
  ): PendingTimer[] {
    const kept = (before?.timers ?? []).flatMap((timer) => {
      const at = result.timers.findIndex(({ was }) => was === timer.at);
      return at < 0 ? [] : { ...timer, at };
    });
    const { isTimed } = this.#attempt.model;
    const added = result.timers.flatMap(({ was, micros }, at) => {
      const delay = sample === undefined || isTimed ? micros : Number.NaN;
      // The simulator never fires a timer of the longest delay.
      return was >= 0 || micros >= DELAY_MICROS_MAX ? [] : { at, delay, wait: delay };
    });
    // A restart that keeps no deadline sets all timers at once.
    const isRestart = before?.mode === 'down' || before?.isStored === true;
    const isOneMoment = isTimed || (isRestart && !this.keepsDeadlines(before.local));
    return isOneMoment ? byWait([...kept, ...added]) : [...kept, ...byWait(added)];
  }

  /** A crash abandons all invokes. The timers of a persistent actor wait for its restart. */
  afterCrash(before: NodeParts, mode: 'down' | 'dead'): NodeParts {
    const { local, requested, inbox } = before;
    const keepsTimers = mode === 'down' && this.#attempt.specs[local.actor]?.persist === true;
    const unset = before.timers.map((timer) => ({ ...timer, wait: timer.delay }));
    const timers = this.keepsDeadlines(local) ? before.timers : unset.sort((a, b) => a.at - b.at);
    const orphans = this.#orphansWith(before.orphans, before.invokes);
    const kept = { local, requested, timers: keepsTimers ? timers : [], inbox };
    return { ...kept, mode, isStored: false, invokes: [], orphans };
  }

  /**
   * Returns the node after some time. An orphan that cannot be late is lost, and so is such a
   * message, unless it is reliable.
   */
  afterTime(node: Node, micros: Micros): Node {
    const isRunning = !node.isDown || this.keepsDeadlines(node.local);
    const timers = node.timers.map((it) => ({ ...it, wait: Math.max(0, it.wait - micros) }));
    const { isTimely } = this.#attempt.rules.actor(node.local.actor);
    return this.of({
      ...node,
      timers: isRunning ? timers : node.timers,
      orphans: isTimely ? [] : node.orphans,
      inbox: node.inbox.filter(({ link }) => link.isReliable || !link.isTimely),
    });
  }

  /** Whether the local state has a timer that keeps running while its actor is down. */
  keepsDeadlines({ actor, expiry, state }: Local): boolean {
    if (expiry !== undefined) return true;
    return state.timers.size > 0 && keepsDeadlines(this.#attempt.specs[actor] as SystemActor);
  }

  /** Adds the jobs of abandoned invokes, if they can still matter (reduction 7). */
  #orphansWith(orphans: readonly Job[], abandoned: readonly PendingInvoke[]): Job[] {
    const all = [...orphans];
    for (const job of abandoned) {
      if (job.kind !== 'job' || !job.usesMemory) continue;
      if (all.filter((it) => it === job).length < EQUAL_ORPHANS_MAX) all.push(job);
      else this.#attempt.hasLimitedOrphans = true;
    }
    return all.sort((a, b) => a.id - b.id);
  }
}

/** The sort is stable, so of two equal timers the one that was set first comes first. */
function byWait(timers: PendingTimer[]): PendingTimer[] {
  const order = ({ wait }: PendingTimer): number => (Number.isNaN(wait) ? DELAY_MICROS_MAX : wait);
  return timers.sort((a, b) => order(a) - order(b));
}
