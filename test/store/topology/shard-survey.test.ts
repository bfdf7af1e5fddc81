import { test } from 'tap';
import type { GroupStatus } from '../../../actors/shards/group-commands.js';
import { type ControllerView, surveyOf } from '../../../src/store/topology/shard-survey.js';

/** The owners of the only shard, from configuration 1 on. */
function controllerOf(...owners: number[]): ControllerView {
  const live = owners.map((gid, at) => ({ number: at + 1, owners: [gid], groups: [] }));
  return { live, settled: new Map() };
}

function group(gid: number, number: number, state?: string): GroupStatus {
  return { gid, number, isSettled: false, shards: state === undefined ? [] : [[0, state]] };
}

test('shard survey: each stage of a move has its reason and its serving group', async (t) => {
  const cases: [groups: GroupStatus[], server: number, waitsFor?: string, down?: number[]][] = [
    [[group(1, 1, 'serving'), group(2, 2, 'pulling')], 1, 'earlierMoves'],
    [[group(1, 2, 'offered'), group(2, 1)], 1, 'earlierMoves'],
    [[group(1, 2, 'offered'), group(2, 2, 'pulling')], 1, 'turn'],
    [[group(1, 2, 'offered'), group(2, 2, 'installing')], 1, 'copy'],
    [[group(1, 2, 'frozen'), group(2, 2, 'installing')], 1, 'handover'],
    [[group(1, 2, 'frozen'), group(2, 2, 'claiming')], 2, 'deletion'],
    [[group(1, 2, 'deleting'), group(2, 2, 'serving')], 2],
    [[group(2, 2, 'serving')], 2],
    [[group(2, 2, 'pulling')], 1, 'group', [1]],
    [[group(2, 2, 'claiming')], 2, 'group', [1]],
    [[group(1, 2, 'offered')], 1, 'group', [2]],
    [[group(1, 2, 'deleting')], 2, 'group', [2]],
    [[], 1, 'group', [1, 2]],
  ];
  for (const [groups, server, waitsFor, downGroups = []] of cases) {
    const move = { shard: 0, from: 1, to: 2, configuration: 2, waitsFor, downGroups };
    t.strictSame(
      surveyOf(controllerOf(1, 2), groups),
      { moves: waitsFor ? [move] : [], shardDetails: [{ shard: 0, group: server }] },
      JSON.stringify(groups),
    );
  }
});

test('shard survey: a shard with two moves is in the source of the first unfinished one', async (t) => {
  const waiting = surveyOf(controllerOf(1, 2, 3), [group(2, 2, 'pulling'), group(3, 3, 'pulling')]);
  t.match(waiting.moves, [{ waitsFor: 'group' }, { from: 2, to: 3, waitsFor: 'earlierMoves' }]);
  t.same(waiting.shardDetails, [{ shard: 0, group: 1 }]);
  const settled = new Map([[2, 2]]);
  const later = surveyOf({ ...controllerOf(1, 2, 3), settled }, [
    group(1, 3),
    group(3, 3, 'pulling'),
  ]);
  t.match(later.moves, [{ from: 2, to: 3, downGroups: [2] }]);
  t.same(later.shardDetails, [{ shard: 0, group: 2 }]);
});

test('shard survey: without the controller, the groups still report their shards', async (t) => {
  const usage = { epoch: 1, shards: [{ shard: 0, keys: 2, bytes: 30, operations: 9, rate: 1.26 }] };
  t.strictSame(surveyOf(undefined, [{ ...group(1, 2, 'offered'), usage }]), {
    shardDetails: [{ shard: 0, group: 1, keys: 2, bytes: 30, operationsPerSecond: 1.3 }],
  });
});
