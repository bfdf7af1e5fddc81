/**
 * Turns a trace of the search into a path for the simulator. The search knows messages only by
 * their contents, and may have left time out. This picks a real copy of each message, and gives
 * each move the earliest time at which the timers and `faults` allow it.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Micros } from '../../../../actors/ports.js';
import { memberOf } from '../../../services/system/messaging/addresses.js';
import { keepsDeadlines } from '../../../services/system/storage/records.js';
import type { Attempt } from './attempt.js';
import type { CheckResults, Job } from './check-results.js';
import type { Message } from './links.js';
import { isAttemptTimeout, type Local, type Outcome } from './local-steps.js';
import { type Action, type Move, sendsOf } from './moves.js';
import type { PathMove } from './path.js';
import { Roster } from './roster.js';
import { CHECK_AGAIN, type TraceEntry } from './state.js';

/** If the timers allow it, the moves are this far apart, as a real message would take. */
const PACE_MICROS = 1000;
/** Keeps two deadlines apart, despite rounding. */
const MARGIN_MICROS = 20;

/** The move `later` happens at least `micros` after the move `earlier`. That may be negative. */
type Constraint = readonly [later: number, earlier: number, micros: Micros];

/** In these types, a number such as `setBy` is the index of a move in the path. */
interface SetTimer {
  readonly setBy: number;
  readonly micros: Micros;
  /** The timeout of an attempt may start late, so it holds back no other move. */
  readonly mayStartLate: boolean;
}
interface SentMessage {
  readonly message: Message;
  readonly sentBy: number;
  isDelivered: boolean;
}
interface StubTask {
  readonly job: Job;
  readonly number: number;
  readonly askedBy: number;
  readonly hasRun?: boolean;
}
/** For a member, its family has `isUp`, `restartedBy`, `crashingSince` and `taskCount`. */
interface Tracked {
  isUp: boolean;
  /** The actor's last restart. */
  restartedBy?: number;
  /** The restart of the family, while the member waits for its own start. */
  storedSince?: number | undefined;
  /** The state after the last step. */
  local?: Local | undefined;
  /** The move since which the actor's messages no longer leave. */
  crashingSince: number | undefined;
  timers: SetTimer[];
  /** An invoke that waits for its next attempt has no task. */
  tasks: (StubTask | undefined)[];
  orphans: StubTask[];
  taskCount: number;
}

export class Schedule {
  readonly #attempt: Attempt;
  readonly #checks: CheckResults;
  readonly #moves: PathMove[] = [];
  readonly #constraints: Constraint[] = [];
  readonly #actors: Tracked[];
  /** The messages of each link, and the position of its last delivery. */
  readonly #links = new Map<string, { readonly sent: SentMessage[]; last: number }>();
  /** The time of a trace that has times. */
  #now: Micros = 0;

