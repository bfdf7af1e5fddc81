/** Applies moves and jumps of time to a whole state, and runs the checks. See `state.ts`. */
import type { Micros } from '../../../../actors/ports.js';
import { DELAY_MICROS_MAX } from '../../../services/system/stepping/stepper.js';
import type { Seen } from './check-memo.js';
import { FAILED } from './check-results.js';
import { FamilyCrashes } from './family-crashes.js';
import type { Histories } from './histories.js';
import type { Message } from './links.js';
import type { Outcome } from './local-steps.js';
import { type Move, type MoveKind, type MoveParts, Moves } from './moves.js';
import type { Node } from './nodes.js';
import {
  CHECK_AGAIN,
  type Check,
  JUMP_MICROS,
  type State,
  type TraceEntry,
  type Transition,
} from './state.js';

/** Stateless replies can answer each other for ever. This many new ones suggest that. */
const ECHOES_MAX = 300;

export class Transitions {
  readonly #parts: MoveParts;
  readonly #histories: Histories;
  readonly #moves: Moves;
  readonly #familyCrashes: FamilyCrashes;

  constructor(parts: MoveParts, histories: Histories) {
    this.#parts = parts;
    this.#histories = histories;
    this.#moves = new Moves(parts);
    this.#familyCrashes = new FamilyCrashes(parts, this.#moves);
  }

  /** See `Moves.neededWidth`. */
  get neededWidth(): number {
    return this.#moves.neededWidth;
  }

