/** The list of all lab tests. Add a new lab's tests here. */
import { KVRAFT } from './kv/kvraft.js';
import { KVSRV } from './kv/kvsrv.js';
import { MEMORY } from './kv/memory.js';
import { RSM } from './kv/rsm-labs.js';
import { PART_A } from './raft/part-a.js';
import { PART_B } from './raft/part-b.js';
import { PART_C } from './raft/part-c.js';
import { PART_D } from './raft/part-d.js';
import { CONTROLLER } from './shards/controller-labs.js';
import { SHARDKV_2024 } from './shards/shardkv-2024.js';
import { SHARDKV_2025 } from './shards/shardkv-2025.js';
import type { LabTest } from './suite.js';

export const LAB_TESTS: readonly LabTest[] = [
  ...PART_A,
  ...PART_B,
  ...PART_C,
  ...PART_D,
  ...KVSRV,
  ...MEMORY,
  ...RSM,
  ...KVRAFT,
  ...CONTROLLER,
  ...SHARDKV_2024,
  ...SHARDKV_2025,
];
