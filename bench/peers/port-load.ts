/** Generates load with `redis-benchmark`, whose CPU use does not disturb the benchmark's thread. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

const run = promisify(execFile);

export interface Load {
  readonly isWrite: boolean;
  readonly clients: number;
  /** The number of requests that each client has in flight. */
  readonly pipeline: number;
  readonly operations: number;
  readonly sizeBytes: number;
  /** The number of distinct keys. */
  readonly keys: number;
}

export interface LoadResult {
  readonly perSecond: number;
  /** Latency percentiles in milliseconds, if the client reports them. */
  readonly p50?: number;
  readonly p99?: number;
}

export async function redisLoad(
  system: { readonly port: number },
  load: Load,
  signal: AbortSignal,
): Promise<LoadResult> {
  const { stdout } = await run(
    'redis-benchmark',
    [
      ...['-p', String(system.port), '-t', load.isWrite ? 'set' : 'get', '--csv'],
      ...['-n', String(load.operations), '-c', String(load.clients), '-P', String(load.pipeline)],
      ...['-d', String(load.sizeBytes), ...(load.keys > 1 ? ['-r', String(load.keys)] : [])],
    ],
    { signal },
  );
  // "test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99…
  const line = stdout.split('\n').find((it) => /^"(SET|GET)"/.test(it)) ?? '';
  const [, perSecond, , , p50, , p99] = line.split(',').map((it) => Number(it.replaceAll('"', '')));
  if (!(Number(perSecond) > 0))
    throw new Error(`unexpected output from redis-benchmark: '${stdout}'`);
  return { perSecond: perSecond as number, p50: p50 as number, p99: p99 as number };
}
