/** Shows a single server or a remote caller to its `Telemetry`, as the store of a cluster does. */
import { packageVersion } from '../../../runtime/platform/package-version.js';
import { checkTelemetry } from '../../../store/replicas/options.js';
import type { Collector } from '../../../store/telemetry/metrics.js';
import type { ObservedStore, Telemetry } from '../../../store/telemetry/telemetry.js';
import type { CloseOptions } from '../options.js';
import { actorMetrics, callMetrics, type MeasuredSystem } from './metrics.js';
import type { References } from './references.js';

const PHASES = {
  starting: ['starting', `Conclave ${packageVersion()} is starting`],
  serving: ['started', 'started'],
  stopping: ['stopping', 'shutting down'],
  stopped: ['stopped', 'stopped'],
} as const;

export class ProcessTelemetry implements ObservedStore {
  phase: ObservedStore['phase'] = 'starting';
  readonly collectors: Collector[] = [];
  readonly #telemetry: Telemetry;
  #references: References | undefined;

  /** Throws `USAGE` if the value is no telemetry, or another system is using it. */
  constructor(telemetry: Telemetry) {
    checkTelemetry(telemetry);
    telemetry.attach(this);
    this.#telemetry = telemetry;
    this.#enter('starting');
  }

  get isServing(): boolean {
    return this.phase === 'serving';
  }

  /** As in a cluster, a failed actor leaves the server ready, because the others still serve. */
  async whyNotReady(): Promise<string | undefined> {
    return this.isServing ? undefined : `the server is ${this.phase}`;
  }

  /** A remote caller has no `system` of its own. */
  collectFrom(references: References, system?: MeasuredSystem): void {
    this.#references = references;
    this.collectors.push(callMetrics(references));
    if (system === undefined) return;
    const collect: Collector['collect'] = (add) => add('system_active', this.isServing);
    this.collectors.push(
      actorMetrics(() => system),
      { collect },
    );
  }

  /** Follows the start and the `close` of a system or a connection. */
  async watch<T extends { close(options?: CloseOptions): Promise<void> }>(
    starting: Promise<T>,
  ): Promise<T> {
    const started = await starting.catch((error) => {
      this.#enter('stopped');
      throw error;
    });
    const stop = started.close;
    const close = (options?: CloseOptions): Promise<void> => {
      const stopping = stop(options);
      // A call with a bad option rejects, and closes nothing.
      if (!this.isServing || this.#references?.closed === undefined) return stopping;
      this.#enter('stopping');
      return stopping.finally(() => this.#enter('stopped'));
    };
    this.#enter('serving');
    return Object.assign(started, { close, [Symbol.asyncDispose]: () => close() });
  }

  #enter(phase: ObservedStore['phase']): void {
    const [event, message] = PHASES[phase];
    this.phase = phase;
    this.#telemetry.record({ event, level: 'info', source: 'server', message });
  }
}
