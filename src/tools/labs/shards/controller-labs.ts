/** The lab tests of the shard controller: 10 shards, 3 servers and a reliable network. */
import { ControllerMachine } from '../../../../actors/shards/controller-machine.js';
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import { isBalanced } from '../../scenarios/shards/balance.js';
import { kvTest } from '../kv/kv-bed.js';
import type { KvLab } from '../kv/kv-lab.js';
import type { LabTest } from '../lab-test.js';
import { awaited, type Script, sleep } from '../script.js';
import { ControllerClerk } from './controller-clerk.js';

const SHARDS = 10;
const SERVERS = 3;
const CLERKS = 10;

function clerkOf(lab: KvLab): ControllerClerk {
  return lab.client((name, parts) => new ControllerClerk(name, parts));
}

/** Exactly those groups; every shard has one of them; none has two more than another. */
function* check(lab: KvLab, clerk: ControllerClerk, gids: readonly number[]): Script {
  const { owners, groups } = yield* clerk.query();
  const found = groups.map(({ gid }) => gid).join();
  lab.equal(found, [...gids].sort((a, b) => a - b).join(), 'the groups');
  lab.equal(owners.length, SHARDS, 'the number of shards');
  const isOwned = owners.every((owner) => (gids.length === 0 ? owner === 0 : gids.includes(owner)));
  lab.expect(isOwned, `owners ${owners} of the groups ${gids}`);
  lab.expect(gids.length === 0 || isBalanced(owners, groups), `unbalanced: ${owners}`);
}

function* checkServers(lab: KvLab, clerk: ControllerClerk, gid: number, servers: string): Script {
  const { groups } = yield* clerk.query();
  lab.equal(groups.find((it) => it.gid === gid)?.servers.join(), servers, `servers of ${gid}`);
}

/** A numbered configuration never changes, and is the same on every server. */
function* checkHistory(
  lab: KvLab,
  clerk: ControllerClerk,
  saved: readonly ShardConfiguration[],
): Script {
  for (const server of lab.all()) {
    yield* lab.crash(server);
    for (const wanted of saved) {
      const found = yield* clerk.query(wanted.number);
      lab.equal(JSON.stringify(found), JSON.stringify(wanted), `configuration ${wanted.number}`);
    }
    yield* lab.restart(server);
  }
}

function* basic(lab: KvLab): Script {
  const clerk = clerkOf(lab);
  const saved = [yield* clerk.query()];
  yield* check(lab, clerk, []);
  yield* clerk.join({ 1: ['x', 'y', 'z'] });
  yield* check(lab, clerk, [1]);
  saved.push(yield* clerk.query());
  yield* clerk.join({ 2: ['a', 'b', 'c'] });
  yield* check(lab, clerk, [1, 2]);
  saved.push(yield* clerk.query());
  yield* checkServers(lab, clerk, 1, 'x,y,z');
  yield* checkServers(lab, clerk, 2, 'a,b,c');
  yield* clerk.leave(1);
  yield* check(lab, clerk, [2]);
  saved.push(yield* clerk.query());
  yield* clerk.leave(2);
  yield* check(lab, clerk, []);
  saved.push(yield* clerk.query());
  lab.equal(saved.map(({ number }) => number).join(), '0,1,2,3,4', 'the numbers');
  yield* checkHistory(lab, clerk, saved);
  yield* move(lab, clerk);
  yield* concurrent(lab, (own, at) => joinTwoLeaveOne(own, at));
  yield* checkTransfers(lab, clerk, false);
}

function* move(lab: KvLab, clerk: ControllerClerk): Script {
  yield* clerk.join({ 503: ['3a', '3b', '3c'] });
  yield* clerk.join({ 504: ['4a', '4b', '4c'] });
  for (let shard = 0; shard < SHARDS; shard++) {
    const before = yield* clerk.query();
    const gid = shard < SHARDS / 2 ? 503 : 504;
    yield* clerk.move(shard, gid);
    const { number } = yield* clerk.query();
    const isEffective = before.owners[shard] !== gid;
    lab.equal(number, before.number + (isEffective ? 1 : 0), 'the number after a move');
  }
  const { owners } = yield* clerk.query();
  const wanted = [...'aaaaabbbbb'].map((it) => (it === 'a' ? 503 : 504));
  lab.equal(owners.join(), wanted.join(), 'the owners after the moves');
  yield* clerk.leave(503);
  yield* clerk.leave(504);
}

const CONCURRENT = Array.from({ length: CLERKS }, (_, at) => 100 + 10 * at);

/** All clerks at once; the groups 100, 110 … are left. */
function* concurrent(lab: KvLab, act: (clerk: ControllerClerk, gid: number) => Script): Script {
  const running = CONCURRENT.map((gid) => lab.go(act(clerkOf(lab), gid)));
  for (const it of running) yield* awaited(it);
  yield* check(lab, clerkOf(lab), CONCURRENT);
}

function* joinTwoLeaveOne(clerk: ControllerClerk, gid: number): Script {
  yield* clerk.join({ [gid + 1000]: [`s${gid}a`] });
  yield* clerk.join({ [gid]: [`s${gid}b`] });
  yield* clerk.leave(gid + 1000);
}

