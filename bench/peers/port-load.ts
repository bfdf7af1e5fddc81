/**
 * Generates load with clients written in C, because a Node.js client would be the bottleneck:
 * `redis-benchmark` for the Redis protocol, and `h2load` for etcd's gRPC.
 */
import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { System } from './port-systems.js';

const run = promisify(execFile);

export interface Load {
  readonly isWrite: boolean;
  readonly clients: number;
  /** The number of requests that each client has in flight. */
  readonly pipeline: number;
  readonly operations: number;
  readonly sizeBytes: number;
  /** The number of distinct keys. `h2load` always uses one key. */
  readonly keys: number;
}

export interface LoadResult {
  readonly perSecond: number;
  /** Latency percentiles in milliseconds, if the client reports them. */
  readonly p50?: number;
  readonly p99?: number;
}

export async function redisLoad(
  system: Pick<System, 'port'>,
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

export async function etcdLoad(
  system: System,
  load: Load,
  directory: string,
  signal: AbortSignal,
): Promise<LoadResult> {
  const body = join(directory, `body-${load.isWrite ? 'put' : 'range'}`);
  writeFileSync(body, load.isWrite ? putRequest(load.sizeBytes) : rangeRequest());
  const log = join(directory, 'requests.tsv');
  const method = load.isWrite ? 'Put' : 'Range';
  const { stdout } = await run(
    'h2load',
    [
      ...['-n', String(load.operations), '-c', String(load.clients), '-m', String(load.pipeline)],
      ...[
        '-t',
        '1',
        '--log-file',
        log,
        '-d',
        body,
        '-H',
        'content-type: application/grpc',
        '-H',
        'te: trailers',
      ],
      `http://127.0.0.1:${system.port}/etcdserverpb.KV/${method}`,
    ],
    { signal },
  );
  const perSecond = Number(/, ([\d.]+) req\/s/.exec(stdout)?.[1]);
  const failed = Number(/(\d+) failed, /.exec(stdout)?.[1]);
  if (!(perSecond > 0) || failed > 0) throw new Error(`h2load failed: '${stdout}'`);
  const latencies = readFileSync(log, 'utf8').trimEnd().split('\n').map(latencyIn).sort(ascending);
  rmSync(log);
  const at = (share: number) => latencies[Math.floor(share * latencies.length)] as number;
  return { perSecond, p50: at(0.5), p99: at(0.99) };
}

/** Returns the latency in milliseconds. A log line has start time, status and microseconds. */
function latencyIn(line: string): number {
  return Number(line.split('\t')[2]) / 1000;
}

function ascending(a: number, b: number): number {
  return a - b;
}

const KEY = Buffer.from('key:000000000001');
const LENGTH_BYTES = 4;

/** Frames a gRPC message: an "uncompressed" flag, the length, then the protobuf. */
function framed(fields: readonly Buffer[]): Buffer {
  const message = Buffer.concat(fields);
  const head = Buffer.alloc(1 + LENGTH_BYTES);
  head.writeUInt32BE(message.byteLength, 1);
  return Buffer.concat([head, message]);
}

/** Encodes a length-delimited protobuf field. */
function field(number: number, bytes: Buffer): Buffer {
  const length: number[] = [];
  for (let left = bytes.byteLength; ; left >>>= 7) {
    length.push(left >= 0x80 ? (left & 0x7f) | 0x80 : left);
    if (left < 0x80) break;
  }
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...length]), bytes]);
}

function putRequest(sizeBytes: number): Buffer {
  return framed([field(1, KEY), field(2, Buffer.alloc(sizeBytes, 'x'))]);
}

function rangeRequest(): Buffer {
  return framed([field(1, KEY)]);
}
