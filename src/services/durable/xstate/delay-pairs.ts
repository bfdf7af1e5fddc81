/**
 * Decides which stored timer each delay of a changed machine continues. `pairDelays` finds the most
 * likely pairs, and `doubtsOf` finds the delays for which another pairing would disagree on whether
 * they have fired. Only that can lose or repeat an effect, so pending timers are never in doubt.
 */
import type { AnyStateNode } from 'xstate';
import { type Delay, hasSameArguments, shortestFirst } from './delays.js';

export interface StoredDelay extends Pick<Delay, 'type' | 'key'> {
  /** Undefined if no active state is known to be its state. */
  readonly node: AnyStateNode | undefined;
  /** Records have a `digest` from cluster version 5, and a `detail` from version 6. */
  readonly digest: number | undefined;
  readonly detail: number | undefined;
  /** A _retired_ timer has fired, and an earlier deploy has then removed it. */
  readonly status: 'pending' | 'fired' | 'retired';
}

export type DelayPairs = ReadonlyMap<Delay, StoredDelay>;
type Rule = (old: StoredDelay, delay: Delay) => boolean;

/** Applies the rules in order. Each rule sees the timers and delays that are still unpaired. */
export function pairDelays(stored: readonly StoredDelay[], delays: readonly Delay[]): DelayPairs {
  const pairs = new Map<Delay, StoredDelay>();
  const unpaired = new Set(stored);
  const pairBy = (rule: Rule): void => {
    for (const delay of delays.filter((it) => !pairs.has(it))) {
      const old = [...unpaired].find((it) => rule(it, delay));
      if (old !== undefined && unpaired.delete(old)) pairs.set(delay, old);
    }
  };
  // The timer is unchanged.
  pairBy((old, delay) => hasSameKey(old, delay) && looksAlike(old, delay));
  // Guards and `params` tell timers with equal names apart. After that, the names alone decide.
  for (const matches of [isTwin, isNamesake]) {
    // It may have a new number.
    const open = delays.filter((it) => !pairs.has(it));
    const inOrder = pairInOrder([...unpaired], open, matches);
    pairBy((old, delay) => inOrder.get(delay) === old);
    // It returns, and its names leave no other choice.
    pairBy((old, it) => old.status === 'retired' && isIdentified(old, it, stored, delays, matches));
  }
  // Only its transitions have changed.
  pairBy((old, delay) => old.status !== 'retired' && hasSameKey(old, delay));
  // It has fired, and has moved to another state. `upgrade.ts` moves the pending timers.
  pairBy((old, delay) => hasFired(old) && mayHaveMoved(old, delay) && looksAlike(old, delay));
  return pairs;
}

/** For each delay that may or may not have fired, another stored timer that it may continue. */
export function doubtsOf(
  stored: readonly StoredDelay[],
  delays: readonly Delay[],
  pairs: DelayPairs,
): DelayPairs {
  const paired = new Set(pairs.values());
  const added = delays.filter((it) => !pairs.has(it));
  const inOrder = pairInOrder(stored, delays, isTwin);
  const namesakes = pairInOrder(stored, delays, isNamesake);
  const edited = stored.filter(
    (old) => !delays.some((it) => pairs.get(it) === old && looksAlike(old, it)),
  );
  const isRival = (old: StoredDelay, delay: Delay): boolean => {
    const chosen = pairs.get(delay);
    // All numbers may have shifted, so that a timer has taken the number of its neighbor.
    if (inOrder.get(delay) === old) return true;
    if (chosen && hasSameKey(chosen, delay)) {
      // Such a shift is also possible if `params` change with the numbers.
      if (namesakes.get(delay) === old && edited.some((it) => isNamesake(it, delay))) return true;
    }
    // New guards or `params` may hide that the delay continues another timer with its actions.
    if (chosen && edited.includes(chosen) && edited.includes(old) && old.digest === delay.digest) {
      if (old.node === delay.node && chosen.digest !== delay.digest) return true;
      if (hasSameArguments(old, delay) && !hasSameArguments(chosen, delay)) return true;
      if (!hasSameKey(chosen, delay) && (hasSameKey(old, delay) || !paired.has(old))) return true;
    }
    // The timer with this number may have new transitions, unless names show that it has moved.
    if (hasSameKey(old, delay) && (old.status !== 'retired' || !(chosen || paired.has(old)))) {
      const [successor] = [...pairs].find(([, it]) => it === old) ?? [];
      if (!successor) return !chosen || !isIdentified(chosen, delay, stored, delays, isNamesake);
      if (hasOwnName(delay, successor) && hasOwnName(successor, delay)) return false;
      // A timer without names can only have changed places with one that has names.
      return !chosen || [delay, successor].filter(({ names }) => names.length === 0).length !== 1;
    }
    if (paired.has(old)) return false;
    // A delay that seems to be new may be the edit of a timer that seems to be removed.
    if (chosen === undefined) {
      const isInPlace = (old.node ?? delay.node) === delay.node || mayHaveMoved(old, delay);
      return (
        looksAlike(old, delay) || hasSameNames(old, delay) || (old.status === 'fired' && isInPlace)
      );
    }
    // The numbers may have shifted in a deploy that has also added, removed or edited a timer.
    if (old.node !== delay.node || hasFired(old)) return false;
    const hasNewShorter = added.some(
      (it) => it.node === delay.node && Number(it.key) < Number(delay.key),
    );
    return hasNewShorter && !isIdentified(chosen, delay, stored, delays, isTwin);
  };
  const doubts = new Map<Delay, StoredDelay>();
  for (const delay of delays) {
    const rival =
      stored.find((it) => hasFired(it) !== hasFired(pairs.get(delay)) && isRival(it, delay)) ??
      ifReplaced(delay, pairs.get(delay));
    if (rival !== undefined) doubts.set(delay, rival);
  }
  return doubts;
}

