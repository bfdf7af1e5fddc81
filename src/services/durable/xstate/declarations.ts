/** Describes the work that states declare, so that a later deploy can tell what it has changed. */
import type { AnyStateNode, StateValue } from 'xstate';
import { digestOf } from './adapter.js';
import { usageDigestsOf } from './invoke-usage.js';

/** The timers and actors that the active states declare. A record stores them for comparison. */
export interface Declarations {
  /** The event type of each `after`. */
  readonly delays: readonly string[];
  readonly invokes: readonly Invoke[];
  /** The paths of the states that have completed, but whose `onDone` has not left them. */
  readonly completed: readonly string[];
}

/**
 * An invoke with an `id` is known by that id, and has no hashes. Otherwise only its position names
 * it, so a record has the hashes of its inline logic, its input and its whole configuration. Named
 * logic has them only if its state invokes it several times, and its `digest` is `NAMED`. Older
 * records lack some hashes, or have a `digest` in spite of an `id`.
 */
export type Invoke = readonly [
  id: string,
  src: string,
  digest?: number,
  input?: number,
  config?: number,
];
const INPUT = 3;
const CONFIG = 4;
export const NAMED = 0;

export function declarationsOf(nodes: readonly AnyStateNode[]): Declarations {
  const delays: string[] = [];
  const invokes: Invoke[] = [];
  if (!nodes.some(declaresAny)) return { delays, invokes, completed: [] };
  for (const { config, after, invoke } of nodes.filter(declaresAny)) {
    if (config.after) delays.push(...new Set(after.map(({ eventType }) => eventType)));
    for (const [at, { id, src }] of invoke.entries()) {
      const given = Array.isArray(config.invoke) ? config.invoke[at] : config.invoke;
      const name = String(src);
      const isInline = typeof given.src !== 'string';
      const isShared = invoke.some((it, other) => other !== at && it.src === src);
      if (given.id !== undefined || !(isInline || isShared)) invokes.push([id, name]);
      else
        invokes.push([id, name, isInline ? digestOf(given.src) : NAMED, ...usageDigestsOf(given)]);
    }
  }
  return { delays, invokes, completed: completedOf(nodes).map(({ path }) => path.join('.')) };
}

/**
 * The names under which a machine now has the logic of the active invokes with this `id`. Inline
 * logic is named by its position, which a deploy may change.
 */
export function sourcesOfInvoke(node: AnyStateNode, value: StateValue, id: string): string[] {
  const configs = [node.config.invoke ?? []].flat();
  const sources = node.invoke.filter((_, at) => configs[at]?.id === id).map((it) => String(it.src));
  for (const [name, inner] of Object.entries(typeof value === 'string' ? { [value]: {} } : value)) {
    const child = Object.hasOwn(node.states, name) ? node.states[name] : undefined;
    if (child !== undefined) sources.push(...sourcesOfInvoke(child, inner ?? {}, id));
  }
  return sources;
}

/** The active states that have completed, and that have an `onDone` with a target. */
export function completedOf(nodes: readonly AnyStateNode[]): AnyStateNode[] {
  const isComplete = (node: AnyStateNode): boolean => {
    const active = nodes.filter(({ parent }) => parent === node);
    if (node.type === 'parallel') return active.every(isComplete);
    return node.type === 'final' || active.some(({ type }) => type === 'final');
  };
  return nodes.filter((node) => {
    const onDone = node.config.onDone ? node.transitions.get(doneEventType(node)) : undefined;
    return onDone?.some(({ target }) => target !== undefined) && isComplete(node);
  });
}

/** An instance cannot have stayed in a leaf state that always leads to another state. */
export function isTransient({ type, always }: AnyStateNode): boolean {
  return type === 'atomic' && always?.some((it) => !it.guard && it.target !== undefined) === true;
}

export function doneEventType({ id }: AnyStateNode): string {
  return `xstate.done.state.${id}`;
}

function declaresAny({ config }: AnyStateNode): boolean {
  return config.after !== undefined || config.invoke !== undefined || config.onDone !== undefined;
}

/** Whether the position of a stored invoke may now belong to another invoke. */
export function mayHaveMoved(
  invoke: Invoke,
  stored: readonly Invoke[],
  now: readonly Invoke[],
): boolean {
  const [id, src, digest, input, config] = invoke;
  const inPlace = now.find((it) => it[0] === id && it[1] === src);
  if (digest === undefined || inPlace?.[2] === undefined) return false;
  if (digest === NAMED) {
    // Another build may change all hashes, so only a hash that has changed its position counts.
    const isElsewhere = (hash: typeof INPUT | typeof CONFIG): boolean => {
      const idsIn = (all: readonly Invoke[]): string[] =>
        all.filter((it) => it[1] === src && it[hash] === invoke[hash]).map(([other]) => other);
      return !idsIn(now).includes(id) && idsIn(now).some((it) => !idsIn(stored).includes(it));
    };
    return isElsewhere(INPUT) || isElsewhere(CONFIG);
  }
  const hasSameLogic = (it: Invoke): boolean => it[2] === digest;
  const isSame = (a: Invoke, b: Invoke): boolean =>
    a[1] === b[1] && a[2] === b[2] && (a[CONFIG] ?? b[CONFIG]) === (b[CONFIG] ?? a[CONFIG]);
  const changed = now.filter((it) => hasSameLogic(it) && !stored.some((old) => isSame(old, it)));
  if (inPlace[2] !== digest) return changed.length > 0;
  // An input that only this invoke has identifies it, even if a deploy has edited its transitions.
  const [first, ...others] = now.filter((it) => hasSameLogic(it) && it[INPUT] === input);
  const hadOwnInput = stored.every(
    (it) => it === invoke || !hasSameLogic(it) || it[INPUT] !== input,
  );
  if (first === inPlace && others.length === 0 && hadOwnInput) return false;
  // A swap of twins cannot be detected, and another build may change the hashes of all of them.
  const isTwin = (it: Invoke): boolean => !hasSameLogic(it) || it[CONFIG] === config;
  if (stored.every(isTwin)) return false;
  // Otherwise one of the invokes with this logic may be edited, but not two.
  return config !== undefined && changed.includes(inPlace) && changed.length > 1;
}
