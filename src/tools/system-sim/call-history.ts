/**
 * The history of the `call` and `return` events that the clients emit, and its check against the
 * system's `linearizable` model. It knows nothing of the simulator, and its state is plain data.
 */
import type { AnyEventObject } from 'xstate';
import { type Model, outcomeIn } from '../checker/model.js';
import { malformation, type Operation } from '../checker/operation.js';
import { verify } from '../checker/verify.js';

/** One check may take this many steps of the checker, plus some for each operation. */
const CHECK_STEPS = { base: 200_000, perOperation: 20 };

const FIELDS: Readonly<Record<string, readonly string[]>> = {
  call: ['op', 'key', 'value', 'version'],
  return: ['ok', 'value', 'version', 'error'],
};

export interface Call extends Operation {
  /** The position in the history. */
  readonly index: number;
}

export interface HistoryState {
  /** Times are logical. They advance only when a call follows a return. */
  readonly calls: Call[];
  /** The index of the call that each client can still finish. */
  readonly open: Map<string, number>;
  time: number;
  /** Whether a call has returned at the current time. */
  hasReturn: boolean;
}

export type HistoryVerdict =
  | { readonly verdict: 'linearizable' }
  | { readonly verdict: 'unknown'; readonly key: string; readonly steps: number }
  /** No order of the calls in `core` fits the model. */
  | { readonly verdict: 'violation'; readonly key: string; readonly core: readonly Call[] };

export function isHistoryEvent({ type }: AnyEventObject): boolean {
  return Object.hasOwn(FIELDS, type);
}

export class CallHistory {
  readonly state: HistoryState;
  readonly #model: Model;

  constructor(model: Model, state?: HistoryState) {
    this.#model = model;
    this.state = state ?? { calls: [], open: new Map(), time: 0, hasReturn: false };
  }

  /** Adds a `call` or a `return`. Returns its call, or the reason why the event is malformed. */
  add(client: string, { type, ...fields }: AnyEventObject): Call | string {
    const known = FIELDS[type] as readonly string[];
    const unknown = Object.keys(fields).find((name) => !known.includes(name));
    if (unknown !== undefined) return `"${unknown}" is not one of its fields (${known.join(', ')})`;
    const call = type === 'call' ? this.#begin(client, fields) : this.#finish(client, fields);
    if (call === undefined) return "the actor has no open call; emit a 'call' first";
    this.state.calls[call.index] = call;
    return malformation(call) ?? this.#model.refuse?.(call) ?? call;
  }

  /** The client has started afresh. Its call may still take effect, but will never return. */
  abandon(client: string): void {
    this.state.open.delete(client);
  }

  /** Whether the call has a result that the model can be held to. */
  isConclusive(call: Call): boolean {
    return outcomeIn(this.#model, call) === 'happened';
  }

  check(): HistoryVerdict {
    const { calls } = this.state;
    const steps = CHECK_STEPS.base + CHECK_STEPS.perOperation * calls.length;
    const result = verify(calls, this.#model, { steps });
    if (result.verdict === 'linearizable') return { verdict: 'linearizable' };
    if (result.verdict === 'unknown') {
      return { verdict: 'unknown', key: result.undecidedKeys[0] as string, steps };
    }
    const core = (result.failure?.core ?? []) as readonly Call[];
    const key = result.failingKeys[0] as string;
    return { verdict: 'violation', key, core: core.toSorted((a, b) => a.index - b.index) };
  }

  #begin(client: string, fields: object): Call {
    const { state } = this;
    if (state.hasReturn) state.time++;
    state.hasReturn = false;
    const index = state.calls.length;
    state.open.set(client, index);
    return { ...fields, index, client, call: state.time, return: null, result: null } as Call;
  }

  #finish(client: string, fields: Record<string, unknown>): Call | undefined {
    const { state } = this;
    const call = state.calls[state.open.get(client) ?? -1];
    if (call === undefined) return undefined;
    state.open.delete(client);
    state.hasReturn = true;
    const { ok = (fields['error'] ?? null) === null } = fields;
    return { ...call, return: state.time, result: { ...fields, ok: ok as boolean } };
  }
}
