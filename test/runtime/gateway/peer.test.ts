import { test } from 'tap';
import { frameOf, HELLO, receivedFrame } from '../../../src/runtime/gateway/frames.js';
import { encodeGreeting } from '../../../src/runtime/gateway/hello.js';
import type { IncomingConnection } from '../../../src/runtime/gateway/incoming-connection.js';
import { Peer } from '../../../src/runtime/gateway/peer.js';
import { REFUSED, type Transport } from '../../../src/runtime/gateway/transport.js';
import { TICK_MS } from '../../../src/runtime/gateway/watch.js';
import { LANES } from '../../../src/runtime/router/lanes.js';

const IDENTITY = { cluster: 'shop', server: 'b', instance: '2' };

test('peer: a new server suspects the firewall only after DNS caches have expired', (t) => {
  const handlers: Parameters<Transport['dial']>[1][] = [];
  const dial: Transport['dial'] = (_, handler) => {
    handlers.push(handler);
    return { write: () => {}, end: () => {}, destroy: () => {}, waitingBytes: 0 };
  };
  const reasons: (string | undefined)[] = [];
  const peer = new Peer({
    server: 'b',
    place: { host: 'b', port: 1 },
    self: () => ({ ...IDENTITY, server: 'a', instance: '1' }),
    transport: { dial } as Transport,
    now: () => 0,
    authenticate: () => undefined,
    onDown: () => {},
    onChange: (_, reason) => reasons.push(reason),
  });
  t.teardown(() => peer.destroy());
  for (const handler of handlers) {
    handler.opened();
    handler.received(Buffer.from(frameOf(HELLO, encodeGreeting(IDENTITY))));
  }
  const answerFor = (durationMs: number): void => {
    for (let ms = 0; ms < durationMs; ms += TICK_MS) {
      for (const handler of handlers) handler.received(Buffer.from(receivedFrame(0, 0)));
      peer.tick();
    }
  };
  answerFor(40_000);
  t.match(reasons, [/cannot connect back yet, which is normal/]);
  t.notMatch(reasons.join(), /firewall/);
  answerFor(30_000);
  t.match(reasons.at(-1), /firewall/);
  t.end();
});

test('peer: it is suspected if only its own connections to this server fail', (t) => {
  const handlers: Parameters<Transport['dial']>[1][] = [];
  const dial: Transport['dial'] = (_, handler) => {
    handlers.push(handler);
    return { write: () => {}, end: () => {}, destroy: () => {}, waitingBytes: 0 };
  };
  const peer = new Peer({
    server: 'b',
    place: { host: 'b', port: 1 },
    self: () => ({ ...IDENTITY, server: 'a', instance: '1' }),
    transport: { dial } as Transport,
    now: () => 0,
    authenticate: () => undefined,
    onDown: () => {},
    onChange: () => {},
  });
  for (const it of handlers) it.received(Buffer.from(frameOf(HELLO, encodeGreeting(IDENTITY))));
  const incoming = LANES.map((lane) => ({ hello: { lane }, receivedBytes: 0 }));
  for (const it of incoming) peer.addIncoming(it as IncomingConnection);
  const silence = [5, 0, 5, 0, 0, 5].map((pingBytes) => {
    for (const it of incoming) it.receivedBytes += pingBytes;
    for (const it of handlers) it.received(Buffer.from(receivedFrame(0, 0)));
    peer.tick();
    return peer.silentTicks;
  });
  t.same(silence, [undefined, undefined, undefined, undefined, 0, undefined]);
  t.end();
});

test('peer: a lost connection is a failure hint only if the redial fails too', async (t) => {
  const hintsAfter = (redial: (handler: Parameters<Transport['dial']>[1]) => void): number => {
    const handlers: Parameters<Transport['dial']>[1][] = [];
    let hints = 0;
    const dial: Transport['dial'] = (_, handler) => {
      handlers.push(handler);
      const destroy = () => handler.closed(undefined);
      return { write: () => {}, end: () => {}, destroy, waitingBytes: 0 };
    };
    const peer = new Peer({
      server: 'b',
      place: { host: 'b', port: 1 },
      self: () => ({ ...IDENTITY, server: 'a', instance: '1' }),
      transport: { dial } as Transport,
      now: () => 0,
      authenticate: () => undefined,
      onDown: () => hints++,
      onChange: () => {},
    });
    const [control] = handlers;
    control?.received(Buffer.from(frameOf(HELLO, encodeGreeting(IDENTITY))));
    control?.closed(undefined);
    t.equal(hints, 0);
    redial(handlers.at(-1) as Parameters<Transport['dial']>[1]);
    void peer.close();
    return hints;
  };
  const answer = (greeting: Parameters<typeof encodeGreeting>[0]) => {
    return hintsAfter((it) => it.received(Buffer.from(frameOf(HELLO, encodeGreeting(greeting)))));
  };
  t.equal(
    hintsAfter((it) => it.closed(REFUSED)),
    1,
  );
  t.equal(
    hintsAfter((it) => it.closed(undefined)),
    1,
    'a dying process still accepts a connection',
  );
  t.equal(answer(IDENTITY), 0);
  t.equal(answer({ refused: 'another version' }), 0, 'a process that answers is alive');
});
