/** Reruns the seed of a recorded trace, and compares the two runs event by event. */
import { ConclaveError } from '../../runtime/support/errors.js';
import { isSameEvent, type TraceEvent } from '../../runtime/trace/record.js';
import type { Trace } from '../../runtime/trace/trace-file.js';
import type { Scenario } from '../sim/scenario.js';
import type { SimulationResult } from '../sim/simulate.js';
import { simulate } from './simulate.js';

/**
 * The result of `replayTrace`: the runs were identical, or they differ at `position`.
 *
 * @example
 * const { trace } = simulate({ scenario: 'exactly-once', seed: 7, isTraced: true });
 * const replayed: TraceReplay = replayTrace(trace!);
 * if (replayed.type === 'differs') console.log(replayed.recorded, replayed.replayed);
 */
export type TraceReplay =
  | { readonly type: 'same'; readonly result: SimulationResult }
  | {
      readonly type: 'differs';
      readonly result: SimulationResult;
      /** The zero-based index of the first event that differs. */
      readonly position: number;
      readonly recorded: TraceEvent | undefined;
      readonly replayed: TraceEvent | undefined;
    };

/**
 * Reruns a simulator trace and compares the events. Throws a `ConclaveError` with code `INPUT` if
 * the trace's options are invalid in this version, or if it was recorded on worker threads. Threads
 * are not deterministic; use `replay()` on a single actor's recording instead.
 *
 * @example
 * const { trace } = simulate({ scenario: 'exactly-once', seed: 7, isTraced: true });
 * console.log(replayTrace(trace!).type); // same
 */
export function replayTrace({ header, events }: Trace): TraceReplay {
  return replayWith({ header, events }, undefined);
}

/** Like `replayTrace`. `unlisted` is the trace's scenario, if `findScenario` does not know it. */
export function replayWith({ header, events }: Trace, unlisted: Scenario | undefined): TraceReplay {
  const { host, seed, scenario } = header;
  if (host !== 'sim' || seed === null || scenario === null) {
    throw new ConclaveError('INPUT', 'only traces recorded by the simulator can be replayed');
  }
  const result = rerun(seed, unlisted ?? scenario, header.options);
  const replayed = result.trace?.events ?? [];
  const length = Math.max(events.length, replayed.length);
  for (let i = 0; i < length; i++) {
    if (!isSameEvent(events[i], replayed[i])) {
      return { type: 'differs', result, position: i, recorded: events[i], replayed: replayed[i] };
    }
  }
  return { type: 'same', result };
}

function rerun(
  seed: string,
  scenario: string | Scenario,
  options: Readonly<Record<string, unknown>>,
): SimulationResult {
  try {
    return simulate({ ...options, seed, scenario, isTraced: true });
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new ConclaveError('INPUT', `the trace's options: ${cause.message}`, { cause });
  }
}
