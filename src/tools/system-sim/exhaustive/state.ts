/**
 * The model of the exhaustive search. The verdict "complete" rests on the arguments in this file.
 *
 * ## States
 *
 * A state has a node for each actor, the `memory` of the checks and stubs, the history of
 * `linearizable`, and the time. A node (`nodes.ts`) has all that belongs to one actor: its local
 * state (`local-steps.ts`), whether it is up, its timers and invokes, and the messages in flight to
 * it (`links.ts`). Equal parts are one object with a number, so a state is a row of integers.
 *
 * An actor's children belong to its local state (`tree-data.ts`), and their timers and invokes to
 * its node. A new child takes the lowest free number, so replacing a child does not add a state.
 *
 * A family has a node without a machine, and so has each member that does not exist. When a move
 * sends to a member without a node, the search starts again with wider rows (`explore.ts`). It
 * reports no bound in between, so no finished bound lacks a member.
 *
 * ## Moves
 *
 * A move (`moves.ts`) is one thing that one actor does: it receives a message or a request, fires a
 * timer, runs a stub, handles a stub's result, crashes or restarts. The move depends only on the
 * actor's node, the memory and the time. It replaces that node, and may add messages to any node. A
 * transition (`transitions.ts`) applies a move or lets time pass, and then runs the checks.
 *
 * A reliable link is an ideal queue for each pair of actors or members. A move is a stored step, so
 * its reliable messages enter their queues in that move, and the message that it handles leaves its
 * queue in that move. A step that a crash has kept from the disk has no effect that a check or an
 * actor can see, so it is no move. The messages stay in the queue through the crashes of both ends,
 * and may be late while either end is down. A restart handles its overdue timers in its own move,
 * and so before the waiting messages. A queue to an actor that is down for ever is dropped.
 *
 * A request is never in flight. It may be sent at any moment, so a delay would add no run. A stub
 * has one move for each combination of its `choose` options, so those are not samples. A
 * request is an `ask`, and also a `send` if its step reads the sender, which is all that differs.
 *
 * With `retries`, the backoff and the timeout of an attempt are timers. An attempt that times out
 * is an abandoned invoke. Idempotency keys are a part of the state only once a stub reads one.
 * On threads, an attempt and its timeout start only after the step's sync, and after the wait for
 * `concurrency`. The model has no such limit. Instead, a timeout holds back no other timer.
 *
 * A request, or a message to `member(family, key)`, creates an absent member in the same move, as
 * in `Partition`. With `membersMax`, the transition counts the members, and allows either that move
 * or a refusal. Any other message to an absent member is always refused. No check sees a dead
 * letter, so a refusal only removes the message. With `expireAfterMs`, a finished member has one
 * timer, which removes it. A crash does not reset it.
 *
 * A crash or a restart is a move of the family, and changes all members (`family-crashes.ts`).
 * After a restart, each stored member starts in a move of its own. The members' timers and starts
 * are independent of each other, as in a family with several partitions. That only adds runs.
 *
 * ## Reductions
 *
 * The checks see only the snapshots, the memory, the calls, `isDown` and the time. A reduction
 * loses no violation if each run that it omits shows the checks the same as a run that it keeps.
 * `within` sees the same as a check, so it ends both runs at the same point.
 * `test/tools/system-sim/exhaustive/comparison.ts` tests that against a search without any of them.
 *
 * 1. A loss is not a move. No check sees the messages in flight, so a message that never arrives
 *    is the same as a lost one. On an ordered link, the arrival of a later message removes it.
 *    Likewise, no move removes the reliable messages that a permanent crash keeps from leaving.
 * 2. The search skips a move that changes nothing, and a move with the same result as another one.
 *    The skipped move leads to a state that the search visits anyway. That includes a limited
 *    request without any effect, because the state before it allows all runs of the state after it.
 * 3. An echo is a move that only adds messages to links of the kind `SET`. The search makes it at
 *    once, and skips the state before it. The new messages block nothing and need not arrive, so
 *    the state after the echo allows every run that the state before it allows. A request is an
 *    echo only if its messages can be lost, because `eventually` must hold without requests.
 * 4. A message on a link with `reorder` is dropped if it does nothing in the receiver's local
 *    state. That is a guess. `dead-messages.ts` tests it against every later local state of the
 *    receiver before the search reports a bound, and starts again if the message was needed.
 * 5. A crash and its restart are one move, unless the downtime can be seen: by `isDown`, by a
 *    deadline, or by a missed message that the network could not have lost. Otherwise a downtime is
 *    the same as a period in which the actor makes no move, its reliable messages wait, and the
 *    network loses its other messages.
 * 6. A crash can keep the last messages of a step from leaving, apart from the reliable ones. The
 *    search tries that only if the first unsent message is on a link without `loss`. Otherwise the
 *    result is the same as if that message had left before the crash, and the network had lost it.
 * 7. An abandoned invoke (an "orphan" in the code) is forgotten if its stub reads neither the
 *    memory nor the clock. The machine ignores the result, so the stub can change only the memory.
 *    A stub that reads the clock might read the memory at a later time.
 * 8. Time is left out, so a timer may fire at any moment, except before an older timer of its actor
 *    whose delay is no longer, unless that is an attempt's timeout. Every real run has that order,
 *    so this only adds runs. The search starts again with deadlines if the code reads the clock, or
 *    if the simulator refuses a finding for its timing.
 * 9. A check runs once for each combination of the fields that it reads (`check-memo.ts`). The
 *    other fields cannot change its result.
 * 10. Two memories that differ only in the order of a map or a set count as one. Only an iteration
 *    can see that order, and after the first one the search starts again without this reduction.
 * 11. A stored member starts with its family if its start has one result, and changes nothing that
 *    a check or another actor can see. The started member can still wait before any other move.
 *
 * ## Omissions
 *
 * These can lose a violation, so each one rules out "complete", and the verdict names it:
 *
 * - A random number takes three values (`samples.ts`), and an id takes one.
 * - A random number, an id or a time that the module reads while it loads takes one value.
 * - With deadlines, time passes only in jumps, and messages take no time. `eventually` is not tried
 *   after a long jump.
 * - A node keeps at most `EQUAL_ORPHANS_MAX` equal abandoned invokes (`budget.ts`).
 * - While a reliable queue from or to an actor holds two equal messages, the actor gets no timeout
 *   and no unlimited request whose step sends a reliable message or starts an invoke. The queue
 *   would otherwise be endless (`transitions.ts`).
 * - A check runs in each order of the members (`member-order.ts`), but only up to `MEMBER_ORDERS`.
 *   If the orders leave different memories, the search keeps one.
 * - The search makes no move from a state that fails `within`.
 * - All asks of one listed request have one sender address. A new one each time would make every
 *   system that stores its caller infinite. That omits nothing unless a state holds the address.
 * - The budget can end. Only the runs up to the last finished bound then count (`search.ts`).
 *
 * ## Assumptions
 *
 * The reference states this as a part of the model, so it does not rule out "complete":
 *
 * - `within` and `sometimes` get the members of a family in the order of their keys.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Move } from './moves.js';
import type { Node } from './nodes.js';

export const DAY_MICROS = 86_400_000_000;
/**
 * A deadline that the code compares with the clock has no timer. So if the code reads the clock,
 * time can also pass by these amounts. The long jump passes a deadline of up to a year.
 */
export const JUMP_MICROS = { short: 60_000_000, long: 400 * DAY_MICROS };

export interface State {
  readonly nodes: Node[];
  /** The numbers of a memory in `CheckResults`, and of a history in `Histories`. */
  memory: number;
  history: number;
  /** Always 0, unless the code reads the clock. */
  now: Micros;
  /** A correct system may give up after a long jump, so `eventually` is not tried from then on. */
  hasLongJump: boolean;
}

/** A move of one actor, the time that passes for all of them, or `CHECK_AGAIN`. */
export type Transition = Move | Micros;

/**
 * The simulator runs the invariant after steps, and not after a crash or when time passes. Any idle
 * step can run it, though. This transition stands for such a step.
 */
export const CHECK_AGAIN = 0;

export interface TraceEntry {
  readonly transition: Transition;
  readonly isEcho?: boolean;
}

export type Check = 'invariant' | 'exception' | 'linearizable' | 'eventually';

export function emptyState(): State {
  return { nodes: [], memory: 0, history: 0, now: 0, hasLongJump: false };
}
