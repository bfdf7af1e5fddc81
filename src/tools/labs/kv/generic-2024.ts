/**
 * The generic `Put/Append/Get` test of the 2024 labs. Clients append to private keys and verify
 * their reads, or to shared keys, which the linearizability checker verifies.
 *
 * In MIT's version, server speed limits the number of operations. Here servers take no time, so
 * clients pause to keep a test at one or two thousand operations.
 */
import type { Pending, Script } from '../script.js';
import { awaited, sleep } from '../script.js';
import type { LabClerk } from './clerk.js';
import type { KvLab } from './kv-lab.js';

export interface GenericPlan {
  readonly clients: number;
  readonly crash?: boolean;
  readonly partitions?: boolean;
  readonly maxRaftState?: number;
  readonly randomKeys?: boolean;
  /** How long an iteration lasts. */
  readonly millis: number;
  /** Between two operations of a client, for each client that there is. */
  readonly pauseMillis: number;
}

const ITERATIONS = 3;

interface Watch {
  isOver: boolean;
}

export function* generic(lab: KvLab, plan: GenericPlan): Script {
  const { clients, crash, partitions, maxRaftState, millis, randomKeys } = plan;
  const everywhere = lab.clerk();
  for (let iteration = 0; iteration < ITERATIONS; iteration++) {
    const clock: Watch = { isOver: false };
    const counts = startClients(lab, plan, clock);
    const partitioning = partitions && lab.go(partitionLater(lab, clock));
    yield* sleep(millis);
    clock.isOver = true;
    if (partitioning) {
      yield* awaited(partitioning);
      lab.connectAll();
      // Time for a new leader, as the labs give it.
      yield* sleep(1000);
    }
    if (crash) yield* lab.restartAll();
    for (let client = 0; client < clients; client++) {
      const count = yield* awaited(counts[client] as Pending<number>);
      if (randomKeys) continue;
      const value = yield* everywhere.get(String(client));
      checkElements(lab, client, value, count);
    }
    if (maxRaftState !== undefined) yield* lab.checkSizes(maxRaftState);
  }
  lab.checkHistories();
}

function startClients(lab: KvLab, plan: GenericPlan, clock: Watch): readonly Pending<number>[] {
  return Array.from({ length: plan.clients }, (_, client) => {
    return lab.go(runClient(lab, lab.clerk(), client, { plan, clock }));
  });
}

function* partitionLater(lab: KvLab, clock: Watch): Script {
  yield* sleep(1000);
  yield* lab.partitioner(() => clock.isOver);
}

export function element(client: number, at: number): string {
  return `x ${client} ${at} y`;
}

/** How many elements it has appended. */
function* runClient(
  lab: KvLab,
  clerk: LabClerk,
  client: number,
  { plan, clock }: { readonly plan: GenericPlan; readonly clock: Watch },
): Script<number> {
  const { clients, randomKeys = false, pauseMillis } = plan;
  const { random } = lab;
  let last = '';
  let count = 0;
  if (!randomKeys) yield* clerk.put(String(client), last);
  while (!clock.isOver) {
    const key = String(randomKeys ? random.below(clients) : client);
    const next = element(client, count);
    if (random.bernoulli(1, 2)) {
      const before = yield* clerk.append(key, next);
      if (!randomKeys) lab.equal(before, last, `the value before an append of client ${client}`);
      last += next;
      count++;
    } else if (randomKeys && random.bernoulli(1, 10)) {
      yield* clerk.put(key, next);
      count++;
    } else {
      const value = yield* clerk.get(key);
      if (!randomKeys) lab.equal(value, last, `what client ${client} reads`);
    }
    yield* sleep(pauseMillis * clients);
  }
  return count;
}

/** All of a client's elements, each once, in their order. */
export function checkElements(lab: KvLab, client: number, value: string, count: number): void {
  let from = 0;
  for (let at = 0; at < count; at++) {
    const wanted = element(client, at);
    const found = value.indexOf(wanted);
    lab.expect(found >= 0, `'${wanted}' is missing in '${value}'`);
    lab.expect(value.lastIndexOf(wanted) === found, `'${wanted}' is twice in '${value}'`);
    lab.expect(found >= from, `'${wanted}' is out of order in '${value}'`);
    from = found + wanted.length;
  }
}

/** Several clients append to one key: each element once, in the order of its client. */
export function* oneKey(lab: KvLab): Script {
  const [clients, appends] = [5, 10];
  const clerk = lab.clerk();
  yield* clerk.put('k', '');
  const counts = Array.from({ length: clients }, (_, client) => {
    return lab.go(appendMany(lab, lab.clerk(), client, appends));
  });
  for (const count of counts) yield* awaited(count);
  const value = yield* clerk.get('k');
  for (let client = 0; client < clients; client++) checkElements(lab, client, value, appends);
  lab.checkHistories();
}

function* appendMany(lab: KvLab, clerk: LabClerk, client: number, count: number): Script {
  for (let at = 0; at < count; at++) {
    const before = yield* clerk.append('k', element(client, at));
    lab.expect(!before.includes(element(client, at)), 'an append saw itself');
  }
}
