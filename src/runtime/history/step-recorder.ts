/** Records the steps of one commit or write, in the format of `history-step.ts`. */
import type { AnyEventObject, AnyTransitionDefinition, StateValue } from 'xstate';
import { briefBytes } from '../../../actors/codec/bytes.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { pathOf } from '../chart-model/paths.js';
import type { Snapshot } from '../xstate/internals.js';
import type {
  HistoryOptions,
  HistoryStep,
  JsonReplacer,
  StepDetails,
  StoredTransition,
} from './history-step.js';

const ERROR_CHARS_MAX = 2_000;
/** A step is truncated above this share of `maxBytes`, so that it cannot evict all other steps. */
const STEP_SHARE_MAX = 1 / 4;
const encoder = new TextEncoder();
const encodedTransitions = new WeakMap<AnyTransitionDefinition, EncodedTransition>();

interface EncodedTransition {
  readonly stored: StoredTransition;
  readonly text: string;
  /** The JSON texts of its source and its first target, separated by a comma. */
  readonly statesText: string;
  /** By source, the body of a step that takes only this transition and keeps no event data. */
  readonly bodies: Map<string, Uint8Array>;
}

interface OpenStep {
  readonly source: string;
  readonly event: AnyEventObject;
  readonly from: StateValue;
  /** The JSON texts of the transitions, separated by commas. */
  transitions: string;
  last: EncodedTransition | undefined;
  details: StepDetails | undefined;
}

/**
 * `Details` are further fields of a step.
 *
 * @internal
 */
export class StepRecorder<Source extends string = HistoryStep['source'], Details = StepDetails> {
  readonly steps: Uint8Array[] = [];
  /** The event of each step in `steps`, for `onStep`. */
  readonly events: AnyEventObject[] = [];
  sizeBytes = 0;
  readonly #options: Required<HistoryOptions>;
  readonly #replacer: JsonReplacer;
  #open: OpenStep | undefined;

  constructor(options: Required<HistoryOptions>, replacer: JsonReplacer) {
    this.#replacer = replacer;
    this.#options = options;
  }

  /** Starts a step. Until it ends, further calls belong to the same step and have no effect. */
  begin(
    source: Source,
    from: StateValue,
    event: AnyEventObject = { type: source },
    sender?: string,
  ): void {
    const details = sender ? { sender } : undefined;
    this.#open ??= { source, event, from, transitions: '', last: undefined, details };
  }

  /** Starts the step for a job's new snapshot, with the event that XState gives to the parent. */
  beginJob(from: StateValue, id: string, snapshot: Snapshot): void {
    this.begin('actor' as Source, from, jobEventOf(id, snapshot), id);
    if (snapshot.status === 'error') this.addError(snapshot.error);
  }

