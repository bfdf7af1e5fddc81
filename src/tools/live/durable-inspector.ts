/** Answers the visualizer's queries about machines and instances. */
import { inspect } from 'node:util';
import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { chartModel } from '../../runtime/chart-model/extract.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { performance } from '../../runtime/support/timers.js';
import { displayNameOf } from '../../services/durable/constants.js';
import { leavesOf } from '../../services/durable/definition.js';
import type { DurableRef } from '../../services/durable/durable-ref.js';
import type { Machines } from '../../services/durable/options.js';
import { addressOf, replaced } from '../../services/durable/values.js';
import type { RequestOptions } from '../../store/clients/base-client.js';
import { overviewOf } from '../charts/overview.js';
import { layoutOverview } from '../charts/overview-layout.js';
import { overviewSvg } from '../charts/overview-svg.js';
import {
  countOf,
  FAILED_FILTER,
  LISTED_MAX,
  type ListedInstance,
  type ShownInstance,
  type StateCounts,
  SUSPENDED_FILTER,
} from '../viz/live/durable-protocol.js';

/** The part of a `Durable` that the inspector reads. */
export interface Inspected {
  readonly machines: Machines;
  get(machine: string, id: string): DurableRef;
  count(machine: string, options: RequestOptions): Promise<StateCounts>;
  list(
    machine: string,
    options: RequestOptions & {
      readonly state?: string;
      readonly failed?: boolean;
      readonly suspended?: boolean;
    },
  ): AsyncIterable<{ readonly id: string; readonly snapshot: AnyMachineSnapshot }>;
}

/** With the server's rate limit, this timeout bounds the number of pending queries. */
const TIMEOUT = { timeoutMs: 5_000 } as const;
/** A list is read again only after this many times the duration of its last reading. */
const LIST_BACKOFF = 10;
const LISTS_MAX = 100;
const CONTEXT_CHARS_MAX = 64 * 1024;
const ERROR_CHARS_MAX = 1_000;
const TIMERS_MAX = 100;
const COUNT_BADGE = { width: 72, height: 18 };
const WIDE = { width: 760, height: 520 };
const NARROW = { width: 360, height: 480 };

interface CachedList {
  readonly instances: Promise<readonly ListedInstance[]>;
  staleAtMs: number;
}

export class Inspector {
  readonly #durable: Inspected;
  readonly #charts = new Map<string, Promise<string>>();
  /** Listing a rare state scans all instances, so the browsers share the results. */
  readonly #lists = new Map<string, CachedList>();

  constructor(durable: Inspected) {
    this.#durable = durable;
  }

  /** Rejects with `USAGE` if the query is malformed. */
  async answer(query: unknown): Promise<unknown> {
    const { type, machine, state, id, isNarrow } = Object(query) as Record<string, unknown>;
    const names = Object.keys(this.#durable.machines);
    if (type === 'machines') return names;
    const name = names.find((it) => it === machine);
    if (name === undefined) throw usage(`unknown machine; the machines are: ${names.join(', ')}`);
    if (type === 'chart') return this.#chart(name, isNarrow === true);
    if (type === 'count') return this.#durable.count(name, TIMEOUT);
    if (type === 'list' && typeof state === 'string') return this.#list(name, state);
    if (type === 'instance' && typeof id === 'string') return this.#instance(name, id);
    throw usage('the query is malformed; reload the visualizer');
  }

  #chart(name: string, isNarrow: boolean): Promise<string> {
    const key = `${name}/${isNarrow}`;
    const machine = this.#durable.machines[name] as AnyStateMachine;
    const chart = this.#charts.get(key) ?? draw(name, machine, isNarrow);
    this.#charts.set(key, chart);
    return chart;
  }

  #list(machine: string, state: string): Promise<readonly ListedInstance[]> {
    const key = `${machine}/${state}`;
    const startMs = performance.now();
    const cached = this.#lists.get(key);
    if (cached !== undefined && startMs < cached.staleAtMs) return cached.instances;
    if (this.#lists.size >= LISTS_MAX) this.#lists.clear();
    const list: CachedList = {
      staleAtMs: Infinity,
      instances: this.#readList(machine, state).finally(() => {
        list.staleAtMs = startMs + LIST_BACKOFF * (performance.now() - startMs);
      }),
    };
    this.#lists.set(key, list);
    return list.instances;
  }

  async #readList(machine: string, state: string): Promise<readonly ListedInstance[]> {
    const count = countOf(await this.#durable.count(machine, TIMEOUT), state);
    const instances: ListedInstance[] = [];
    if (count === 0) return instances;
    const [failed, suspended] = [state === FAILED_FILTER, state === SUSPENDED_FILTER];
    const filter = failed || suspended ? { failed, suspended } : state !== '' && { state };
    const options = { ...TIMEOUT, ...filter };
    for await (const { id, snapshot } of this.#durable.list(machine, options)) {
      instances.push({ id, leaves: leavesOf(snapshot.value), status: snapshot.status });
      if (instances.length === Math.min(count, LISTED_MAX)) break;
    }
    return instances;
  }

  async #instance(machine: string, id: string): Promise<ShownInstance> {
    const ref = this.#durable.get(machine, id);
    const [snapshot, timers, suspension] = await Promise.all([
      ref.getSnapshot(TIMEOUT),
      ref.timers(TIMEOUT),
      ref.suspension(TIMEOUT),
    ]);
    const { value, status, context, error } = snapshot as AnyMachineSnapshot;
    const text = textOf(context);
    return {
      id,
      leaves: leavesOf(value),
      status: suspension === undefined ? status : 'suspended',
      error: (status === 'error' ? messageOf(error) : (suspension ?? '')).slice(0, ERROR_CHARS_MAX),
      context: text.length > CONTEXT_CHARS_MAX ? `${text.slice(0, CONTEXT_CHARS_MAX)}\n…` : text,
      timers: timers.slice(0, TIMERS_MAX).map(({ event, remainingMs }) => {
        return { event: event.type, remainingMs };
      }),
    };
  }
}

async function draw(name: string, machine: AnyStateMachine, isNarrow: boolean): Promise<string> {
  const overview = overviewOf(chartModel({ name, machine }), { expand: true });
  const size = isNarrow ? NARROW : WIDE;
  const layout = await layoutOverview(overview, { badges: COUNT_BADGE, size });
  return overviewSvg(layout, { embedded: true });
}

/** Prefers JSON. Actors and constants appear as their names, and not as their internals. */
function textOf(context: unknown): string {
  const named = replaced(context, (it) => {
    const name = displayNameOf(it);
    if (name !== undefined) return `[constant ${name}]`;
    return addressOf(it) === undefined ? it : `[actor ${(it as { id: string }).id}]`;
  });
  const replace = (_: string, value: unknown): unknown => {
    if (value instanceof Map || value instanceof Set) return [...value];
    if (typeof value === 'bigint') return `${value}n`;
    const isLost = typeof value === 'number' && !Number.isFinite(value);
    return isLost || value instanceof Error || value instanceof RegExp ? String(value) : value;
  };
  try {
    return JSON.stringify(named, replace, 2) ?? 'undefined';
  } catch {
    // JSON cannot show a context that contains a cycle.
    return inspect(named, { depth: 4 });
  }
}
