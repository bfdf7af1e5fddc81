/** Injected bugs for remote clients and their relay. Each wraps a production component. */
import { LENGTH_BYTES } from '../../../runtime/gateway/frames.js';
import type { Transport } from '../../../runtime/gateway/transport.js';
import type { Notice } from '../../../runtime/host/notices.js';
import type { BaseClient } from '../../../store/clients/base-client.js';
import { LEADER_CONFIRMED, PROBE_REQUEST } from '../../../store/remote/broken-link-watch.js';
import {
  messageIn,
  PROBE,
  TO_SERVER,
  type ToServer,
} from '../../../store/remote/client-protocol.js';
import { SECOND } from './plan.js';
import type { RemoteProcess } from './process.js';
import type { StreamEnd, StreamHandler } from './stream.js';

export interface RemoteParts {
  dial(correct: Transport['dial'], process: RemoteProcess): Transport['dial'];
  relayHandler(correct: StreamHandler): StreamHandler;
  client(correct: BaseClient): Pick<BaseClient, 'requestWithin'>;
  /** A notification from one relay to another. */
  peerNotification(correct: string): string;
}

export const CORRECT_PARTS: RemoteParts = {
  dial: (correct) => correct,
  relayHandler: (correct) => correct,
  client: (correct) => correct,
  peerNotification: (correct) => correct,
};

interface RemoteBug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  readonly parts: Partial<RemoteParts>;
}

export const REMOTE_BUGS: Readonly<Record<string, RemoteBug>> = {
  'keeps-silent-server': {
    what: 'A client treats a server as alive for as long as the socket is open.',
    caughtBy: ['L20'],
    parts: {
      dial: (dial, process) => (place, handler) => {
        const resetTimeout = (): void => {
          (handler as StreamHandler).received(new Uint8Array(0));
          process.later(SECOND, resetTimeout);
        };
        process.later(SECOND, resetTimeout);
        return dial(place, handler);
      },
    },
  },
  'sends-no-pings': {
    what: 'An idle client sends no pings, so its relay disconnects it.',
    caughtBy: ['S110'],
    parts: { dial: without(({ type }) => type === 'ping') },
  },
  'keeps-closed-client': {
    what: 'A relay keeps the record of a client whose connection has closed.',
    caughtBy: ['L12'],
    parts: {
      relayHandler: (handler) => ({
        received: (bytes) => handler.received(bytes),
        closed: () => {},
      }),
    },
  },
  'timeout-claims-no-effect': {
    what: 'A write whose reply was lost fails with an error that claims that it had no effect.',
    caughtBy: ['S51'],
    parts: {
      client: (client) => ({
        requestWithin: (kind, bytes, timeoutMs, done) =>
          client.requestWithin(kind, bytes, timeoutMs, (outcome) => {
            done(outcome.ok ? outcome : { ...outcome, isUnknown: false });
          }),
      }),
    },
  },
  'retries-without-session': {
    what: 'A client sends its writes without a session, so a retry executes them again.',
    caughtBy: ['S15'],
    parts: {
      client: (client) => ({
        requestWithin: (kind, ...rest) =>
          client.requestWithin(kind === 'once' ? 'plain' : kind, ...rest),
      }),
    },
  },
};

export interface FailoverBug extends RemoteBug {
  /** The relays do not react to these notices. */
  readonly ignores?: Notice['type'];
}

export const FAILOVER_BUGS: Readonly<Record<string, FailoverBug>> = {
  'waits-for-silent-server': {
    what: 'A client tries no other server until it has closed its connection.',
    caughtBy: ['L30'],
    parts: {
      dial: (dial) => {
        let last: StreamEnd | undefined;
        return (place, handler) => {
          if (last?.isClosed === false) throw new Error('the client has a connection');
          last = dial(place, handler) as StreamEnd;
          return last;
        };
      },
    },
  },
  'suspects-without-probe': {
    what: 'A client leaves its server because a call is slow, without probing the connection.',
    caughtBy: ['S110'],
    parts: { dial: without((it) => it.type === 'call' && it.id === PROBE.id) },
  },
  'hides-lost-majority': {
    what: 'A server does not tell its clients that its peers are silent.',
    caughtBy: ['L30'],
    parts: {},
    ignores: 'suspect',
  },
  'hides-elections': {
    what: 'A server does not tell its watchers of a new leader, which has no subscriptions.',
    caughtBy: ['L30'],
    parts: {},
    ignores: 'elected',
  },
  'hides-broken-link': {
    what: 'A server does not ask its peers whether they reach a leader that it cannot reach.',
    caughtBy: ['L30'],
    parts: { peerNotification: (text) => text.replace(PROBE_REQUEST, 'ignored') },
  },
  'confirms-without-probe': {
    what: 'A server sends its clients away from a silent leader that no other server reaches.',
    caughtBy: ['S110'],
    parts: { peerNotification: (text) => text.replace(PROBE_REQUEST, LEADER_CONFIRMED) },
  },
  'moves-without-session': {
    what: 'A client moves a write without a session, so the old copy executes too.',
    caughtBy: ['S15'],
    parts: (REMOTE_BUGS['retries-without-session'] as RemoteBug).parts,
  },
};

/** A transport that drops these messages of the client. */
function without(isDropped: (message: ToServer) => boolean): RemoteParts['dial'] {
  return (dial) => (place, handler) => {
    const connection = dial(place, handler);
    const write = connection.write.bind(connection);
    connection.write = (frames) => {
      const messages = frames.map((it) => messageIn(TO_SERVER, it.subarray(LENGTH_BYTES)));
      if (!messages.some(isDropped)) write(frames);
    };
    return connection;
  };
}
