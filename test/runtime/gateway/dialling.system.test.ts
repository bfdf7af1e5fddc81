/** Outgoing connections under kernel and DNS failures, in a private network namespace. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { joinCluster } from '../../../src/store/bootstrap/join-cluster.js';
import { configure, enterOwnNetwork, filter, setHosts } from '../../own-network.js';
import { Authority, NO_OPENSSL } from './certificates.js';
import { serverOf } from './pair.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

/** The first packet of each connection is lost: it takes a second to make one. */
const SLOW = ['tcp sport @seen accept', 'tcp flags == syn add @seen { tcp sport } drop'];

const dialFrom = (ports: string) =>
  configure(`echo ${ports} > /proc/sys/net/ipv4/ip_local_port_range`);

test('dialling: a socket that connects to itself is not treated as a peer', { skip }, async (t) => {
  const a = await serverOf(t, 'a');
  dialFrom('20000 20000');
  const mirror = connect(20_000, '127.0.0.1');
  await once(mirror, 'connect');
  t.equal(mirror.localPort, mirror.remotePort, 'the kernel does that');
  mirror.destroy();
  dialFrom('20002 20002');
  const refused = a.next(({ reason }) => reason === 'connection refused');
  a.system.servers.add('b', '127.0.0.1:20002');
  await refused;
  dialFrom('32768 60999');
  await serverOf(t, 'b', { listen: '127.0.0.1:20002', peers: { a: a.place } });
  await t.resolves(a.system.servers.connected('b'), 'the port is free for whom it is meant');
});

test('dialling: one address of a name is dead, and the other slow', { skip }, async (t) => {
  const folder = t.testdir();
  const certs = new Authority(folder).issue(join(folder, 'certs'), { names: 'DNS:both.test' });
  setHosts(['::1 both.test', '127.0.0.1 both.test']);
  const dead = ['meta nfproto ipv6 tcp dport 6370 drop', 'meta nfproto ipv4 tcp dport 6371 drop'];
  filter('input', [...dead, ...SLOW]);
  const found = [6370, 6371].map((peerPort) => {
    const dataDir = join(folder, `${peerPort}`);
    return joinCluster({ join: [`both.test:${peerPort}`], peerPort, certs, dataDir });
  });
  await t.resolves(Promise.all(found), 'bootstrapping servers find the peers on their list');
  const a = await serverOf(t, 'a', { certs, listen: ':6370', peers: { b: 'both.test:6371' } });
  await serverOf(t, 'b', { certs, listen: ':6371', peers: { a: 'both.test:6370' } });
  await t.resolves(a.system.servers.connected('b'));
});