  /** Yields each combination of the actors' first steps in which at most one actor is lost. */
  *firstMoves(): Generator<readonly Move[]> {
    const { attempt, width } = this.#parts;
    attempt.now = 0;
    const options = Array.from({ length: width }, (_, actor) => this.#moves.first(actor));
    function* extend(chosen: readonly Move[]): Generator<readonly Move[]> {
      const next = options[chosen.length];
      if (next === undefined) yield chosen;
      const hasLoss = chosen.some(({ node }) => node?.isLost);
      for (const move of next ?? []) {
        if (!(hasLoss && move.node?.isLost)) yield* extend([...chosen, move]);
      }
    }
    yield* extend([]);
  }

  /** Writes the first state to `to`. Returns the check that has failed, if any. */
  begin(moves: readonly Move[], to: State, trace?: TraceEntry[]): Check | undefined {
    Object.assign(to, { memory: 0, history: 0, now: 0, hasLongJump: false });
    this.#parts.attempt.now = 0;
    trace?.push(...moves.map((transition) => ({ transition })));
    for (const { actor, node } of moves) {
      if (node === undefined) return 'exception';
      to.nodes[actor] = node;
    }
    for (const move of moves) if (!this.#perform(move, to)) return 'linearizable';
    return this.#checkInvariant(to) ?? this.#takeEchoes(undefined, to, trace);
  }

  /** Appends the transitions of one kind that a state allows. */
  list(state: State, kind: Exclude<MoveKind, 'echo'>, list: Transition[]): void {
    const { attempt, checks } = this.#parts;
    const { roster } = attempt;
    attempt.now = state.now;
    if (!checks.isWithin(state.nodes, state.memory)) return;
    attempt.hasPassedWithin = true;
    if (kind === 'free' && this.#mayCheckAgain(state)) list.push(CHECK_AGAIN);
    // Only one actor can crash permanently.
    const lost = state.nodes.findIndex(({ isLost }) => isLost);
    const hasRepeats = state.nodes.some(({ repeatingSenders }) => repeatingSenders.length > 0);
    for (const node of state.nodes) {
      const isLimited = hasRepeats && hasRepeatingQueue(node, state);
      const isFull = node.local.isAbsent && roster.isFull(node.local.actor, state.nodes);
      for (const move of this.#moves.of(node, state.memory)[kind]) {
        if (isFull ? move.creation : move.isRefusal) continue;
        if (move.needsDeadline !== undefined && !this.#allowsCrash(move, state)) continue;
        if (lost >= 0 && lost !== roster.ownerOf(move.actor) && move.node?.isLost) continue;
        if (isLimited && mayLengthenQueue(move)) attempt.hasLimitedQueues = true;
        else list.push(move);
      }
    }
    if (kind === 'counted' && attempt.model.isTimed) list.push(...this.#jumpsOf(state));
  }

  /** Writes the next state to `to`. Returns the check that has failed, if any. */
  apply(from: State, transition: Transition, to: State, trace?: TraceEntry[]): Check | undefined {
    trace?.push({ transition });
    for (let at = 0; at < from.nodes.length; at++) to.nodes[at] = from.nodes[at] as Node;
    to.memory = from.memory;
    to.history = from.history;
    to.now = from.now;
    to.hasLongJump = from.hasLongJump;
    this.#parts.attempt.now = to.now;
    if (transition === CHECK_AGAIN) return this.#checkInvariant(to);
    if (typeof transition === 'number') {
      this.#passTime(transition, to);
      return this.#takeEchoes(undefined, to, trace);
    }
    const { actor, node, creation, memory = from.memory } = transition;
    to.memory = memory;
    const failed = creation && this.#checkCreation(creation.result, to);
    if (failed !== undefined || node === undefined) return failed ?? 'exception';
    to.nodes[actor] = node;
    if (actor >= this.#parts.attempt.roster.firstFamily) {
      this.#familyCrashes.spread(transition, to, trace);
    }
    if (!this.#perform(transition, to)) return 'linearizable';
    const needsCheck =
      memory !== from.memory || this.#needsCheck(from.nodes[actor] as Node, transition);
    return (needsCheck ? this.#checkInvariant(to) : undefined) ?? this.#takeEchoes(from, to, trace);
  }

  /** A family's downtime can be seen only while one of its members keeps a deadline. */
  #allowsCrash({ actor, needsDeadline }: Move, state: State): boolean {
    const { attempt, nodes } = this.#parts;
    const hasDeadline = state.nodes.some(({ local }) => {
      return attempt.roster.ownerOf(local.actor) === actor && nodes.keepsDeadlines(local);
    });
    return hasDeadline === needsDeadline;
  }

  /** A persistent member stores its first two steps together, so no check sees the first one. */
  #checkCreation(first: Outcome, state: State): Check | undefined {
    const { attempt, checks } = this.#parts;
    if (first.local === undefined) return 'exception';
    const { actor } = first.local;
    const isFresh = !attempt.specs[actor]?.persist;
    state.history = this.#histories.after(state.history, actor, first, { isFresh });
    if (state.history === FAILED) return 'linearizable';
    if (!isFresh) return undefined;
    const seen = (state.nodes as Seen[]).with(actor, { local: first.local, isDown: false });
    state.memory = checks.run('invariant', seen, state.memory);
    return state.memory === FAILED ? 'invariant' : undefined;
  }

  /** Unless the code reads the clock, only the timers record that time has passed. */
  #passTime(micros: Micros, state: State): void {
    const { attempt, nodes } = this.#parts;
    if (attempt.model.readsClock) {
      state.now += micros;
      state.hasLongJump ||= micros === JUMP_MICROS.long;
      attempt.now = state.now;
    }
    for (const [at, node] of state.nodes.entries()) state.nodes[at] = nodes.afterTime(node, micros);
  }

  /**
   * Whether the simulator runs the invariant after the move, and may get a new result. With equal
   * snapshots, only `isDown` or the clock can change that result. The simulator checks after each
   * step of an actor without `persist`, and after each write of a persistent one.
   */
  #needsCheck({ local }: Node, { action, node, actor }: Move): boolean {
    const { model, specs, roster } = this.#parts.attempt;
    if (local.view !== node?.local.view) return true;
    // The restart of a family can remove its members. A refused message causes no step.
    if (local.isAbsent && action.kind !== 'orphan')
      return roster.isFamily(actor) && action.kind === 'start';
    if (!model.readsDown && !model.readsClock) return false;
    if (action.kind === 'crash') return false;
    if (action.kind !== 'deliver' && action.kind !== 'request' && action.kind !== 'timer')
      return true;
    const takesStep = !node.isDown && local.view.snapshot.status === 'active';
    return specs[actor]?.persist ? local !== node.local : takesStep;
  }

  /**
   * Only `isDown` or the clock can change the invariant's result between two steps. A timer that is
   * due, and cannot be late, fires before such a check.
   */
  #mayCheckAgain({ nodes }: State): boolean {
    const { model, rules } = this.#parts.attempt;
    if (!model.readsClock) return model.readsDown === true;
    return nodes.every(({ local, isDown, timers }) => {
      return isDown || timers[0]?.wait !== 0 || !rules.actor(local.actor).isTimely;
    });
  }

  /** Passes on a move's messages and calls. Returns false if the history has become invalid. */
  #perform({ actor, action, sends, outcome }: Move, to: State): boolean {
    const { attempt, nodes } = this.#parts;
    for (const it of sends) to.nodes[it.to] = nodes.plus(to.nodes[it.to] as Node, it);
    if (outcome === undefined || attempt.system.linearizable === undefined) return true;
    const isFresh = action.kind === 'start' && !attempt.specs[actor]?.persist;
    to.history = this.#histories.after(to.history, actor, outcome, { isFresh });
    return to.history !== FAILED;
  }

  #checkInvariant(state: State): Check | undefined {
    state.memory = this.#parts.checks.run('invariant', state.nodes, state.memory);
    return state.memory === FAILED ? 'invariant' : undefined;
  }

