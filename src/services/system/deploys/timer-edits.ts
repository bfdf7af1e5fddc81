/**
 * Adapts an actor's stored timers to edited code. A timer of `after` is known by its state and its
 * key. `docs/reference/deploys.md` has the rules as a table.
 */
import type { AnyMachineSnapshot, AnyStateNode, StateValue } from 'xstate';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import { activeStatesOf } from '../../../runtime/xstate/snapshots.js';
import { RESTORED } from '../messaging/messages.js';
import { delayMicrosOf } from '../stepping/stepper.js';
import type { DeclaredWork } from '../storage/declared-work.js';
import type { Timer } from '../storage/records.js';

const AFTER_EVENT = 'xstate.after.';

/** The timers of a record, and the keys that its states had. */
export interface StoredTimers {
  readonly timers: readonly Timer[];
  readonly work: DeclaredWork;
}

export interface TimerEdit extends StoredTimers {
  /** The actor's state under the new code. */
  readonly snapshot: AnyMachineSnapshot;
  /** The stored state value. */
  readonly value: StateValue;
  readonly self: object;
  /** The Unix time. Undefined with `keepDeadlines: false`, so that a timer has no due time. */
  readonly nowMs: number | undefined;
}

interface KeyChanges {
  readonly keys: readonly string[];
  readonly added: readonly string[];
  readonly removed: readonly string[];
  /**
   * The state has lost and gained keys, and one of its timers has fired. The new key may stand for
   * that timer or for another one, so only the user can say whether it should fire.
   */
  readonly isAmbiguous: boolean;
}

/** Returns a state whose edit needs `migrate`, if there is one. */
export function ambiguousStateOf(
  snapshot: AnyMachineSnapshot,
  stored: StoredTimers,
): AnyStateNode | undefined {
  return activeStatesOf(snapshot).find((state) => changesOf(state, stored).isAmbiguous);
}

/** Returns all pending timers after the edit. Throws if a named delay gives no number. */
export function editedTimers(edit: TimerEdit): Timer[] {
  const { snapshot, timers, nowMs } = edit;
  const kept = new Set<string | undefined>();
  const started: Timer[] = [];
  for (const state of activeStatesOf(snapshot)) {
    const { keys, added, removed, isAmbiguous } = changesOf(state, edit);
    const fresh = isAmbiguous ? keys : added;
    for (const key of keys) if (!fresh.includes(key)) kept.add(eventTypeOf(state, key));
    const replaced = isAmbiguous ? [] : removed.flatMap((it) => timerOf(state, it, timers) ?? []);
    for (const key of fresh) {
      const type = eventTypeOf(state, key);
      const moved = nowMs === undefined ? undefined : movedTimerOf(state, key, edit);
      if (moved !== undefined) {
        started.push({ ...moved, id: type, event: { type } });
        continue;
      }
      const timer = newTimer(type, key, edit);
      if (nowMs !== undefined) {
        timer.dueMs = Math.min(nowMs, ...replaced.map(startMsOf)) + timer.delayMicros / 1000;
      }
      started.push(timer);
    }
  }
  return [...timers.filter((it) => !isOfAfter(it) || kept.has(it.id)), ...started];
}

/**
 * Returns the pending timer with this key whose state no longer exists, if `state` is the only
 * newly entered state with that key. Of several such timers, it returns the earliest.
 */
function movedTimerOf(state: AnyStateNode, key: string, edit: TimerEdit): Timer | undefined {
  const { snapshot, timers, work, value } = edit;
  const prefix = eventTypeOf({ id: '' }, key);
  const orphans = timers.filter((timer) => {
    if (timer.dueMs === undefined || !isOfAfter(timer) || !timer.id?.startsWith(prefix))
      return false;
    const id = timer.id.slice(prefix.length);
    return !nodesOf(snapshot.machine).has(id) && work.delaysOf({ id }).includes(key);
  });
  if (orphans.length === 0) return undefined;
  const gaining = activeStatesOf(snapshot).filter((it) => changesOf(it, edit).added.includes(key));
  // A state whose explicit `id` has changed is newly entered too, but has its stored path.
  const atNewPaths = gaining.filter(({ path }) => !hasPath(value, path));
  const entered = atNewPaths.length > 0 ? atNewPaths : gaining;
  if (entered.length !== 1 || entered[0] !== state) return undefined;
  return orphans.reduce((a, b) => ((b.dueMs as number) < (a.dueMs as number) ? b : a));
}

function hasPath(value: StateValue | undefined, [first, ...rest]: readonly string[]): boolean {
  if (first === undefined || value === undefined) return value !== undefined;
  return typeof value === 'string'
    ? value === first && rest.length === 0
    : hasPath(value[first], rest);
}

function changesOf(state: AnyStateNode, { work, timers }: StoredTimers): KeyChanges {
  const stored = work.delaysOf(state);
  const keys = [...new Set(state.after.map(({ delay }) => String(delay)))];
  const added = keys.filter((it) => !stored.includes(it));
  const removed = stored.filter((it) => !keys.includes(it));
  const hasFired = (key: string): boolean => timerOf(state, key, timers) === undefined;
  const isAmbiguous = added.length > 0 && removed.length > 0 && stored.some(hasFired);
  return { keys, added, removed, isAmbiguous };
}

export function eventTypeOf({ id }: Pick<AnyStateNode, 'id'>, key: string): string {
  return `${AFTER_EVENT}${key}.${id}`;
}

function timerOf(state: AnyStateNode, key: string, timers: readonly Timer[]): Timer | undefined {
  const id = eventTypeOf(state, key);
  return timers.find((it) => it.id === id);
}

/** The other timers are those of a delayed `raise` or `sendTo`. They belong to no state. */
export function isOfAfter({ id, event }: Timer): boolean {
  return id === event.type && id.startsWith(AFTER_EVENT);
}

function startMsOf({ dueMs = Infinity, delayMicros }: Timer): number {
  return dueMs - delayMicros / 1000;
}

function newTimer(type: string, key: string, { snapshot, self }: TimerEdit): Timer {
  const { context, machine } = snapshot;
  const delay = Number.isNaN(Number(key)) ? machine.implementations.delays[key] : Number(key);
  const args = { context, event: { type: RESTORED }, self };
  const ms = typeof delay === 'function' ? delay(args as never, undefined) : delay;
  const delayMicros = delayMicrosOf(type, ms);
  return { event: { type }, delayMicros, id: type, to: undefined, isCancellable: true };
}
