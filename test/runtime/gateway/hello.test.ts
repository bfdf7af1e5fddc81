import { test } from 'tap';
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

test('gateway: a server accepts release 0.1.1 only until the cluster version is raised', (t) => {
  const peers = { has: () => true, diskOf: () => undefined };
  const build = { release: '0.7.0', clusterVersionMax: 7 };
  const self = { ...b, build, settings: '--lease-reads' };
  const old = { ...toB, protocol: 1 };
  t.equal(refusalOf(old, { ...self, protocol: 1 }, peers), undefined);
  t.match(refusalOf({ ...old, build }, { ...self, protocol: 1 }, peers), /same options/);
  t.match(refusalOf(old, self, peers), /version 7: upgrade this server to release 0.7.0/);
  t.match(refusalOf({ ...old, build }, self, peers), /switching/);
  const later = { ...toB, build: { release: '0.8.0', clusterVersionMax: 8 } };
  t.equal(refusalOf(later, b, peers), undefined, 'a later release that still uses version 7');
  t.match(refusalOf({ ...later, protocol: 8 }, self, peers), /0.7.0, .* not 8: upgrade it/);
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
