/**
 * Handles a deploy that changes only the numbers in a state's `after`. XState puts the number into
 * the timer's event, so a load renames the timer. It keeps the deadline, because processes with
 * either number may load the instance. The sweep changes the deadline once all processes agree.
 */
import type { AnyStateNode } from 'xstate';
import { type Actor, machineSnapshotOf } from './internals.js';
import { microsOf, type Timer } from './timers.js';

interface TimerOwner {
  timers: Timer[];
}

/** Gives an actor's timers the names that its machine has now. Returns the renamed `stored`. */
export function renameDelays(
  owner: TimerOwner,
  actor: Actor,
  stored: readonly string[],
): readonly string[] {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  const isPending = (id: string): boolean =>
    owner.timers.some((it) => it.source === actor && it.id === id);
  const names = new Map(nodes.flatMap((node) => renumberedDelaysOf(node, stored, isPending)));
  owner.timers = owner.timers.map((timer) => {
    const id = timer.source === actor ? names.get(timer.id ?? '') : undefined;
    return id === undefined ? timer : { ...timer, id, event: { type: id } };
  });
  return stored.map((it) => names.get(it) ?? it);
}

/** Pairs the stored delays of a state with its present ones, if their number and order is equal. */
function renumberedDelaysOf(
  node: AnyStateNode,
  stored: readonly string[],
  isPending: (id: string) => boolean,
): (readonly [before: string, now: string])[] {
  const suffix = `.${node.id}`;
  const numberOf = (it: string): number => Number(it.slice('xstate.after.'.length, -suffix.length));
  const numbered = (all: readonly string[]): string[] =>
    [...new Set(all)]
      .filter((it) => it.endsWith(suffix) && !Number.isNaN(numberOf(it)))
      .sort((a, b) => numberOf(a) - numberOf(b));
  const before = numbered(stored);
  const now = numbered(node.after.map(({ eventType }) => eventType));
  if (before.length !== now.length) return [];
  const pairs = before.map((it, at) => [it, now[at] as string] as const);
  if (pairs.some(([old, id]) => old !== id && (now.includes(old) || before.includes(id))))
    return [];
  // A timer that has fired without ending its state is not one that always ends the state.
  const alwaysLeaves = (id: string): boolean =>
    node.transitions.get(id)?.some(({ guard, target }) => {
      return !guard && target?.some((it) => !isWithin(it, node));
    }) === true;
  return pairs.filter(([old, id]) => isPending(old) || !alwaysLeaves(id));
}

function isWithin(node: AnyStateNode | undefined, outer: AnyStateNode): boolean {
  return node !== undefined && (node === outer || isWithin(node.parent, outer));
}

/** Gives each pending `after` the number that its machine has now. Returns whether any changes. */
export function retimeDelays(owner: TimerOwner): boolean {
  const before = owner.timers;
  owner.timers = before.map((timer) => {
    const nodes: readonly AnyStateNode[] = machineSnapshotOf(timer.source)._nodes ?? [];
    const delay = nodes
      .flatMap(({ after }) => after)
      .find((it) => it.eventType === timer.id)?.delay;
    const delayMicros = typeof delay === 'number' ? microsOf(delay) : timer.delayMicros;
    return delayMicros === timer.delayMicros ? timer : { ...timer, delayMicros };
  });
  return owner.timers.some((it, at) => it !== before[at]);
}
