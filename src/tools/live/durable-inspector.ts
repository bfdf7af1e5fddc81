/** Answers the visualizer's queries about machines and instances. */
import { inspect } from 'node:util';
import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { chartModel } from '../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import type { HistoryStep } from '../../runtime/history/history-step.js';
import { codeOf, messageOf, usage } from '../../runtime/support/errors.js';
import { performance } from '../../runtime/support/timers.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import type { DurableRef } from '../../services/durable/api/durable-ref.js';
import type { InstanceTimes } from '../../services/durable/api/stored-instances.js';
import { describeRetry } from '../../services/durable/definition.js';
import type { Machines } from '../../services/durable/options.js';
import { placeholderOf, readableJson } from '../../services/durable/record/history.js';
import { replaced } from '../../services/durable/record/values.js';
import type { RequestOptions } from '../../store/clients/base-client.js';
import { drawnModel } from '../charts/drawn-model.js';
import { checkDrawable } from '../charts/limits.js';
import { overviewOf } from '../charts/overview.js';
import {
  countOf,
  FAILED_FILTER,
  type InstancePage,
  type InstanceSummary,
  isActiveIn,
  LISTED_MAX,
  type ListedInstance,
  RETRYING_PROMISE_FILTER,
  type ShownHistory,
  type ShownInstance,
  type ShownStep,
  type StateCounts,
  SUSPENDED_FILTER,
  type SuspendedState,
} from '../viz/live/durable-protocol.js';
import { StepArrows } from './step-arrows.js';

/** The part of a `Durable` that the inspector reads. */
export interface Inspected {
  readonly machines: Machines;
  get(machine: string, id: string): DurableRef;
  count(machine: string, options: RequestOptions): Promise<StateCounts>;
  list(machine: string, options: RequestOptions & ListFilter): AsyncIterable<StoredInstance>;
}

interface ListFilter {
  readonly state?: string;
  readonly failed?: boolean;
  readonly suspended?: boolean;
  readonly retryingPromise?: boolean;
  readonly cursor?: string | undefined;
}

interface StoredInstance extends InstanceTimes {
  readonly id: string;
  readonly cursor: string;
  /** Reading it throws if the instance does not fit the machine. */
  readonly snapshot: AnyMachineSnapshot;
}

/** With the server's rate limit, this timeout bounds the number of pending queries. */
const TIMEOUT = { timeoutMs: 5_000 } as const;
/** A list is read again only after this many times the duration of its last reading. */
const LIST_BACKOFF = 10;
const LISTS_MAX = 100;
/** The list starts with the suspended instances. A cursor among those has this prefix. */
const AMONG_SUSPENDED = 'suspended ';
/** The most suspended instances that are read in order to mark their states in the chart. */
const SUSPENDED_MAX = 1_000;
const CONTEXT_CHARS_MAX = 64 * 1024;
const ERROR_CHARS_MAX = 1_000;
const TIMERS_MAX = 100;
const RETRIES_MAX = 100;
const STEPS_MAX = 200;
const EVENT_CHARS_MAX = 4 * 1024;

const PROBLEM_FILTERS = new Map<string, ListFilter>([
  [FAILED_FILTER, { failed: true }],
  [SUSPENDED_FILTER, { suspended: true }],
  [RETRYING_PROMISE_FILTER, { retryingPromise: true }],
]);

interface InspectedChart {
  readonly model: ChartModel;
  readonly arrows: StepArrows;
}

/** A row of the list, with the store's cursor that continues after it. */
interface Row extends ListedInstance {
  readonly cursor: string;
}

interface CachedList {
  readonly items: Promise<unknown>;
  staleAtMs: number;
}

export class Inspector {
  readonly #durable: Inspected;
  readonly #charts = new Map<string, Promise<InspectedChart>>();
  /** Listing a rare state scans all instances, so the browsers share the results. */
  readonly #lists = new Map<string, CachedList>();

  constructor(durable: Inspected) {
    this.#durable = durable;
  }

