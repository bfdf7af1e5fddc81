/** Lists the moves of one actor. `state.ts` defines a move, and numbers the reductions. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { keepsDeadlines } from '../../../services/system/storage/records.js';
import type { Attempt, Sampled } from './attempt.js';
import type { CheckResults, Job, StubRun } from './check-results.js';
import { arrivalsIn, type Message, SET } from './links.js';
import {
  changesNothing,
  creationBy,
  type Input,
  isAttemptTimeout,
  type Local,
  type LocalSteps,
  type Outcome,
  START,
} from './local-steps.js';
import type { Node, NodeParts, Nodes, PendingTimer } from './nodes.js';
import type { Sample } from './samples.js';

/** The estimated size of a move. */
const MOVE_BYTES = 150;

export type Action =
  /** `isKept` leaves a duplicate behind. */
  | { kind: 'deliver'; message: Message; isKept: boolean }
  | Exclude<Input, Message>
  /** The stub of the invoke at this position runs. */
  | { kind: 'stub'; at: number }
  | { kind: 'orphan'; job: Job }
  | { kind: 'crash'; isPermanent: boolean };

export interface Move {
  readonly actor: number;
  readonly action: Action;
  /** The actor's node afterward. Undefined if its step throws. */
  readonly node: Node | undefined;
  /** The first step of the member, if the move creates it. */
  readonly creation?: Sampled<Outcome> | undefined;
  /** The move refuses a message that would create its member. Only a full family allows that. */
  readonly isRefusal?: boolean;
  /** For a family's crash: whether the move needs a member that keeps a deadline, or none. */
  readonly needsDeadline?: boolean;
  /** The machine's step, if the move has one. */
  readonly outcome?: Outcome | undefined;
  readonly sample?: Sample | undefined;
  /** The steps' messages that leave the actor. */
  readonly sends: readonly Message[];
  /** The memory after a stub. */
  readonly memory?: number;
}

/**
 * A `counted` move counts against the bound, and a `free` one does not. The search makes an `echo`
 * at once (reduction 3).
 */
export type MoveKind = 'free' | 'counted' | 'echo';
type MoveLists = Record<MoveKind, Move[]>;

export interface MoveParts {
  readonly attempt: Attempt;
  readonly steps: LocalSteps;
  readonly checks: CheckResults;
  readonly nodes: Nodes;
  readonly takesEchoes: boolean;
  /** The number of nodes in each state. Later members of the roster have none. */
  readonly width: number;
}

export class Moves {
  /** Above `width` if a move sends to a member without a node. Such a move is not listed. */
  neededWidth = 0;
  readonly #parts: MoveParts;
  /** The moves of each node. Some also depend on the memory or the time, and then have a key. */
  readonly #plain: (MoveLists | undefined)[] = [];
  readonly #keyed = new Map<string, MoveLists>();

  constructor(parts: MoveParts) {
    this.#parts = parts;
  }

