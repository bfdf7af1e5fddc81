/**
 * The protocol by which an actor's thread reports to the application. It uses a channel and not the
 * router, so that snapshots stay readable during injected network faults.
 */
import type { Failure } from '../../runtime/host/failure.js';
import type { CompiledFiles } from '../../runtime/loader/compiled.js';

/** The input of an actor's thread. */
export interface ThreadInput {
  /** The URL of the user's module. */
  readonly module: string;
  readonly compiled: CompiledFiles;
  readonly redirectsOutput: boolean;
  readonly name: string;
  /** See `StepperOptions.server`. */
  readonly server: string;
  /** A counter that all threads share: how many of them have yet to load the module and state. */
  readonly loading: Int32Array;
  /** A shared counter of the subscriptions. Without one, the thread reports no snapshots. */
  readonly subscribers: Int32Array;
  /** A shared counter that numbers the actor's snapshots, across its incarnations. */
  readonly published: Int32Array;
}

/** The application's only message, which asks for the current snapshot. */
export const READ = 'read';

export type Report =
  /** The first report. Its shared counter has the number of reports that are not yet received. */
  | { readonly type: 'opened'; readonly backlog: Int32Array }
  | { readonly type: 'emitted'; readonly payload: Uint8Array }
  /** `changed` follows a step, and `read` answers a `READ`. */
  | {
      readonly type: 'changed' | 'read';
      readonly number: number;
      readonly record: Uint8Array | Failure;
    };

/** With this many reports on their way, the actor waits for the application. None is dropped. */
export const BACKLOG_MAX = 4096;

export function sharedCounter(initial = 0): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4)).fill(initial);
}
