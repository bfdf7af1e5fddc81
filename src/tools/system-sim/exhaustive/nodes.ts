/**
 * A node is one actor's part of a state: its local state, the timing of its timers, the progress of
 * its stubs, and the messages on their way to it. Each distinct node has a number.
 *
 * The inbox follows the faults of each link. With duplicates and reordering it is a set, from which
 * a delivery removes nothing. With reordering alone it is a multiset, and otherwise a queue.
 */
import type { Micros } from '../../../../actors/ports.js';
import { DELAY_MICROS_MAX } from '../../../services/system/stepper.js';
import type { Attempt, Sampled } from './attempt.js';
import type { CheckResults, Job } from './check-results.js';
import type { DeadMessages } from './dead-messages.js';
import { Interned } from './fingerprint.js';
import type { Local, Message, Outcome, StubResult } from './local-steps.js';

export interface PendingTimer {
  /** Its position in the local state. */
  readonly at: number;
  /** In a model without time, a delay that may be random is NaN. */
  readonly delay: Micros;
  /** The time that is left. In a model without time, it is only a limit, and equals `delay`. */
  readonly wait: Micros;
}

export interface NodeParts {
  readonly local: Local;
  /** A `crashing` actor is about to crash, and its messages no longer leave. `dead` is for ever. */
  readonly mode: 'up' | 'crashing' | 'down' | 'dead';
  /** A timer cannot fire before an earlier one in this list that has no longer to wait. */
  readonly timers: readonly PendingTimer[];
  /** For each invoke, the result of its stub, or undefined if the stub has yet to run. */
  readonly results: readonly (StubResult | undefined)[];
  /** The abandoned invokes whose stubs may still run. */
  readonly orphans: readonly Job[];
  readonly inbox: readonly Message[];
}

export interface Node extends NodeParts {
  readonly id: number;
  readonly isDown: boolean;
  /** The actor has crashed for ever, or is about to. */
  readonly isLost: boolean;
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

  /** Whether a message stays in the inbox for ever, so that it can arrive any number of times. */
  isLasting({ link }: Message): boolean {
    return link.duplicates && link.reorders && !this.#attempt.model.countsDuplicates;
  }

  /** Returns the node with these parts, without dead messages. A `Node` is returned as it is. */
  of(parts: NodeParts | Node): Node {
    if ('id' in parts && this.all[parts.id] === parts) return parts;
    const { local, mode, inbox } = parts;
    const isKept = (it: Message): boolean => mode !== 'dead' && !this.#dead?.drops(local, it);
    this.#attempt.budget.spend('echo', 4 * inbox.length);
    return this.#intern(parts, inbox.filter(isKept));
  }

