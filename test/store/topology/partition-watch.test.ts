import { test } from 'tap';
import { CHECK_MS, PartitionWatch } from '../../../src/store/topology/partition-watch.js';

interface Situation {
  /** The number of unreachable servers, of five. */
  readonly awayCount?: number;
  /** The leaderless groups at a time. The data groups are 1 to 3. */
  readonly leaderless: (ms: number) => readonly number[];
  /** The leaderless groups of each peer. */
  readonly peers?: (ms: number) => readonly (readonly number[] | undefined)[];
}

/** The reports within 20 s, with their times. */
async function reportsIn({ awayCount = 2, leaderless, peers }: Situation): Promise<string[]> {
  const reports: string[] = [];
  let ms = 0;
  const watch = new PartitionWatch({
    servers: () => ({ count: 5, awayCount }),
    dataGroups: () => [1, 2, 3],
    findLeaderless: async () => leaderless(ms),
    askPeers: async () => peers?.(ms) ?? [],
    electionMs: 1_200,
    report: ({ unserved, whyCutOff }) => {
      reports.push(`${ms} [${unserved}]${whyCutOff === undefined ? '' : ' cut off'}`);
    },
  });
  for (; ms <= 20_000; ms += CHECK_MS) await watch.check(ms);
  return reports;
}

test('partition watch: clients are turned away only while the server is partitioned', async (t) => {
  t.same(await reportsIn({ leaderless: (ms) => (ms < 15_000 ? [1, 2, 3] : []) }), [
    '3000 [1,2,3] cut off',
    '13000 [1,2,3] cut off',
    '15000 []',
  ]);
  t.same(
    await reportsIn({ leaderless: (ms) => (ms % 5_000 < 2_500 ? [1] : [2]) }),
    [],
    'elections',
  );
  t.same(await reportsIn({ awayCount: 0, leaderless: () => [1] }), [], 'busy replicas');
});

test('partition watch: a server keeps its clients unless another may serve more', async (t) => {
  const firstReport = async (own: number[], peer: number[], awayCount = 2) =>
    (await reportsIn({ awayCount, leaderless: () => own, peers: () => [own, peer] }))[0];
  t.equal(await firstReport([1], [1]), '3000 [1]', 'the group has lost its majority');
  t.equal(await firstReport([0], []), '3000 [0]', 'clients do not need the controller');
  t.equal(await firstReport([1, 2], [3]), '3000 [1,2]', 'the peer lacks another group');
  t.equal(await firstReport([1, 2], [0, 2]), '3000 [1,2] cut off');
  t.equal(await firstReport([1], [1], 3), '3000 [1] cut off', 'the majority is out of reach');
});

test('partition watch: a peer that answers with its introduction serves no group', async (t) => {
  t.same(await reportsIn({ leaderless: () => [1], peers: () => [undefined, [1]] }), ['3000 [1]']);
});

test('partition watch: a server notices when a peer starts to serve a group again', async (t) => {
  const peers = (ms: number) => [ms < 14_000 ? [1] : []];
  t.same(await reportsIn({ leaderless: () => [1], peers }), ['3000 [1]', '15000 [1] cut off']);
});
