/** The output of `conclave run`: state changes, emitted events and crashes, at a bounded rate. */

import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { isInside } from '../../runtime/chart-model/paths.js';
import {
  ATTEMPT_FAILED_EVENT,
  DEAD_LETTER_EVENT,
  isPrintedAsLetter,
  type LogLine,
  MODULE_LOADED_EVENT,
  STEP_FAILED_EVENT,
  UNHANDLED_REJECTION_EVENT,
} from '../../runtime/host/control-protocol.js';
import type { Failure } from '../../runtime/host/failure.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { describeLoadFailure } from '../../runtime/loader/diagnosis.js';
import { plural } from '../../runtime/support/counts.js';
import { messageOf } from '../../runtime/support/errors.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import { type MemberCounts, sumOfCounts } from '../../runtime/trace/samples.js';
import { memberOf, ownerOf } from '../../services/system/messaging/addresses.js';
import { type AttemptReport, retryOf } from '../../services/system/step-details.js';
import type { FeedSummary } from '../../services/system/threads/feed.js';
import { eventText, stateText } from '../system-sim/words.js';
import { retryText } from '../viz/model/timers.js';
import { escapeControls } from './control-characters.js';
import { editedSources } from './edited-sources.js';
import type { Output } from './output.js';
import type { ModuleNames } from './system-module.js';

/** Each kind of line has a token bucket, so that a flood of steps hides no emitted event. */
const LINES = { burst: 200, perSecond: 20 };
/** The last lines of this many actors and members are remembered. */
const PRINTED_MAX = 10_000;

/** The column of names grows with the addresses of members, up to this width. */
const NAME_CHARS_MAX = 32;

interface LogListeners {
  /** Called when all actors have finished, or when one has failed permanently. */
  onEnd(reason: string): void;
  /** Receives an exception of an actor or a family, with its file and line. */
  onException(actor: string, text: string): void;
}

export class SystemLog {
  readonly #file: string;
  readonly #names: ModuleNames;
  readonly #editedSources: () => string[];
  readonly #output: Output;
  readonly #listeners: LogListeners;
  readonly #snapshots = new Map<string, AnyMachineSnapshot>();
  /** The counts that each partition of a family reports when it stops. */
  readonly #memberCounts = new Map<string, MemberCounts[]>();
  /** The last event of each family, which each of its partitions reports. */
  readonly #familyEvents = new Map<string, string>();
  /** The last line about each actor's state, which is not repeated. */
  readonly #printed = new Map<string, string>();
  readonly #finished = new Set<string>();
  /** The actors and members that the supervisor no longer restarts. */
  readonly #failed = new Set<string>();
  /** A negative number counts the omitted lines. */
  readonly #tokens = { steps: LINES.burst, events: LINES.burst };
  /** The steps that busy actors have not reported. They use no tokens, which others need. */
  #unsampledSteps = 0;
  readonly #timer = setInterval(() => this.#refill(), 1000).unref();
  #nameChars: number;
  #startedMs: number | undefined;

  constructor(file: string, names: ModuleNames, output: Output, listeners: LogListeners) {
    this.#file = file;
    this.#names = names;
    this.#editedSources = editedSources(file);
    this.#output = output;
    this.#listeners = listeners;
    this.#nameChars = Math.max(...[...names.actors, ...names.families].map((it) => it.length));
  }

  get hasFailed(): boolean {
    return this.#failed.size > 0;
  }