  /** The possible first steps of an actor. */
  first(actor: number): Move[] {
    const { attempt, steps, nodes } = this.#parts;
    if (actor >= attempt.roster.firstFamily) {
      return [{ actor, action: START, node: nodes.blank(steps.absent(actor)), sends: [] }];
    }
    const moves = steps.first(actor).flatMap((step) => {
      const after = step.result.local && nodes.afterStep(undefined, step);
      return this.#stepMoves({ actor, action: START }, step, after);
    });
    return distinct(moves).filter((it) => this.#fits(it));
  }

  /** The moves of a node at the time `attempt.now`. */
  of(node: Node, memory: number): MoveLists {
    const { attempt } = this.#parts;
    if (attempt.model.readsClock || node.invokes.length + node.orphans.length > 0) {
      const key = `${node.id} ${memory} ${attempt.now}`;
      return getOrAdd(this.#keyed, key, () => this.#list(node, memory));
    }
    while (this.#plain.length <= node.id) this.#plain.push(undefined);
    const lists = this.#plain[node.id] ?? this.#list(node, memory);
    this.#plain[node.id] = lists;
    return lists;
  }

  #list(node: Node, memory: number): MoveLists {
    const { attempt } = this.#parts;
    const lists: MoveLists = { free: [], counted: [], echo: [] };
    const all = [
      ...this.#deliveries(node),
      ...this.#requests(node),
      ...this.#timeouts(node),
      ...this.#stubRuns(node, memory),
      ...this.#crashes(node),
    ];
    for (const move of distinct(all, (it) => this.#isCounted(node, it))) {
      const kind = this.#kindOf(node, move);
      if (kind !== undefined && this.#fits(move)) lists[kind].push(move);
    }
    attempt.hold();
    attempt.budget.heldBytes += MOVE_BYTES * all.length;
    return lists;
  }

  #fits({ sends }: Move): boolean {
    for (const { to } of sends) this.neededWidth = Math.max(this.neededWidth, to + 1);
    return sends.every(({ to }) => to < this.#parts.width);
  }

  /** Returns undefined if the move changes nothing (reduction 2). */
  #kindOf(node: Node, move: Move): MoveKind | undefined {
    const { action, sends, outcome } = move;
    // A restart can also change the history of `linearizable`, because it abandons an open call.
    const onlySends = move.node === node && !outcome?.calls.length && action.kind !== 'start';
    if (onlySends && sends.length === 0) return undefined;
    const isEcho = onlySends && sends.every(({ linkKind }) => linkKind === SET);
    // The run that tries `eventually` must not get the messages of a request that was never made.
    const isOptional = action.kind === 'request' && sends.some(({ link }) => !link.loses);
    if (isEcho && !isOptional && this.#parts.takesEchoes) return 'echo';
    return this.#isCounted(node, move) ? 'counted' : 'free';
  }

  /**
   * A crash counts once, at the move that begins it. With deadlines, the jump of time counts
   * instead of the timers that it makes due.
   */
  #isCounted({ mode, isStored }: Node, { action, node: after }: Move): boolean {
    const { isTimed, countsDuplicates = false } = this.#parts.attempt.model;
    if (action.kind === 'request') return true;
    const isRestart = action.kind === 'start' && !isStored;
    if (mode === 'up' && (isRestart || (after?.mode ?? 'up') !== 'up')) return true;
    if (mode === 'down' && after?.mode === 'crashing') return true;
    if (action.kind === 'deliver') return action.isKept && countsDuplicates;
    return action.kind === 'timer' && !isTimed;
  }

  *#deliveries(node: Node): Generator<Move> {
    const { attempt, nodes } = this.#parts;
    // A message to a stored member waits for its start.
    if (node.isStored) return;
    const { isAbsent } = node.local;
    const mayBeFull = isAbsent && attempt.specs[node.local.actor]?.membersMax !== undefined;
    for (const { message, without, withCopy } of arrivalsIn(node.inbox)) {
      const { link, linkKind, to: actor } = message;
      const action = { kind: 'deliver', message, isKept: false } as const;
      const hasReceiver = !node.isDown && (!isAbsent || message.mayCreate);
      // The actor misses the message. With `loss`, that is a loss (reduction 1). A reliable message
      // waits for an actor that is down. It becomes a dead letter if its member is not created.
      if ((node.isDown ? !link.isReliable : !hasReceiver || mayBeFull) && !link.loses) {
        const after = nodes.of({ ...node, inbox: without });
        yield { actor, action, node: after, sends: [], isRefusal: hasReceiver };
      }
      if (!hasReceiver) continue;
      if (!linkKind.keepsDelivered) yield* this.#take({ ...node, inbox: without }, message, action);
      if (!link.duplicates) continue;
      const kept = withCopy === node.inbox ? node : { ...node, inbox: withCopy };
      yield* this.#take(kept, message, { ...action, isKept: true });
    }
  }

  /** A request may come at any moment, so it needs no time in flight. */
  *#requests(node: Node): Generator<Move> {
    const { steps, nodes } = this.#parts;
    for (const request of node.isDown ? [] : steps.requests) {
      const { id, to, times } = request;
      if (to !== node.local.actor || (node.local.isAbsent && !request.mayCreate)) continue;
      // Each `send` follows its `ask` in the list. Only a step that reads its sender can differ.
      if (request.isAlternative && !steps.senderReaders.has(id)) continue;
      if (times === Infinity) yield* this.#take(node, request, request);
      else if (node.requested.filter((it) => it === id).length < times) {
        const used = nodes.of({
          ...node,
          requested: [...node.requested, id].sort((a, b) => a - b),
        });
        for (const move of this.#take(used, request, request)) {
          // A request without any effect would only use up one of its times (reduction 2).
          if (move.node !== used || move.sends.length > 0 || move.outcome?.calls.length) yield move;
        }
      }
    }
  }

  *#timeouts(node: Node): Generator<Move> {
    if (node.isDown) return;
    for (const { at } of this.#nextTimers(node.local, node.timers)) {
      const input = { kind: 'timer', at } as const;
      yield* this.#take(node, input, input);
    }
  }

