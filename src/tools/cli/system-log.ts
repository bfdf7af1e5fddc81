/** The output of `conclave run`: state changes, emitted events and crashes, at a bounded rate. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { describeLoadFailure } from '../../runtime/loader/diagnosis.js';
import { messageOf } from '../../runtime/support/errors.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import { eventText, stateText } from '../system-sim/words.js';
import { escapeControls } from './control-characters.js';
import type { Output } from './output.js';
import { plural } from './quantities.js';

/** Each kind of line has a token bucket, so that a flood of steps hides no emitted event. */
const LINES = { burst: 200, perSecond: 20 };

export class SystemLog {
  readonly #file: string;
  readonly #actors: readonly string[];
  readonly #output: Output;
  readonly #onEnd: (reason: string) => void;
  readonly #snapshots = new Map<string, AnyMachineSnapshot>();
  /** The last line about each actor's state, which is not repeated. */
  readonly #printed = new Map<string, string>();
  readonly #finished = new Set<string>();
  /** The actors that the supervisor no longer restarts. */
  readonly #failed = new Set<string>();
  /** A negative number counts the omitted lines. */
  readonly #tokens = { steps: LINES.burst, events: LINES.burst };
  readonly #timer = setInterval(() => this.#refill(), 1000).unref();
  #startedMs: number | undefined;

  /** `onEnd` is called when all actors have finished, or when one has failed for good. */
  constructor(
    file: string,
    actors: readonly string[],
    output: Output,
    onEnd: (reason: string) => void,
  ) {
    this.#file = file;
    this.#actors = actors;
    this.#output = output;
    this.#onEnd = onEnd;
  }

  get hasFailed(): boolean {
    return this.#failed.size > 0;
  }

  snapshot(actor: string, snapshot: AnyMachineSnapshot): void {
    this.#snapshots.set(actor, snapshot);
    if (this.#tokens.steps <= 0 || this.#printState(actor, snapshot)) this.#tokens.steps--;
    if (snapshot.status !== 'done' || this.#finished.has(actor)) return;
    if (this.#finished.add(actor).size === this.#actors.length)
      this.#onEnd('All actors have finished.');
  }

  emitted(actor: string, event: AnyEventObject): void {
    if (this.#tokens.events-- > 0)
      this.#print(actor, `emits ${eventText(event)}`, { type: 'emit', event });
  }

  event(event: SystemEvent): void {
    const { actor } = event;
    if (event.type === 'log') {
      const isProblem = event.level === 'warn' || event.level === 'error';
      this.#output[isProblem ? 'warn' : 'detail'](`${actor}: ${event.message}`);
    } else if (event.type === 'spawned') {
      this.#failed.delete(actor);
      if (event.incarnation > 1) this.#print(actor, 'restarts', { type: 'restart' });
    } else if (event.death.cause !== 'stopped') this.#exited(event);
  }

  /** Prints the last state of each actor. */
  close(): void {
    clearInterval(this.#timer);
    this.#refill();
    this.#output.narrate('\nLast states:');
    for (const actor of this.#actors) {
      const snapshot = this.#snapshots.get(actor);
      if (snapshot === undefined) continue;
      this.#output.print(this.#line(actor, stateText(snapshot)));
      this.#report({ type: 'last', actor, ...fieldsOf(snapshot) });
    }
  }

  #exited({ actor, death, restartInMs }: Extract<SystemEvent, { type: 'exited' }>): void {
    this.#finished.delete(actor);
    this.#printed.delete(actor);
    if (death.cause !== 'failed') {
      this.#print(actor, `is ${death.cause}`, { type: 'kill' });
      return;
    }
    const message = messageOf(death.error);
    const stack = death.error?.stack ?? '';
    this.#report({ type: 'crash', actor, message });
    this.#output.warn(
      `${actor} crashed: ${describeLoadFailure(this.#file, { type: 'failed', message, stack })}`,
    );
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
    const name = escapeControls(actor.padEnd(Math.max(...this.#actors.map((it) => it.length))));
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
