/** The chart registry. A chart that is not listed here is neither tested nor drawn. */
import type { Chart } from './chart.js';
import { ignoredByInstance } from './durable/ignored.js';
import { instanceMachine } from './durable/instance.js';
import { ignoredByJob, ignoredByMrWorker, ignoredByTask } from './mapreduce/ignored.js';
import { jobMachine } from './mapreduce/job.js';
import { mrWorkerMachine } from './mapreduce/mr-worker.js';
import { taskMachine } from './mapreduce/task.js';
import { ignoredByRaft } from './raft/ignored.js';
import { raftMachine } from './raft/machine.js';
import { rsmClientMachine } from './rsm/client.js';
import { ignoredByRsmClient } from './rsm/ignored.js';
import { singleMachine } from './rsm/single.js';
import { ignoredByMove, ignoredByMover, ignoredByShard } from './shards/ignored.js';
import { moveMachine } from './shards/move.js';
import { moverMachine } from './shards/mover.js';
import { shardMachine } from './shards/shard.js';
import { ignoredByStore, storeMachine } from './store/lifecycle.js';
import { ignoredByServer } from './system/ignored.js';
import { serverMachine } from './system/server.js';
import {
  groupMachine,
  ignoredByGroup,
  ignoredByReplica,
  replicaMachine,
} from './topology/lifecycle.js';

/**
 * Every statechart in Conclave.
 *
 * @example
 * const raft = CHARTS.find(({ name }) => name === 'raft');
 * console.log(raft?.machine.root.description);
 */
export const CHARTS: readonly Chart[] = [
  { name: 'job', machine: jobMachine, ignored: ignoredByJob },
  { name: 'task', machine: taskMachine, ignored: ignoredByTask },
  { name: 'mr-worker', machine: mrWorkerMachine, ignored: ignoredByMrWorker },
  { name: 'raft', machine: raftMachine, ignored: ignoredByRaft },
  { name: 'rsm-client', machine: rsmClientMachine, ignored: ignoredByRsmClient },
  { name: 'single', machine: singleMachine, ignored: {} },
  { name: 'shard', machine: shardMachine, ignored: ignoredByShard },
  { name: 'mover', machine: moverMachine, ignored: ignoredByMover },
  { name: 'move', machine: moveMachine, ignored: ignoredByMove },
  { name: 'group', machine: groupMachine, ignored: ignoredByGroup },
  { name: 'replica', machine: replicaMachine, ignored: ignoredByReplica },
  { name: 'store', machine: storeMachine, ignored: ignoredByStore },
  { name: 'system-server', machine: serverMachine, ignored: ignoredByServer },
  { name: 'instance', machine: instanceMachine, ignored: ignoredByInstance },
];
