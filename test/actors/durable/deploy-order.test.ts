/** The rules for the order of deploys: fencing, rollback, and entries without a revision. */
import { test } from 'tap';
import {
  ANNOUNCE,
  type DeployAnnouncement,
  encodeRequest,
  isStaleRevision,
  ORPHANED,
  READ,
  READ_DEPLOYS,
  STALE_REVISION,
  TRACKED_COMMIT,
} from '../../../actors/durable/protocol.js';
import { COMMIT_DEFAULTS, KEY, keysOf, LEASE, LOCKED, Shard, shardWith } from './shard.js';

type Fields = Partial<DeployAnnouncement>;

function deploy(id: string, fields: Fields = {}): DeployAnnouncement {
  const flags = { isChange: false, hasMigrate: false };
  return { machine: 'm', id, version: '', shape: `<${id}>`, role: 'running', ...flags, ...fields };
}

const request = (...deploys: DeployAnnouncement[]) => ({
  host: 'a',
  leaseMicros: LEASE,
  revision: 0,
  deploys,
});
const announce = (shard: Shard, id: string, fields?: Fields) =>
  shard.run(ANNOUNCE, request(deploy(id, fields)));
const report = (shard: Shard, id: string, fields?: Fields) =>
  shard.run(READ_DEPLOYS, request(deploy(id, fields)));
const laterThan = (shard: Shard, id: string) => report(shard, id).standings[0]?.later ?? [];
const rollbackTimes = (shard: Shard) => laterThan(shard, 'old').map((it) => it.rolledBackMicros);
const isRollingOut = (shard: Shard, id: string) => report(shard, id).standings[0]?.isRollingOut;

/** Announces the deploys `old` and `new`, which leads to revision 3. */
function upgraded(shard = new Shard()): Shard {
  announce(shard, 'old');
  announce(shard, 'new');
  return shard;
}

test('the deploys of each machine are ordered by their first announcement', async (t) => {
  const shard = new Shard();
  const standing = { machine: 'm', isKnown: true, isRollingOut: false, later: [] };
  t.strictSame(report(shard, 'old'), {
    revision: 1,
    mustAnnounce: true,
    standings: [{ ...standing, isKnown: false }],
  });
  t.strictSame(announce(shard, 'old'), { revision: 2, mustAnnounce: false, standings: [standing] });
  const deploys = [deploy('other', { machine: 'n' }), deploy('new', { hasMigrate: true })];
  const { standings } = shard.at(1010).run(ANNOUNCE, request(...deploys));
  t.strictSame(standings, [
    { ...standing, machine: 'n' },
    { ...standing, isRollingOut: true },
  ]);
  announce(shard.at(1020), 'new', { shape: '' });
  const later = [
    { id: 'new', shape: '<new>', hasMigrate: true, addedMicros: 1010, rolledBackMicros: Infinity },
  ];
  t.strictSame(announce(shard, 'old'), {
    revision: 4,
    mustAnnounce: true,
    standings: [{ ...standing, later }],
  });
});

test('a host that has the current revision gets no standings', async (t) => {
  const reply = upgraded().run(READ_DEPLOYS, {
    ...request(deploy('new'), deploy('old')),
    revision: 3,
  });
  t.strictSame(reply, { revision: 3, mustAnnounce: true, standings: [] });
});

test('a new deploy does not overtake a higher version', async (t) => {
  const cases: [versions: string[], order: string][] = [
    [['1', '3', '4', '2'], '0312'],
    [['v1.10', 'v1.9.5', '2.0'], '102'],
    [['1.0.1', '1'], '10'],
    [['1.0', '1'], '01'],
    [['x', 'y', 'x', 'x'], '0231'],
    [['', '2', ''], '012'],
    [['2', '1.x'], '01'],
    [['2.x', '1'], '01'],
  ];
  for (const [versions, order] of cases) {
    const shard = new Shard();
    for (const [id, version] of versions.entries()) announce(shard, String(id), { version });
    const later = laterThan(shard, order.charAt(0)).map(({ id }) => id);
    t.equal(later.join(''), order.slice(1), `versions ${versions}`);
  }
});

