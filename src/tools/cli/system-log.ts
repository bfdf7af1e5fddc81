/** The output of `conclave run`: state changes, emitted events and crashes, at a bounded rate. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import {
  type LogLine,
  MODULE_LOADED_EVENT,
  STEP_FAILED_EVENT,
} from '../../runtime/host/control-protocol.js';
import type { Failure } from '../../runtime/host/failure.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { describeLoadFailure } from '../../runtime/loader/diagnosis.js';
import { messageOf } from '../../runtime/support/errors.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import { memberOf, ownerOf } from '../../services/system/addresses.js';
import { eventText, statesOf, stateText } from '../system-sim/words.js';
import { escapeControls } from './control-characters.js';
import { editedSources } from './edited-sources.js';
import type { Output } from './output.js';
import { plural, tally } from './quantities.js';
import type { ModuleNames } from './system-module.js';

/** Each kind of line has a token bucket, so that a flood of steps hides no emitted event. */
const LINES = { burst: 200, perSecond: 20 };
/** The last lines of this many actors and members are remembered. */
const PRINTED_MAX = 10_000;

export class SystemLog {
  readonly #file: string;
  readonly #names: ModuleNames;
  readonly #editedSources: () => string[];
  readonly #output: Output;
  readonly #onEnd: (reason: string) => void;
  readonly #snapshots = new Map<string, AnyMachineSnapshot>();
  /** The active states of each member. Its whole snapshot would double the family's memory. */
  readonly #memberStates = new Map<string, string>();
  /** The last news of each family, which each of its partitions brings. */
  readonly #familyNews = new Map<string, string>();
  /** The last line about each actor's state, which is not repeated. */
  readonly #printed = new Map<string, string>();
  readonly #finished = new Set<string>();
  /** The actors and members that the supervisor no longer restarts. */
  readonly #failed = new Set<string>();
  /** A negative number counts the omitted lines. */
  readonly #tokens = { steps: LINES.burst, events: LINES.burst };
  readonly #timer = setInterval(() => this.#refill(), 1000).unref();
  #startedMs: number | undefined;

  /** `onEnd` is called when all actors have finished, or when one has failed for good. */
  constructor(file: string, names: ModuleNames, output: Output, onEnd: (reason: string) => void) {
    this.#file = file;
    this.#names = names;
    this.#editedSources = editedSources(file);
    this.#output = output;
    this.#onEnd = onEnd;
  }

  get hasFailed(): boolean {
    return this.#failed.size > 0;
  }

  snapshot(actor: string, snapshot: AnyMachineSnapshot): void {
    const { actors, families } = this.#names;
    const isMember = memberOf(actor) !== undefined;
    if (isMember) this.#memberStates.set(actor, statesOf(snapshot));
    else this.#snapshots.set(actor, snapshot);
    if (this.#tokens.steps <= 0 || this.#printState(actor, snapshot)) this.#tokens.steps--;
    if (snapshot.status !== 'done' || this.#finished.has(actor) || families.length > 0) return;
    if (this.#finished.add(actor).size === actors.length) this.#onEnd('All actors have finished.');
  }

  emitted(actor: string, event: AnyEventObject): void {
    if (this.#tokens.events-- > 0)
      this.#print(actor, `emits ${eventText(event)}`, { type: 'emit', event });
  }

  event(event: SystemEvent): void {
    const actor = ownerOf(event.actor);
    if (event.type === 'log') this.#logged(actor, event);
    else if (actor !== event.actor && this.#isOldNews(actor, `${event.type} ${event.incarnation}`))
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
      const members = [...this.#memberStates].filter(([it]) => it.startsWith(`${family}#`));
      const states = tally(members.map(([, state]) => state));
      const counts = [...states].flatMap(([state, count]) => (state ? `${count} ${state}` : []));
      const text = [plural(members.length, 'member'), counts.join(', ')].filter(Boolean).join(': ');
      this.#output.print(this.#line(family, text));
      this.#report({ type: 'lastMembers', family, states: Object.fromEntries(states) });
    }
  }

  #isOldNews(family: string, news: string): boolean {
    const isOld = this.#familyNews.get(family) === news;
    this.#familyNews.set(family, news);
    return isOld;
  }

  #logged(actor: string, { event, level, message, fields = {} }: LogLine): void {
    if (event === MODULE_LOADED_EVENT) {
      const edited = this.#editedSources();
      if (edited.length === 0) return;
      const advice = 'Other actors still run the old code; start the command again to update them';
      this.#output.warn(`${actor} now runs the edited ${edited.join(', ')}. ${advice}.`);
      this.#report({ type: 'edited', actor, files: edited });
    } else if (event === STEP_FAILED_EVENT) {
      const { name, error, isFinal } = fields as { name: string; error: Failure; isFinal?: true };
      if (isFinal) this.#failed.add(name);
      this.#report({ type: 'crash', actor: name, message: error.message });
      this.#warnOfException(name === actor ? `${actor}: ${message}` : message, error.stack);
    } else {
      const isProblem = level === 'warn' || level === 'error';
      this.#output[isProblem ? 'warn' : 'detail'](actor === '' ? message : `${actor}: ${message}`);
    }
  }

  /** Adds the file and the line. */
  #warnOfException(message: string, stack = ''): void {
    this.#output.warn(describeLoadFailure(this.#file, { type: 'failed', message, stack }));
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
    this.#warnOfException(`${actor} crashed: ${message}`, death.error?.stack);
    if (restartInMs !== undefined) return;
    this.#failed.add(actor);
    this.#onEnd(`The actor '${actor}' will not restart.`);
  }

  /** After omitted steps, also prints the current states, because no further step may follow. */
  #refill(): void {
    for (const kind of ['steps', 'events'] as const) {
      const count = -this.#tokens[kind];
      this.#tokens[kind] = Math.min(LINES.burst, Math.max(0, -count) + LINES.perSecond);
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
    const { actors, families } = this.#names;
    const width = Math.max(...[...actors, ...families].map((it) => it.length));
    const name = escapeControls(actor.padEnd(width));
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
  if (typeof value !== 'object' || value === null || value instanceof Date) return value;
  if (parents.includes(value)) return null;
  const inner = (part: unknown): unknown => asJson(part, [...parents, value]);
  if (Symbol.iterator in value) return Array.from(value as Iterable<unknown>, inner);
  return Object.fromEntries(Object.entries(value).map(([name, it]) => [name, inner(it)]));
}
