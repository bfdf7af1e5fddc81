/** Injected bugs for remote clients and their relay. Each wraps a production component. */
import { LENGTH_BYTES } from '../../../../runtime/gateway/frames.js';
import type { Transport } from '../../../../runtime/gateway/transport.js';
import type { BaseClient } from '../../../../store/clients/base-client.js';
import { messageIn, TO_SERVER } from '../../../../store/remote/client-protocol.js';
import { SECOND } from './plan.js';
import type { RemoteProcess } from './process.js';
import type { StreamHandler } from './stream.js';

export interface RemoteParts {
  dial(correct: Transport['dial'], process: RemoteProcess): Transport['dial'];
  relayHandler(correct: StreamHandler): StreamHandler;
  client(correct: BaseClient): Pick<BaseClient, 'requestWithin'>;
}

export const CORRECT_PARTS: RemoteParts = {
  dial: (correct) => correct,
  relayHandler: (correct) => correct,
  client: (correct) => correct,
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
    parts: {
      dial: (dial) => (place, handler) => {
        const connection = dial(place, handler);
        const write = connection.write.bind(connection);
        connection.write = (frames) => {
          if (!frames.some(isPing)) write(frames);
        };
        return connection;
      },
    },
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

function isPing(frame: Uint8Array): boolean {
  return messageIn(TO_SERVER, frame.subarray(LENGTH_BYTES)).type === 'ping';
}
