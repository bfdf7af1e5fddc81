/** Makes the moves of a whole system, and runs the checks after each. */
import type { Micros } from '../../../../actors/ports.js';
import { FAILED } from './check-results.js';
import type { Histories } from './histories.js';
import { type Move, type MoveKind, type MoveParts, Moves } from './moves.js';
import type { Node } from './nodes.js';

/** If the code reads the clock, time can also pass by this much, without any timer. */
const IDLE_MICROS = 60_000_000;

/** Stateless replies can answer each other for ever. This many new ones suggest that. */
const ECHOES_MAX = 300;

/**
 * The simulator runs the invariant after steps, and not after a crash or when time passes. Any idle
 * step can run it, though. This transition stands for such a step.
 */
export const CHECK_AGAIN = 0;

export type Check = 'invariant' | 'exception' | 'linearizable' | 'eventually';

export interface State {
  readonly nodes: Node[];
  memory: number;
  history: number;
  /** Always 0, unless the code reads the clock. */
  now: Micros;
}

/** A move of one actor, or the time that passes for all of them. */
export type Transition = Move | Micros;

export interface TraceEntry {
  readonly transition: Transition;
  readonly isEcho?: boolean;
}

export function emptyState(): State {
  return { nodes: [], memory: 0, history: 0, now: 0 };
}

export class Transitions {
  readonly #parts: MoveParts;
  readonly #histories: Histories;
  readonly #moves: Moves;

  constructor(parts: MoveParts, histories: Histories) {
    this.#parts = parts;
    this.#histories = histories;
    this.#moves = new Moves(parts);
  }

  /** Yields each combination of the actors' first steps. */
  *firstMoves(): Generator<readonly Move[]> {
    const { attempt } = this.#parts;
    attempt.now = 0;
    const options = attempt.names.map((_, actor) => this.#moves.first(actor));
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
    Object.assign(to, { memory: 0, history: 0, now: 0 });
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
    const { attempt } = this.#parts;
    attempt.now = state.now;
    if (kind === 'free' && this.#mayCheckAgain(state)) list.push(CHECK_AGAIN);
    // Only one actor can crash permanently.
    const lost = state.nodes.findIndex(({ isLost }) => isLost);
    for (const node of state.nodes) {
      for (const move of this.#moves.of(node, state.memory)[kind]) {
        if (lost < 0 || lost === move.actor || !move.node?.isLost) list.push(move);
      }
    }
    if (kind === 'counted' && attempt.model.isTimed) list.push(...this.#waitsOf(state));
  }

  /** Writes the next state to `to`. Returns the check that has failed, if any. */
  apply(from: State, transition: Transition, to: State, trace?: TraceEntry[]): Check | undefined {
    const { attempt, nodes } = this.#parts;
    trace?.push({ transition });
    to.memory = from.memory;
    to.history = from.history;
    to.now = from.now;
    if (typeof transition === 'number' && attempt.model.readsClock) to.now += transition;
    attempt.now = to.now;
    for (let at = 0; at < from.nodes.length; at++) to.nodes[at] = from.nodes[at] as Node;
    if (transition === CHECK_AGAIN) return this.#checkInvariant(to);
    if (typeof transition === 'number') {
      for (const [at, it] of from.nodes.entries()) to.nodes[at] = nodes.afterTime(it, transition);
      return this.#takeEchoes(undefined, to, trace);
    }
    const { actor, node, memory = from.memory } = transition;
    if (node === undefined) return 'exception';
    to.nodes[actor] = node;
    to.memory = memory;
    if (!this.#perform(transition, to)) return 'linearizable';
    const hasNews =
      memory !== from.memory || this.#showsNews(from.nodes[actor] as Node, transition);
    return (hasNews ? this.#checkInvariant(to) : undefined) ?? this.#takeEchoes(from, to, trace);
  }

  /** Whether the simulator runs the invariant after the move, and may get a new result. */
  #showsNews({ local }: Node, { action, node, actor }: Move): boolean {
    const { model, specs } = this.#parts.attempt;
    if (local.view !== node?.local.view) return true;
    if (!model.readsDown && !model.readsClock) return false;
    if (action.kind === 'crash') return false;
    if (action.kind !== 'deliver' && action.kind !== 'timer') return true;
    const takesStep = !node.isDown && local.view.snapshot.status === 'active';
    return specs[actor]?.persist ? local !== node.local : takesStep;
  }

  /** A timer that is due, and cannot be late, fires first. */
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

  /** The nodes that are as in `from` have already sent their echoes. */
  #takeEchoes(from: State | undefined, to: State, trace?: TraceEntry[]): undefined {
    const { nodes, takesEchoes, attempt } = this.#parts;
    for (let hasNews = takesEchoes, count = 0; hasNews; ) {
      hasNews = false;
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
            if (++count > ECHOES_MAX) return void attempt.need({ hasEndlessEchoes: true });
            to.nodes[message.to] = after;
            hasNews ||= message.to <= actor;
            if (trace && trace.at(-1)?.transition !== move) {
              trace.push({ transition: move, isEcho: true });
            }
          }
        }
      }
    }
  }

  /** Time can pass up to each deadline, as long as nothing is late that `faults` keep timely. */
  #waitsOf({ nodes }: State): Micros[] {
    const { attempt } = this.#parts;
    const waits = new Set<Micros>(attempt.model.readsClock ? [IDLE_MICROS] : []);
    let waitMax = Number.POSITIVE_INFINITY;
    for (const { local, mode, isDown, timers, results, inbox } of nodes) {
      if (isDown && !this.#parts.nodes.keepsDeadlines(local)) continue;
      for (const { wait } of timers) waits.add(wait);
      if (isDown) continue;
      if (inbox.some(({ link }) => link.isTimely && !link.loses)) return [];
      if (!attempt.rules.actor(local.actor).isTimely) continue;
      if (mode === 'crashing' || results.length > 0) return [];
      waitMax = Math.min(waitMax, ...timers.map(({ wait }) => wait));
    }
    return [...waits].filter((it) => it > 0 && it <= waitMax).sort((a, b) => a - b);
  }
}
