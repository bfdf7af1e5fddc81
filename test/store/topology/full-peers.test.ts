import { test } from 'tap';
import { encodeShortageReport, type Shortage } from '../../../actors/rsm/shortage.js';
import { CapacityMonitor } from '../../../src/store/replicas/capacity.js';
import { FullPeers } from '../../../src/store/topology/full-peers.js';
import { ManualLoop } from '../clients/manual-loop.js';

test("full peers: a report stops the writes to its server's shards until it ends", async (t) => {
  const loop = new ManualLoop();
  const capacity = new CapacityMonitor({
    maxBytes: 1,
    groups: () => [],
    channel: () => new MessageChannel().port1,
    readDisk: undefined,
    compact: async () => {},
    warn: () => {},
  });
  let owners = [1, 2];
  const peers = new FullPeers({
    loop,
    owners: () => owners,
    hasVoter: (gid, server) => server === 'all' || server === `s${gid}`,
    onChange: (disks) => capacity.setFullDisks(disks),
  });
  const report = (server: string, shortage?: Shortage): void =>
    peers.receive({ from: `operator@${server}`, payload: encodeShortageReport(shortage) });
  /** The server that refuses a write to shard 0, to shard 1, and to an unknown shard. */
  const blamed = () =>
    [() => 0, () => 1, undefined].map((shardOf) => {
      try {
        capacity.assert(shardOf);
        return '';
      } catch (error) {
        return /server '(\w+)'/.exec(String(error))?.[1];
      }
    });
  report('s1', { resource: 'disk', isSevere: false });
  t.same(blamed(), ['s1', '', '']);
  report('all', { resource: 'disk', isSevere: true });
  t.same(blamed(), ['all', 'all', 'all']);
  report('all');
  t.same(blamed(), ['s1', '', '']);
  loop.advance(9_000);
  owners = [2, 1];
  report('s1', { resource: 'disk', isSevere: false });
  loop.advance(9_000);
  t.same(blamed(), ['', 's1', ''], 'a repeated report follows a shard move');
  loop.advance(1_001);
  t.same(blamed(), ['', '', ''], 'the report of a stopped server expires');
});
