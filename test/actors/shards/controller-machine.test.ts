import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import {
  decodeChanged,
  decodeFound,
  decodePlacement,
  decodeProgress,
  decodeServers,
  encodeChange,
  encodePlacementQuery,
  encodeProgressQuery,
  encodeQuery,
  encodeServersQuery,
  encodeSettled,
  NEWEST,
} from '../../../actors/shards/controller-commands.js';
import { ControllerMachine } from '../../../actors/shards/controller-machine.js';
import type { Change } from '../../../machines/shards/changes.js';
import { isBalanced } from '../../../src/tools/scenarios/shards/balance.js';
import { encodeLoad, encodePlace } from '../encoders.js';

const SHARDS = 10;

function apply(machine: ControllerMachine, change: Change) {
  return decodeChanged(machine.apply(encodeChange(change)));
}

function join(...gids: readonly number[]): Change {
  const groups = gids.map((gid) => ({ gid, servers: [`${gid}a`, `${gid}b`], weight: 1 }));
  return { type: 'join', groups };
}

function leave(...gids: readonly number[]): Change {
  return { type: 'leave', gids, isEmptyAllowed: false };
}

function query(machine: ControllerMachine, number: number = NEWEST) {
  return decodeFound(machine.read(encodeQuery(number)));
}

test('controller: an invalid command is refused and changes nothing', (t) => {
  const machine = new ControllerMachine({ shards: SHARDS });
  apply(machine, join(1, 2));
  const before = machine.snapshot();
  const set = (number: number, owner: number): Change => {
    const owners = Array.from({ length: SHARDS }, () => owner);
    return { type: 'set', configuration: { ...machine.newest, number, owners } };
  };
  const refused: readonly (readonly [Change, string])[] = [
    [join(3, 2), 'groupExists'],
    [join(3, 3), 'groupExists'],
    [join(0), 'invalid'],
    [{ type: 'join', groups: [{ gid: 3, servers: [], weight: 1 }] }, 'invalid'],
    [{ type: 'join', groups: [{ gid: 3, servers: ['a', 'a'], weight: 1 }] }, 'invalid'],
    [{ type: 'join', groups: [{ gid: 3, servers: ['a'], weight: 0 }] }, 'invalid'],
    [leave(3), 'unknownGroup'],
    [leave(1, 3), 'unknownGroup'],
    [leave(1, 2), 'lastGroup'],
    [{ type: 'move', shards: [0], gid: 3 }, 'unknownGroup'],
    [{ type: 'move', shards: [0, SHARDS], gid: 1 }, 'unknownShard'],
    [{ type: 'readdress', gid: 3, servers: ['a'] }, 'unknownGroup'],
    [{ type: 'readdress', gid: 1, servers: [] }, 'invalid'],
    [set(1, 1), 'superseded'],
    [set(3, 1), 'superseded'],
    [set(2, 3), 'invalid'],
    [set(2, 0), 'invalid'],
  ];
  for (const [change, error] of refused) {
    t.match(apply(machine, change), { ok: false, error }, JSON.stringify(change));
  }
  t.match(decodeChanged(machine.apply(Uint8Array.of(99))), { ok: false, error: 'invalid' });
  t.match(decodeChanged(machine.apply(Uint8Array.of(0))), { ok: false, error: 'invalid' });
  t.match(decodeFound(machine.read(Uint8Array.of(99))), { ok: false, error: 'invalid' });
  t.same(machine.snapshot(), before);
  t.match(query(machine, 2), { ok: false, error: 'unknownNumber' });
  t.end();
});

test('controller: a command that changes nothing creates no configuration (J9)', (t) => {
  const machine = new ControllerMachine({ shards: SHARDS });
  apply(machine, join(1, 2));
  const [owner = 0] = machine.newest.owners;
  for (const change of [join(), leave(), { type: 'move', shards: [0], gid: owner } as const]) {
    t.same(apply(machine, change), { ok: true, number: 1, isNew: false });
  }
  t.same(apply(machine, { type: 'move', shards: [0, 1], gid: 2 }).ok, true);
  t.equal(machine.newest.number, 2);
  t.same(machine.newest.owners.slice(0, 2), [2, 2]);
  t.end();
});