  /** Rejects with `USAGE` if the query is malformed. */
  async answer(query: unknown): Promise<unknown> {
    const { type, machine, state, id, cursor } = Object(query) as Record<string, unknown>;
    const names = Object.keys(this.#durable.machines);
    if (type === 'machines') return names;
    const name = names.find((it) => it === machine);
    if (name === undefined) throw usage(`unknown machine; the machines are: ${names.join(', ')}`);
    if (type === 'chart') return (await this.#chart(name)).model;
    if (type === 'count') return this.#durable.count(name, TIMEOUT);
    if (type === 'suspended') return this.#cached(name, () => this.#readSuspendedStates(name));
    const hasValidCursor = cursor === undefined || typeof cursor === 'string';
    if (type === 'list' && typeof state === 'string' && hasValidCursor) {
      const key = `${name}/${JSON.stringify([state, cursor])}`;
      return this.#cached(key, () => this.#readPage(name, state, cursor));
    }
    if (type === 'instance' && typeof id === 'string') return this.#instance(name, id);
    if (type === 'history' && typeof id === 'string') return this.#history(name, id);
    throw usage('the query is malformed; reload the visualizer');
  }

  #chart(name: string): Promise<InspectedChart> {
    const machine = this.#durable.machines[name] as AnyStateMachine;
    const chart = this.#charts.get(name) ?? chartOf(name, machine);
    this.#charts.set(name, chart);
    return chart;
  }

  #cached(key: string, read: () => CachedList['items']): CachedList['items'] {
    const startMs = performance.now();
    const cached = this.#lists.get(key);
    if (cached !== undefined && startMs < cached.staleAtMs) return cached.items;
    if (this.#lists.size >= LISTS_MAX) this.#lists.clear();
    const list: CachedList = {
      staleAtMs: Infinity,
      items: read().finally(() => {
        list.staleAtMs = startMs + LIST_BACKOFF * (performance.now() - startMs);
      }),
    };
    this.#lists.set(key, list);
    return list.items;
  }

  async #readPage(machine: string, state: string, cursor?: string): Promise<InstancePage> {
    const counts = await this.#durable.count(machine, TIMEOUT);
    const filter: ListFilter = PROBLEM_FILTERS.get(state) ?? (state === '' ? {} : { state });
    // One further row shows whether there is a next page.
    const max = LISTED_MAX + 1;
    const startsWithSuspended = cursor?.startsWith(AMONG_SUSPENDED) ?? true;
    const rows: Row[] = [];
    if (startsWithSuspended && !filter.failed && !filter.retryingPromise) {
      const query = { ...filter, suspended: true, cursor: cursor?.slice(AMONG_SUSPENDED.length) };
      const found = await this.#scan(machine, query, Math.min(counts.suspended, max));
      rows.push(...(await Promise.all(found.map((it) => this.#asSuspended(machine, it)))));
    }
    if (!filter.suspended) {
      const query = { ...filter, cursor: startsWithSuspended ? undefined : cursor };
      const othersMax = Math.min(countOf(counts, state), max - rows.length);
      // Without a state, the store lists the suspended instances again.
      const mayRepeat = state === '' && counts.suspended > 0;
      const isNew = async (id: string) => !mayRepeat || !(await this.#suspension(machine, id));
      rows.push(...(await this.#scan(machine, query, othersMax, isNew)));
    }
    const instances = rows.slice(0, LISTED_MAX).map(async ({ cursor: _, ...it }) => {
      return counts.retryingPromise ? { ...it, retries: await this.#retries(machine, it.id) } : it;
    });
    const next = rows.length > LISTED_MAX ? rows[LISTED_MAX - 1]?.cursor : undefined;
    return { instances: await Promise.all(instances), next };
  }

  async #asSuspended(machine: string, row: Row): Promise<Row> {
    const error = await this.#suspension(machine, row.id);
    return { ...row, status: 'suspended', error, cursor: AMONG_SUSPENDED + row.cursor };
  }

  async #readSuspendedStates(machine: string): Promise<readonly SuspendedState[]> {
    const { suspended } = await this.#durable.count(machine, TIMEOUT);
    const found = await this.#scan(
      machine,
      { suspended: true },
      Math.min(suspended, SUSPENDED_MAX),
    );
    const paths = new Set(found.flatMap(({ leaves }) => leaves));
    const states = [...paths].map(async (path) => {
      const instances = found.filter(({ leaves }) => isActiveIn(leaves, path));
      const error = await this.#suspension(machine, instances[0]?.id as string);
      return { path, count: instances.length, isPartial: suspended > SUSPENDED_MAX, error };
    });
    return Promise.all(states);
  }

  /** Reads at most `max` of the instances that match the filter, and that `accepts` lets pass. */
  async #scan(
    machine: string,
    filter: ListFilter,
    max: number,
    accepts?: (id: string) => Promise<boolean>,
  ): Promise<Row[]> {
    const rows: Row[] = [];
    if (max === 0) return rows;
    for await (const it of this.#durable.list(machine, { ...TIMEOUT, ...filter })) {
      if ((await accepts?.(it.id)) === false) continue;
      const times = { createdMs: it.createdAt?.getTime(), updatedMs: it.updatedAt.getTime() };
      if (rows.push({ ...summaryOf(it), ...times, cursor: it.cursor }) === max) break;
    }
    return rows;
  }

  /** The instance may have been continued or deleted since it was listed. */
  async #suspension(machine: string, id: string): Promise<string> {
    const reason = await this.#durable.get(machine, id).suspension(TIMEOUT).catch(messageOf);
    return (reason ?? '').slice(0, ERROR_CHARS_MAX);
  }

  /** The instance may have been deleted since it was listed. */
  async #retries(machine: string, id: string): Promise<readonly string[]> {
    const retries = await this.#durable
      .get(machine, id)
      .promiseRetries(TIMEOUT)
      .catch(() => []);
    return retries.slice(0, RETRIES_MAX).map(describeRetry);
  }

  async #history(machine: string, id: string): Promise<ShownHistory> {
    const ref = this.#durable.get(machine, id);
    // A machine that is too large to draw still has a history.
    const chart = await this.#chart(machine).catch(() => undefined);
    try {
      const [{ createdAt, updatedAt }, steps] = await Promise.all([
        ref.times(TIMEOUT),
        ref.history({ ...TIMEOUT, limit: STEPS_MAX + 1 }),
      ]);
      const more = steps.length > STEPS_MAX ? `Only the newest ${STEPS_MAX} steps are shown.` : '';
      return {
        createdMs: createdAt?.getTime(),
        updatedMs: updatedAt.getTime(),
        steps: steps.slice(-STEPS_MAX).map((step) => shownStep(step, chart?.arrows)),
        note:
          steps.length === 0 ? "No steps are recorded. The option 'history' records them." : more,
      };
    } catch (error) {
      if (codeOf(error) === 'NOT_FOUND') throw error;
      return { steps: [], note: messageOf(error) };
    }
  }

  async #instance(machine: string, id: string): Promise<ShownInstance> {
    const ref = this.#durable.get(machine, id);
    const [snapshot, timers, suspension, retries] = await Promise.all([
      ref.getSnapshot(TIMEOUT),
      ref.timers(TIMEOUT),
      ref.suspension(TIMEOUT),
      this.#retries(machine, id),
    ]);
    const { value, status, context, error } = snapshot as AnyMachineSnapshot;
    return {
      id,
      leaves: leavesOf(value),
      status: suspension === undefined ? status : 'suspended',
      error: (status === 'error' ? messageOf(error) : (suspension ?? '')).slice(0, ERROR_CHARS_MAX),
      retries,
      context: shortened(textOf(context), CONTEXT_CHARS_MAX),
      timers: timers.slice(0, TIMERS_MAX).map(({ event, remainingMs }) => {
        return { event: event.type, remainingMs };
      }),
    };
  }
}

