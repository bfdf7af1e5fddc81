/**
 * Checks the first two guarantees of a deploy against the log and the history of each instance. The
 * checks use the generator's description of each release, and none of the product's comparisons.
 */
import type { StateValue } from 'xstate';
import type { HistoryStep } from '../../../../src/runtime/history/history-step.js';
import type { History } from './history.js';
import {
  activeStatesOf,
  DELAYS_MS,
  isAboutTimers,
  keyOfPart,
  type LogEntry,
  partsOf,
  type Release,
  type SentEvent,
  statesOf,
  timersOf,
} from './releases.js';

export interface Violation {
  readonly guarantee: 1 | 2 | 3 | 4;
  /** The same in all histories that fail in this way. */
  readonly kind: string;
  readonly detail: string;
}

/** An instance at the end of a history. */
export interface Outcome {
  readonly id: string;
  readonly value: StateValue;
  readonly log: readonly LogEntry[];
  readonly steps: readonly HistoryStep[];
  /** The ids of the events in its timers and in its inbox. */
  readonly pending: readonly number[];
}

/** What has happened to the events of a history. */
export interface EventTrace {
  /** The release of each process, in the order of their starts. */
  readonly started: readonly Release[];
  /** By id: the events that were set aside or have blocked an instance. */
  readonly kept: ReadonlyMap<number, { readonly value: StateValue; readonly by: Release }>;
  /** The messages of the service, with the number of processes that had started before each. */
  readonly notified: readonly (SentEvent & { readonly starts: number })[];
}

/** No timer is later than this, even if a deploy has added it or has changed its number. */
export const LONGEST_WAIT_MS = 25_000;

export function* checkEvents(
  history: History,
  outcomes: readonly Outcome[],
  trace: EventTrace,
): Generator<Violation> {
  const { started, kept, notified } = trace;
  const log = outcomes.flatMap((it) => it.log);
  for (const sent of [...log.filter((it) => it.type === 'sent'), ...notified]) {
    const { id } = sent;
    const sender = 'release' in sent ? history.releases[sent.release] : undefined;
    const detail = JSON.stringify(sent);
    // Parallel regions may all handle one event.
    const handlers = log.flatMap((it) => (it.type === 'handled' && it.id === id ? it.state : []));
    const handled = handlers.length;
    if (handled > new Set(handlers).size) {
      yield { guarantee: 2, kind: 'an event was handled twice', detail };
    }
    const keeping = kept.get(id);
    if (keeping && sender && !mayHandle(sender, sent, keeping, started)) {
      yield { guarantee: 3, kind: 'an event that its sender ignores was kept', detail };
    }
    if (handled > 0 || keeping || outcomes.some(({ pending }) => pending.includes(id))) continue;
    // A delayed message also has a step in its sender.
    const isMessage = sent.to !== 'self' && sent.to !== 'child';
    const step = outcomes
      .flatMap((it) => (!isMessage || it.id === sent.to ? it.steps : []))
      .findLast(({ event }) => event['id'] === id);
    if (step === undefined) yield { guarantee: 1, kind: 'an event has vanished', detail };
    else if (sender && handles(sender, sent, step.from)) {
      yield { guarantee: 1, kind: 'an event was ignored', detail };
    } else if ('starts' in sent && history.storesShapes && isNew(sent, step.from, started)) {
      yield { guarantee: 1, kind: "a service's message for a later release was ignored", detail };
    }
  }
}

/** The handlers for the event in the active states, whatever their guards. */
function handlersOf(release: Release, { name, to }: SentEvent, value: StateValue) {
  const active = to === 'child' ? [to] : activeIn(release, value);
  return partsOf(release, 'handler').filter((it) => it.name === name && active.includes(it.state));
}

/** A handler that accepts an event, even an empty one, overrides those of the enclosing states. */
function handles(release: Release, sent: SentEvent, value: StateValue): boolean {
  const accepting = handlersOf(release, sent, value).filter((it) => sent.id % it.divisor === 0);
  const isOverridden = (outer: string): boolean =>
    accepting.some(({ state }) => (outer === '' ? state !== '' : state.startsWith(`${outer}.`)));
  return accepting.some(({ state, isEmpty }) => !isEmpty && !isOverridden(state));
}

/** Whether a release handles the message, and all that ignore it are older and never name it. */
function isNew(
  sent: EventTrace['notified'][number],
  value: StateValue,
  started: readonly Release[],
): boolean {
  const names = (release: Release): boolean =>
    partsOf(release, 'handler').some(({ name, state }) => name === sent.name && state !== 'child');
  const ignoring = started.filter((it) => !handles(it, sent, value));
  return started.slice(0, sent.starts).some((handling) => {
    if (ignoring.includes(handling)) return false;
    return ignoring.every((it) => !names(it) && isOlder(it, handling, started));
  });
}