test('controller: a configuration is complete when all affected groups have settled it', (t) => {
  const machine = new ControllerMachine({ shards: SHARDS });
  const settle = (gid: number, number: number) => machine.apply(encodeSettled(gid, number));
  apply(machine, join(1, 2));
  settle(1, 1);
  t.equal(machine.complete, 0);
  settle(2, 9);
  t.equal(machine.complete, 0, 'a configuration that does not exist cannot be settled');
  settle(7, 1);
  settle(2, 1);
  t.equal(machine.complete, 1);
  apply(machine, leave(1));
  settle(2, 2);
  t.equal(machine.complete, 1, 'the leaving group has shards to hand over');
  settle(1, 2);
  t.equal(machine.complete, 2);
  const progress = decodeProgress(machine.read(encodeProgressQuery()));
  t.match(progress, { newest: 2, complete: 2, oldest: 0, settled: [[2, 2]] });
  t.end();
});

test('controller: the history is bounded, but keeps configurations that a group may still need', (t) => {
  const machine = new ControllerMachine({ shards: 4, historyMin: 3, pendingMax: 5 });
  apply(machine, join(1, 2));
  const move = (at: number): Change => ({ type: 'move', shards: [0], gid: (at % 2) + 1 });
  const results = [1, 2, 3, 4, 5].map((at) => apply(machine, move(at)));
  t.match(results.at(-1), { ok: false, error: 'busy' }, 'five wait for the groups already');
  t.equal(machine.newest.number, 5);
  t.equal(machine.oldest, 0);
  for (const gid of [1, 2]) machine.apply(encodeSettled(gid, 4));
  t.equal(machine.complete, 4);
  t.equal(machine.oldest, 3, 'three are kept, and the one that is followed');
  t.match(query(machine, 2), { ok: false, error: 'forgotten' });
  t.match(query(machine, 3), { ok: true, newest: 5, complete: 4 });
  t.match(apply(machine, move(5)), { ok: true, number: 6 });
  t.end();
});

test("controller: a group that takes shards from a departed group finds that group's new members", (t) => {
  const machine = new ControllerMachine({ shards: SHARDS });
  const settle = (gid: number, number: number) => machine.apply(encodeSettled(gid, number));
  const where = (gid: number) => decodeServers(machine.read(encodeServersQuery(gid)));
  const readdress = (gid: number, ...servers: readonly string[]) => {
    return apply(machine, { type: 'readdress', gid, servers });
  };
  apply(machine, join(1, 2));
  for (const gid of [1, 2]) settle(gid, 1);
  apply(machine, leave(1));
  t.same(where(1), ['1a', '1b']);
  t.match(readdress(1, '1b', '1c'), { ok: true, number: 2, isNew: false });
  t.match(readdress(1), { ok: false });
  const restored = new ControllerMachine({ shards: SHARDS });
  restored.restore(machine.snapshot());
  t.same(decodeServers(restored.read(encodeServersQuery(1))), ['1b', '1c']);
  for (const gid of [1, 2]) settle(gid, 2);
  t.match(readdress(1, '1d'), { ok: false, error: 'unknownGroup' }, 'it has nothing any more');
  t.same(where(3), []);
  t.end();
});

test('controller: shards are rebalanced after every group has reported its load three times', (t) => {
  const machine = new ControllerMachine({ shards: SHARDS });
  const tell = (gid: number, number: number, ...rates: (readonly [number, number])[]) => {
    return decodeChanged(machine.apply(encodeLoad(gid, number, rates)));
  };
  const hot = [0, 1, 2].map((shard) => [shard, 1000] as const);
  apply(machine, join(1, 2));
  t.match(tell(1, 1, ...hot), { isNew: false }, 'shards are on their way');
  for (const gid of [1, 2]) machine.apply(encodeSettled(gid, 1));
  for (let report = 1; report <= 3; report++) {
    t.match(tell(1, 1, ...hot), { isNew: false });
    const isLast = report === 3;
    t.match(tell(2, 1), { number: isLast ? 2 : 1, isNew: isLast });
  }
  const { owners } = machine.newest;
  t.same(owners, [2, 1, 1, 1, 1, 2, 2, 2, 2, 2]);
  t.match(tell(1, 1, ...hot), { isNew: false }, 'it was measured before that');
  t.end();
});

