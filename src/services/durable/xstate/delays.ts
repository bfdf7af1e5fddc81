/**
 * Matches the stored `after` timers of an actor with the delays that its machine has now. XState
 * puts the number into the timer's event, so a load renames a timer whose number has changed. The
 * load keeps the deadline, because processes with either number may run. The deadline moves when it
 * would be too early for the host that fires the timer, and in the sweep.
 */
import { createHash } from 'node:crypto';
import type { AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { type Actor, machineSnapshotOf, type RetiredDelay } from './internals.js';
import { deadlineOf, microsOf, type Timer } from './timers.js';

interface TimerOwner {
  timers: Timer[];
}

/** The delays of a stored state, and a hash of the transitions of each. */
interface StoredDelays {
  readonly delays: readonly string[];
  /** Release 0.4.0 stores none, so its timers get their new numbers at the first load. */
  readonly delayDigests: readonly number[] | undefined;
}

interface Delay {
  /** The type of its event, such as `xstate.after.500.order.open`. */
  readonly type: string;
  /** Its number or its name. */
  readonly key: string;
  readonly digest: number | undefined;
}

interface EarlierDelay extends Delay {
  /** Undefined if the id of its state has changed. `key` then includes that id. */
  readonly node: AnyStateNode | undefined;
  readonly status: 'pending' | 'fired' | 'retired';
}

interface MatchedDelays {
  /** The stored delays under their present names. */
  readonly delays: readonly string[];
  /** A timer that has fired, if a new delay may be either its edit or a further timer. */
  readonly ambiguous: string | undefined;
}

const PREFIX = 'xstate.after.';
/** An actor forgets its oldest retired delay beyond this number. Each needs an edit of its own. */
const RETIRED_MAX = 256;

const digests = new WeakMap<AnyStateNode, readonly number[]>();

/** The event types of the state's delays that are numbers, shortest first. */
export function orderedDelaysOf(node: AnyStateNode): readonly string[] {
  return shortestFirst(delaysOf(node)).map(({ type }) => type);
}

function delaysOf(node: AnyStateNode): readonly Delay[] {
  return [...new Set(node.after.map(({ eventType }) => eventType))].map((type) => {
    return { type, key: keyOfDelay(type, node), digest: digestOfDelay(node, type) };
  });
}

function keyOfDelay(type: string, node: AnyStateNode | undefined): string {
  return type.slice(PREFIX.length, node && -`.${node.id}`.length);
}

/** It omits the named delays. */
function shortestFirst<D extends Delay>(delays: readonly D[]): readonly D[] {
  const numbered = delays.filter(({ key }) => !Number.isNaN(Number(key)));
  return numbered.sort((a, b) => Number(a.key) - Number(b.key));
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
  return delaysOf(node).map(({ digest }) => digest as number);
}

function digestOfDelay(node: AnyStateNode, type: string): number {
  const actions = node.transitions.get(type)?.flatMap((it) => it.actions) ?? [];
  const names = actions.map((it) => (typeof it === 'string' ? it : Object(it).type));
  return createHash('sha256')
    .update(JSON.stringify([targetsOfDelay(node, type), names]))
    .digest()
    .readUInt32LE();
}

/**
 * Gives an actor's timers the names that its machine has now. A timer that has fired, and that the
 * machine no longer has, is _retired_: the actor remembers it until it leaves the state, so that a
 * later deploy does not start it again.
 */
export function matchDelays(owner: TimerOwner, actor: Actor, stored: StoredDelays): MatchedDelays {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  const earlier = earlierDelaysOf(owner, actor, stored);
  const matches = new Map<EarlierDelay, Delay>();
  const added = new Map(nodes.map((node) => [node, matchState(node, earlier, matches)]));
  const fired = earlier.filter((it) => it.status !== 'pending' && !matches.has(it));
  const ambiguous = fired.find((old) => {
    const candidates = old.node ? (added.get(old.node) as Delay[]) : [...added.values()].flat();
    return candidates.some((it) => old.status === 'fired' || mayReturnAs(old, it, earlier));
  });
  const retired = fired.flatMap(({ node, key, digest }): RetiredDelay[] => {
    return node ? [[node.path.join('.'), key, digest]] : [];
  });
  actor.retiredDelays = retired.length > 0 ? retired.slice(-RETIRED_MAX) : undefined;
  const taken = [...matches.values()].map(({ type }) => type);
  // A timer without a match must give up its name if another timer has taken it.
  const nameOf = (it: EarlierDelay): string =>
    matches.get(it)?.type ??
    (taken.includes(it.type) ? it.type.replace(PREFIX, `${PREFIX}~`) : it.type);
  owner.timers = owner.timers.map((timer) => {
    const delay = earlier.find((it) => it.status === 'pending' && it.type === timer.id);
    if (timer.source !== actor || delay === undefined) return timer;
    return { ...timer, id: nameOf(delay), event: { type: nameOf(delay) } };
  });
  const delays = earlier.filter((it) => it.status !== 'retired' || matches.has(it)).map(nameOf);
  return { delays, ambiguous: ambiguous?.type };
}

function earlierDelaysOf(
  { timers }: TimerOwner,
  actor: Actor,
  { delays, delayDigests }: StoredDelays,
): readonly EarlierDelay[] {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  const byLongestId = nodes.toSorted((a, b) => b.id.length - a.id.length);
  const retired = (actor.retiredDelays ?? []).flatMap(([path, key, digest]): EarlierDelay[] => {
    const node = nodes.find((it) => it.path.join('.') === path);
    return node
      ? [{ type: `${PREFIX}${key}.${node.id}`, key, digest, node, status: 'retired' }]
      : [];
  });
  const declared = delays.map((type, at): EarlierDelay => {
    const node = byLongestId.find(({ id }) => type.endsWith(`.${id}`));
    const status = timers.some((it) => it.source === actor && it.id === type) ? 'pending' : 'fired';
    return { type, key: keyOfDelay(type, node), digest: delayDigests?.[at], node, status };
  });
  return [...retired, ...declared];
}

/** Adds the matches for the delays of one state, and returns the delays that have none. */
function matchState(
  node: AnyStateNode,
  earlier: readonly EarlierDelay[],
  matches: Map<EarlierDelay, Delay>,
): readonly Delay[] {
  const unmatched = new Set(delaysOf(node));
  const candidates = (): EarlierDelay[] => earlier.filter((it) => !matches.has(it));
  const pair = (old: EarlierDelay | undefined, delay: Delay): void => {
    if (old !== undefined && unmatched.delete(delay)) matches.set(old, delay);
  };
  const pairBy = (isSame: (old: EarlierDelay, delay: Delay) => boolean): void => {
    for (const delay of unmatched) {
      const old = candidates().findLast((it) => isSame(it, delay));
      pair(old, delay);
    }
  };
  const isUnchanged = (old: EarlierDelay, { type, digest }: Delay): boolean =>
    old.type === type && old.digest === digest;
  pairBy((old, delay) => old.status === 'retired' && isUnchanged(old, delay));
  // Timers that differ only in their numbers are matched from shortest to longest.
  for (const digest of new Set([...unmatched].map((it) => it.digest))) {
    const now = shortestFirst([...unmatched].filter((it) => it.digest === digest));
    const similar = candidates().filter((it) => it.node === node && it.digest === digest);
    const all = shortestFirst(similar).filter((old) => {
      return old.status !== 'retired' || now.some((it) => mayReturnAs(old, it, earlier));
    });
    const declared = all.filter(({ status }) => status !== 'retired');
    const before = [declared, all].find(({ length }) => length === now.length);
    for (const [at, delay] of now.entries()) pair(before?.[at], delay);
  }
  pairBy((old, { type }) => old.type === type);
  pairBy((old, { key, digest }) => {
    return old.node === undefined && old.key.startsWith(`${key}.`) && old.digest === digest;
  });
  return [...unmatched];
}

/** A retired timer may return with another number, but never passes an unchanged timer like it. */
function mayReturnAs(old: EarlierDelay, delay: Delay, earlier: readonly EarlierDelay[]): boolean {
  const isPassed = ({ node, status, type, key, digest }: EarlierDelay): boolean => {
    if (status === 'retired' || node !== old.node || digest !== old.digest) return false;
    const [from, to, ms] = [old.key, delay.key, key].map(Number) as [number, number, number];
    const isBetween = Math.min(from, to) <= ms && ms <= Math.max(from, to);
    return isBetween && node?.transitions.has(type) === true;
  };
  return delay.digest === old.digest && !earlier.some(isPassed);
}

/** Forgets the retired delays of the states that these transitions have left or entered again. */
export function forgetExited(actor: Actor, transitions: readonly AnyTransitionDefinition[]): void {
  const kept = actor.retiredDelays?.filter(([path]) => !transitions.some((it) => exits(it, path)));
  actor.retiredDelays = kept?.length ? kept : undefined;
}

/** A transition exits the active states inside its domain, as XState defines it. */
function exits({ source, target, reenter }: AnyTransitionDefinition, path: string): boolean {
  if (!target?.length) return false;
  const isInside = (inner: string, { path: outer }: AnyStateNode): boolean =>
    outer.length === 0 ? inner !== '' : inner.startsWith(`${outer.join('.')}.`);
  const targetsAreIn = (node: AnyStateNode): boolean =>
    target.every((it) => isInside(it.path.join('.'), node) || (it === source && node === source));
  if (!reenter && targetsAreIn(source)) return isInside(path, source);
  let domain = source.parent;
  while (domain !== undefined && !targetsAreIn(domain)) domain = domain.parent;
  return domain === undefined ? reenter || path !== '' : isInside(path, domain);
}

/**
 * Gives each pending `after` the number that its machine has now. With `dueMicros`, it only extends
 * the timers that would otherwise fire too early. Returns whether any timer has changed.
 */
export function retimeDelays(owner: TimerOwner, dueMicros?: number): boolean {
  let hasChanged = false;
  for (const timer of owner.timers) {
    if (dueMicros !== undefined && deadlineOf(timer) > dueMicros) continue;
    const nodes: readonly AnyStateNode[] = machineSnapshotOf(timer.source)._nodes ?? [];
    const delay = nodes.flatMap((it) => it.after).find((it) => it.eventType === timer.id)?.delay;
    const delayMicros = typeof delay === 'number' ? microsOf(delay) : timer.delayMicros;
    if (delayMicros === timer.delayMicros) continue;
    if (dueMicros !== undefined && delayMicros < timer.delayMicros) continue;
    owner.timers = owner.timers.map((it) => (it === timer ? { ...timer, delayMicros } : it));
    hasChanged = true;
  }
  return hasChanged;
}
