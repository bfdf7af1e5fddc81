/** The plain-data messages between the visualizer's thread and the owner of the system. */
import type { Address, Micros } from '../../../actors/ports.js';
import type { SharedClock } from '../../runtime/host/clock.js';
import type { TlsPaths } from '../../runtime/tls/tls-files.js';
import type { EventBatch } from '../../runtime/trace/event-ring.js';
import type { TraceBody, TraceHeader } from '../../runtime/trace/record.js';
import type { SimAction } from '../sim/actions.js';

/** The address and password of the store's Redis server. */
export interface CommandPort {
  readonly host: string;
  readonly port: number;
  readonly password: string | undefined;
  /** The server's own TLS files, if its port uses TLS. */
  readonly tls?: TlsPaths | undefined;
  /** The number of shards in the store. */
  readonly shards: number;
}

/** The data that the visualizer's thread starts with. */
export interface LiveBoot {
  readonly clock: SharedClock;
  readonly port: number;
  /** See `PageServerOptions.socket`. */
  readonly socket: string | undefined;
  readonly token: string;
  readonly allowFaults: boolean;
  readonly hasHistory: boolean;
}

/** Describes the system being shown. */
export interface Exhibit {
  readonly title: string;
  readonly header: TraceHeader;
  /** The Unix time at which the system's clock was 0. */
  readonly epochMicros: Micros;
  /**
   * The extra delay of events from other servers, compared with events from local threads. It is 0
   * for a single server.
   */
  readonly lateMicros: Micros;
  readonly commands: CommandPort | undefined;
  /** True if the user can start a demo MapReduce job. */
  readonly hasJob: boolean;
  /** See `Hello.takesEvents`. */
  readonly takesEvents: boolean;
}

export type ToLive =
  | { readonly type: 'exhibit'; readonly exhibit: Exhibit }
  /** Events from the worker threads and the main thread. */
  | { readonly type: 'events'; readonly batches: readonly EventBatch[] }
  /** The initial data for a new browser: the actors and the current link faults. */
  | {
      readonly type: 'welcome';
      readonly browser: number;
      readonly actors: readonly Address[];
      readonly faults: readonly TraceBody[];
    }
  | {
      readonly type: 'done';
      readonly browser: number;
      readonly id: number;
      /** The error message, or undefined on success. */
      readonly error: string | undefined;
      /** The result to show to the user. */
      readonly text: string;
    }
  | { readonly type: 'close' };

export type FromLive =
  /** The thread is measuring its clock's offset, and waits for `processClock.publish()`. */
  | { readonly type: 'clockWanted' }
  | { readonly type: 'listening'; readonly port: number }
  | { readonly type: 'refused'; readonly code: string; readonly message: string }
  /** A browser has authenticated. */
  | { readonly type: 'joined'; readonly browser: number }
  /** The last browser has disconnected. */
  | { readonly type: 'deserted' }
  /** Acknowledges one `events` message. */
  | { readonly type: 'taken' }
  | {
      readonly type: 'do';
      readonly browser: number;
      readonly id: number;
      readonly action: SimAction;
    };