test('controller: a replica restored between load reports makes the same moves', async (t) => {
  const rates = fc.array(fc.tuple(fc.nat(SHARDS - 1), fc.nat(2000)), { maxLength: SHARDS });
  const reports = fc.array(fc.tuple(fc.integer({ min: 1, max: 2 }), rates), { size: 'medium' });
  let moves = 0;
  const property = fc.property(reports, (all) => {
    const first = new ControllerMachine({ shards: SHARDS });
    apply(first, join(1, 2));
    for (const [gid, shardRates] of all) {
      const { number } = first.newest;
      for (const settled of [1, 2]) first.apply(encodeSettled(settled, number));
      const restored = new ControllerMachine({ shards: SHARDS });
      restored.restore(first.snapshot());
      const report = encodeLoad(gid, number, shardRates);
      assert.deepEqual(restored.apply(report), first.apply(report));
      assert.deepEqual(restored.snapshot(), first.snapshot());
    }
    moves += first.newest.number - 1;
  });
  await fc.assert(property, { numRuns: 50 });
  t.ok(moves > 0);
});

const changes = fc.array(
  fc.oneof(
    fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { maxLength: 3 }).map((gids) => join(...gids)),
    fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { maxLength: 3 }).map((gids) => leave(...gids)),
    fc
      .tuple(fc.array(fc.nat(SHARDS - 1), { maxLength: 3 }), fc.integer({ min: 1, max: 8 }))
      .map(([shards, gid]): Change => ({ type: 'move', shards, gid })),
  ),
  { maxLength: 30 },
);

test('controller: a replica restored from a snapshot matches the others (S23, J13)', async () => {
  await fc.assert(
    fc.property(changes, fc.nat(30), (all, restoredAt) => {
      const first = new ControllerMachine({ shards: SHARDS });
      let second = new ControllerMachine({ shards: SHARDS });
      for (const [at, change] of all.entries()) {
        const command = encodeChange(change);
        const isWithin = first.newest.groups.length > 0;
        const result = first.apply(command);
        assert.deepEqual(second.apply(command), result);
        const { owners, groups, number } = first.newest;
        if (change.type !== 'move' && decodeChanged(result).ok && isWithin) {
          assert.ok(isBalanced(owners, groups) || number === 0 || isUnchanged(result));
        }
        if (at !== restoredAt) continue;
        const restored = new ControllerMachine({ shards: SHARDS });
        restored.restore(second.snapshot());
        second = restored;
      }
      assert.deepEqual(second.snapshot(), first.snapshot());
    }),
    { numRuns: 300 },
  );
});

function isUnchanged(result: Uint8Array): boolean {
  const changed = decodeChanged(result);
  return changed.ok && !changed.isNew;
}

test('controller: the first of two placements with the same predecessor wins', (t) => {
  const machine = new ControllerMachine({ shards: SHARDS });
  const place = (number: number, text: string) =>
    decodeChanged(machine.apply(encodePlace({ number, text })));
  const newerThan = (number: number, it = machine) =>
    decodePlacement(it.read(encodePlacementQuery(number)));
  t.same(newerThan(0), { number: 0, text: '' }, 'as it was made');
  t.match(place(1, 'first'), { ok: true, number: 1 });
  t.match(place(1, 'second'), { ok: false, error: 'superseded' });
  t.match(place(3, 'third'), { ok: false, error: 'superseded' });
  t.match(place(2, 'second'), { ok: true });
  const restored = new ControllerMachine({ shards: SHARDS });
  restored.restore(machine.snapshot());
  t.same(newerThan(1, restored), { number: 2, text: 'second' });
  t.equal(newerThan(2, restored).text, '', 'a group that is up to date is not notified again');
  t.end();
});

test('controller: announcements reach a group whose new addresses were refused as busy', (t) => {
  const machine = new ControllerMachine({ shards: SHARDS, pendingMax: 1 });
  apply(machine, join(1));
  const readdress = { type: 'readdress', gid: 1, servers: ['1b', 'new-leader'] } as const;
  t.match(apply(machine, readdress), { ok: false, error: 'busy' });
  t.same(machine.unsettledReplicas, ['1a', '1b', 'new-leader']);
  machine.apply(encodeSettled(1, 1));
  t.same(machine.unsettledReplicas, []);
  t.match(apply(machine, readdress), { ok: true });
  t.end();
});