  #intern({ local, mode, timers, results, orphans }: NodeParts, inbox: readonly Message[]): Node {
    let key = `${local.id} ${mode}`;
    for (const { at, delay, wait } of timers) key += ` t${at} ${delay} ${wait}`;
    for (const result of results) key += ` r${result?.id}`;
    for (const { id } of orphans) key += ` o${id}`;
    for (const { id } of inbox) key += ` ${id}`;
    this.#attempt.budget.spend('node');
    return this.#interned.of(key, (id) => {
      this.#attempt.hold(key + key);
      const isDown = mode === 'down' || mode === 'dead';
      const isLost = mode !== 'up' && !this.#attempt.rules.actor(local.actor).mayRestart;
      const flags = { isDown, isLost: isLost || mode === 'dead' };
      return { id, local, mode, timers, results, orphans, inbox, ...flags, plus: new Map() };
    });
  }

  /** Returns the node after a message was sent to it. */
  plus(node: Node, message: Message): Node {
    let sum = node.plus.get(message);
    if (sum === undefined) {
      const isDropped = node.mode === 'dead' || this.#dead?.drops(node.local, message);
      const inbox = isDropped ? node.inbox : this.#withMessage(node.inbox, message);
      sum = inbox === node.inbox ? node : this.#intern(node, inbox);
      node.plus.set(message, sum);
    }
    return sum;
  }

  /** Returns the parts after a step. Undefined `before` is the actor's first step. */
  afterStep(before: NodeParts | undefined, { result, sample }: Sampled<Outcome>): NodeParts {
    const local = result.local as Local;
    if (before !== undefined) this.#dead?.noteMove(before.local, local);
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
    // A restart without `keepDeadlines` sets all timers at once.
    const isOneMoment = isTimed || (before?.mode === 'down' && !this.keepsDeadlines(local));
    const isKept = (at: number): boolean => result.invokes.includes(at);
    return {
      local,
      mode: before?.mode === 'crashing' ? 'crashing' : 'up',
      timers: isOneMoment ? byWait([...kept, ...added]) : [...kept, ...byWait(added)],
      results: result.invokes.map((was) => before?.results[was]),
      orphans: before === undefined ? [] : this.#orphansOf(before, isKept),
      inbox: before?.inbox ?? [],
    };
  }

  /** Returns the parts after a crash. */
  afterCrash(before: NodeParts, mode: 'down' | 'dead'): NodeParts {
    const { local, inbox } = before;
    const isStored = mode === 'down' && this.#attempt.specs[local.actor]?.persist === true;
    const unset = before.timers.map((timer) => ({ ...timer, wait: timer.delay }));
    const timers = this.keepsDeadlines(local) ? before.timers : unset.sort((a, b) => a.at - b.at);
    const orphans = this.#orphansOf(before, () => false);
    return { local, mode, timers: isStored ? timers : [], results: [], orphans, inbox };
  }

  /** Returns the node after some time. A message that cannot be late is lost meanwhile. */
  afterTime(node: Node, micros: Micros): Node {
    const isRunning = !node.isDown || this.keepsDeadlines(node.local);
    const timers = node.timers.map((it) => ({ ...it, wait: Math.max(0, it.wait - micros) }));
    const { isTimely } = this.#attempt.rules.actor(node.local.actor);
    return this.of({
      ...node,
      timers: isRunning ? timers : node.timers,
      orphans: isTimely ? [] : node.orphans,
      inbox: node.inbox.filter(({ link }) => !link.isTimely),
    });
  }

  keepsDeadlines({ actor }: Local): boolean {
    return this.#attempt.specs[actor]?.keepDeadlines === true;
  }

  #orphansOf({ local, results, orphans }: NodeParts, isKept: (at: number) => boolean): Job[] {
    const abandoned = results.flatMap((result, at) => {
      return result === undefined && !isKept(at) ? this.#checks.jobOf(local, at) : [];
    });
    return [...orphans, ...abandoned.filter((it) => it.usesMemory)].sort((a, b) => a.id - b.id);
  }

  /** The inbox is sorted by sender. Only a queue keeps its messages in the order of sending. */
  #withMessage(inbox: readonly Message[], message: Message): readonly Message[] {
    const { from, id, link } = message;
    const isLater = (it: Message) =>
      it.from > from || (it.from === from && link.reorders && it.id > id);
    const later = inbox.findIndex(isLater);
    const at = later < 0 ? inbox.length : later;
    // Two equal neighbors in a queue can do nothing that losses and duplicates of one cannot.
    const isFree = link.duplicates && !this.#attempt.model.countsDuplicates;
    const isRedundant = inbox[at - 1] === message && isFree && (link.reorders || link.loses);
    return isRedundant ? inbox : inbox.toSpliced(at, 0, message);
  }
}

/** The sort is stable, so of two equal timers the one that was set first comes first. */
function byWait(timers: PendingTimer[]): PendingTimer[] {
  const order = ({ wait }: PendingTimer): number => (Number.isNaN(wait) ? DELAY_MICROS_MAX : wait);
  return timers.sort((a, b) => order(a) - order(b));
}
