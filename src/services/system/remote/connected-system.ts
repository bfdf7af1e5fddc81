/** The types of `connectSystem`. */
import type { ConnectOptions } from '../../../store/remote/first-connection.js';
import type { Telemetry } from '../../../store/telemetry/telemetry.js';
import type { SystemDefinition } from '../define.js';
import type { RunningSystem } from '../options.js';

/**
 * The options of `connectSystem`. Give either `servers` or `dataDir`.
 *
 * @example
 * const options: ConnectSystemOptions = { servers: ['a.example', 'b.example'], certs: './web' };
 */
export interface ConnectSystemOptions extends Partial<ConnectOptions> {
  /** The data directory of a system that runs on this machine, as the same OS user. */
  readonly dataDir?: string;
  /** Exports the metrics of this process's calls; see `startTelemetry`. */
  readonly telemetry?: Telemetry | undefined;
}

/**
 * The result of `connectSystem`. Its snapshots are data with `matches` and `hasTag`.
 *
 * @example
 * const isUp = (system: ConnectedSystem) => system.health().isRunning;
 */
export interface ConnectedSystem<S extends SystemDefinition = SystemDefinition>
  extends Pick<RunningSystem<S>, 'actors' | 'families' | 'deadLetters' | 'health'>,
    AsyncDisposable {
  /** Refuses new calls, waits up to 2 s for the pending ones, and disconnects. */
  close(): Promise<void>;
}