/** False if in doubt: `newer` may be a return to the structure of an even earlier release. */
function isOlder(release: Release, newer: Release, started: readonly Release[]): boolean {
  const structureOf = (it: Release): string =>
    String([it.version, [...statesOf(it), ...partsOf(it, 'handler').map(keyOfPart)].sort()]);
  const first = started.findIndex((it) => structureOf(it) === structureOf(newer));
  return release.version <= newer.version && started.slice(0, first).includes(release);
}

/** The states that are active once the release has loaded, and perhaps migrated, the instance. */
function activeIn(release: Release, value: StateValue): readonly string[] {
  const stored = activeStatesOf(value);
  const isInA = stored.includes('main.a');
  return [...stored, ...(isInA ? ['main.a.x'] : []), 'extra'].filter((it) => {
    return statesOf(release).includes(it);
  });
}

/** A recipient can run neither the sender's guards, nor the `migrate` of a later sender. */
function mayHandle(
  sender: Release,
  sent: SentEvent,
  { value, by }: { readonly value: StateValue; readonly by: Release },
  started: readonly Release[],
): boolean {
  const sourceOf = (it: Release): string => JSON.stringify({ ...it, isMinified: undefined });
  if (sourceOf(sender) === sourceOf(by)) return false;
  if (handlersOf(sender, sent, value).some(({ isEmpty }) => !isEmpty)) return true;
  // A migration may have renamed the state of a handler whose guard has changed too.
  const mayBeRenamed = by.migrates !== 'none' && handlersOf(by, sent, value).length > 0;
  if (!mayBeRenamed && (sender.migrates === 'none' || isOlder(sender, by, started))) return false;
  return partsOf(sender, 'handler').some(({ name, state }) => {
    return name === sent.name && !statesOf(by).includes(state);
  });
}

export function* checkTimers(releases: readonly Release[], outcome: Outcome): Generator<Violation> {
  const { id, log } = outcome;
  for (const [at, entry] of log.entries()) {
    if (entry.type !== 'fired') continue;
    const detail = `m/${id} ${JSON.stringify(entry)}`;
    const before = log.slice(0, at);
    const enteredAt = before.findLastIndex((it) => it.type === 'entered' && isIn(it, entry));
    const since = before.slice(enteredAt + 1);
    const afterMigration = since.slice(since.findLastIndex((it) => it.type === 'migrated') + 1);
    if (afterMigration.some((it) => isFiringOf(it, entry))) {
      yield { guarantee: 2, kind: 'a timer has fired twice', detail };
    }
    const timer = timersOf(releases[entry.release] as Release).find((it) => {
      return it.state === entry.state && it.name === entry.name;
    });
    // A named delay keeps the deadline that another release may have given it.
    const delayMs = timer?.style === 'named' ? Math.min(...DELAYS_MS) : (timer?.ms as number);
    if (entry.atMs < (log[enteredAt]?.atMs ?? 0) + delayMs) {
      yield { guarantee: 2, kind: 'a timer has fired early', detail };
    }
  }
}

/** The timers of a working instance have fired, if it has been in their state for long enough. */
export function* checkOverdue(
  { releases, last, focus }: History,
  outcome: Outcome,
  nowMs: number,
): Generator<Violation> {
  const { id, value, log } = outcome;
  const release = releases[last] as Release;
  const active = [...activeStatesOf(value), 'child'];
  for (const timer of timersOf(release).filter(({ state }) => active.includes(state))) {
    const enteredAt = log.findLastIndex((it) => it.type === 'entered' && isIn(it, timer));
    if ((log[enteredAt]?.atMs ?? 0) + LONGEST_WAIT_MS > nowMs) continue;
    // The general edits may give a timer the number of a removed one, which counts as an edit.
    const namesakes = releases.flatMap(timersOf).filter((it) => it.state === timer.state);
    const numbers = namesakes.filter((it) => it.name === timer.name).map((it) => it.ms);
    const same = isAboutTimers(focus) ? [timer] : namesakes.filter((it) => numbers.includes(it.ms));
    if (log.slice(enteredAt + 1).some((entry) => same.some((it) => isFiringOf(entry, it))))
      continue;
    yield { guarantee: 4, kind: 'a timer has never fired', detail: `m/${id} ${timer.name}` };
  }
}

function isIn(entry: LogEntry, { state }: { readonly state: string }): boolean {
  return 'state' in entry && entry.state === state;
}

function isFiringOf(entry: LogEntry, timer: { state: string; name: string }): boolean {
  return entry.type === 'fired' && entry.state === timer.state && entry.name === timer.name;
}
