/** Derives a live group's operations per second from the counters in its leaders' samples. */
import type { Address, Micros } from '../../../../actors/ports.js';
import type { ShownGroup } from '../../../../actors/shards/group-machine.js';
import type { ActorState } from './actor-state.js';
import { raftNodeOf, roleOf } from './raft-node.js';
import type { Moment } from './reach.js';
import { operationsSince, servesClients } from './thread-shards.js';

/** The number of operations between two samples of a leader. */
export interface LoadInterval {
  readonly from: Micros;
  readonly to: Micros;
  readonly count: number;
}

/** A rate is the average over this time. */
const WINDOW_MICROS = 2_000_000;
/** Samples that are closer together would give a noisy rate. */
const INTERVAL_MICROS_MIN = 200_000;

export function loadSince(
  { recording, position }: Moment,
  names: readonly Address[],
  since: Micros,
): LoadInterval[] {
  const intervals: LoadInterval[] = [];
  for (const name of names) {
    let later: ActorState | undefined;
    for (const [at, state] of recording.changesBefore(name, position)) {
      const { sampledAt: from } = state;
      const to = later?.sampledAt;
      if (from !== undefined && to !== undefined && later !== undefined) {
        if (to < since) break;
        if (to - from < INTERVAL_MICROS_MIN) continue;
        // A sleeping leader is not sampled, so its last sample can be much older than the load.
        const wasAsleep = raftNodeOf(state.snapshot)?.context.isAsleep;
        const start = wasAsleep ? Math.max(from, to - WINDOW_MICROS) : from;
        const count = operationsBetween(state, later);
        if (servesClients(state.snapshot)) intervals.push({ from: start, to, count });
      }
      if (recording.timeOf(at) < since) break;
      later = roleOf(state.value) === 'leader' ? state : undefined;
    }
  }
  return intervals;
}

export function operationRate(
  now: Moment & { readonly time: Micros },
  names: readonly Address[],
): number {
  const intervals = loadSince(now, names, now.time - WINDOW_MICROS);
  const count = intervals.reduce((sum, it) => sum + it.count, 0);
  const micros = intervals.reduce((sum, { from, to }) => sum + to - from, 0);
  return count === 0 ? 0 : (count * 1_000_000) / micros;
}

/** A group without shards counts its commands. Without a count, the log's length is used. */
function operationsBetween(...states: readonly [ActorState, ActorState]): number {
  const [before, after] = states.map(({ snapshot }) => {
    const shown: Partial<ShownGroup> & { commandCount?: number } = Object(snapshot).shown ?? {};
    const operations = shown.commandCount ?? raftNodeOf(snapshot)?.commitIndex ?? 0;
    return shown.shards ?? [{ shard: 0, operations }];
  });
  return (after ?? []).reduce((sum, shard) => sum + operationsSince(before, shard), 0);
}
