/**
 * The logs, metrics and health checks of one store. The caller creates a `Telemetry` before the
 * store, so that it also answers while the store is starting or waiting for its peers.
 */
import type { LogLevel } from '../../../actors/ports.js';
import { packageVersion } from '../../runtime/platform/package-version.js';
import { plainHost } from '../../runtime/support/addresses.js';
import { usage } from '../../runtime/support/errors.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import { setImmediate, sleep } from '../../runtime/support/timers.js';
import { HISTOGRAM_LENGTH, observe } from './buckets.js';
import type { EventName, LogEvent } from './events.js';
import { type HealthPort, openHealthPort } from './health-port.js';
import {
  formatRecord,
  LOG_FORMATS,
  LOG_LEVELS,
  Log,
  type LogFormat,
  type LogRecord,
} from './log.js';
import type { AddSample, Collector, Sample } from './metrics.js';

/** The options of `startTelemetry`. All of them are optional. */
export interface TelemetryOptions {
  /** The port for `/metrics`, `/livez` and `/readyz`; 0 picks a free port. Default: none. */
  readonly port?: number | undefined;
  /** The address of that port. Default: 127.0.0.1. */
  readonly host?: string | undefined;
  /** The lowest level that is logged: `debug`, `info`, `warn` or `error`. Default: `info`. */
  readonly logLevel?: LogLevel | undefined;
  /** The format of the lines on standard error: `text` or `json`. Default: `text`. */
  readonly logFormat?: LogFormat | undefined;
  /** Receives each log record, which is then not written to standard error. */
  readonly onLog?: ((record: LogRecord) => void) | undefined;
}

const OPTIONS: NamesOf<TelemetryOptions> = {
  port: 0,
  host: 0,
  logLevel: 0,
  logFormat: 0,
  onLog: 0,
};

/** The side of a store that its `Telemetry` reads. */
export interface ObservedStore {
  readonly phase: 'starting' | 'serving' | 'stopping' | 'stopped';
  /** The store has started, and no conflict with another cluster stops it. */
  readonly isServing: boolean;
  readonly collectors: readonly Collector[];
  whyNotReady(): Promise<string | undefined>;
}

/** How long a scrape waits for other threads and servers before it uses cached values. */
const REFRESH_MS = 250;
const STARTING = 'the server is starting or waiting for its peers';

/**
 * Creates the logs, metrics and health checks for one store. Pass the result as the `telemetry`
 * option of `startStore`, `startReplicated`, `startDurable`, `connectDurable`, `startSystem` or
 * `startServer`. Rejects with `USAGE` for invalid options, and with `LISTEN` if the port cannot
 * be opened.
 *
 * @example
 * const telemetry = await startTelemetry({ port: 6390, logFormat: 'json' });
 * const store = await startStore({ telemetry, memory: true });
 * console.log(await telemetry.metrics());
 */
export async function startTelemetry(options: TelemetryOptions = {}): Promise<Telemetry> {
  checkOptions('startTelemetry', options, OPTIONS);
  const telemetry = new Telemetry(options);
  if (options.port !== undefined) await telemetry.listen(options.host, options.port, 'port');
  return telemetry;
}

/**
 * The logs, metrics and health checks of one store, as returned by `startTelemetry`.
 *
 * @example
 * const telemetry = await startTelemetry();
 * console.log(await telemetry.metrics());
 */
export class Telemetry {
  readonly #log: Log;
  readonly #counts = new Map<string, { event: EventName; level: LogLevel; count: number }>();
  /** The election durations of each group. Their count is not that of the leader changes. */
  readonly #elections = new Map<number, { changes: number; readonly durations: Float64Array }>();
  /** The refreshes in flight. A stalled source has at most one. */
  readonly #refreshing = new Map<Collector, Promise<unknown>>();
  #store: ObservedStore | undefined;
  #health: HealthPort | undefined;
  /** The last warning during startup, which usually says what the server is waiting for. */
  #lastWarning: string | undefined;

  /** Internal. Call `startTelemetry` instead. */
  constructor({ logLevel = 'info', logFormat = 'text', onLog }: TelemetryOptions) {
    assertOneOf('logLevel', logLevel, LOG_LEVELS);
    assertOneOf('logFormat', logFormat, LOG_FORMATS);
    if (onLog !== undefined && typeof onLog !== 'function') throw usage('onLog must be a function');
    const print = (record: LogRecord) => console.error(formatRecord(record, logFormat));
    this.#log = new Log(logLevel, onLog === undefined ? print : guarded(onLog));
  }

  /** The `HOST:PORT` of the health port, or undefined without the `port` option. */
  get address(): string | undefined {
    return this.#health?.address;
  }