  snapshot(actor: string, snapshot: AnyMachineSnapshot): void {
    const { actors, families } = this.#names;
    if (memberOf(actor) === undefined) this.#snapshots.set(actor, snapshot);
    if (this.#tokens.steps <= 0 || this.#printState(actor, snapshot)) this.#tokens.steps--;
    if (snapshot.status !== 'done' || this.#finished.has(actor) || families.length > 0) return;
    if (this.#finished.add(actor).size === actors.length)
      this.#listeners.onEnd('All actors have finished.');
  }

  summary(name: string, { omitted, members }: FeedSummary): void {
    this.#unsampledSteps += omitted;
    if (members) this.#memberCounts.set(name, [...(this.#memberCounts.get(name) ?? []), members]);
  }

  emitted(actor: string, event: AnyEventObject): void {
    if (this.#tokens.events-- > 0)
      this.#print(actor, `emits ${eventText(event)}`, { type: 'emit', event });
  }

  event(event: SystemEvent): void {
    const actor = ownerOf(event.actor);
    if (event.type === 'log') this.#logged(actor, event);
    else if (
      actor !== event.actor &&
      this.#isDuplicate(actor, `${event.type} ${event.incarnation}`)
    )
      return;
    else if (event.type === 'spawned') {
      for (const it of this.#failed)
        if ((memberOf(it)?.family ?? it) === actor) this.#failed.delete(it);
      if (event.incarnation > 1) this.#print(actor, 'restarts', { type: 'restart' });
    } else if (event.death.cause !== 'stopped') this.#exited({ ...event, actor });
  }

  /** Prints the last state of each actor. */
  close(): void {
    clearInterval(this.#timer);
    this.#refill();
    this.#output.narrate('\nLast states:');
    for (const actor of this.#names.actors) {
      const snapshot = this.#snapshots.get(actor);
      if (snapshot === undefined) continue;
      this.#output.print(this.#line(actor, stateText(snapshot)));
      this.#report({ type: 'last', actor, ...fieldsOf(snapshot) });
    }
    for (const family of this.#names.families) {
      const { total, states: all } = sumOfCounts(this.#memberCounts.get(family) ?? []);
      const isLeaf = (path: string) => !Object.keys(all).some((it) => isInside(it, path));
      const states = Object.entries(all).filter(([path]) => isLeaf(path));
      const counts = states.flatMap(([state, count]) => (state ? `${count} ${state}` : []));
      const text = [plural(total, 'member'), counts.join(', ')].filter(Boolean).join(': ');
      this.#output.print(this.#line(family, this.#memberCounts.has(family) ? text : 'down'));
      this.#report({ type: 'lastMembers', family, states: Object.fromEntries(states) });
    }
  }

  #isDuplicate(family: string, event: string): boolean {
    const isDuplicate = this.#familyEvents.get(family) === event;
    this.#familyEvents.set(family, event);
    return isDuplicate;
  }

  #logged(actor: string, { event, level, message, fields = {} }: LogLine): void {
    if (event === MODULE_LOADED_EVENT) {
      const edited = this.#editedSources();
      if (edited.length === 0) return;
      const advice = 'Other actors still run the old code; start the command again to update them';
      this.#output.warn(`${actor} now runs the edited ${edited.join(', ')}. ${advice}.`);
      this.#report({ type: 'edited', actor, files: edited });
    } else if (event === ATTEMPT_FAILED_EVENT && fields['error']) {
      const report = fields as AttemptReport & { name: string; error: Failure };
      const retry = retryOf(report);
      const { message } = report.error;
      this.#print(report.name, retryText(retry, message), { type: 'retry', ...retry, message });
    } else if (event === STEP_FAILED_EVENT) {
      const { name, error, isFinal } = fields as { name: string; error: Failure; isFinal?: true };
      if (isFinal) this.#failed.add(name);
      this.#report({ type: 'crash', actor: name, message: error.message });
      if (isPrintedAsLetter(fields)) return;
      this.#warnOfException(actor, name === actor ? `${actor}: ${message}` : message, error.stack);
    } else if (
      event === UNHANDLED_REJECTION_EVENT ||
      (event === DEAD_LETTER_EVENT && fields['error'])
    ) {
      this.#warnOfException(actor, `${actor}: ${message}`, (fields['error'] as Failure).stack);
    } else {
      const isProblem = level === 'warn' || level === 'error';
      this.#output[isProblem ? 'warn' : 'detail'](actor === '' ? message : `${actor}: ${message}`);
    }
  }

  /** Adds the file and the line. */
  #warnOfException(actor: string, message: string, stack = ''): void {
    const text = describeLoadFailure(this.#file, { type: 'failed', message, stack });
    this.#output.warn(text);
    this.#listeners.onException(actor, text);
  }

  #exited({ actor, death, restartInMs }: Extract<SystemEvent, { type: 'exited' }>): void {
    this.#finished.delete(actor);
    this.#printed.delete(actor);
    if (death.cause !== 'failed') {
      this.#print(actor, `is ${death.cause}`, { type: 'kill' });
      return;
    }
    const message = messageOf(death.error);
    this.#report({ type: 'crash', actor, message });
    this.#warnOfException(actor, `${actor} crashed: ${message}`, death.error?.stack);
    if (restartInMs !== undefined) return;
    this.#failed.add(actor);
    this.#listeners.onEnd(`The actor '${actor}' will not restart.`);
  }

  /** After omitted steps, also prints the current states, because no further step may follow. */
  #refill(): void {
    for (const kind of ['steps', 'events'] as const) {
      const tokens = this.#tokens[kind];
      const count = Math.max(0, -tokens) + (kind === 'steps' ? this.#unsampledSteps : 0);
      this.#tokens[kind] = Math.min(LINES.burst, Math.max(0, tokens) + LINES.perSecond);
      if (kind === 'steps') this.#unsampledSteps = 0;
      if (count <= 0) continue;
      const text = `… ${plural(count, kind === 'steps' ? 'step' : 'emitted event')} not shown`;
      this.#output.narrate(this.#output.colours.dim(text));
      this.#report({ type: 'omitted', [kind]: count });
      if (kind === 'steps') for (const entry of this.#snapshots) this.#printState(...entry);
    }
  }

  /** Returns false if the state and the context look as before. */
  #printState(actor: string, snapshot: AnyMachineSnapshot): boolean {
    const text = stateText(snapshot);
    if (text === this.#printed.get(actor)) return false;
    if (this.#printed.size >= PRINTED_MAX) this.#printed.clear();
    this.#printed.set(actor, text);
    this.#print(actor, text, { type: 'state', ...fieldsOf(snapshot) });
    return true;
  }

  #print(actor: string, text: string, fields: object): void {
    this.#startedMs ??= performance.now();
    const ms = Math.round(performance.now() - this.#startedMs);
    const time = this.#output.colours.dim(`${(ms / 1000).toFixed(3).padStart(7)} s`);
    this.#output.narrate(time + this.#line(actor, text));
    if (!this.#output.settings.quiet) this.#report({ ms, actor, ...fields });
  }

  #line(actor: string, text: string): string {
    this.#nameChars = Math.max(this.#nameChars, Math.min(actor.length, NAME_CHARS_MAX));
    const name = escapeControls(actor.padEnd(this.#nameChars));
    return `  ${this.#output.colours.bold(name)}  ${escapeControls(text)}`;
  }

  #report(document: object): void {
    if (this.#output.settings.json) this.#output.report(asJson(document, []));
  }
}

function fieldsOf({ status, value, context, output }: AnyMachineSnapshot): object {
  return { status, value, context, output };
}

/** Converts the values that an event can hold but JSON cannot. A cycle becomes null. */
function asJson(value: unknown, parents: readonly unknown[]): unknown {
  if (typeof value === 'bigint' || value instanceof Error) return String(value);
  if (typeof value !== 'object' || value === null) return value;
  // A `Date` and a Temporal value have their own text.
  if (typeof (value as Date).toJSON === 'function') return value;
  if (parents.includes(value)) return null;
  const inner = (part: unknown): unknown => asJson(part, [...parents, value]);
  if (Symbol.iterator in value) return Array.from(value as Iterable<unknown>, inner);
  return Object.fromEntries(Object.entries(value).map(([name, it]) => [name, inner(it)]));
}
