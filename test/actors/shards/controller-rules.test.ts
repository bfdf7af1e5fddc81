/** The controller's rules for adoption, repair, old snapshots, load reports and announcements. */

import { test } from 'tap';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import { encode } from '../../../actors/codec/schema.js';
import type { Envelope, Outgoing, TimersPort } from '../../../actors/ports.js';
import { Announcer } from '../../../actors/shards/announcer.js';
import {
  decodeChanged,
  decodeFound,
  decodeServers,
  decodeTopologyResult,
  encodeChange,
  encodeQuery,
  encodeServersQuery,
  encodeSettled,
  encodeTopology,
  NEWEST,
  PLACEMENT,
  type TopologyCommand,
} from '../../../actors/shards/controller-commands.js';
import {
  ControllerMachine,
  type ControllerOptions,
} from '../../../actors/shards/controller-machine.js';
import { LoadReports } from '../../../actors/shards/load-reports.js';
import { type Change, changed } from '../../../machines/shards/changes.js';
import {
  emptyConfiguration,
  GROUP_ID_MAX,
  type GroupSpec,
  SHARDS_MAX,
  WEIGHT_MAX,
} from '../../../machines/shards/configuration.js';
import { newGroup, type StoreLayout } from '../../../machines/topology/layout.js';
import { encodeLoad, encodePlace } from '../encoders.js';

const LAYOUT: StoreLayout = {
  version: 1,
  content: 'kv',
  shards: 4,
  first: { groups: 1, replicas: 1 },
  controllers: ['c1@a'],
  groups: [newGroup(1, ['a'])],
};
const ADOPT = { type: 'adopt', layout: LAYOUT } as const;
const spec = (gid: number) => ({ gid, servers: [`g${gid}n1@a`], weight: 1 });
const join = (...gids: number[]): Change => ({ type: 'join', groups: gids.map(spec) });

function controller(options: Partial<ControllerOptions> = {}) {
  const machine = new ControllerMachine({ shards: 4, ...options });
  return {
    machine,
    change: (it: Change) => decodeChanged(machine.apply(encodeChange(it))),
    topology: (it: TopologyCommand) => decodeTopologyResult(machine.apply(encodeTopology(it))),
    settle: (gid: number, number: number) => machine.apply(encodeSettled(gid, number)),
    serversOf: (gid: number) => decodeServers(machine.read(encodeServersQuery(gid))),
  };
}

function restored(snapshot: Uint8Array): ControllerMachine {
  const { machine } = controller();
  machine.restore(snapshot);
  return machine;
}

test('controller: adoption prefers the stored placement, and happens once', async (t) => {
  const { machine, topology } = controller();
  const text = JSON.stringify({ ...LAYOUT, content: 'stored', number: 8 });
  machine.apply(encodePlace({ number: 1, text }));
  t.equal(restored(machine.snapshot()).layout, undefined);
  t.hasStrict(topology({ type: 'groupsReset' }), { ok: false, code: 'REFUSED' });
  t.hasStrict(topology(ADOPT), { isNew: true, layout: { content: 'stored', number: 9 } });
  t.hasStrict(topology(ADOPT), { isNew: false, layout: { number: 9 } });
  t.strictSame(restored(machine.snapshot()).layout, machine.layout);
  t.hasStrict(decodeChanged(machine.apply(encodePlace({ number: 10, text }))), {
    error: 'superseded',
  });
  for (const invalid of [null, 5, { type: 'unknown' }]) {
    t.hasStrict(topology(invalid as TopologyCommand), { ok: false, code: 'USAGE' });
  }
});