  /** Returns the timers that can fire next. With deadlines, such a timer must be due. */
  #nextTimers(local: Local, timers: readonly PendingTimer[]): PendingTimer[] {
    const { isTimed } = this.#parts.attempt.model;
    return timers.filter(({ wait }, index) => {
      if (isTimed && wait > 0) return false;
      return !timers.slice(0, index).some((earlier) => {
        return earlier.wait <= wait && !isAttemptTimeout(local, earlier.at);
      });
    });
  }

  /** An invoke takes two moves: its stub runs, and later the machine handles the result. */
  *#stubRuns(node: Node, memory: number): Generator<Move> {
    const { checks, nodes } = this.#parts;
    const { local, invokes, orphans } = node;
    const moveOf = (action: Action, run: Sampled<StubRun>, changes: Partial<NodeParts>): Move => {
      const { sample, result } = run;
      const after = nodes.of({ ...node, ...changes });
      return { actor: local.actor, action, node: after, sample, sends: [], memory: result.memory };
    };
    for (const [at, invoke] of invokes.entries()) {
      if (invoke.kind === 'backoff') continue;
      if (invoke.kind === 'result') {
        const input = { kind: 'settle', at, result: invoke } as const;
        yield* this.#take(node, input, input);
        continue;
      }
      for (const run of checks.runStub(invoke, memory)) {
        yield moveOf({ kind: 'stub', at }, run, { invokes: invokes.with(at, run.result.result) });
      }
    }
    for (const [at, job] of orphans.entries()) {
      for (const run of checks.runStub(job, memory)) {
        yield moveOf({ kind: 'orphan', job }, run, { orphans: orphans.toSpliced(at, 1) });
      }
    }
  }

  *#crashes(node: Node): Generator<Move> {
    const { attempt, nodes } = this.#parts;
    const { actor } = node.local;
    const { mayRestart, mayStayDown } = attempt.rules.actor(actor);
    const crash = (mode: 'down' | 'dead'): Move => {
      const action = { kind: 'crash', isPermanent: mode === 'dead' } as const;
      return { actor, action, node: nodes.of(nodes.afterCrash(node, mode)), sends: [] };
    };
    // A member crashes only with its family; see `family-crashes.ts`.
    const isMember = attempt.roster.isMember(actor);
    if (isMember ? node.isStored : node.mode === 'down') yield* this.#restarts(node);
    if (node.isDown || isMember) return;
    if (mayStayDown) yield crash('dead');
    if (!mayRestart) return;
    if (this.#isDowntimeVisible(node)) yield crash('down');
    else if (attempt.roster.isFamily(actor) && keepsDeadlines(attempt.specs[actor] ?? {})) {
      // The members' timers are in other nodes, so the transition chooses one of these moves.
      yield { ...crash('down'), needsDeadline: true };
      for (const restart of this.#restarts(nodes.afterCrash(node, 'down'))) {
        yield { ...restart, needsDeadline: false };
      }
    } else yield* this.#restarts(nodes.afterCrash(node, 'down'));
  }

  /** Otherwise a crash and its restart are one move (reduction 5). */
  #isDowntimeVisible({ local, inbox, mode }: Node): boolean {
    const { attempt, nodes } = this.#parts;
    const { isTimed, readsDown } = attempt.model;
    if (isTimed || readsDown || mode === 'crashing' || nodes.keepsDeadlines(local)) return true;
    // The time of a member's removal also passes while its family is down.
    if (attempt.specs[local.actor]?.expireAfterMs !== undefined) return true;
    if (attempt.rules.mayMissMessages(local.actor)) return true;
    // The network never loses an actor's messages to itself.
    return inbox.some(({ from, link }) => from === local.actor && !link.isReliable);
  }

  /** The restart itself handles the timers whose kept deadlines have passed. */
  *#restarts(down: NodeParts, overdue: readonly number[] = []): Generator<Move> {
    const { attempt, nodes } = this.#parts;
    const { actor } = down.local;
    if (attempt.roster.isFamily(actor)) {
      yield { actor, action: START, node: nodes.of({ ...down, mode: 'up' }), sends: [] };
      return;
    }
    const left = down.timers.filter(({ at }) => {
      return !overdue.includes(at) && !isAttemptTimeout(down.local, at);
    });
    const next = nodes.keepsDeadlines(down.local) ? this.#nextTimers(down.local, left) : [];
    const input = { kind: 'start', overdue } as const;
    if (!attempt.model.isTimed || next.length === 0) yield* this.#take(down, input, input);
    // Many timers have too many orders.
    if (attempt.budget.share >= 1) return;
    for (const { at } of next) yield* this.#restarts(down, [...overdue, at]);
  }

  /** Yields the moves in which the machine handles an input, for each sample of its randomness. */
  *#take(
    before: NodeParts,
    input: Input,
    action: Action,
    creation?: Sampled<Outcome>,
  ): Generator<Move> {
    const { attempt, steps, nodes } = this.#parts;
    const { actor, isAbsent } = before.local;
    // Only the steps of a persistent actor can pile up before their messages leave.
    if (before.mode === 'crashing' && !attempt.specs[actor]?.persist) return;
    if (isAbsent) return yield* this.#create(before, input, action);
    const isEvent = input.kind === 'message' || input.kind === 'request';
    for (const step of steps.take(before.local, input)) {
      const isSame = isEvent && changesNothing(step.result, before.local);
      const after = isSame ? before : step.result.local && nodes.afterStep(before, step);
      yield* this.#stepMoves({ actor, action, creation }, step, after);
    }
  }

  /** An absent member takes its first step, and then handles the input in the same turn. */
  *#create(before: NodeParts, input: Input, action: Action): Generator<Move> {
    const { attempt, steps, nodes } = this.#parts;
    const { actor } = before.local;
    const { mayRestart, mayStayDown } = attempt.rules.actor(actor);
    for (const creation of steps.take(before.local, creationBy(input))) {
      const { local, sends } = creation.result;
      const created = local && nodes.afterStep(before, creation);
      const alone = this.#stepMoves({ actor, action, creation }, undefined, created);
      if (created === undefined) {
        yield* alone;
        continue;
      }
      yield* this.#take(created, input, action, creation);
      if (input.kind === 'request' && input.as === 'create') continue;
      // Without `persist`, the first step's messages leave at once, and a crash can end the turn.
      if (sends.length === 0 || attempt.specs[actor]?.persist || !(mayRestart || mayStayDown))
        continue;
      for (const move of alone) yield { ...move, node: nodes.of({ ...created, mode: 'crashing' }) };
    }
  }

  /** Returns the whole move, and the parts of it that a crash can leave (reduction 6). */
  #stepMoves(
    start: Pick<Move, 'actor' | 'action' | 'creation'>,
    step: Sampled<Outcome> | undefined,
    after: NodeParts | undefined,
  ): Move[] {
    const { attempt, nodes } = this.#parts;
    const { actor, action, creation } = start;
    const { result: outcome, sample } = step ?? {};
    const all = sendsOf({ creation, outcome });
    const sends = after?.mode === 'crashing' ? leftAtCrash(all, 0) : all;
    const whole = {
      actor,
      action,
      creation,
      outcome,
      sample,
      sends,
      node: after && nodes.of(after),
    };
    const { mayRestart, mayStayDown } = attempt.rules.actor(actor);
    if (after === undefined || !(mayRestart || mayStayDown)) return [whole];
    const cut = sends.flatMap(({ link }, count) => {
      if (link.loses || link.isReliable) return [];
      return {
        ...whole,
        sends: leftAtCrash(sends, count),
        node: nodes.of({ ...after, mode: 'crashing' }),
      };
    });
    return [whole, ...cut];
  }
}

/** Returns all messages of a move's steps, including those that a crash keeps from leaving. */
export function sendsOf({
  creation,
  outcome,
}: Pick<Move, 'creation' | 'outcome'>): readonly Message[] {
  const sends = outcome?.sends ?? [];
  return creation === undefined ? sends : [...creation.result.sends, ...sends];
}

/** Returns the messages before a crash at this position, and the stored, reliable ones. */
function leftAtCrash(sends: readonly Message[], position: number): Message[] {
  return sends.filter(({ link }, at) => at < position || link.isReliable);
}

/** Keeps the first of the moves that have the same result and the same group (reduction 2). */
function distinct(moves: readonly Move[], groupOf?: (move: Move) => unknown): Move[] {
  const byResult = new Map<string, Move>();
  for (const move of moves) {
    const { node, sends, memory, outcome, action, creation, isRefusal = false } = move;
    const history = `${outcome?.calls.length ? outcome.key : ''} ${action.kind === 'start'}`;
    const group = `${creation?.result.key} ${isRefusal} ${groupOf?.(move)}`;
    const key = `${node?.id} ${sends.map(({ id }) => id)} ${memory} ${history} ${group}`;
    if (!byResult.has(key)) byResult.set(key, move);
  }
  return [...byResult.values()];
}