function* joinThreeLeaveTwo(clerk: ControllerClerk, gid: number): Script {
  yield* clerk.join({
    [gid]: [`s${gid}a`, `s${gid}b`],
    [gid + 1000]: [`s${gid + 1000}a`],
    [gid + 2000]: [`s${gid + 2000}a`],
  });
  yield* clerk.leave(gid + 1000, gid + 2000);
}

/** Five groups join and leave: between the others nothing moves. */
function* checkTransfers(lab: KvLab, clerk: ControllerClerk, isAtOnce: boolean): Script {
  const gids = [1, 2, 3, 4, 5].map((at) => CLERKS + at);
  const before = yield* clerk.query();
  if (isAtOnce) {
    yield* clerk.join(Object.fromEntries(gids.map((gid) => [gid, [`${gid}a`, `${gid}b`]])));
  } else {
    for (const gid of gids) yield* clerk.join({ [gid]: [`${gid}a`, `${gid}b`] });
  }
  const joined = yield* clerk.query();
  for (const [shard, owner] of joined.owners.entries()) {
    // Differs from the labs, which check groups 1 to 10 although they no longer exist.
    const isKept = gids.includes(owner) || before.owners[shard] === owner;
    lab.expect(isKept, `shard ${shard} moved to an old group when others joined`);
  }
  if (isAtOnce) yield* clerk.leave(...gids);
  else for (const gid of gids) yield* clerk.leave(gid);
  const left = yield* clerk.query();
  for (const [shard, owner] of joined.owners.entries()) {
    const isKept = gids.includes(owner) || left.owners[shard] === owner;
    lab.expect(isKept, `shard ${shard} left a group that stays`);
  }
}

function* minimalAgain(lab: KvLab): Script {
  const most = Math.floor(SHARDS / 3) + 1;
  const clerk = clerkOf(lab);
  yield* clerk.join({ 1: ['x', 'y', 'z'] });
  yield* clerk.join({ 2: ['a', 'b', 'c'] });
  const before = yield* clerk.query();
  yield* clerk.join({ 3: ['d', 'e', 'f'] });
  const joined = yield* clerk.query();
  yield* clerk.leave(1);
  const left = yield* clerk.query();
  const moved = (from: ShardConfiguration, to: ShardConfiguration) => {
    return from.owners.flatMap((owner, shard) => (owner === to.owners[shard] ? [] : [shard]));
  };
  const onJoin = moved(before, joined);
  const onLeave = moved(joined, left);
  lab.expect(onJoin.length <= most, `${onJoin.length} shards moved when a group joined`);
  lab.expect(onLeave.length <= most, `${onLeave.length} shards moved when a group left`);
  lab.expect(
    onJoin.every((shard) => joined.owners[shard] === 3),
    'one moved to an old group',
  );
  lab.expect(
    onLeave.every((shard) => joined.owners[shard] === 1),
    'one left a group that stays',
  );
}

function* multi(lab: KvLab): Script {
  const clerk = clerkOf(lab);
  const saved = [yield* clerk.query()];
  yield* check(lab, clerk, []);
  yield* clerk.join({ 1: ['x', 'y', 'z'], 2: ['a', 'b', 'c'] });
  yield* check(lab, clerk, [1, 2]);
  saved.push(yield* clerk.query());
  yield* clerk.join({ 3: ['j', 'k', 'l'] });
  yield* check(lab, clerk, [1, 2, 3]);
  saved.push(yield* clerk.query());
  yield* checkServers(lab, clerk, 1, 'x,y,z');
  yield* checkServers(lab, clerk, 2, 'a,b,c');
  yield* checkServers(lab, clerk, 3, 'j,k,l');
  yield* clerk.leave(1, 3);
  yield* check(lab, clerk, [2]);
  saved.push(yield* clerk.query());
  yield* checkServers(lab, clerk, 2, 'a,b,c');
  yield* clerk.leave(2);
  yield* check(lab, clerk, []);
  yield* checkHistory(lab, clerk, saved);
  yield* concurrent(lab, (own, gid) => joinThreeLeaveTwo(own, gid));
  yield* checkTransfers(lab, clerk, true);
  yield* agree(lab, clerk);
}

/** Another leader has the same configuration. */
function* agree(lab: KvLab, clerk: ControllerClerk): Script {
  const before = yield* clerk.query();
  const leader = yield* lab.checkOneLeader();
  yield* lab.crash(leader);
  yield* sleep(1000);
  const after = yield* clerk.query();
  lab.equal(JSON.stringify(after), JSON.stringify(before), 'the configuration of the next leader');
  yield* lab.restart(leader);
}

function controllerTest(name: string, part: string, script: (lab: KvLab) => Script): LabTest {
  const machine = () => new ControllerMachine({ shards: SHARDS });
  const plan = { servers: SERVERS, machine, maxRaftState: -1 };
  return kvTest({ lab: 'shardctrler', part, name }, plan, script);
}

export const CONTROLLER: readonly LabTest[] = [
  controllerTest('Basic', '2020-2024', basic),
  controllerTest('Multi', '2020-2024', multi),
  controllerTest('MinimalAgain', '2024', minimalAgain),
];
