/**
 * The `after` delays that a machine declares. XState puts a delay's number into the type of its
 * event, so a delay has no name that survives an edit. A record therefore stores hashes of each
 * delay's transitions, which `delay-pairs.ts` compares after a deploy.
 */
import { createHash } from 'node:crypto';
import type { AnyStateNode } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { machineSnapshotOf } from '../../../runtime/xstate/internals.js';
import { describeAction, describeGuard } from './descriptions.js';
import { deadlineOf, microsOf, type Timer } from './timers.js';

export interface Delay {
  readonly node: AnyStateNode;
  /** The type of its event, such as `xstate.after.500.order.open`. */
  readonly type: string;
  /** Its number or its name. */
  readonly key: string;
  /** A hash of its targets and of the names of its actions. */
  readonly digest: number;
  /** The low 32 bits are a hash of `actions`, and the next 20 are a hash of its guards. */
  readonly detail: number;
  /** Describes its actions with their arguments. */
  readonly actions: string;
  /** Its targets and named actions. Equal hashes say little about a delay that has none. */
  readonly names: readonly string[];
}

export const AFTER = 'xstate.after.';

const cache = new WeakMap<AnyStateNode, readonly Delay[]>();

/** The delays of these states, in the order of `declarationsOf`. */
export function delaysOf(nodes: readonly AnyStateNode[]): readonly Delay[] {
  const all: Delay[] = [];
  // Each commit of an instance with a delay runs this loop, and `flatMap` is several times slower.
  for (const node of nodes) {
    if (node.config.after) all.push(...getOrAdd(cache, node, () => delaysOfState(node)));
  }
  return all;
}

function delaysOfState(node: AnyStateNode): readonly Delay[] {
  return [...new Set(node.after.map(({ eventType }) => eventType))].map((type) => {
    const transitions = node.transitions.get(type) ?? [];
    const actions = transitions.flatMap((it) => it.actions);
    const types = actions.map((it) => (typeof it === 'string' ? it : Object(it).type));
    const guards = transitions.map(({ guard }) => describeGuard(node.machine, guard));
    const described = actions.map(describeAction).join();
    return {
      node,
      type,
      key: type.slice(AFTER.length, -`.${node.id}`.length),
      digest: hashOf([targetsOfDelay({ node, type }), types]),
      detail: (hashOf(guards) >>> 12) * 2 ** 32 + hashOf(described),
      actions: described,
      names: [
        ...transitions.flatMap(({ target = [] }) => target.map(({ id }) => id)),
        ...actions.filter((it) => typeof it !== 'function').map(describeAction),
      ],
    };
  });
}

/** Whether a stored timer's actions had these arguments. An argument may be the timer's number. */
export function hasSameArguments(
  old: { readonly key: string; readonly detail: number | undefined },
  delay: Delay,
): boolean {
  // A record from before cluster version 6 has no hash to compare.
  const { detail = delay.detail } = old;
  const renumbered = delay.actions.replace(/\d+(\.\d+)?/g, (it) =>
    it === delay.key ? old.key : it,
  );
  return [delay.actions, renumbered].some((it) => hashOf(it) === detail % 2 ** 32);
}

export function targetsOfDelay({ node, type }: Pick<Delay, 'node' | 'type'>): unknown {
  return node.transitions.get(type)?.map(({ target }) => target?.map(({ path }) => path));
}

/** It omits the named delays. */
export function shortestFirst<D extends Pick<Delay, 'key'>>(delays: readonly D[]): readonly D[] {
  const numbered = delays.filter(({ key }) => !Number.isNaN(Number(key)));
  return numbered.sort((a, b) => Number(a.key) - Number(b.key));
}

function hashOf(parts: unknown): number {
  return createHash('sha256').update(JSON.stringify(parts)).digest().readUInt32LE();
}

/**
 * Gives each pending `after` the number that its machine has now. With `dueMicros`, it only extends
 * the timers that would otherwise fire too early. Returns whether any timer has changed.
 */
export function retimeDelays(owner: { timers: Timer[] }, dueMicros?: number): boolean {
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