test('controller: a repair blocks changes and followers, then replaces the history', async (t) => {
  const { machine, topology, change } = controller();
  const follow = () =>
    decodeFound(machine.read(encodeQuery(NEWEST, { gid: 1, generation: 'g1n1@a' })));
  change(join(2));
  for (const step of [ADOPT, { type: 'groupsHalted', holders: [1, 0, 0, 0] } as const]) {
    topology(step);
    t.hasStrict(change(join(3)), { error: 'busy' });
    t.hasStrict(follow(), { error: 'busy' });
    t.hasStrict(topology({ type: 'leave', gids: [], unreachable: [] }), { code: 'BUSY' });
    t.ok(topology({ type: 'claimDisk', server: 'a', disk: 'a' }).ok, 'servers may still report');
    t.hasStrict(decodeFound(machine.read(encodeQuery(NEWEST))), { newest: 1, complete: 0 });
  }
  topology({ type: 'groupsReset' });
  const configuration = { number: 3, owners: [1, 1, 1, 1], groups: [spec(1)] };
  t.strictSame(follow(), { ok: true, newest: 3, complete: 3, configuration });
  change(join(3));
  topology({ type: 'groupsReset' });
  t.strictSame([machine.oldest, machine.newest.number], [3, 4], 'a late copy resets nothing');
});

test('controller: a snapshot of version 1 is read, and an unknown version is refused', async (t) => {
  const { machine, change, settle } = controller();
  change(join(1));
  settle(1, 1);
  const old = machine.snapshot().slice(0, -encode(PLACEMENT, { number: 0, text: '' }).length);
  t.strictSame(restored(old.with(0, 1)).snapshot(), machine.snapshot());
  t.throws(() => restored(old.with(0, 3)), /version 3/);
});

test('controller: a layout change that must wait is resumed by a later report', async (t) => {
  const { machine, topology, settle, serversOf } = controller({ pendingMax: 1 });
  topology({ type: 'adopt', layout: { ...LAYOUT, groups: [newGroup(1, [undefined])] } });
  topology({ type: 'formCluster', server: { name: 'a', place: 'a', disk: 'a' } });
  t.strictSame([machine.newest.number, serversOf(1)], [1, ['g1n1@a']]);
  settle(1, 1);
  t.strictSame(machine.newest.groups, [spec(1)]);
});

test('controller: temporary addresses are kept exactly as long as they are needed', async (t) => {
  const { machine, change, settle, serversOf } = controller({ pendingMax: 2 });
  const readdress = (server: string) => change({ type: 'readdress', gid: 1, servers: [server] });
  change(join(1, 2));
  change({ type: 'leave', gids: [1], isEmptyAllowed: false });
  readdress('left');
  for (const gid of [1, 2]) settle(gid, 1);
  t.strictSame(serversOf(1), ['left']);
  change(join(1));
  readdress('refused');
  t.hasStrict(change({ type: 'move', shards: [0, 1, 2, 3], gid: 1 }), { error: 'busy' });
  t.ok(change(join()).ok, 'a change without effect is not refused');
  settle(2, 3);
  settle(2, 1);
  t.strictSame(machine.unsettledReplicas, ['g1n1@a', 'refused']);
  settle(1, 3);
  readdress('last');
  t.strictSame(machine.unsettledReplicas, ['last', 'g2n1@a']);
  t.hasStrict(readdress('last'), { isNew: false });
});

test('controller: shard counts and given configurations are validated', async (t) => {
  for (const shards of [0, 1.5, SHARDS_MAX + 1]) t.throws(() => controller({ shards }), RangeError);
  for (const shards of [1, SHARDS_MAX]) t.doesNotThrow(() => controller({ shards }));
  const isValid = (second: Partial<GroupSpec>, owners = [1]) => {
    const configuration = { number: 1, owners, groups: [spec(1), { ...spec(2), ...second }] };
    return changed(emptyConfiguration(1), { type: 'set', configuration }).ok;
  };
  t.ok(isValid({ gid: GROUP_ID_MAX, weight: WEIGHT_MAX }));
  t.notOk(isValid({}, [1, 1]));
  for (const gid of [1, 2.5, GROUP_ID_MAX + 1]) t.notOk(isValid({ gid }));
  for (const weight of [0, 1.5, WEIGHT_MAX + 1]) t.notOk(isValid({ weight }));
  const { machine, change } = controller();
  change(join(1));
  change({ type: 'leave', gids: [1], isEmptyAllowed: true });
  t.strictSame(machine.newest.owners, [0, 0, 0, 0]);
});