  add(details: StepDetails | Details): void {
    if (this.#open !== undefined) this.#open.details = { ...this.#open.details, ...details };
  }

  addError(cause: unknown): void {
    this.add({ error: this.#clipped(cause) });
  }

  addTransitions(transitions: readonly AnyTransitionDefinition[]): void {
    const step = this.#open;
    if (step === undefined) return;
    for (const it of transitions) {
      if (!it.target?.length) continue;
      step.last = encodeTransition(it);
      if (step.transitions.length > this.#stepBytesMax) this.add({ truncated: true });
      else step.transitions += (step.transitions && ',') + step.last.text;
    }
  }

  /** Ends the step, if one has begun. */
  end(to: StateValue): void {
    const step = this.#open;
    if (step === undefined) return;
    const { type } = step.event;
    const hasData = this.#options.eventData && Object.keys(step.event).some((it) => it !== 'type');
    const event = hasData ? eventText(step.event, this.#replacer) : undefined;
    let body = event === undefined ? bodyWithoutData(step, to) : bodyOf(step, event, to);
    if (event === '' || body.length > this.#stepBytesMax) {
      const clipped = this.#clipped(type);
      if (hasData || clipped !== type) this.add({ truncated: true });
      body = bodyOf(step, JSON.stringify({ type: clipped }), to);
    }
    this.#open = undefined;
    this.steps.push(body);
    this.events.push(step.event);
    this.sizeBytes += body.length;
  }

  /** Ends a step that has thrown. */
  rollBack(cause: unknown): void {
    if (this.#open === undefined) return;
    this.add({ error: this.#clipped(cause), rolledBack: true });
    this.#open.transitions = '';
    this.end(this.#open.from);
  }

  /** Ends the step without recording it. */
  cancel(): void {
    this.#open = undefined;
  }

  /** Discards the recorded steps from this position on. */
  discardFrom(at: number): void {
    this.steps.splice(at);
    this.events.splice(at);
  }

  /** Records a step in which the machine handles no event. */
  note(source: Source, value: StateValue = {}, error?: string): void {
    this.begin(source, value);
    if (error !== undefined) this.addError(error);
    this.end(value);
  }

  get #stepBytesMax(): number {
    return STEP_SHARE_MAX * this.#options.maxBytes;
  }

  /** A promise may reject with any value, including one that cannot be converted to a string. */
  #clipped(cause: unknown): string {
    const given: unknown = Object(cause) === cause ? (cause as Error).message : String(cause);
    const message = typeof given === 'string' ? given : 'an error without a message';
    return message.slice(0, Math.min(ERROR_CHARS_MAX, this.#stepBytesMax / 2));
  }
}

/** Whether the step's event and states imply its transition. */
function isSimple(step: OpenStep, { stored, text }: EncodedTransition, to: StateValue): boolean {
  if (step.transitions !== text || step.details !== undefined || stored.length > 4) return false;
  const [state, event, index, target] = stored;
  return state === step.from && event === step.event.type && index === 0 && target === to;
}

function bodyWithoutData(step: OpenStep, to: StateValue): Uint8Array {
  const { last, source, event } = step;
  const encode = (): Uint8Array => bodyOf(step, JSON.stringify({ type: event.type }), to);
  if (last === undefined || !isSimple(step, last, to)) return encode();
  // Without the copy, the cache would retain the pool of small buffers.
  return getOrAdd(last.bodies, source, () => new Uint8Array(encode()));
}

function bodyOf(step: OpenStep, event: string, to: StateValue): Uint8Array {
  if (step.last !== undefined && isSimple(step, step.last, to)) {
    return utf8Of(`["${step.source}",${event},${step.last.statesText}]`);
  }
  const states = `${JSON.stringify(step.from)},${JSON.stringify(to)}`;
  const details = step.details === undefined ? '' : `,${JSON.stringify(step.details)}`;
  const json = `["${step.source}",${event},${states},[${step.transitions}]${details}]`;
  return utf8Of(json);
}

/** A browser has no `Buffer`, and `encode` would allocate a separate buffer for each step. */
function utf8Of(text: string): Uint8Array {
  const bytes = briefBytes(text.length);
  return encoder.encodeInto(text, bytes).read === text.length ? bytes : encoder.encode(text);
}

/** Returns an empty string if the event has no JSON form. That must not make the step fail. */
function eventText(event: AnyEventObject, replacer: JsonReplacer): string {
  try {
    if (!needsReplacer(event)) return JSON.stringify(event);
    // An event that is a class instance may inherit its type. Its `toJSON` may omit the type.
    return JSON.stringify({ ...event, type: event.type, toJSON: undefined }, replacer);
  } catch {
    return '';
  }
}

/** A replacer is slow, and most events have only strings and numbers. */
function needsReplacer(event: AnyEventObject): boolean {
  for (const name in event) {
    if (typeof event[name] !== 'string' && !Number.isFinite(event[name])) return true;
  }
  return event.constructor !== Object;
}

function jobEventOf(id: string, snapshot: Snapshot): AnyEventObject {
  const { status, output, error } = snapshot;
  if (status === 'done') return { type: `xstate.done.actor.${id}`, output };
  if (status === 'error') return { type: `xstate.error.actor.${id}`, error };
  return { type: `xstate.snapshot.${id}`, snapshot };
}

function encodeTransition(transition: AnyTransitionDefinition): EncodedTransition {
  const known = encodedTransitions.get(transition);
  if (known !== undefined) return known;
  const { source, eventType, target = [] } = transition;
  const index = (source.transitions.get(eventType) ?? source.always ?? []).indexOf(transition);
  const targets = target.map(({ path }) => pathOf(path));
  const stored: StoredTransition = [pathOf(source.path), eventType, index, ...targets];
  const statesText = JSON.stringify([stored[0], targets[0]]).slice(1, -1);
  const encoded = { stored, text: JSON.stringify(stored), statesText, bodies: new Map() };
  encodedTransitions.set(transition, encoded);
  return encoded;
}
