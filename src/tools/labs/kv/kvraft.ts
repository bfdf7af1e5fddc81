/** The lab tests of the replicated store, from 2024 and 2025. */

import type { LabTest } from '../lab-test.js';
import { type Script, sleep } from '../script.js';
import type { LabClerk } from './clerk.js';
import { checkElements, element, generic, oneKey } from './generic-2024.js';
import { type VersionedPlan, versioned } from './generic-2025.js';
import { kvTest } from './kv-bed.js';
import type { KvLab } from './kv-lab.js';

export const SNAPSHOTS = 1000;
export const NEVER = -1;
/** 100 ms between heartbeats, three operations in each. */
const OPERATION_MILLIS_MAX = 33.33;
const SPEED_OPERATIONS = 1000;

interface Troubles {
  readonly clients: number;
  readonly servers?: number;
  readonly unreliable?: boolean;
  readonly crash?: boolean;
  readonly partitions?: boolean;
  readonly randomKeys?: boolean;
}

function first(name: string, part: string, troubles: Troubles): LabTest {
  const { servers = 5, unreliable = false, ...plan } = troubles;
  const maxRaftState = part === '2024-A' ? NEVER : SNAPSHOTS;
  return kvTest({ lab: 'kvraft', part, name }, { servers, unreliable, maxRaftState }, (lab) =>
    generic(lab, { ...plan, maxRaftState, millis: 5000, pauseMillis: 10 }),
  );
}

function second(name: string, part: string, troubles: Troubles): LabTest {
  const { servers = 5, unreliable = false, ...rest } = troubles;
  const maxRaftState = part === '2025-B' ? NEVER : SNAPSHOTS;
  const plan: VersionedPlan = { ...rest, unreliable, maxRaftState };
  return kvTest({ lab: 'kvraft', part, name }, { servers, unreliable, maxRaftState }, (lab) =>
    versioned(lab, plan),
  );
}

function special(
  name: string,
  part: string,
  plan: { servers: number; maxRaftState: number; unreliable?: boolean },
  script: (lab: KvLab) => Script,
): LabTest {
  return kvTest({ lab: 'kvraft', part, name }, plan, script);
}

/** Operations common to both lab generations. The second puts at the version that it has read. */
interface Store {
  put(clerk: LabClerk, key: string, value: string): Script;
  get(clerk: LabClerk, key: string): Script<string>;
}

const FIRST: Store = {
  put: (clerk, key, value) => clerk.put(key, value),
  get: (clerk, key) => clerk.get(key),
};

/** The labs' `PutAtLeastOnce`. */
const SECOND: Store = {
  *put(clerk, key, value) {
    for (;;) {
      const version = (yield* clerk.getVersioned(key))?.version ?? 0;
      const result = yield* clerk.putIf(key, value, version);
      if (result === 'ok' || result === 'maybe') return;
    }
  },
  *get(clerk, key) {
    return (yield* clerk.getVersioned(key))?.value ?? '';
  },
};

/** A put must not wait for a heartbeat. */
function* appendSpeed(lab: KvLab, maxRaftState: number): Script {
  const clerk = lab.clerk();
  // Time to elect a leader is not counted.
  yield* clerk.get('x');
  const start = lab.world.nowMillis();
  for (let at = 0; at < SPEED_OPERATIONS; at++) yield* clerk.append('x', element(0, at));
  checkSpeed(lab, start);
  checkElements(lab, 0, yield* clerk.get('x'), SPEED_OPERATIONS);
  yield* lab.checkSizes(maxRaftState);
}

function* putSpeed(lab: KvLab, maxRaftState: number): Script {
  const clerk = lab.clerk();
  yield* clerk.getVersioned('k');
  const start = lab.world.nowMillis();
  for (let version = 0; version < SPEED_OPERATIONS; version++) {
    lab.equal(yield* clerk.putIf('k', String(version), version), 'ok', `put ${version}`);
  }
  checkSpeed(lab, start);
  const version = (yield* clerk.getVersioned('k'))?.version;
  lab.equal(version, SPEED_OPERATIONS, 'the version at the end');
  yield* lab.checkSizes(maxRaftState);
}

function checkSpeed(lab: KvLab, startMillis: number): void {
  const millis = (lab.world.nowMillis() - startMillis) / SPEED_OPERATIONS;
  lab.expect(millis <= OPERATION_MILLIS_MAX, `${millis} ms an operation`);
}

/** Nothing completes in a minority; after the healing it does, and nothing was lost. */
function onePartition(store: Store): (lab: KvLab) => Script {
  return function* (lab: KvLab): Script {
    const clerk = lab.clerk();
    yield* store.put(clerk, '1', '13');
    const [majority, minority] = yield* lab.leaderInMinority();
    lab.partition(majority, minority);
    const inMajority = lab.clerk(majority);
    const putter = lab.clerk(minority);
    const getter = lab.clerk(minority);
    yield* store.put(inMajority, '1', '14');
    lab.equal(yield* store.get(inMajority, '1'), '14', 'the value in the majority');
    const put = lab.go(store.put(putter, '1', '15'));
    const got = lab.go(store.get(getter, '1'));
    yield* sleep(1000);
    lab.expect(!put.isSettled, 'a put completed in the minority');
    lab.expect(!got.isSettled, 'a get completed in the minority');
    lab.equal(yield* store.get(inMajority, '1'), '14', 'the value in the majority');
    yield* store.put(inMajority, '1', '16');
    lab.equal(yield* store.get(inMajority, '1'), '16', 'the value in the majority');
    lab.connectAll();
    for (const it of [inMajority, putter, getter]) lab.connectClerk(it);
    yield* sleep(1000);
    yield* sleep(put.isSettled && got.isSettled ? 0 : 3000);
    lab.expect(put.isSettled, 'the put has not completed');
    // Differs from the labs, which do not wait for the get.
    lab.expect(got.isSettled, 'the get has not completed');
    lab.equal(yield* store.get(clerk, '1'), '15', 'the value at the end');
    lab.checkHistories();
  };
}