  /**
   * Resolves with the metrics in the Prometheus text format. It does not wait for a leader or for
   * a stalled thread.
   *
   * @example
   * console.log(await telemetry.metrics());
   */
  async metrics(): Promise<string> {
    const { exposition } = await import('./exposition.js');
    const store = this.#store;
    const collectors = store === undefined || store.phase === 'stopped' ? [] : store.collectors;
    const refreshed = new AbortController();
    void Promise.all(collectors.map((it) => this.#refresh(it))).then(() => refreshed.abort());
    await sleep(REFRESH_MS, refreshed);
    const samples: Sample[] = [];
    const add: AddSample = (name, given, labels = {}) => {
      if (given === undefined || given === null) return;
      samples.push({ name, labels, value: typeof given === 'object' ? given.slice() : +given });
    };
    for (const collector of collectors) collector.collect(add);
    this.#collect(add, samples);
    return exposition(samples);
  }

  /**
   * The readiness check behind `/readyz`. Resolves with the reason why this server should get no
   * clients, or with undefined if it reaches every leader and its replicas have caught up.
   *
   * @example
   * console.log((await telemetry.whyNotReady()) ?? 'ready');
   */
  async whyNotReady(): Promise<string | undefined> {
    const store = this.#store;
    if (store !== undefined && store.phase !== 'starting') return await store.whyNotReady();
    const last = this.#lastWarning;
    return last === undefined ? STARTING : `${STARTING}; last log message: ${last}`;
  }

  /**
   * Closes the port, and logs the counts of suppressed lines. Call it after closing the store.
   *
   * @example
   * await store.close();
   * await telemetry.close();
   */
  async close(): Promise<void> {
    this.#health?.close();
    this.#log.flush();
  }

  /** Calls `close()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Internal. Opens the health port. `option` names the port's option in an error message. */
  async listen(host: string | undefined, port: number, option: string): Promise<void> {
    if (!Number.isInteger(port) || port < 0 || port > 65_535) {
      throw usage(`${option} must be an integer from 0 to 65535, not ${port}`);
    }
    this.#health = await openHealthPort(plainHost(host ?? '127.0.0.1'), port, this, option);
    // Node.js remembers a failed import, so do not wait for a scrape that may lack descriptors.
    void import('./exposition.js').catch(() => {});
  }

  /** Internal. Connects a store that is starting. Throws `USAGE` if another one is running. */
  attach(store: ObservedStore): void {
    if (this.#store !== undefined && this.#store.phase !== 'stopped') {
      throw usage('this telemetry belongs to a running store: call startTelemetry for each store');
    }
    this.#store = store;
    this.#lastWarning = undefined;
  }

  /** Internal. Counts an event and logs it. */
  record(logged: LogEvent): void {
    const { event, level, source, message, fields } = logged;
    const counted = this.#counts.get(`${event} ${level}`) ?? { event, level, count: 0 };
    this.#counts.set(`${event} ${level}`, counted);
    counted.count++;
    if (source === 'server' && level === 'warn') this.#lastWarning = message;
    if (event === 'leader_elected') {
      const elections = this.#electionsOf(Number(fields?.['group']));
      const durationMs = fields?.['durationMs'];
      elections.changes++;
      if (typeof durationMs === 'number') observe(elections.durations, durationMs / 1000);
    }
    if (event === 'stopped' || event === 'fatal') this.#log.flush();
    this.#log.add(logged);
  }

  #electionsOf(group: number): { changes: number; readonly durations: Float64Array } {
    const elections = this.#elections.get(group) ?? {
      changes: 0,
      durations: new Float64Array(HISTOGRAM_LENGTH),
    };
    this.#elections.set(group, elections);
    return elections;
  }

  #refresh(collector: Collector): Promise<unknown> | undefined {
    const pending =
      this.#refreshing.get(collector) ??
      collector
        .refresh?.()
        .catch(() => {})
        .finally(() => this.#refreshing.delete(collector));
    if (pending !== undefined) this.#refreshing.set(collector, pending);
    return pending;
  }

  /** Adds the metrics of the process, and those that are derived from events. */
  #collect(add: AddSample, samples: readonly Sample[]): void {
    const groups = samples.flatMap((it) => (it.name === 'has_leader' ? [it.labels['group']] : []));
    for (const group of groups) {
      const { changes, durations } = this.#electionsOf(Number(group));
      add('leader_changes_total', changes, { group: Number(group) });
      add('election_duration_seconds', durations, { group: Number(group) });
    }
    // `increase()` misses the first event of a series that does not start at 0.
    add('events_total', 0, { event: 'thread_failed', level: 'error' });
    add('events_total', 0, { event: 'files_repaired', level: 'warn' });
    for (const { count, ...labels } of this.#counts.values()) add('events_total', count, labels);
    const { user, system } = process.cpuUsage();
    add('build_info', 1, { version: packageVersion() });
    add('serving', this.#store?.isServing === true);
    add('process_resident_memory_bytes', process.memoryUsage.rss());
    add('process_cpu_seconds_total', (user + system) / 1e6);
  }
}

function assertOneOf(option: string, value: string, words: readonly string[]): void {
  if (words.includes(value)) return;
  throw usage(`${option} must be one of ${words.join(', ')}, not '${String(value)}'`);
}

/** Rethrows a listener's exception later, so that it cannot interrupt the store's own work. */
function guarded(onLog: (record: LogRecord) => void): (record: LogRecord) => void {
  return (record) => {
    try {
      onLog(record);
    } catch (error) {
      setImmediate(() => {
        throw error;
      });
    }
  };
}
