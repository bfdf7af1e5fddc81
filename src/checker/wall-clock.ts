/**
 * Wall-clock times in nanoseconds exceed 2^53, where a number loses precision. They are kept as
 * bigints until they are made relative to the first call.
 */
import { HistoryError, malformation, type Operation, type RecordedOperation } from './operation.js';

/**
 * Converts bigint times to numbers relative to the first call. Throws a `HistoryError` on overflow.
 */
export function sinceFirstCall(history: Iterable<RecordedOperation>): Operation[] {
  const all = [...history];
  const isLong = all.some((it) => typeof it?.call === 'bigint' || typeof it?.return === 'bigint');
  if (!isLong) return all as Operation[];
  for (const [at, operation] of all.entries()) {
    const problem = malformation(operation);
    if (problem !== undefined) throw new HistoryError(at + 1, problem, { unit: 'operation' });
  }
  let first = BigInt(all[0]?.call ?? 0);
  for (const { call } of all) if (call < first) first = BigInt(call);
  const since = (time: number | bigint) => Number(BigInt(time) - first);
  return all.map((operation, at) => {
    const call = since(operation.call);
    const end = operation.return === null ? null : since(operation.return);
    if (Math.max(call, end ?? 0) <= Number.MAX_SAFE_INTEGER) {
      return { ...operation, call, return: end };
    }
    const problem =
      'its times are more than 104 days after the first call; check that they are nanoseconds ' +
      'from one clock';
    throw new HistoryError(at + 1, problem, { unit: 'operation' });
  });
}