  /**
   * Makes all echoes, until none adds a message (reduction 3). The nodes that are as in `from` have
   * already made theirs. An echo changes nothing that a check sees, so no check can fail.
   */
  #takeEchoes(from: State | undefined, to: State, trace?: TraceEntry[]): undefined {
    const { nodes, takesEchoes, attempt } = this.#parts;
    let added = 0;
    for (let needsPass = takesEchoes; needsPass;) {
      needsPass = false;
      for (let actor = 0; actor < to.nodes.length; actor++) {
        const node = to.nodes[actor] as Node;
        if (node === from?.nodes[actor]) continue;
        const { echo } = this.#moves.of(node, to.memory);
        attempt.budget.spend('echo', echo.length);
        for (const move of echo) {
          for (const message of move.sends) {
            const before = to.nodes[message.to] as Node;
            const after = nodes.plus(before, message);
            if (after === before) continue;
            if (++added > ECHOES_MAX) return void attempt.need({ hasEndlessEchoes: true });
            to.nodes[message.to] = after;
            // This pass has yet to visit the later actors.
            needsPass ||= message.to <= actor;
            if (trace && trace.at(-1)?.transition !== move) {
              trace.push({ transition: move, isEcho: true });
            }
          }
        }
      }
    }
  }

  /** Lists the amounts by which time can pass: up to each deadline, and by `JUMP_MICROS`. */
  #jumpsOf(state: State): Micros[] {
    const { attempt, nodes } = this.#parts;
    const jumps = new Set<Micros>();
    if (attempt.model.readsClock) {
      jumps.add(JUMP_MICROS.short);
      // The simulator's time ends at the longest delay.
      if (state.now + JUMP_MICROS.long < DELAY_MICROS_MAX) jumps.add(JUMP_MICROS.long);
    }
    for (const { local, isDown, timers } of state.nodes) {
      if (!isDown || nodes.keepsDeadlines(local)) for (const { wait } of timers) jumps.add(wait);
    }
    const jumpMax = Math.min(...state.nodes.map((node) => this.#jumpMaxOf(node, state)));
    return [...jumps].filter((it) => it > 0 && it <= jumpMax).sort((a, b) => a - b);
  }

  /** How much time can pass before a part of the node is later than `faults` allow. */
  #jumpMaxOf(node: Node, { nodes }: State): Micros {
    const { local, mode, isDown, isStored, timers, invokes, inbox } = node;
    if (isDown && !isStored) return Infinity;
    const isUrgent = ({ link, from }: Message): boolean => {
      const sender = nodes[from] as Node;
      // The sender may have stored the message, and crashed before it left.
      if (link.isReliable && sender.isDown && !sender.isStored) return false;
      return link.isTimely && !link.loses;
    };
    if (inbox.some(isUrgent)) return 0;
    if (!this.#parts.attempt.rules.actor(local.actor).isTimely) return Infinity;
    if (mode === 'crashing' || isStored || invokes.some(({ kind }) => kind !== 'backoff')) return 0;
    return Math.min(...timers.map(({ wait }) => wait));
  }
}

/** Whether a reliable queue from or to the node's actor holds two equal messages. */
function hasRepeatingQueue({ local, repeatingSenders }: Node, { nodes }: State): boolean {
  if (repeatingSenders.length > 0) return true;
  return nodes.some((receiver) => receiver.repeatingSenders.includes(local.actor));
}

/**
 * Whether the move handles an unlimited request or a timeout, and sends a reliable message. The
 * result of a new invoke may send one later, so starting an invoke counts too.
 */
function mayLengthenQueue({ action, sends, outcome }: Move): boolean {
  const isRepeatable =
    action.kind === 'timer' ||
    (action.kind === 'request' && action.times === Infinity) ||
    (action.kind === 'start' && action.overdue.length > 0);
  if (!isRepeatable) return false;
  return sends.some(({ link }) => link.isReliable) || outcome?.invokes.includes(-1) === true;
}
