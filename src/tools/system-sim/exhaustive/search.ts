/**
 * Visits the states of one attempt. Level k has the states that need k counted moves, such as
 * requests, timeouts and crashes. Within a level, layer d has those that need d moves in all. The
 * first finding therefore has the fewest counted moves, and then the fewest moves.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Micros } from '../../../../actors/ports.js';
import { HELD_BYTES_MAX } from './budget.js';
import { CalmRuns } from './calm-runs.js';
import type { DeadMessages } from './dead-messages.js';
import type { Histories } from './histories.js';
import type { Message } from './links.js';
import type { Move, MoveParts } from './moves.js';
import type { Node } from './nodes.js';
import { RowTable } from './row-table.js';
import { type Check, emptyState, type State, type TraceEntry, type Transition } from './state.js';
import { Transitions } from './transitions.js';

/** The guesses about dead messages are audited at this many states, and at each doubling. */
const FIRST_AUDIT_STATES = 256;
/** The search reports its progress after this many expanded states. */
const PROGRESS_STATES = 64;
/** `duplicatesInRecentRuns` looks at this many states, among this share of the newest ones. */
const RECENT_RUNS = 16;
const RECENT_SHARE = 0.1;

/** A state that the simulator must confirm. A `condition` names one of `sometimes`. */
export type Candidate = ({ check: Check } | { condition: string }) & {
  /** Computes the moves from the start. */
  trace(): TraceEntry[];
};

export interface SearchListener {
  /** Whether to try `eventually` from new states. */
  readonly triesRecovery: boolean;
  /** Whether the listener wants the search to end. */
  readonly isStopped: boolean;
  onCandidate(candidate: Candidate): void;
  /** All runs with up to `bound` counted moves have been visited. */
  onLevel(bound: number, states: number): void;
  onProgress(): void;
}

/**
 * After `guess` and `member`, the search must start again: a reduction has guessed wrongly, or the
 * states need a node for another member.
 */
export type SearchEnd = 'finished' | 'stopped' | 'memory' | 'guess' | 'member';

/** The states of one layer: the number of the first, and that after the last. */
type Layer = readonly [start: number, end: number];

export class Search {
  /** Whether any visited state follows a long jump of time. */
  hasLongJump = false;
  readonly #parts: MoveParts;
  readonly #dead: DeadMessages | undefined;
  readonly #listener: SearchListener;
  readonly #transitions: Transitions;
  readonly #calmRuns: CalmRuns;
  /** Each state's value is the number of its parent, or else -1 minus an index of `#firsts`. */
  readonly #states: RowTable;
  readonly #firsts: (readonly Move[])[] = [];
  readonly #row: Int32Array;
  /** A time does not fit into a cell, so a row holds its number, negated after a long jump. */
  readonly #times: Micros[] = [0];
  readonly #timeIds = new Map<Micros, number>([[0, 0]]);
  readonly #from = emptyState();
  readonly #to = emptyState();
  /** The time of a move grows with the number of members. */
  readonly #movePrice: number;
  #auditAt = FIRST_AUDIT_STATES;
  #expanded = 0;

  constructor(
    parts: MoveParts & { readonly histories: Histories; readonly dead: DeadMessages | undefined },
    listener: SearchListener,
  ) {
    this.#parts = parts;
    this.#dead = parts.dead;
    this.#listener = listener;
    this.#transitions = new Transitions(parts, parts.histories);
    this.#calmRuns = new CalmRuns(parts);
    this.#row = new Int32Array(parts.width + 3);
    this.#states = new RowTable(this.#row.length);
    this.#movePrice = 1 + (parts.width - parts.attempt.roster.firstMember) / 16;
  }

  get states(): number {
    return this.#states.size;
  }

  /** See `Moves.neededWidth`. */
  get neededWidth(): number {
    return this.#transitions.neededWidth;
  }

  /** Returns the most duplicates of one message that the shortest run to a recent state needs. */
  duplicatesInRecentRuns(): number {
    let most = 0;
    for (let at = 1; at <= RECENT_RUNS && at <= this.states; at++) {
      const copies = new Map<Message, number>();
      const add = (it: Message, count: number) => copies.set(it, (copies.get(it) ?? 0) + count);
      const index = this.states - Math.ceil((at / RECENT_RUNS) * RECENT_SHARE * this.states);
      for (const { transition, isEcho } of this.#traceTo(index, undefined)) {
        if (typeof transition === 'number') continue;
        // An echo can be repeated at no cost, so its messages are like duplicates.
        for (const message of isEcho ? [] : transition.sends) add(message, -1);
        if (!isEcho && transition.action.kind === 'deliver') add(transition.action.message, 1);
      }
      most = Math.max(most, ...copies.values());
    }
    return most;
  }

  run(): SearchEnd {
    for (const moves of this.#transitions.firstMoves()) {
      this.#parts.attempt.hold();
      this.#parts.attempt.budget.spend('node');
      const failed = this.#transitions.begin(moves, this.#to);
      this.#visit(failed, -this.#firsts.push(moves), undefined);
      const end = this.#endNow();
      if (end !== undefined) return end;
    }
    let below: Layer[] = [];
    for (let bound = 0; ; bound++) {
      const start = bound === 0 ? 0 : this.states;
      const layers: Layer[] = [[start, this.states]];
      for (let depth = 0; depth < below.length || !isEmpty(layers[depth]); depth++) {
        const first = this.states;
        const end = this.#expand(below[depth], 'counted') ?? this.#expand(layers[depth], 'free');
        if (end !== undefined) return end;
        layers.push([first, this.states]);
      }
      const end = this.#audit();
      if (end !== undefined) return end;
      if (this.states === start) return 'finished';
      this.#listener.onLevel(bound, this.states);
      below = layers;
    }
  }

