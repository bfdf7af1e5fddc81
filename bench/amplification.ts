/**
 * Measures write amplification: the bytes that a replica writes to disk for each byte of values,
 * first while a store is filled and then while its keys are overwritten.
 *
 * The writer pauses while a snapshot is written, as if it were slow compared with the disk. That is
 * the worst case, because a writer at full speed lets the log grow far during each snapshot.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { startStore } from '../src/services/kv/start-store.js';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { VALUE_SIZE_OPTION } from './framework/options.js';
import { Sandbox } from './systems/sandbox.js';

const MB = 1024 * 1024;
/** The writer sends this many bytes of values at once. */
const BURST_BYTES = MB;
const POLL_MS = 20;
/** Every key is overwritten this often, so that the result covers several snapshots. */
const OVERWRITES = 2;

/** The bytes that this process has sent to the disk. Only Linux reports them. */
function writtenBytes(): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);
}

function isWritingSnapshot(dataDir: string): boolean {
  const paths = readdirSync(dataDir, { recursive: true, encoding: 'utf8' });
  return paths.some((path) => /snapshots.+\.tmp$/.test(path));
}

async function measure(dataDir: string, context: RunContext): Promise<Row[]> {
  const { option, signal } = context;
  const value = new Uint8Array(option('size'));
  const keys = Math.ceil((option('megabytes') * MB) / value.length);
  const limit = option('log') > 0 && { maxRaftState: option('log') * MB };
  await using store = await startStore({ dataDir, replicas: 1, ...limit });
  const clerk = store.clerk();
  const phase = async (name: string, count: number): Promise<Row[]> => {
    context.progress(name);
    const before = writtenBytes();
    for (let next = 0; next < count;) {
      signal.throwIfAborted();
      const length = Math.min(count - next, Math.ceil(BURST_BYTES / value.length));
      await Promise.all(Array.from({ length }, () => clerk.put(`key-${next++ % keys}`, value)));
      while (isWritingSnapshot(dataDir)) await sleep(POLL_MS);
    }
    const bytes = writtenBytes() - before;
    return [
      cellRow(name, 'written', 'MB', bytes / MB),
      cellRow(name, 'per byte of values', 'bytes', bytes / (count * value.length)),
    ];
  };
  return [...(await phase('filling', keys)), ...(await phase('overwriting', OVERWRITES * keys))];
}

export const amplification: Benchmark = {
  name: 'amplification',
  description: 'bytes written to disk per byte stored, while filling and while overwriting',
  options: [
    {
      name: 'megabytes',
      unit: 'MB',
      value: 100,
      quick: 10,
      range: [1, 10_000],
      description: 'total size of the values',
    },
    {
      name: 'log',
      unit: 'MB',
      value: 0,
      range: [0, 10_000],
      automatic: 'as shipped',
      description: 'maxRaftState in MB',
    },
    { ...VALUE_SIZE_OPTION, value: 4096, range: [1, 500_000] },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  notes: () => ['One replica. The writer pauses during snapshots. Bytes are from /proc/self/io.'],
  run: (context) => Sandbox.run(context.signal, (it) => measure(it.directory(), context)),
};
