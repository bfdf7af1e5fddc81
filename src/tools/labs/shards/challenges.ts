/**
 * The two challenge exercises of the sharded store: groups delete shards that they have handed
 * over, and keep serving unaffected shards during a move.
 */
import type { Script } from '../script.js';
import { sleep } from '../script.js';
import type { ShardLab } from './shard-lab.js';

const KEYS = 30;
const KEY_BYTES = 1000;
/** What the labs allow, with 3 keys rewritten in raft logs of 3 groups of 3. */
const STORED_BYTES_MAX = 3 * ((KEYS - 3) * KEY_BYTES + 2 * 3 * KEY_BYTES + 6000);

/** Shards that have moved away are deleted, also from disk. */
function* deletes(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const values = new Map<string, string>();
  for (let at = 0; at < KEYS; at++) {
    values.set(String(at), lab.text(KEY_BYTES));
    yield* clerk.put(String(at), values.get(String(at)) ?? '');
  }
  const readSome = function* (): Script {
    for (const key of ['0', '1', '2']) {
      lab.equal(yield* clerk.get(key), values.get(key), `the value of '${key}'`);
    }
  };
  for (let round = 0; round < 2; round++) {
    yield* lab.join(101);
    yield* lab.leave(100);
    yield* lab.join(102);
    yield* sleep(3000);
    yield* readSome();
    yield* lab.leave(101);
    yield* lab.join(100);
    yield* lab.leave(102);
    yield* sleep(3000);
    yield* readSome();
  }
  yield* lab.join(101);
  yield* lab.join(102);
  for (let round = 0; round < 3; round++) {
    yield* sleep(1000);
    yield* readSome();
  }
  const bytes = yield* lab.storedBytes();
  lab.expect(bytes <= STORED_BYTES_MAX, `${bytes} bytes are stored, more than ${STORED_BYTES_MAX}`);
  for (const [key, value] of values) {
    lab.equal(yield* clerk.get(key), value, `the value of '${key}'`);
  }
}

/** The keys whose shards a group has. */
function* keysOf(lab: ShardLab, gid: number): Script<readonly string[]> {
  const { owners } = yield* lab.admin.query();
  return Array.from({ length: 10 }, (_, at) => String(at)).filter((key) => {
    return owners[key.charCodeAt(0) % 10] === gid;
  });
}

/** A group that waits for shards from one that is dead serves those that it has. */
function* unaffected(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  for (let at = 0; at < 10; at++) yield* clerk.put(String(at), '100');
  yield* lab.join(101);
  yield* sleep(1000);
  const own = yield* keysOf(lab, 101);
  lab.equal(own.length, 5, 'keys of the second group');
  for (const key of own) {
    lab.equal(yield* clerk.get(key), '100', `the value of '${key}'`);
    yield* clerk.put(key, '101');
  }
  yield* lab.shutDown(100);
  yield* lab.leave(100);
  yield* sleep(1000);
  for (const key of own) {
    lab.equal(yield* clerk.get(key), '101', `the value of '${key}'`);
    yield* clerk.put(key, `${key}-1`);
    lab.equal(yield* clerk.get(key), `${key}-1`, `the value of '${key}'`);
  }
}

/** Shards that have arrived are served even if the others never arrive. */
function* partial(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100, 101, 102);
  yield* sleep(1000);
  for (let at = 0; at < 10; at++) yield* clerk.put(String(at), '100');
  const moving = yield* keysOf(lab, 102);
  lab.expect(moving.length >= 3, 'the third group has keys');
  yield* lab.shutDown(100);
  yield* lab.leave(100, 102);
  yield* sleep(1000);
  for (const key of moving) {
    lab.equal(yield* clerk.get(key), '100', `the value of '${key}'`);
    yield* clerk.put(key, `${key}-2`);
    lab.equal(yield* clerk.get(key), `${key}-2`, `the value of '${key}'`);
  }
}

export const CHALLENGES = { delete: deletes, unaffected, partial };
