/**
 * Adapts the stored `after` timers of an actor to the machine that it has now. A load renames a
 * timer whose number has changed, but keeps its deadline, because processes with either number may
 * run (see `retimeDelays`). An actor remembers a fired timer that the machine no longer has until
 * it leaves the state, so that a later deploy does not start that timer again.
 */
import type { AnyStateNode, AnyTransitionDefinition, StateValue } from 'xstate';
import { machineSnapshotOf, nodesOf } from '../../../runtime/xstate/internals.js';
import { leavesOf } from '../../../runtime/xstate/snapshots.js';
import type { Actor, RetiredDelay } from './adapter.js';
import {
  type DelayPairs,
  doubtsOf,
  hasFired,
  hasSameNames,
  looksAlike,
  pairDelays,
  type StoredDelay,
} from './delay-pairs.js';
import { AFTER, type Delay, delaysOf } from './delays.js';
import { pathOfState } from './shape.js';
import type { Timer } from './timers.js';

/** A stored state, and the `type`, `digest` and `detail` of each of its delays. */
export interface StoredDelays {
  readonly value: StateValue;
  readonly delays: readonly string[];
  readonly delayDigests: readonly number[] | undefined;
  readonly delayDetails: readonly number[] | undefined;
}

/** An actor forgets its oldest retired delay beyond this number. Each needs an edit of its own. */
const RETIRED_MAX = 256;

/** Returns the stored delays under their present names, and the doubts that forbid the load. */
export function adaptDelays(
  owner: { timers: Timer[] },
  actor: Actor,
  record: StoredDelays,
  { isMigrated }: { readonly isMigrated: boolean },
): { readonly delays: readonly string[]; readonly doubts: DelayPairs } {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  const delays = delaysOf(nodes);
  const stored = [...declaredDelaysOf(owner.timers, actor, record), ...retiredDelaysOf(actor)];
  const pairs = pairDelays(stored, delays);
  const doubts = doubtsOf(stored, delays, pairs);
  const successors = new Map([...pairs].map(([delay, old]) => [old, delay]));
  const retired = stored.flatMap((old): RetiredDelay[] => {
    // A migration settles the doubts, so the timers that have caused them must not cause more.
    if ([...doubts.keys()].some((it) => looksAlike(old, it))) return [];
    const isRetired =
      hasFired(old) && !successors.has(old) && nodes.includes(old.node as AnyStateNode);
    return isRetired && old.node ? [[pathOfState(old.node), old.key, old.digest, old.detail]] : [];
  });
  actor.retiredDelays = retired.length > 0 ? retired.slice(0, RETIRED_MAX).reverse() : undefined;
  for (const [delay, old] of isMigrated ? pairs : []) {
    // A migration starts each timer that has a new number, or that may not have fired.
    if (old.key !== delay.key || (hasFired(old) && doubts.has(delay))) successors.delete(old);
  }
  const nameOf = (old: StoredDelay): string =>
    successors.get(old)?.type ?? unusedNameOf(old, delays);
  owner.timers = owner.timers.map((timer) => {
    const old = timer.source === actor && stored.find(({ type }) => type === timer.id);
    return old ? { ...timer, id: nameOf(old), event: { type: nameOf(old) } } : timer;
  });
  const declared = stored.filter((it) => it.status !== 'retired' || successors.has(it));
  return { delays: declared.map(nameOf), doubts: isMigrated ? new Map() : doubts };
}

/** The name of a timer that no delay continues. It must differ from the names of all delays. */
function unusedNameOf({ type, key, node }: StoredDelay, delays: readonly Delay[]): string {
  const name = node ? `${AFTER}${key}.${node.id}` : type;
  return delays.some((it) => it.type === name) ? name.replace(AFTER, `${AFTER}~`) : name;
}

function declaredDelaysOf(
  timers: readonly Timer[],
  actor: Actor,
  record: StoredDelays,
): readonly StoredDelay[] {
  const { _nodes: nodes, machine } = machineSnapshotOf(actor);
  const delays = delaysOf(nodes);
  const all = record.delays.map((type, at) => {
    const key = keyOf(type, delays);
    const id = type.slice(`${AFTER}${key}.`.length);
    const status = timers.some((it) => it.source === actor && it.id === type) ? 'pending' : 'fired';
    return {
      type,
      key,
      id,
      status,
      digest: record.delayDigests?.[at],
      detail: record.delayDetails?.[at],
    } as const;
  });
  const states = new Map(all.map(({ id }) => [id, nodesOf(machine).get(id)]));
  const wasActive = (node: AnyStateNode): boolean =>
    !node.parent ||
    leavesOf(record.value).some((it) => `${it}.`.startsWith(`${pathOfState(node)}.`));
  for (const [id, known] of states) {
    if (known !== undefined) continue;
    const free = nodes.filter(
      (it: AnyStateNode) => wasActive(it) && ![...states.values()].includes(it),
    );
    states.set(
      id,
      stateWithFormerId(
        id,
        all.filter((it) => it.id === id),
        free,
      ),
    );
  }
  return all.map((it) => ({ ...it, node: states.get(it.id) }));
}

/** Both a key and an id may contain dots, so the keys that the machine has now come first. */
function keyOf(type: string, delays: readonly Delay[]): string {
  const rest = type.slice(AFTER.length);
  const known =
    delays.find((it) => it.type === type) ??
    delays.find(({ key }) => key.includes('.') && rest.startsWith(`${key}.`));
  return known?.key ?? /^(\d+\.\d+(?=\.)|[^.]*)/.exec(rest)?.[0] ?? '';
}

/** A default id ends with the path of its state. Otherwise the state's delays must identify it. */
function stateWithFormerId(
  id: string,
  stored: readonly Omit<StoredDelay, 'node'>[],
  nodes: readonly AnyStateNode[],
): AnyStateNode | undefined {
  const onlyWith = (matches: (delay: Delay) => boolean): AnyStateNode | undefined => {
    const found = nodes.filter((it) => delaysOf([it]).some(matches));
    return found.length === 1 ? found[0] : undefined;
  };
  return (
    nodes.findLast((it) => id.endsWith(`.${pathOfState(it)}`)) ??
    onlyWith((delay) => stored.some(({ key }) => key === delay.key)) ??
    onlyWith((delay) => stored.some((old) => looksAlike(old, delay))) ??
    onlyWith((delay) => stored.some((old) => hasSameNames(old, delay)))
  );
}

/** The retired delays of the active states, newest first. */
function retiredDelaysOf(actor: Actor): readonly StoredDelay[] {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(actor)._nodes;
  return (actor.retiredDelays ?? []).toReversed().flatMap(([path, key, digest, detail]) => {
    const node = nodes.find((it) => pathOfState(it) === path);
    return node
      ? { type: `${AFTER}${key}.${node.id}`, key, digest, detail, node, status: 'retired' }
      : [];
  });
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
