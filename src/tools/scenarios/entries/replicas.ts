/**
 * The store of the `entries` scenario: one group, or a controller and groups whose shards move.
 * Each replica has a production publisher, and reports its states to the timeline.
 */

import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { decode } from '../../../../actors/codec/schema.js';
import {
  decodeGot,
  decodeHolder,
  encodeGet,
  encodeHolder,
  OK,
} from '../../../../actors/kv/commands.js';
import {
  ENTRY_OPERATION,
  type EntryOperation,
  encodeOperation,
  isAtomic,
  isEntryOperation,
  type KeyRecord,
  PAGE,
} from '../../../../actors/kv/entry-commands.js';
import { lockNameIn } from '../../../../actors/kv/key-order.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { WatchPublisher } from '../../../../actors/kv/watch-publisher.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import { keyTextOf } from '../../../services/kv/entries/keys.js';
import { PublishingWork } from '../../../store/replicas/thread/publishing-work.js';
import type { SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { CORRECT_PARTS, replicaPorts } from '../kv/replica.js';
import { randomClockFaults, WallClocks } from '../kv/wall-clocks.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { stateIn } from '../raft/service.js';
import { WakeSource } from '../raft/sleep.js';
import { RestoreChecker } from '../restore/checker.js';
import { kvSubject } from '../restore/subjects.js';
import { type Cluster, replicaPorts as shardedPorts } from '../shards/replica.js';
import { ShardedStore } from '../shards/sharded-store.js';
import type { EntriesBug } from './bugs.js';
import { ALL_KEYS, type EntriesPlan, LOCK, LOCK_KEY, TIME_ZERO } from './plan.js';
import { fromUtf8, toUtf8 } from './text.js';
import type { KeyWrite, Timeline } from './timeline.js';

/** Small chunks let the state change during a snapshot or a move. */
const SNAPSHOT_SIZES = { wholeBytesMax: 200, chunkBytes: 200 };
const GET_ALL = encodeOperation({ type: 'get', keys: ALL_KEYS.map(toUtf8) }).slice();

export interface StoreWorld {
  readonly sim: Simulation;
  readonly plan: EntriesPlan;
  readonly timeline: Timeline;
  readonly bug: EntriesBug | undefined;
}

type EntriesStore = Pick<ShardedStore, 'names' | 'clocks'> &
  Partial<Pick<ShardedStore, 'controllers' | 'operator' | 'moves'>>;

export function startReplicas(world: StoreWorld): EntriesStore {
  const wakes = new WakeSource(world.sim, world.plan.store.options);
  return world.plan.isSharded ? startSharded(world, wakes) : startGroup(world, wakes);
}

function startSharded(world: StoreWorld, wakes: WakeSource): EntriesStore {
  const { sim, plan, bug } = world;
  const portsOf = (cluster: Cluster, restores?: RestoreChecker): SimPorts =>
    wakes.connect((context) => {
      const publisher = new WatchPublisher();
      const create = (shard: number): KvMachine => observedMachine(world, shard, publisher);
      const work: Cluster['work'] = (mover, { slots }) => {
        publisher.servesShard = (shard) => slots[shard]?.serving !== undefined;
        return new PublishingWork(mover, publisher);
      };
      return shardedPorts({ ...cluster, create, work }, restores)(context);
    });
  const create = (): KvMachine => new KvMachine(SNAPSHOT_SIZES);
  const clockFaults = randomClockFaults(sim, bug);
  return new ShardedStore(sim, { ...plan.store, create, portsOf, clockFaults });
}

function startGroup(world: StoreWorld, wakes: WakeSource): EntriesStore {
  const { sim, plan, timeline, bug } = world;
  const { options, rsm, replicas } = plan.store;
  const names = Array.from({ length: replicas }, (_, at) => `n${at + 1}`);
  const clocks = new WallClocks(sim, names, randomClockFaults(sim, bug));
  const group = new CheckedGroup(sim, { voters: names, stateIn });
  const subject = kvSubject(() => new Sessions(rsm.sessionTtlMicros));
  const checkers = {
    kv: { applied: () => {}, snapshot: timeline.snapshot.bind(timeline) },
    restores: new RestoreChecker(sim, 'the store', subject),
    sometimes: (what: string) => sim.sometimes(what),
  };
  const ports = wakes.connect((context) => {
    const publisher = new WatchPublisher();
    const machine = (): KvMachine => observedMachine(world, 0, publisher);
    const parts = { ...CORRECT_PARTS, machine, work: new PublishingWork(undefined, publisher) };
    return replicaPorts(sim, checkers, rsm, parts, clocks)(context);
  });
  group.spawn({ input: { options, rsm }, ports });
  return { names, clocks };
}

function observedMachine(
  { sim, timeline, bug }: StoreWorld,
  shard: number,
  publisher: WatchPublisher,
): KvMachine {
  const observer = publisher.observerOf(shard);
  const changes: KeyWrite[] = [];
  const changed = (change: KeyRecord, start: number): void => {
    changes.push(writeOf(change));
    observer.changed(change, start);
  };
  const Machine = bug?.machine ?? KvMachine;
  const machine = new Machine({ ...SNAPSHOT_SIZES, observer: { ...observer, changed } });
  const apply = machine.apply.bind(machine);
  const advance = machine.advance.bind(machine);
  const read = machine.read.bind(machine);
  const report = (): void => {
    const result = read(GET_ALL, TIME_ZERO);
    if (result?.[0] !== OK) return;
    const { history, revision, records } = decode(PAGE, result.subarray(1));
    const entries = new Map(records.map(writeOf).map((entry) => [entry.key, entry]));
    for (const record of records) {
      const write = writeOf(record);
      if (timeline.keyVersionOf(write) !== undefined) continue;
      const got = decodeGot(read(encodeGet(keyTextOf(record.key)), TIME_ZERO) as Uint8Array);
      timeline.recordKeyVersion(write, got?.version ?? 0);
    }
    const holder = decodeHolder(read(encodeHolder(LOCK), TIME_ZERO) as Uint8Array);
    if (holder !== null) {
      entries.set(LOCK_KEY, { key: LOCK_KEY, value: `${holder.token} ${holder.owner}`, revision });
    }
    timeline.record(shard, { revision, entries }, history === 0 ? undefined : changes.splice(0));
  };
  machine.apply = (command, context) => {
    const result = apply(command, context);
    const operation = isEntryOperation(command) ? decode(ENTRY_OPERATION, command) : undefined;
    if (operation?.type === 'startWatch' && operation.history === 0) {
      sim.sometimes('entries: a leader upgraded a change log');
    }
    const transaction = changesOfTransaction(operation, changes);
    for (const { revision } of transaction) {
      timeline.shards[shard]?.transactions.set(revision, transaction);
    }
    report();
    return result;
  };
  machine.advance = (context) => {
    advance(context);
    report();
  };
  return machine;
}

/** Leaves out the expiries that precede a transaction. Other commands have no such changes. */
function changesOfTransaction(
  operation: EntryOperation | undefined,
  changes: readonly KeyWrite[],
): KeyWrite[] {
  if (operation === undefined || !isAtomic(operation)) return [];
  return changes.filter(
    (it) => it.value !== undefined || operation.deletes.includes(toUtf8(it.key)),
  );
}

function writeOf({ type, key, value, revision }: KeyRecord): KeyWrite {
  const text = lockNameIn(key) === undefined ? fromUtf8(key) : LOCK_KEY;
  return { key: text, value: type === 'delete' ? undefined : stringOf(value), revision };
}