  constructor(attempt: Attempt, checks: CheckResults, trace: readonly TraceEntry[]) {
    this.#attempt = attempt;
    this.#checks = checks;
    // The trace begins with one move for each node.
    const width = trace.findIndex(({ transition }, at) => Object(transition).actor !== at);
    this.#actors = trace.slice(0, width < 0 ? undefined : width).map(() => {
      return {
        isUp: true,
        crashingSince: undefined,
        timers: [],
        tasks: [],
        orphans: [],
        taskCount: 0,
      };
    });
    for (const [index, { transition }] of withoutIdleEchoes(trace).entries()) {
      if (typeof transition !== 'number') this.#play(transition, index < this.#actors.length);
      else if (transition === CHECK_AGAIN) this.#add('check', 0, []);
      else this.#now += transition;
    }
  }

  /** Returns undefined if no times fit the trace. */
  path({ recovers }: { recovers: boolean }): PathMove[] | undefined {
    if (recovers) this.#add('recover', 0, []);
    const path = this.#attempt.model.isTimed
      ? this.#moves
      : (this.#solve(PACE_MICROS) ?? this.#solve(0));
    const moves = path?.filter(({ kind, sample }, at) => kind !== 'first' || sample || at === 0);
    return moves && this.#withKeys(moves);
  }

  /** Names the members that take part, and gives them the numbers that the replay will use. */
  #withKeys(moves: readonly PathMove[]): PathMove[] {
    const { system, names } = this.#attempt;
    const roster = new Roster(system);
    const renumber = (actor: number): number => roster.numberOf(names[actor] as string);
    const renumbered = moves.map((move) => {
      const { kind, actor, numbers } = move;
      const own = kind === 'deliver' ? numbers.with(0, renumber(numbers[0] as number)) : numbers;
      return { ...move, actor: renumber(actor), numbers: own };
    });
    const keys = roster.names.flatMap((name, actor): PathMove | [] => {
      const { key } = memberOf(name) ?? {};
      if (key === undefined) return [];
      return { kind: 'key', actor: roster.ownerOf(actor), numbers: [], key, at: 0 };
    });
    return [...keys, ...renumbered];
  }

  #ownerOf(actor: number): Tracked {
    return this.#actors[this.#attempt.roster.ownerOf(actor)] as Tracked;
  }

  /** Finds the least solution, as Bellman-Ford does. All first steps stay at time 0. */
  #solve(pace: Micros): PathMove[] | undefined {
    const moves = this.#moves;
    const order = moves.slice(1).map(({ kind, actor }, at): Constraint => {
      const isStart = kind === 'restart' && this.#attempt.roster.isMember(actor);
      const isPart = kind === 'first' || kind === 'unsent' || kind === 'create';
      return [at + 1, at, isStart || isPart ? 0 : pace];
    });
    const times = moves.map(() => 0);
    for (let round = 0; round <= moves.length; round++) {
      let hasChanged = false;
      for (const [later, earlier, micros] of [...order, ...this.#constraints]) {
        const time = (times[earlier] as Micros) + micros;
        if (time <= (times[later] as Micros)) continue;
        if (moves[later]?.kind === 'first') return undefined;
        times[later] = time;
        hasChanged = true;
      }
      if (!hasChanged) return moves.map((move, at) => ({ ...move, at: times[at] as Micros }));
    }
    return undefined;
  }

  /** Adds a move, and returns its index. No timely actor or message may be late at that time. */
  #add(kind: PathMove['kind'], actor: number, numbers: number[], sample?: Move['sample']): number {
    const index = this.#moves.push({ kind, actor, numbers, sample, at: this.#now }) - 1;
    for (const [other, { crashingSince, storedSince, timers, tasks }] of this.#actors.entries()) {
      const { isTimely, stubMicrosMax } = this.#attempt.rules.actor(other);
      if (!this.#ownerOf(other).isUp || !isTimely) continue;
      for (const { setBy, micros, mayStartLate } of storedSince === undefined ? timers : []) {
        if (!mayStartLate) this.#constraints.push([setBy, index, -micros]);
      }
      const waiting = [
        ...tasks.flatMap((it) => it?.askedBy ?? []),
        crashingSince ?? storedSince ?? index,
      ];
      for (const since of waiting) this.#constraints.push([since, index, -stubMicrosMax]);
    }
    for (const { sent, last } of this.#links.values()) {
      const next = sent[last + 1];
      if (next === undefined || next.message.link.loses) continue;
      if (this.#ownerOf(next.message.to).isUp) this.#requireTimely(next, index);
    }
    return index;
  }

  /**
   * The message must not be late at the move `index`, unless `faults` allow that. A reliable
   * message waits while one of its ends is down, so its time counts from their last restart.
   */
  #requireTimely({ message, sentBy }: SentMessage, index: number): void {
    const { from, to, link } = message;
    const ends = link.isReliable ? [this.#ownerOf(from), this.#ownerOf(to)] : [];
    if (!link.isTimely || ends.some(({ isUp }) => !isUp)) return;
    const since = Math.max(sentBy, ...ends.map(({ restartedBy = 0 }) => restartedBy));
    this.#constraints.push([since, index, -link.microsMax]);
  }

  #play(move: Move, isFirst: boolean): void {
    const { actor, node, creation, outcome, sends, sample } = move;
    const owner = this.#ownerOf(actor);
    const isAlone = node !== undefined && outcome === undefined;
    if (creation && (creation.sample || isAlone)) {
      this.#add('create', actor, isAlone ? [1] : [], creation.sample);
    }
    const index = isFirst ? this.#add('first', actor, [], sample) : this.#addAction(move);
    if (node === undefined) return;
    for (const step of [creation?.result, outcome]) {
      if (step?.local !== undefined) this.#noteStep(step, step.local, index);
    }
    for (const message of sends) {
      this.#linkOf(message).sent.push({ message, sentBy: index, isDelivered: false });
    }
    if (node.mode !== 'crashing' || owner.crashingSince !== undefined) return;
    owner.crashingSince = this.#add('unsent', actor, [sendsOf(move).length - sends.length]);
  }

  #addAction({ actor, action, sample }: Move): number {
    const own = this.#actors[actor] as Tracked;
    const add = (kind: PathMove['kind'], ...numbers: number[]): number => {
      return this.#add(kind, actor, numbers, sample);
    };
    if (action.kind === 'deliver') return add('deliver', action.message.from, this.#pick(action));
    if (action.kind === 'request')
      return add('request', action.id, ...(action.as === 'send' ? [1] : []));
    if (action.kind === 'timer') return this.#fire(own.timers, action.at, add('timer', action.at));
    if (action.kind === 'orphan') {
      const at = own.orphans.findLastIndex(({ job }) => job === action.job);
      const { number, askedBy } = own.orphans.splice(at, 1)[0] as StubTask;
      const index = add('stub', number);
      const { isTimely, stubMicrosMax } = this.#attempt.rules.actor(actor);
      if (isTimely) this.#constraints.push([askedBy, index, -stubMicrosMax]);
      return index;
    }
    if (action.kind === 'stub' || action.kind === 'settle') {
      const { job, number } = own.tasks[action.at] as StubTask;
      const askedBy = add('stub', number);
      if (action.kind === 'settle') return askedBy;
      own.tasks[action.at] = {
        job,
        number: this.#ownerOf(actor).taskCount++,
        askedBy,
        hasRun: true,
      };
      return askedBy;
    }
    const isStart = action.kind === 'start';
    const index = add(isStart ? 'restart' : action.isPermanent ? 'permanentCrash' : 'crash');
    const { roster, specs } = this.#attempt;
    for (const [other, part] of this.#actors.entries()) {
      if (other !== actor && roster.ownerOf(other) !== actor) continue;
      part.orphans.push(...notRun(part.tasks.splice(0)));
      // The restart of a family leaves its persistent members stored, and removes the others.
      if (other !== actor && !specs[other]?.persist)
        Object.assign(part, { local: undefined, timers: [] });
      part.storedSince = other !== actor && part.local?.isAbsent === false ? index : undefined;
    }
    if (!roster.isMember(actor)) {
      Object.assign(own, { isUp: isStart, restartedBy: index, crashingSince: undefined });
    }
    if (isStart) this.#restartTimers(actor, action.overdue, index);
    return index;
  }

  #restartTimers(actor: number, overdue: readonly number[], index: number): void {
    const own = this.#actors[actor] as Tracked;
    if (!keepsDeadlines(this.#attempt.specs[actor] ?? {}) && own.local?.expiry === undefined) {
      own.timers = own.timers.map((timer) => ({ ...timer, setBy: index }));
      return;
    }
    for (const [at, { setBy, micros }] of own.timers.entries()) {
      if (isAttemptTimeout(own.local as Local, at)) continue;
      if (overdue.includes(at)) this.#constraints.push([index, setBy, micros + MARGIN_MICROS]);
      else this.#constraints.push([setBy, index, MARGIN_MICROS - micros]);
    }
  }

  /** The timer must be due, and no other timer of its actor may be due before it. */
  #fire(timers: readonly SetTimer[], at: number, index: number): number {
    const { setBy, micros } = timers[at] as SetTimer;
    this.#constraints.push([index, setBy, micros]);
    for (const [position, other] of timers.entries()) {
      const margin = position < at ? MARGIN_MICROS : 0;
      if (position !== at && !other.mayStartLate)
        this.#constraints.push([other.setBy, setBy, micros - other.micros + margin]);
    }
    return index;
  }

  #noteStep({ timers, invokes }: Outcome, local: Local, index: number): void {
    const own = this.#actors[local.actor] as Tracked;
    const owner = this.#ownerOf(local.actor);
    const { tasks } = own;
    own.local = local;
    own.timers = timers.map(({ was, micros }, at) => {
      return own.timers[was] ?? { setBy: index, micros, mayStartLate: isAttemptTimeout(local, at) };
    });
    own.orphans.push(...notRun(tasks.filter((_, at) => !invokes.includes(at))));
    own.tasks = invokes.map((was, at) => {
      if (tasks[was] !== undefined) return tasks[was];
      const job = this.#checks.jobOf(local, at);
      return job.kind === 'job' ? { job, number: owner.taskCount++, askedBy: index } : undefined;
    });
  }

  /** Returns the position of a copy that can arrive with the next move. It prefers a new one. */
  #pick({ message, isKept }: Extract<Action, { kind: 'deliver' }>): number {
    const link = this.#linkOf(message);
    const { reorders, loses, isTimely, isReliable } = message.link;
    const fits = ({ message: other, sentBy }: SentMessage): boolean => {
      const hasExpired = isTimely && !isReliable && this.#moves[sentBy]?.at !== this.#now;
      return other === message && !hasExpired;
    };
    const next = link.sent.findIndex(
      (it, at) => fits(it) && (reorders ? !it.isDelivered : at > link.last),
    );
    const last = link.sent[link.last];
    // In a queue, a new copy would lose the messages before it, or leave none for later.
    const isRepeat =
      !reorders && last?.isDelivered && fits(last) && (next !== link.last + 1 || !loses);
    const at = isRepeat ? link.last : next < 0 ? link.sent.findLastIndex(fits) : next;
    const sent = link.sent[at] as SentMessage;
    // For a queue, the flag says that the delivery has left a duplicate at its head.
    sent.isDelivered = reorders || isKept;
    link.last = at;
    this.#requireTimely(sent, this.#moves.length);
    return at;
  }

  #linkOf({ from, to }: Message): { readonly sent: SentMessage[]; last: number } {
    return getOrAdd(this.#links, `${from} ${to}`, () => ({ sent: [], last: -1 }));
  }
}

function notRun(tasks: readonly (StubTask | undefined)[]): StubTask[] {
  return tasks.flatMap((task) => (task === undefined || task.hasRun ? [] : task));
}

/** An echo stays only if a later move receives one of its messages. */
function withoutIdleEchoes(trace: readonly TraceEntry[]): TraceEntry[] {
  const wanted = new Set<Message>();
  const isNeeded = ({ transition, isEcho }: TraceEntry): boolean => {
    if (typeof transition === 'number') return true;
    const { sends, action } = transition;
    if (isEcho && !sends.some((it) => wanted.has(it))) return false;
    for (const message of sends) wanted.delete(message);
    if (action.kind === 'deliver') wanted.add(action.message);
    return true;
  };
  return trace.toReversed().filter(isNeeded).reverse();
}
