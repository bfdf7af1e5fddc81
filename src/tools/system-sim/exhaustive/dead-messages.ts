/**
 * A reduction. If a message does nothing in an actor's state, the search guesses that it will never
 * do anything, and drops it. `audit` tests each guess against all later states of the actor. After
 * a wrong guess, the search starts again, and keeps that message.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Attempt } from './attempt.js';
import type { Message } from './links.js';
import { changesNothing, type Local, type LocalSteps } from './local-steps.js';

type Relation<From, To> = Map<From, Set<To>>;

export class DeadMessages {
  readonly #attempt: Attempt;
  readonly #steps: LocalSteps;
  /** The moves between local states that the search has made, in both directions. */
  readonly #after: Relation<Local, Local> = new Map();
  readonly #before: Relation<Local, Local> = new Map();
  /** For each message, the states in which it was dropped. */
  readonly #dropped: Relation<Message, Local> = new Map();
  /** For each message, the states that have a later state in which it does something. */
  readonly #needed: Relation<Message, Local> = new Map();

  constructor(attempt: Attempt, steps: LocalSteps) {
    this.#attempt = attempt;
    this.#steps = steps;
  }

  noteMove(from: Local, to: Local): void {
    if (from === to) return;
    relatedTo(this.#after, from).add(to);
    relatedTo(this.#before, to).add(from);
  }

  /** Decides whether to drop the message. On an ordered link, it would also block later ones. */
  drops(local: Local, message: Message): boolean {
    if (!message.link.reorders || this.#needed.get(message)?.has(local)) return false;
    if (this.#dropped.get(message)?.has(local)) return true;
    if (!this.#isIdle(local, message)) return false;
    relatedTo(this.#dropped, message).add(local);
    return true;
  }

  /** Returns false if a guess was wrong, or if the budget has ended first. */
  audit(): boolean {
    const { budget } = this.#attempt;
    let isRight = true;
    for (const [message, places] of this.#dropped) {
      const later = closureOf(places, this.#after);
      budget.spend('move', later.size);
      const users = [...later].filter((it) => budget.share >= 1 || !this.#isIdle(it, message));
      for (const it of closureOf(users, this.#before)) relatedTo(this.#needed, message).add(it);
      isRight &&= users.length === 0;
    }
    if (!isRight) this.#dropped.clear();
    return isRight;
  }

  #isIdle(local: Local, message: Message): boolean {
    if (local.isAbsent) return !message.mayCreate;
    return this.#steps.take(local, message).every(({ result }) => {
      return changesNothing(result, local) && result.sends.length + result.calls.length === 0;
    });
  }
}

function relatedTo<From, To>(relation: Relation<From, To>, from: From): Set<To> {
  return getOrAdd(relation, from, () => new Set());
}

function closureOf(starts: Iterable<Local>, relation: Relation<Local, Local>): Set<Local> {
  const reached = new Set(starts);
  for (const local of reached) for (const next of relation.get(local) ?? []) reached.add(next);
  return reached;
}