  #expand(layer: Layer | undefined, kind: 'free' | 'counted'): SearchEnd | undefined {
    const [start, end] = layer ?? [0, 0];
    const list: Transition[] = [];
    for (let index = start; index < end; index++) {
      list.length = 0;
      this.#transitions.list(this.#read(index, this.#from), kind, list);
      this.#parts.attempt.budget.spend('move', (1 + list.length) * this.#movePrice);
      for (const transition of list) {
        this.#visit(this.#transitions.apply(this.#from, transition, this.#to), index, transition);
        if (this.#listener.isStopped) return 'stopped';
      }
      const reason = this.#endNow() ?? (this.states > this.#auditAt ? this.#audit() : undefined);
      if (reason !== undefined) return reason;
    }
    return undefined;
  }

  /** Handles the state in `#to`, to which `last` has led from the state `parent`. */
  #visit(failed: Check | undefined, parent: number, last: Transition | undefined): void {
    const { checks, attempt } = this.#parts;
    const listener = this.#listener;
    if (failed !== undefined || checks.hits.length > 0) {
      const trace = (): TraceEntry[] => this.#traceTo(parent, last);
      for (const condition of checks.hits.splice(0)) listener.onCandidate({ condition, trace });
      if (failed !== undefined) listener.onCandidate({ check: failed, trace });
    }
    if (failed !== undefined || !this.#states.add(this.#rowOf(this.#to), parent)) return;
    attempt.budget.spend('state');
    this.hasLongJump ||= this.#to.hasLongJump;
    if (!listener.triesRecovery || this.#to.hasLongJump) return;
    if (this.#calmRuns.recovers(this.#to)) return;
    listener.onCandidate({ check: 'eventually', trace: () => this.#traceTo(parent, last) });
  }

  #endNow(): SearchEnd | undefined {
    const { attempt, checks } = this.#parts;
    if (++this.#expanded % PROGRESS_STATES === 0) this.#listener.onProgress();
    if (this.#listener.isStopped) return 'stopped';
    if (this.neededWidth > this.#parts.width) return 'member';
    const tables = this.#states.bytes + this.#calmRuns.bytes + checks.bytes;
    return attempt.budget.heldBytes + tables > HELD_BYTES_MAX ? 'memory' : undefined;
  }

  #audit(): SearchEnd | undefined {
    this.#auditAt = Math.max(this.#auditAt, 2 * this.states);
    const isRight = this.#dead?.audit() ?? true;
    if (this.#listener.isStopped) return 'stopped';
    if (this.neededWidth > this.#parts.width) return 'member';
    return isRight ? undefined : 'guess';
  }

  /** A row stores only its parent, so this looks for the transitions between them again. */
  #traceTo(parent: number, last: Transition | undefined): TraceEntry[] {
    const transitions = this.#transitions;
    const chain: number[] = [];
    let index = parent;
    for (; index >= 0; index = this.#states.valueAt(index)) chain.unshift(index);
    const trace: TraceEntry[] = [];
    const from = emptyState();
    const to = emptyState();
    transitions.begin(this.#firsts[-1 - index] as readonly Move[], to, trace);
    for (const [at, state] of chain.entries()) {
      const list: Transition[] = [];
      transitions.list(this.#read(state, from), 'free', list);
      transitions.list(from, 'counted', list);
      const wanted = chain[at + 1];
      const row = wanted === undefined ? '' : this.#rowOf(this.#read(wanted, to)).join();
      const leadsOn = (it: Transition): boolean => {
        return transitions.apply(from, it, to) === undefined && this.#rowOf(to).join() === row;
      };
      const transition = wanted === undefined ? last : list.find(leadsOn);
      if (transition !== undefined) transitions.apply(from, transition, to, trace);
    }
    return trace;
  }

  #rowOf({ nodes, memory, history, now, hasLongJump }: State): Int32Array {
    const row = this.#row;
    for (let at = 0; at < nodes.length; at++) row[at] = (nodes[at] as Node).id;
    row[nodes.length] = memory;
    row[nodes.length + 1] = history;
    const time = now && getOrAdd(this.#timeIds, now, () => this.#times.push(now) - 1);
    row[nodes.length + 2] = hasLongJump ? -time : time;
    return row;
  }

  #read(index: number, state: State): State {
    const row = this.#row;
    const { all } = this.#parts.nodes;
    const count = row.length - 3;
    this.#states.read(index, row);
    for (let at = 0; at < count; at++) state.nodes[at] = all[row[at] as number] as Node;
    state.memory = row[count] as number;
    state.history = row[count + 1] as number;
    const time = row[count + 2] as number;
    state.now = this.#times[Math.abs(time)] as Micros;
    state.hasLongJump = time < 0;
    return state;
  }
}

function isEmpty(layer: Layer | undefined): boolean {
  return layer === undefined || layer[0] === layer[1];
}