test('a shard remembers the last 256 deploys, and the shapes of the last 16', async (t) => {
  const shard = new Shard();
  const deploys = Array.from({ length: 257 }, (_, id) => deploy(String(id)));
  shard.run(ANNOUNCE, { ...request(...deploys), revision: 258 });
  t.equal(report(shard, '0').standings[0]?.isKnown, false);
  const shapes = laterThan(shard, '1').map(({ shape }) => shape);
  t.equal(shapes.length, 255);
  t.strictSame(
    shapes.filter(Boolean),
    deploys.slice(-16).map(({ shape }) => shape),
  );
  t.equal(isRollingOut(shard, '1'), true, 'the oldest deploy is still a change');
});

test('a request with another revision is refused', async (t) => {
  const shard = upgraded();
  for (const revision of [0, 2, 4]) {
    t.ok(isStaleRevision(shard.apply(encodeRequest(TRACKED_COMMIT, COMMIT_DEFAULTS, revision))));
    t.ok(isStaleRevision(shard.read(encodeRequest(READ, { host: 'a', key: KEY }, revision))));
  }
  t.equal(shard.commit({ expected: 0, timerInMicros: 0 }, 3).status, 'done');
  t.strictSame(keysOf(shard.sync({}, 3).claims), [KEY]);
  for (const reply of [[1], [STALE_REVISION, 0]]) t.notOk(isStaleRevision(Uint8Array.from(reply)));
});

test('the current deploy announces a change or a migrate function once', async (t) => {
  for (const [news, revision] of [
    [{ isChange: true }, 2],
    [{ hasMigrate: true }, 3],
  ] as const) {
    const shard = new Shard();
    announce(shard, 'old');
    t.equal(report(shard, 'old', news).mustAnnounce, true);
    announce(shard, 'old', news);
    announce(shard, 'old');
    t.hasStrict(report(shard, 'old', news), { revision, mustAnnounce: false });
  }
});

test('each lease of absence raises the revision, and the seventh rolls back', async (t) => {
  const shard = upgraded();
  const revisionsAt = (...times: number[]) =>
    times.map((now) => announce(shard.at(now), 'old').revision);
  t.strictSame(revisionsAt(1050, 1099, 1100, 1150, 1210), [3, 3, 4, 4, 5]);
  t.strictSame(revisionsAt(1300, 1400, 1500, 1600, 1699), [6, 7, 8, 9, 9]);
  t.strictSame(rollbackTimes(shard), [Infinity]);
  t.strictSame(revisionsAt(1700, 1800), [10, 10]);
  t.strictSame(rollbackTimes(shard), [1700]);
  t.strictSame(
    ['old', 'new'].map((id) => report(shard, id).mustAnnounce),
    [false, true],
  );
});

test('an outage counts as one lease of absence', async (t) => {
  const shard = upgraded();
  t.equal(announce(shard.at(1_000_000), 'old').revision, 4);
  t.strictSame(rollbackTimes(shard), [Infinity]);
});

test('an announcement resets the absence of its deploy, and sets its lease', async (t) => {
  const shard = upgraded();
  announce(shard.at(1001), 'old');
  t.equal(report(shard, 'new').mustAnnounce, true);
  const reply = shard.at(1050).run(ANNOUNCE, { ...request(deploy('new')), leaseMicros: 200 });
  t.hasStrict(reply, { revision: 3, mustAnnounce: false });
  t.strictSame(
    [1249, 1250].map((now) => announce(shard.at(now), 'old').revision),
    [3, 4],
  );
});

test('a deploy that is alone rolls back all later ones, which can return', async (t) => {
  const shard = upgraded();
  announce(shard, 'newest');
  t.hasStrict(announce(shard.at(1010), 'old', { role: 'alone' }), {
    revision: 6,
    mustAnnounce: false,
  });
  t.strictSame(rollbackTimes(shard), [1010, 1010]);
  t.hasStrict(announce(shard, 'newest'), { revision: 7, mustAnnounce: false });
  t.strictSame(rollbackTimes(shard), [1010, Infinity]);
  announce(shard.at(1020), 'old', { role: 'alone' });
  t.strictSame(rollbackTimes(shard), [1010, 1020]);
});

