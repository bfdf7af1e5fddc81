/** What the thread of the live page and the system's owner say to each other. Plain data. */
import type { Address, Micros } from '../../actors/ports.js';
import type { SimAction } from '../sim/actions.js';
import type { EventBatch } from '../trace/event-ring.js';
import type { TraceBody, TraceHeader } from '../trace/record.js';

/** Where the store takes commands. */
export interface CommandPort {
  readonly host: string;
  readonly port: number;
  readonly password: string | undefined;
  /** How many shards it has. */
  readonly shards: number;
}

/** What the thread is started with. */
export interface LiveBoot {
  readonly port: number;
  /** As of `PageServer`. */
  readonly socket: string | undefined;
  readonly token: string;
  readonly allowFaults: boolean;
}

/** What is on show. */
export interface Exhibit {
  readonly title: string;
  readonly header: TraceHeader;
  /** When the system's clock was 0, in Unix time. */
  readonly epochMicros: Micros;
  /** How much later than those of threads here its events come. */
  readonly lateMicros: Micros;
  readonly commands: CommandPort | undefined;
  /** A MapReduce job can be run, to be looked at. */
  readonly hasJob: boolean;
}

export type ToLive =
  | { readonly type: 'exhibit'; readonly exhibit: Exhibit }
  /** What threads have shipped, and the events of the main thread. */
  | { readonly type: 'events'; readonly batches: readonly EventBatch[] }
  /** To that browser, which is new: whom there is to see, and what is wrong with the links. */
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
      /** What went wrong; undefined: nothing. */
      readonly error: string | undefined;
      /** What has come of it. */
      readonly text: string;
    }
  | { readonly type: 'close' };

export type FromLive =
  | { readonly type: 'listening'; readonly port: number }
  | { readonly type: 'refused'; readonly code: string; readonly message: string }
  /** A browser that may see the system has come. */
  | { readonly type: 'joined'; readonly browser: number }
  /** Nobody looks any more. */
  | { readonly type: 'deserted' }
  /** The last `events` have been taken. */
  | { readonly type: 'taken' }
  | {
      readonly type: 'do';
      readonly browser: number;
      readonly id: number;
      readonly action: SimAction;
    };
