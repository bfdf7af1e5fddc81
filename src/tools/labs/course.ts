/** The labs in the numbering of 6.5840 in 2025, followed by those of earlier years. */
import type { TestName } from './lab-test.js';

export interface CourseLab {
  /** The argument of `npm run lab`. */
  readonly id: string;
  readonly title: string;
  /** The `lab/part` prefixes of its tests. */
  readonly parts: readonly string[];
  /** How its tests are easier than the course's. `npm run lab` prints this. */
  readonly caveat?: string;
}

const SMALL_INPUT =
  'The inputs are short generated texts, and files and task code are simulated. For real threads ' +
  'and files, run: npm run test:system -- ' +
  'dist/test/services/mapreduce/mapreduce-labs.system.test.js';
const PAUSES =
  'Concurrent clients pause between operations, so the load is lighter than in the course.';
const SINGLE = `${PAUSES} Memory tests measure only the server's state.`;
const SHORT_WRITES = `${PAUSES} The ConcurrentClerk tests write for at least 3 s instead of 20 s.`;
const SHORT_RECOVERY = `${PAUSES} They stop after the last partition instead of after 60 s.`;

export const COURSE: readonly CourseLab[] = [
  { id: '1', title: 'MapReduce', parts: ['mr/all'], caveat: SMALL_INPUT },
  { id: '2', title: 'Single server and lock', parts: ['kvsrv/2025', 'lock/2025'], caveat: SINGLE },
  { id: '3A', title: 'Raft leader election', parts: ['raft/A'] },
  { id: '3B', title: 'Raft log replication', parts: ['raft/B'] },
  { id: '3C', title: 'Raft persistence', parts: ['raft/C'] },
  { id: '3D', title: 'Raft log compaction', parts: ['raft/D'] },
  { id: '4A', title: 'Replicated state machine', parts: ['rsm/2025'] },
  { id: '4B', title: 'Key/value store', parts: ['kvraft/2025-B'], caveat: PAUSES },
  { id: '4C', title: 'Store with snapshots', parts: ['kvraft/2025-C'], caveat: PAUSES },
  { id: '5A', title: 'Moving shards', parts: ['shardkv/2025-A'], caveat: SHORT_WRITES },
  { id: '5B', title: 'Controller failure', parts: ['shardkv/2025-B'] },
  { id: '5C', title: 'Concurrent controllers', parts: ['shardkv/2025-C'], caveat: SHORT_RECOVERY },
  { id: '2020-3A', title: 'Store with appends', parts: ['kvraft/2024-A'], caveat: PAUSES },
  { id: '2020-3B', title: 'Appends with snapshots', parts: ['kvraft/2024-B'], caveat: PAUSES },
  {
    id: '2020-4A',
    title: 'Shard controller',
    parts: ['shardctrler/2020-2024', 'shardctrler/2024'],
  },
  {
    id: '2020-4B',
    title: 'Sharded store',
    parts: ['shardkv/2020-2024', 'shardkv/2024'],
    caveat: PAUSES,
  },
  { id: '2024-2', title: 'Single server with appends', parts: ['kvsrv/2024'], caveat: SINGLE },
];

export function labOf({ lab, part }: TestName): CourseLab {
  const found = COURSE.find(({ parts }) => parts.includes(`${lab}/${part}`));
  if (found === undefined) throw new RangeError(`no lab has the tests ${lab}/${part}`);
  return found;
}