function shortened(text: string, charsMax: number): string {
  return text.length > charsMax ? `${text.slice(0, charsMax)}\n…` : text;
}

function shownStep(step: HistoryStep, arrows: StepArrows | undefined): ShownStep {
  const { number, time, source, sender, event, error = '' } = step;
  const omission = step.truncated ? '\nSome data was not recorded.' : '';
  return {
    number,
    timeMs: time.getTime(),
    source: sender === undefined ? source : `${source} (${sender})`,
    type: arrows?.typeOf(step) ?? event.type,
    event: shortened(textOf(event), EVENT_CHARS_MAX) + omission,
    from: leavesOf(step.from),
    to: leavesOf(step.to),
    error,
    isRolledBack: step.rolledBack === true,
    arrows: arrows?.of(step) ?? [],
  };
}

function summaryOf(instance: StoredInstance): InstanceSummary {
  const { id } = instance;
  const clipped = (error: unknown): string => messageOf(error).slice(0, ERROR_CHARS_MAX);
  try {
    const { value, status, error } = instance.snapshot;
    return {
      id,
      leaves: leavesOf(value),
      status,
      error: status === 'error' ? clipped(error) : '',
      retries: [],
    };
  } catch (error) {
    return { id, leaves: [], status: 'incompatible', error: clipped(error), retries: [] };
  }
}

async function chartOf(name: string, machine: AnyStateMachine): Promise<InspectedChart> {
  const model = chartModel({ name, machine });
  checkDrawable(model);
  const arrows = new StepArrows(model, overviewOf(model, { expand: true }));
  return { model: drawnModel(model), arrows };
}

/** Prefers JSON. Actors and constants appear as their names, and not as their internals. */
function textOf(context: unknown): string {
  const named = replaced(context, (it) => placeholderOf(it) ?? it);
  try {
    return JSON.stringify(named, readableJson, 2) ?? 'undefined';
  } catch {
    // JSON cannot show a context that contains a cycle.
    return inspect(named, { depth: 4 });
  }
}
