import { test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import {
  answerMismatch,
  decodeAnswer,
  decodeHello,
  encodeGreeting,
  type Hello,
  helloOf,
  refusalOf,
} from '../../../src/runtime/gateway/hello.js';

const disk = { id: 'disk', life: 5 };
const a = { cluster: 'shop', server: 'a', instance: '1', disk };
const b = { cluster: 'shop', server: 'b', instance: '2' };
const toB = helloOf(a, 'b', 'log');
const verdictFor = (hello: Partial<Hello>) =>
  refusalOf({ ...toB, ...hello }, b, {
    has: (server) => server === 'a',
    diskOf: () => ({ id: 'disk', life: 5 }),
  });

test('gateway: cluster members are accepted, and others are refused with a reason', (t) => {
  t.equal(verdictFor({}), undefined);
  t.match(verdictFor({ cluster: 'test' }), /cluster 'shop', not 'test'/);
  t.match(verdictFor({ instance: '2', server: 'b' }), /address of this server itself/);
  t.match(verdictFor({ server: 'b' }), /also named 'b'/);
  t.match(
    verdictFor({ settings: '--lease-reads' }),
    /defaults and this server with '--lease-reads'/,
  );
  t.match(verdictFor({ stateSettings: 'a short TTL' }), /a short TTL, so .* diverge/);
  t.match(verdictFor({ to: 'c' }), /named 'b', not 'c'/);
  t.match(verdictFor({ server: 'd' }), /does not list 'd' as a member/);
  t.notMatch(verdictFor({ server: 'd' }), /empty/, 'the refusal is no reason to give up data');
  t.match(verdictFor({ protocol: 99 }), /version \d+ .* not 99/);
  t.equal(verdictFor({ disk: { id: 'disk', life: 6 } }), undefined, 'it was started again');
  t.match(
    verdictFor({ disk: { id: 'other', life: 6 } }),
    /directory of server 'a' is not its original one/,
  );
  t.match(verdictFor({ disk: undefined }), /is not its original one/);
  t.match(verdictFor({ disk: { id: 'disk', life: 4 } }), /outdated copy/);
  t.end();
});

test('gateway: the hashes of imports are compared only if both servers have one', (t) => {
  const peers = { has: () => true, diskOf: () => undefined };
  const verdict = (theirs?: string, own?: string) =>
    refusalOf({ ...toB, importsHash: theirs }, { ...b, importsHash: own }, peers);
  t.match(verdict('aa', 'bb'), /imports files with hash bb, and this server's aa/);
  t.same([verdict('aa', 'aa'), verdict('aa'), verdict(undefined, 'bb')], Array(3).fill(undefined));
  t.end();
});

test('gateway: a peer with another cluster version follows, or must be upgraded', (t) => {
  const peers = { has: () => true, diskOf: () => undefined };
  const buildOf = (clusterVersionMax: number) => ({ release: 'R', clusterVersionMax });
  const self = { ...b, protocol: 6, build: buildOf(CLUSTER_VERSION) };
  const verdict = (protocol: number, versionMax?: number) => {
    const build = versionMax !== undefined && { build: buildOf(versionMax) };
    return refusalOf({ ...toB, protocol, ...build }, self, peers);
  };
  t.match(verdict(1), /version 6: upgrade this server to release R/);
  t.match(verdict(5, 5), /version 6: upgrade this server to release R/);
  t.match(verdict(5, 6), /switching/);
  t.equal(verdict(6, 6), undefined);
  t.equal(verdict(6, 99), undefined, 'a later release that still uses version 6');
  t.equal(verdict(CLUSTER_VERSION, CLUSTER_VERSION), undefined, 'this server must follow');
  t.match(verdict(99, 99), /release R, .* not 99: upgrade it/);
  t.end();
});

test('gateway: an outgoing connection accepts only the intended server', (t) => {
  t.equal(answerMismatch(b, a, 'b'), undefined);
  t.match(answerMismatch(a, a, 'b'), /connection refused/, 'its own hello is no answer');
  t.match(answerMismatch({ ...b, server: 'c' }, a, 'b'), /server 'c'/);
  t.match(answerMismatch({ ...b, cluster: 'test' }, a, 'b'), /cluster 'test'/);
  t.end();
});

test('gateway: handshake messages survive a round trip, and other input is rejected', (t) => {
  t.same(decodeHello(encodeGreeting(toB)), toB);
  t.same(decodeAnswer(encodeGreeting(b)), b);
  t.same(decodeAnswer(encodeGreeting({ refused: 'no' })), { refused: 'no' });
  const later = { ...toB, protocol: 99, lane: 'express', more: {} } as unknown as Hello;
  t.match(decodeHello(encodeGreeting(later)), { protocol: 99 }, 'a later one can be refused');
  for (const text of ['', '5', 'null', '[]', '{}', '{"protocol":1}', 'GET /']) {
    const bytes = new TextEncoder().encode(text);
    t.throws(() => decodeHello(bytes), { message: /handshake|hello/ }, text);
    t.throws(() => decodeAnswer(bytes), { message: /handshake|answer/ }, text);
  }
  const unknownLane = { ...toB, lane: 'express' } as unknown as Hello;
  t.throws(() => decodeHello(encodeGreeting(unknownLane)));
  t.end();
});
