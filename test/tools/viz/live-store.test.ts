/** The live view's statements about a sharded store, whose samples can be late or missing. */
import { test } from 'tap';
import type { ShardValue } from '../../../machines/shards/shard.js';
import type { TraceBody } from '../../../src/runtime/trace/record.js';
import { failoverOf } from '../../../src/tools/viz/model/failover.js';
import { nowText } from '../../../src/tools/viz/model/now-text.js';
import { isOffline, troubleText } from '../../../src/tools/viz/model/picture-text.js';
import { DEFAULT_SETUP, Player } from '../../../src/tools/viz/model/player.js';
import { Recording } from '../../../src/tools/viz/model/recording.js';
import { isServed } from '../../../src/tools/viz/model/shard-owners.js';

const NODE = Object(new Player(DEFAULT_SETUP).recording.stateOf('n1', Infinity).snapshot).context;
const GROUP_1 = ['g1n1', 'g1n2', 'g1n3'];

function sample(role: string, shown: unknown, context: unknown = null): TraceBody {
  const state = { type: 'state', incarnation: 1, machine: 'raft', value: { role }, context, shown };
  return state as TraceBody;
}

function controller(number: number, complete: number, owners: readonly number[]): TraceBody {
  const groups = [
    { gid: 1, servers: GROUP_1 },
    { gid: 2, servers: ['g2n1'] },
  ];
  return sample('leader', { type: 'controller', newest: { number, groups, owners }, complete });
}

function group(gid: number, number: number, value: ShardValue): TraceBody {
  const context = { number, peer: 3 - gid, copy: 0, chunks: 0 };
  const shards = [{ shard: 0, value, context, operations: 0 }];
  return sample('leader', { type: 'group', gid, configuration: number, shards });
}

const endOf = (recording: Recording) => ({ recording, position: recording.length });

test('live store: a group that was down before the page opened is shown as down', async (t) => {
  // The newest configuration is complete, or it waits for the group.
  for (const newest of [1, 2]) {
    const recording = new Recording();
    for (const name of GROUP_1) {
      recording.record(0, name, { type: 'exit', incarnation: 1, reason: 'killed' });
    }
    recording.record(0, 'c1', controller(newest, 1, [2, 1, 1]));
    recording.record(0, 'g2n1', group(2, 1, 'serving'));
    const now = endOf(recording);
    const { groups = [], shards = [] } = recording.shardsAt(now.position) ?? {};
    t.match(groups, [{ gid: 1, servers: GROUP_1 }, { gid: 2 }]);
    t.equal(troubleText(now, GROUP_1), 'down');
    t.match(nowText(now), /a majority of the nodes is unavailable/i);
    const offline = shards[1]?.holders.map((it) => isOffline(now, it));
    t.same(offline, newest === 1 ? [true] : []);
  }
});

test('live store: one group serves a moving shard, however late the samples are', async (t) => {
  const source = [group(1, 1, 'serving'), group(1, 2, 'offered'), group(1, 2, 'frozen')];
  for (const old of source) {
    for (const value of ['claiming', 'serving'] as const) {
      const recording = new Recording();
      recording.record(0, 'c1', controller(2, 1, [2]));
      recording.record(0, 'g1n1', old);
      recording.record(0, 'g2n1', group(2, 2, value));
      const holders = recording.shardsAt(recording.length)?.shards[0]?.holders;
      t.match(holders?.filter(isServed), [{ gid: 2, value }]);
    }
  }
});

test('live store: the banner names the latest election, whatever its cause', async (t) => {
  const recording = new Recording();
  const report = (ms: number, id: string, role: string, currentTerm: number): void =>
    recording.record(ms * 1000, id, sample(role, undefined, { ...NODE, id, currentTerm }));
  const elect = (ms: number, id: string, term: number): void => {
    const change = { from: { role: 'candidate' }, to: { role: 'leader' } };
    recording.record(ms * 1000, id, { type: 'transition', event: 'voteResult', ...change });
    report(ms + 5, id, 'leader', term);
  };
  const banner = () => failoverOf(endOf(recording), GROUP_1)?.text;
  for (const id of GROUP_1) report(0, id, id === 'g1n1' ? 'leader' : 'follower', 1);
  t.equal(banner(), undefined);
  recording.record(100_000, 'g1n1', { type: 'pause' });
  elect(180, 'g1n2', 2);
  recording.record(300_000, 'g1n1', { type: 'resume' });
  report(310, 'g1n1', 'follower', 2);
  t.equal(banner(), 'g1n2 was elected in term 2, 80 ms after g1n1 was paused');
  recording.record(400_000, 'g1n2', { type: 'fault', fault: 'disconnected' });
  report(450, 'g1n2', 'follower', 2);
  elect(470, 'g1n3', 3);
  t.equal(banner(), 'g1n3 was elected in term 3, 70 ms after g1n2 was isolated');
  report(600, 'g1n3', 'follower', 4);
  elect(610, 'g1n1', 4);
  t.equal(banner(), 'g1n1 was elected in term 4', 'a transfer has no fault');
});