test('load reports: rates are averaged per configuration, and survive a snapshot', async (t) => {
  const configuration = { number: 1, owners: [1, 1], groups: [spec(1)] };
  const bytesOf = (reports: LoadReports) => {
    const writer = new ByteWriter();
    reports.write(writer);
    return writer.finish();
  };
  const [varying, steady, copy] = [new LoadReports(), new LoadReports(), new LoadReports()];
  for (const it of [varying, copy]) it.take({ ...configuration, number: 0 }, 2, [[0, 9]]);
  varying.take(configuration, 1, [[1, 400]]);
  varying.take(configuration, 1, [[0, 200]]);
  for (let count = 0; count < 2; count++)
    steady.take(configuration, 1, [
      [0, 100],
      [1, 200],
    ]);
  copy.read(new ByteReader(bytesOf(varying)));
  t.strictSame(bytesOf(copy), bytesOf(steady));
  t.equal(copy.take(configuration, 1, []), undefined, 'balanced load moves nothing');
});

test('controller: load that is reported during a move, or late, is not recorded', async (t) => {
  const { machine, change, settle } = controller();
  change(join(1));
  settle(1, 1);
  change(join(2));
  const before = machine.snapshot();
  for (const number of [1, 2]) machine.apply(encodeLoad(1, number, [[0, 500]]));
  t.strictSame(machine.snapshot(), before);
});

test('announcer: a change is repeated with backoff until every receiver has it', async (t) => {
  const { machine, topology, settle } = controller();
  const announcer = new Announcer(machine);
  const sent: Outgoing[] = [];
  const delaysMs: number[] = [];
  const timers: TimersPort = { set: (_, micros) => void delaysMs.push(micros / 1000), cancel() {} };
  announcer.begin({ send: (it) => sent.push(it) });
  const receiversAt = (ms: number): string => {
    const { length } = sent;
    announcer.drive(1000 * ms, timers);
    return sent
      .slice(length)
      .map(({ to }) => to)
      .join();
  };
  const reply = (at: number, kind = 'announceResult') => {
    const envelope = { kind, correlation: sent.at(at)?.correlation } as Envelope;
    return announcer.take({ type: 'message', envelope });
  };
  topology(ADOPT);
  t.strictSame([0, 19, 20].map(receiversAt), ['g1n1@a,operator', '', 'g1n1@a,operator']);
  reply(-1);
  for (const ms of [60, 140, 300, 620]) t.equal(receiversAt(ms), 'g1n1@a');
  settle(1, 1);
  t.equal(receiversAt(621), 'operator', 'the layout has changed');
  reply(1);
  t.notOk(reply(-1, 'rsmRead'));
  t.equal(receiversAt(641), 'operator', 'the reply was about an earlier change');
  t.ok(reply(-1));
  t.strictSame([receiversAt(9000), announcer.needsDrive()], ['', false]);
  t.strictSame(delaysMs, [20, 40, 80, 160, 320, 500, 20, 40]);
  announcer.elected();
  t.equal(receiversAt(9000), 'operator');
  topology({ type: 'formCluster', server: { name: 'a', place: 'a', disk: 'a' } });
  t.equal(receiversAt(9000), 'operator@a');
  t.strictSame(
    ['announce', 'due'].map((timer) => announcer.take({ type: 'timer', timer })),
    [true, false],
  );
  const kinds = ['announce', 'rsmRead'] as const;
  t.strictSame(
    kinds.map((kind) => announcer.take({ type: 'noReply', to: 'a', kind, correlation: 1 })),
    [true, false],
  );
});

test('controller: a snapshot keeps the new address of a group that has left', async (t) => {
  const { machine, change } = controller();
  change(join(1, 2));
  change({ type: 'leave', gids: [1], isEmptyAllowed: false });
  change({ type: 'readdress', gid: 1, servers: ['new'] });
  t.strictSame(decodeServers(restored(machine.snapshot()).read(encodeServersQuery(1))), ['new']);
});

test('controller: one command makes all the configurations that it needs', async (t) => {
  const { machine, topology } = controller();
  const groups = [1, 2].map((gid) => newGroup(gid, [undefined]));
  topology({ type: 'adopt', layout: { ...LAYOUT, groups } });
  topology({ type: 'formCluster', server: { name: 'a', place: 'a', disk: 'a' } });
  t.strictSame(machine.newest.groups, [spec(1), spec(2)]);
});
