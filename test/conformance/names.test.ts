import { test } from 'tap';
import { LAB_TESTS } from './labs.js';

const CRASHES = [
  ...['PersistOneClient', 'PersistConcurrent', 'PersistConcurrentUnreliable', 'PersistPartition'],
  ...['PersistPartitionUnreliable', 'PersistPartitionUnreliableLinearizable'],
];
const STORE = [
  ...['Basic', 'Speed', 'Concurrent', 'Unreliable', 'OnePartition', 'ManyPartitionsOneClient'],
  ...['ManyPartitionsManyClients', ...CRASHES],
];
const SNAPSHOTS = [
  ...['SnapshotRPC', 'SnapshotSize', 'SnapshotSpeed', 'SnapshotRecover'],
  ...['SnapshotRecoverManyClients', 'SnapshotUnreliable', 'SnapshotUnreliableRecover'],
  'SnapshotUnreliableRecoverConcurrentPartition',
  'SnapshotUnreliableRecoverConcurrentPartitionLinearizable',
];

/** The tests of the labs of 2020 to 2025, but those of shards, by their names. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  'mr/all': [
    'WordCount',
    'Indexer',
    'MapParallelism',
    'ReduceParallelism',
    'JobCount',
    'EarlyExit',
    'Crash',
  ],
  'raft/A': ['InitialElection', 'ReElection', 'ManyElections'],
  'raft/B': [
    ...['BasicAgree', 'RPCBytes', 'FollowerFailure', 'LeaderFailure', 'FailAgree', 'FailNoAgree'],
    ...['ConcurrentStarts', 'Rejoin', 'Backup', 'Count'],
  ],
  'raft/C': [
    ...['Persist1', 'Persist2', 'Persist3', 'Figure8', 'UnreliableAgree', 'Figure8Unreliable'],
    ...['ReliableChurn', 'UnreliableChurn'],
  ],
  'raft/D': [
    ...['SnapshotBasic', 'SnapshotInstall', 'SnapshotInstallUnreliable', 'SnapshotInstallCrash'],
    ...['SnapshotInstallUnCrash', 'SnapshotAllCrash', 'SnapshotInit'],
    ...['SnapshotAllCrashUnreliable', 'SnapshotInitUnreliable'],
  ],
  'kvsrv/2024': [
    ...['Basic', 'Concurrent', 'Unreliable', 'UnreliableOneKey', 'MemGet', 'MemPut', 'MemAppend'],
    ...['MemPutManyClients', 'MemGetManyClients', 'MemManyAppends'],
  ],
  'kvsrv/2025': [
    ...['ReliablePut', 'PutConcurrentReliable', 'MemPutManyClientsReliable', 'UnreliableNet'],
  ],
  'lock/2025': [
    ...['OneClientReliable', 'ManyClientsReliable', 'OneClientUnreliable'],
    'ManyClientsUnreliable',
  ],
  'rsm/2025': [
    ...['Basic', 'Concurrent', 'LeaderFailure', 'LeaderPartition', 'RestartReplay', 'Shutdown'],
    ...['RestartSubmit', 'Snapshot'],
  ],
  'kvraft/2024-A': [...STORE, 'UnreliableOneKey'],
  'kvraft/2024-B': SNAPSHOTS,
  'kvraft/2025-B': STORE,
  'kvraft/2025-C': SNAPSHOTS,
};

test('labs: no test of any year is missing', (t) => {
  for (const [path, names] of Object.entries(NAMES)) {
    const ours = LAB_TESTS.filter(({ lab, part }) => `${lab}/${part}` === path);
    t.same(ours.map(({ name }) => name).sort(), [...names].sort(), path);
  }
  t.end();
});