/** Returns a fired timer whose number and arguments both differ, so that the delay may be new. */
function ifReplaced(delay: Delay, chosen: StoredDelay | undefined): StoredDelay | undefined {
  if (chosen === undefined || chosen.key === delay.key || !hasFired(chosen)) return undefined;
  return hasSameArguments(chosen, delay) ? undefined : chosen;
}

export function hasFired(old: StoredDelay | undefined): boolean {
  return old !== undefined && old.status !== 'pending';
}

export function looksAlike(old: Pick<StoredDelay, 'digest' | 'detail'>, delay: Delay): boolean {
  return old.digest === delay.digest && (old.detail ?? delay.detail) === delay.detail;
}

/** Pairs the timers of a state that match from shortest to longest, if equally many. */
function pairInOrder(
  stored: readonly StoredDelay[],
  delays: readonly Delay[],
  matches: Rule,
): DelayPairs {
  const declared = stored.filter(({ status }) => status !== 'retired');
  const pairs = new Map<Delay, StoredDelay>();
  for (const delay of delays) {
    const before = shortestFirst(declared.filter((old) => matches(old, delay)));
    const now = shortestFirst(delays.filter((it) => before.some((old) => matches(old, it))));
    const old = before[now.indexOf(delay)];
    if (old !== undefined && before.length === now.length) pairs.set(delay, old);
  }
  return pairs;
}

/** Whether both have names, and match only each other. */
function isIdentified(
  old: StoredDelay,
  delay: Delay,
  stored: readonly StoredDelay[],
  delays: readonly Delay[],
  matches: Rule,
): boolean {
  const isOnlyTimer = stored.every((it) => matches(it, delay) === (it === old));
  const isOnlyDelay = delays.every((it) => it === delay || !matches(old, it));
  return delay.names.length > 0 && isOnlyTimer && isOnlyDelay;
}

function hasOwnName({ names }: Delay, other: Delay): boolean {
  return names.some((it) => !other.names.includes(it));
}

function isTwin(old: StoredDelay, delay: Delay): boolean {
  return old.node === delay.node && looksAlike(old, delay);
}

function isNamesake(old: StoredDelay, delay: Delay): boolean {
  return old.node === delay.node && hasSameNames(old, delay);
}

/** Whether both have the same targets and named actions, whatever their guards and `params`. */
export function hasSameNames({ digest }: Pick<StoredDelay, 'digest'>, delay: Delay): boolean {
  return digest === delay.digest && delay.names.length > 0;
}

function hasSameKey(old: StoredDelay, delay: Delay): boolean {
  return old.node === delay.node && old.key === delay.key;
}

/** Whether the timer's key is now in an ancestor, a descendant or a renamed state. */
function mayHaveMoved({ node, key }: StoredDelay, delay: Delay): boolean {
  const path = node?.path ?? [];
  return key === delay.key && path.every((name, at) => name === (delay.node.path[at] ?? name));
}
