/**
 * Sorts the calls and returns of one part by time. Each operation gets a slot while it is in
 * flight, so that a set of in-flight operations fits in a small bitmask.
 */

/** The call and return times by operation index. `end` is `Infinity` for an open operation. */
export interface Spans {
  readonly call: Float64Array;
  readonly end: Float64Array;
}

export interface Timeline {
  /** `op` for a call and `~op` for a return. At equal times, calls come first. */
  readonly events: Int32Array;
  /** For each operation, the slot that it occupies while in flight. */
  readonly slotOf: Int32Array;
  readonly slotCount: number;
}

/** Returns the operation indices sorted by call time. Most histories are already sorted. */
export function byCall({ call }: Spans): Int32Array {
  const ops = new Int32Array(call.length);
  let isSorted = true;
  for (let op = 1; op < ops.length; op++) {
    ops[op] = op;
    isSorted &&= (call[op - 1] as number) <= (call[op] as number);
  }
  if (isSorted) return ops;
  return ops.sort((a, b) => (call[a] as number) - (call[b] as number) || a - b);
}

/** Builds the timeline. Operations marked in `isIgnored` get no events and no slot. */
export function timelineOf(spans: Spans, isIgnored?: Uint8Array): Timeline {
  const { call, end } = spans;
  const calls = byCall(spans).filter((op) => isIgnored?.[op] !== 1);
  const returns = calls.filter((op) => end[op] !== Number.POSITIVE_INFINITY);
  returns.sort((a, b) => (end[a] as number) - (end[b] as number) || a - b);
  const events = new Int32Array(calls.length + returns.length);
  const slotOf = new Int32Array(call.length).fill(-1);
  const free: number[] = [];
  let slotCount = 0;
  let called = 0;
  for (let position = 0, returned = 0; position < events.length; position++) {
    const next = calls[called];
    const last = returns[returned] as number;
    if (next !== undefined && !((call[next] as number) > (end[last] as number))) {
      events[position] = next;
      slotOf[next] = free.pop() ?? slotCount++;
      called++;
    } else {
      events[position] = ~last;
      free.push(slotOf[last] as number);
      returned++;
    }
  }
  return { events, slotOf, slotCount };
}

/** Returns the index of the first operation called after `now`, in a list sorted by call time. */
export function indexAfter(ops: ArrayLike<number>, calls: Float64Array, now: number): number {
  let [low, high] = [0, ops.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((calls[ops[middle] as number] as number) > now) high = middle;
    else low = middle + 1;
  }
  return low;
}
