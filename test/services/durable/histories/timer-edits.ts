/** Edits of several timers in one state, which the machine's structure may not tell apart. */
import type { Prng } from '../../../../src/runtime/random/prng.js';

export interface TimerPart {
  readonly kind: 'timer';
  readonly state: string;
  readonly name: string;
  readonly ms: number;
  /**
   * An `inline` timer has no action name, so only its number tells it from another one. The timers
   * with `params` share one action.
   */
  readonly style: 'plain' | 'leaves' | 'named' | 'inline' | 'params';
  /** The root declares this timer of `side`. No instance leaves either state. */
  readonly isInRoot?: boolean;
  /** A `plain` timer may have a guard that always passes, and its number in its `params`. */
  readonly hasGuard?: boolean;
  readonly hasParams?: boolean;
}

type Timers = readonly TimerPart[];

const STYLES = ['inline', 'inline', 'inline', 'inline', 'inline', 'plain', 'params'] as const;

export function firstTimers(random: Prng, style?: TimerPart['style']): Timers {
  let timers: Timers = [];
  for (let left = 2 + random.below(2); left > 0; left--) {
    timers = editTimers(random, 'insert', timers, timers);
  }
  // The first deploy then finds both a fired and a pending timer.
  return timers.map((it, at) => ({
    ...it,
    style: style ?? it.style,
    ms: [505, 9_005][at] ?? it.ms,
  }));
}

/** `used` has the timers of all releases so far. */
export function editTimers(random: Prng, edit: string, given: Timers, used: Timers): Timers {
  const timers = shortestFirst(given);
  const unused = new Set<number>();
  while (unused.size <= timers.length) {
    const ms = 10 * (1 + random.below(random.bernoulli(1, 4) ? 100 : 2_000));
    if (!used.some((it) => it.ms === ms)) unused.add(ms);
  }
  const [ms = 0, ...others] = unused;
  const style = STYLES[random.below(STYLES.length)] as TimerPart['style'];
  if (edit === 'insert' || timers.length === 0) {
    return [...timers, { kind: 'timer', state: 'side', name: `t${used.length}`, style, ms }];
  }
  const at = random.below(timers.length);
  const timer = timers[at] as TimerPart;
  if (edit === 'drop') return timers.toSpliced(at, 1);
  if (edit === 'move') return timers.with(at, { ...timer, ms });
  if (edit === 'restyle') return timers.with(at, { ...timer, style });
  if (edit === 'condition') return timers.map((it) => ({ ...it, hasGuard: !timer.hasGuard }));
  if (edit === 'params') return timers.map((it) => ({ ...it, hasParams: !timer.hasParams }));
  if (edit === 'hoist') return timers.with(at, { ...timer, isInRoot: !timer.isInRoot });
  const present = timers.map((it) => it.ms);
  const numbers = { shift: present.with(at, ms), swap: present }[edit] ?? others;
  numbers.sort((a, b) => (edit === 'swap' ? b - a : a - b));
  return timers.map((it, rank) => ({ ...it, ms: numbers[rank] as number }));
}

/** Whether the timers differ at most in numbers that keep their order and reuse no old one. */
export function isRenumbering(a: Timers, b: Timers): boolean {
  // A fired timer with a new number and new `params` may be a new timer, so it may be refused.
  const describe = (timers: Timers) =>
    String(shortestFirst(timers).map((it) => `${labelOf(it)} ${it.hasParams === true}`));
  return describe(a) === describe(b) && !reusesNumber(a, b);
}

/**
 * Whether only the code inside a function shows which timer is which, after a change between two of
 * these releases. An instance may skip releases, so each pair counts.
 */
export function hidesIdentity(releases: readonly Timers[]): boolean {
  return releases.some((a) => releases.some((b) => looksLikeOtherEdit(a, b)));
}

function looksLikeOtherEdit(a: Timers, b: Timers): boolean {
  const changed = a.filter((it) => b.some(({ name, ms }) => name === it.name && ms !== it.ms));
  const isRewritten = (old: TimerPart): boolean =>
    b.some(({ name, style, ms, isInRoot }) => {
      return (
        name === old.name && style !== old.style && (ms !== old.ms || isInRoot !== old.isInRoot)
      );
    });
  // A timer with another action and another number or state looks like a new timer.
  if (a.some(isRewritten)) return true;
  const hasSameTimers = String(a.map(labelOf).sort()) === String(b.map(labelOf).sort());
  // A timer that takes the number of a removed one looks like an edit of that timer.
  if (reusesNumber(a, b) && !hasSameTimers) return true;
  if (hasSameTimers && changed.length <= 1) return false;
  // As many inline timers in another order look like new numbers.
  return [true, false].some((isInRoot) => {
    const [before = [], now = []] = [a, b].map((all) => {
      return shortestFirst(all).filter((it) => it.style === 'inline' && !!it.isInRoot === isInRoot);
    });
    const isKept = (it: TimerPart): boolean =>
      [a, b].every((all) =>
        all.some(
          (other) => other.name === it.name && other.ms === it.ms && other.isInRoot === it.isInRoot,
        ),
      );
    if (before.length !== now.length || [...before, ...now].every(isKept)) return false;
    return before.some((it, rank) => it.name !== now[rank]?.name);
  });
}

function reusesNumber(a: Timers, b: Timers): boolean {
  return a.some((it) =>
    b.some(({ state, ms, name }) => state === it.state && ms === it.ms && name !== it.name),
  );
}

function labelOf({ state, name, style, isInRoot = false }: TimerPart): string {
  return `${state} ${name} ${style} ${isInRoot}`;
}

function shortestFirst(timers: Timers): Timers {
  return timers.toSorted((a, b) => a.ms - b.ms);
}