test('a deploy that a hot reload has replaced is added, but does not return', async (t) => {
  const shard = new Shard();
  const replaced = { role: 'replaced' } as const;
  announce(shard, 'old');
  t.equal(report(shard, 'new', replaced).mustAnnounce, true);
  t.equal(announce(shard, 'new', replaced).revision, 3);
  t.equal(announce(shard.at(1099), 'old').revision, 3);
  shard.run(ANNOUNCE, request(deploy('new', replaced), deploy('old', { role: 'alone' })));
  t.equal(announce(shard, 'new', replaced).mustAnnounce, false);
  t.strictSame(rollbackTimes(shard), [1099]);
});

test('a change is rolling out for 120 leases after it has become current', async (t) => {
  const shard = upgraded();
  announce(shard.at(5000), 'new');
  t.strictSame(
    [12_999, 13_000].map((now) => isRollingOut(shard.at(now), 'new')),
    [true, false],
  );
  announce(shard, 'old', { role: 'alone' });
  announce(shard.at(20_000), 'new');
  announce(shard.at(21_000), 'new');
  t.strictSame(
    [31_999, 32_000].map((now) => isRollingOut(shard.at(now), 'new')),
    [true, false],
  );
});

test('a host without a revision works on the machines that have not changed', async (t) => {
  const shard = upgraded(shardWith({ timerInMicros: 0 }));
  announce(shard, 'only', { machine: 'n' });
  t.equal(shard.at(1100).commit({ key: 'n/1', timerInMicros: 0 }).status, 'done');
  t.equal(report(shard, 'only', { machine: 'n' }).mustAnnounce, false);
  t.strictSame(shard.claim({ machines: ['m', 'n'] }), ['n/1']);
});

test('after a change, a host without a revision gets a record that it cannot load', async (t) => {
  for (const shard of [upgraded(), upgraded(shardWith({ host: 'b', jobs: 'new' }))]) {
    const before = shard.view(KEY, 'b');
    const { status, views } = shard.commit({ record: 'refused' });
    t.equal(status, 'conflict');
    t.strictSame(views, [
      { ...before, record: '\x91\x02', version: before.version + 1, isOwner: false },
    ]);
    t.strictSame(shard.view(KEY, 'b'), { ...before, version: before.version + 2 });
    t.equal(shard.dueIn({ host: 'b' }), Infinity);
  }
});

test('after a change, a host without a revision loses its jobs', async (t) => {
  const shard = upgraded(shardWith({ jobs: 'new' }));
  shard.commit({ jobs: 'kept' });
  const { claims, notices } = shard.sync({ host: 'b' }, 3);
  t.strictSame([claims[0]?.isOwner, notices[1]?.events], [true, [ORPHANED]]);
});

test('after a change, a host without a revision may still end its lock and delete', async (t) => {
  const shard = upgraded(shardWith({ record: LOCKED }, { key: 'm/2', record: LOCKED }));
  t.equal(shard.commit().status, 'done');
  t.equal(shard.commit({ record: '' }).status, 'done');
  t.equal(shard.commit({ key: 'm/2', expected: 1 }).views[0]?.record, '\x91\x02');
});

test('the requests of a host without a revision roll back an absent change', async (t) => {
  const attempts = [
    (shard: Shard) => shard.commit().status === 'done',
    (shard: Shard) => shard.claim().length > 0,
  ];
  for (const succeeds of attempts) {
    const shard = shardWith({ timerInMicros: 0 });
    announce(shard, 'new', { isChange: true });
    const times = [1100, 1200, 1300, 1400, 1500, 1600, 1699, 1700];
    t.strictSame(
      times.filter((now) => succeeds(shard.at(now))),
      [1700],
    );
  }
});

test('deploys count as memory', async (t) => {
  const shard = new Shard();
  const before = shard.heapBytes;
  for (const id of ['old', 'new']) announce(shard, id, { version: '10' });
  t.equal(shard.heapBytes - before, 2 * (160 + ['m', 'old', '10', '<old>'].join('').length));
});