/** A server that was away gets what it missed as a snapshot. */
function snapshotRpc(store: Store): (lab: KvLab) => Script {
  return function* (lab: KvLab): Script {
    const clerk = lab.clerk();
    const put = (key: string, value: string) => store.put(clerk, key, value);
    const check = function* (key: string, value: string): Script {
      lab.equal(yield* store.get(clerk, key), value, `the value of '${key}'`);
    };
    yield* put('a', 'A');
    yield* check('a', 'A');
    lab.partition([0, 1], [2]);
    for (let at = 0; at < 50; at++) yield* put(String(at), String(at));
    yield* sleep(1000);
    yield* put('b', 'B');
    yield* lab.checkSizes(SNAPSHOTS);
    lab.partition([0, 2], [1]);
    yield* put('c', 'C');
    yield* put('d', 'D');
    for (const [key, value] of [
      ['a', 'A'],
      ['b', 'B'],
      ['1', '1'],
      ['49', '49'],
    ] as const) {
      yield* check(key, value);
    }
    lab.connectAll();
    yield* put('e', 'E');
    for (const [key, value] of [
      ['c', 'C'],
      ['e', 'E'],
      ['1', '1'],
    ] as const) {
      yield* check(key, value);
    }
  };
}

function snapshotSize(store: Store): (lab: KvLab) => Script {
  return function* (lab: KvLab): Script {
    const clerk = lab.clerk();
    for (let at = 0; at < 200; at++) {
      for (const value of ['0', '1']) {
        yield* store.put(clerk, 'x', value);
        lab.equal(yield* store.get(clerk, 'x'), value, 'the value');
      }
    }
    yield* lab.checkSizes(SNAPSHOTS);
    const bytes = lab.snapshotSize();
    lab.expect(bytes <= 500, `a snapshot of ${bytes} bytes`);
    lab.expect(bytes > 0, 'there is no snapshot');
  };
}

function speed(
  name: string,
  part: string,
  maxRaftState: number,
  generation: 'appends' | 'puts',
): LabTest {
  const script = generation === 'appends' ? appendSpeed : putSpeed;
  return special(name, part, { servers: 3, maxRaftState }, (lab) => script(lab, maxRaftState));
}

const crash = true;
const partitions = true;
const unreliable = true;
const LINEARIZABLE = { clients: 15, servers: 7, unreliable, crash, partitions, randomKeys: true };

function both(make: typeof first, [plain, snapshots]: readonly [string, string]): LabTest[] {
  const all = { clients: 5, unreliable, crash, partitions };
  return [
    make('Basic', plain, { clients: 1 }),
    make('Concurrent', plain, { clients: 5 }),
    make('Unreliable', plain, { clients: 5, unreliable }),
    make('ManyPartitionsOneClient', plain, { clients: 1, partitions }),
    make('ManyPartitionsManyClients', plain, { clients: 5, partitions }),
    make('PersistOneClient', plain, { clients: 1, crash }),
    make('PersistConcurrent', plain, { clients: 5, crash }),
    make('PersistConcurrentUnreliable', plain, { clients: 5, crash, unreliable }),
    make('PersistPartition', plain, { clients: 5, crash, partitions }),
    make('PersistPartitionUnreliable', plain, all),
    make('PersistPartitionUnreliableLinearizable', plain, LINEARIZABLE),
    make('SnapshotRecover', snapshots, { clients: 1, crash }),
    make('SnapshotRecoverManyClients', snapshots, { clients: 20, crash }),
    make('SnapshotUnreliable', snapshots, { clients: 5, unreliable }),
    make('SnapshotUnreliableRecover', snapshots, { clients: 5, crash, unreliable }),
    make('SnapshotUnreliableRecoverConcurrentPartition', snapshots, all),
    make('SnapshotUnreliableRecoverConcurrentPartitionLinearizable', snapshots, LINEARIZABLE),
  ];
}

export const KVRAFT: readonly LabTest[] = [
  ...both(first, ['2024-A', '2024-B']),
  special('UnreliableOneKey', '2024-A', { servers: 3, maxRaftState: NEVER, unreliable }, oneKey),
  special('OnePartition', '2024-A', { servers: 5, maxRaftState: NEVER }, onePartition(FIRST)),
  special('SnapshotRPC', '2024-B', { servers: 3, maxRaftState: SNAPSHOTS }, snapshotRpc(FIRST)),
  special('SnapshotSize', '2024-B', { servers: 3, maxRaftState: SNAPSHOTS }, snapshotSize(FIRST)),
  speed('Speed', '2024-A', NEVER, 'appends'),
  speed('SnapshotSpeed', '2024-B', SNAPSHOTS, 'appends'),
  ...both(second, ['2025-B', '2025-C']),
  special(
    'OnePartition',
    '2025-B',
    { servers: 5, maxRaftState: NEVER, unreliable },
    onePartition(SECOND),
  ),
  special('SnapshotRPC', '2025-C', { servers: 3, maxRaftState: SNAPSHOTS }, snapshotRpc(SECOND)),
  special('SnapshotSize', '2025-C', { servers: 3, maxRaftState: SNAPSHOTS }, snapshotSize(SECOND)),
  speed('Speed', '2025-B', NEVER, 'puts'),
  speed('SnapshotSpeed', '2025-C', SNAPSHOTS, 'puts'),
];
