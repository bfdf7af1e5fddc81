/**
 * Handles a deploy that changes only the numbers in a state's `after`. XState puts the number into
 * the timer's event, so a load renames the timer. It keeps the deadline, because processes with
 * either number may load the instance. The sweep changes the deadline once all processes agree.
 */
import { createHash } from 'node:crypto';
import type { AnyStateNode } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { type Actor, machineSnapshotOf } from './internals.js';
import { microsOf, type Timer } from './timers.js';

interface TimerOwner {
  timers: Timer[];
}

/** The delays of a stored state, and a hash of the transitions of each. */
interface StoredDelays {
  readonly delays: readonly string[];
  /** Release 0.4.0 stores none, so its timers get their new numbers at the first load. */
  readonly delayDigests: readonly number[] | undefined;
}

const PREFIX = 'xstate.after.';

const digests = new WeakMap<AnyStateNode, readonly number[]>();

/** The event types of the state's delays that are numbers, shortest first. */
export function orderedDelaysOf(
  node: AnyStateNode,
  types = node.after.map(({ eventType }) => eventType),
): readonly string[] {
  const suffix = `.${node.id}`;
  const numberOf = (it: string): number => Number(it.slice(PREFIX.length, -suffix.length));
  return [...new Set(types)]
    .filter((it) => it.endsWith(suffix) && !Number.isNaN(numberOf(it)))
    .sort((a, b) => numberOf(a) - numberOf(b));
}

export function targetsOfDelay(node: AnyStateNode, type: string): unknown {
  return node.transitions.get(type)?.map(({ target }) => target?.map(({ path }) => path));
}

/** The hashes of the targets and action names of each delay, in the order of `declarationsOf`. */
export function delayDigestsOf(nodes: readonly AnyStateNode[]): readonly number[] {
  const all: number[] = [];
  // Each commit of an instance with a delay runs this loop, and `flatMap` is several times slower.
  for (const node of nodes) {
    if (node.config.after) all.push(...getOrAdd(digests, node, () => digestsOfState(node)));
  }
  return all;
}

function digestsOfState(node: AnyStateNode): readonly number[] {
  const types = new Set(node.after.map(({ eventType }) => eventType));
  return [...types].map((it) => digestOfDelay(node, it));
}

function digestOfDelay(node: AnyStateNode, type: string): number {
  const actions = node.transitions.get(type)?.flatMap((it) => it.actions) ?? [];
  const names = actions.map((it) => (typeof it === 'string' ? it : Object(it).type));
  return createHash('sha256')
    .update(JSON.stringify([targetsOfDelay(node, type), names]))
    .digest()
    .readUInt32LE();
}

/** Gives an actor's timers the names that its machine has now. Returns the renamed delays. */
export function renameDelays(
  owner: TimerOwner,
  actor: Actor,
  stored: StoredDelays,
): readonly string[] {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  const names = new Map(nodes.flatMap((node) => renumberedDelaysOf(node, stored)));
  owner.timers = owner.timers.map((timer) => {
    const id = timer.source === actor ? names.get(timer.id ?? '') : undefined;
    return id === undefined ? timer : { ...timer, id, event: { type: id } };
  });
  return stored.delays.map((it) => names.get(it) ?? it);
}

/** Pairs the stored delays of a state with its present ones, if they differ only in numbers. */
function renumberedDelaysOf(
  node: AnyStateNode,
  { delays, delayDigests }: StoredDelays,
): (readonly [before: string, now: string])[] {
  const before = orderedDelaysOf(node, [...delays]);
  const now = orderedDelaysOf(node);
  if (before.length !== now.length) return [];
  const pairs = before.map((it, at) => [it, now[at] as string] as const);
  const isSame = ([old, id]: readonly [string, string]): boolean =>
    delayDigests?.[delays.indexOf(old)] === digestOfDelay(node, id);
  // Two changed delays with equal hashes may have changed places, as two inline actions can.
  const changed = pairs.filter(([old, id]) => old !== id).map(([, id]) => digestOfDelay(node, id));
  return pairs.every(isSame) && new Set(changed).size === changed.length ? pairs : [];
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
