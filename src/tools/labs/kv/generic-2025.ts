/**
 * The generic versioned-put test of the 2025 labs. Clients put at the last version that they saw
 * and read back. The version must equal the number of puts.
 */
import { awaited, type Pending, type Script, sleep } from '../script.js';
import type { LabClerk } from './clerk.js';
import type { KvLab } from './kv-lab.js';

export interface VersionedPlan {
  readonly clients: number;
  readonly unreliable?: boolean;
  readonly crash?: boolean;
  readonly partitions?: boolean;
  readonly maxRaftState: number;
  readonly randomKeys?: boolean;
}

interface Counts {
  readonly ok: number;
  readonly maybe: number;
}

interface Watch {
  isOver: boolean;
}

const ITERATIONS = 3;
const MILLIS = 1000;
/** Differs from the labs: with their timing, the clients finish before the first partition. */
const PARTITIONED_MILLIS = 3000;
const KEYS = 100;
const PAUSE_MILLIS = 2;

export function* versioned(lab: KvLab, plan: VersionedPlan): Script {
  const { clients, crash, partitions, maxRaftState, randomKeys, unreliable } = plan;
  const everywhere = lab.clerk();
  let ok = 0;
  let maybe = 0;
  for (let iteration = 0; iteration < ITERATIONS; iteration++) {
    const clock: Watch = { isOver: false };
    const running: Pending<Counts>[] = [];
    for (let client = 0; client < clients; client++) {
      running.push(lab.go(putAgain(lab, lab.clerk(), client, { plan, clock })));
    }
    const partitioning = partitions && lab.go(partitionLater(lab, clock));
    yield* sleep(partitions ? PARTITIONED_MILLIS : MILLIS);
    clock.isOver = true;
    if (partitioning) {
      yield* awaited(partitioning);
      lab.connectAll();
      yield* sleep(MILLIS);
    }
    for (const it of running) {
      const counts = yield* awaited(it);
      ok += counts.ok;
      maybe += counts.maybe;
    }
    if (crash) yield* lab.restartAll();
    if (!randomKeys) {
      const version = (yield* everywhere.getVersioned('k'))?.version ?? 0;
      const isExact = !unreliable && !crash && !partitions;
      if (isExact) lab.equal(version, ok, 'the version, for so many puts');
      lab.expect(version <= ok + maybe, `version ${version} after ${ok} puts, ${maybe} maybe`);
      lab.expect(version >= ok, `version ${version} after ${ok} puts`);
    }
    yield* lab.checkSizes(maxRaftState);
    lab.checkHistories();
  }
}

function* partitionLater(lab: KvLab, clock: Watch): Script {
  yield* sleep(MILLIS);
  yield* lab.partitioner(() => clock.isOver);
}

function* putAgain(
  lab: KvLab,
  clerk: LabClerk,
  client: number,
  { plan, clock }: { readonly plan: VersionedPlan; readonly clock: Watch },
): Script<Counts> {
  const seen = new Map<string, number>();
  let ok = 0;
  let maybe = 0;
  while (!clock.isOver) {
    const key = plan.randomKeys ? `k${lab.random.below(KEYS)}` : 'k';
    const version = seen.get(key) ?? 0;
    const value = JSON.stringify({ id: client, ver: version });
    const result = yield* clerk.putIf(key, value, version);
    if (result === 'ok') ok++;
    if (result === 'maybe') maybe++;
    const now = yield* clerk.getVersioned(key);
    const isOwn = now?.version === version + 1;
    if (result === 'ok' && isOwn) lab.equal(now?.value, value, 'what was put');
    if (now !== undefined) seen.set(key, now.version);
    yield* sleep(PAUSE_MILLIS * plan.clients);
  }
  return { ok, maybe };
}
