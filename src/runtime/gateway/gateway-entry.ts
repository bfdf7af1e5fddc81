/** The entry module of the gateway's thread. `ActorSystem` spawns the exported `actor`. */

import { randomUUID } from 'node:crypto';
import { MessageChannel } from 'node:worker_threads';
import type { EndpointBinding, EndpointContext, Relay } from '../host/binding.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { nextTurn, setImmediate, setInterval, unixMs } from '../support/timers.js';
import { Certificates } from './certificates.js';
import { tunnelFrom } from './client-tunnel.js';
import { Gateway } from './gateway.js';
import type { GatewayMessage, ToGateway } from './gateway-protocol.js';
import type { Answerer } from './questions.js';
import { SocketTransport } from './socket-transport.js';

const DAY_MS = 86_400_000;

export const actor: EndpointBinding = {
  serve(_, context) {
    let gateway: Gateway | undefined;
    const relay = context.openRelay((message) => gateway?.send(message), {
      flush: () => gateway?.flush(),
      keepAlive: () => gateway?.keepAlive(),
    });
    context.notices.subscribe((notice, isLocal) => {
      if (isLocal) gateway?.announce(notice);
    });
    context.onStop(async () => {
      // Wait for the last messages of the stopped actors, so that the gateway still forwards them.
      await nextTurn();
      await gateway?.close();
    });
    context.onChannel((port) => {
      const post = (message: GatewayMessage) => {
        const transferred = message.type === 'tunnel' ? [message.tunnel] : [];
        port.postMessage({ ...message, at: context.now() }, transferred);
      };
      // The main thread answers the questions.
      const questions = new Map<number, (answer: object) => void>();
      let lastId = 0;
      const answer: Answerer = (question) => {
        const id = ++lastId;
        post({ type: 'asked', id, question });
        return new Promise((resolve) => questions.set(id, resolve));
      };
      port.on('message', (message: ToGateway) => {
        if (message.type === 'open') gateway = open(message, relay, context, post, answer);
        else if (message.type === 'answer') {
          questions.get(message.id)?.(message.answer);
          questions.delete(message.id);
        } else if (message.type === 'add') gateway?.add(message.server, message.place);
        else if (message.type === 'remove') gateway?.remove(message.server);
        else if (message.type === 'know') gateway?.know(message.server, message.disk);
        else if (message.type === 'useVersion') gateway?.useVersion(message.version);
        else if (gateway !== undefined) post({ type: 'stats', stats: gateway.stats() });
      });
    });
  },
};

function open(
  { identity, place, certs }: Extract<ToGateway, { type: 'open' }>,
  relay: Relay,
  context: EndpointContext,
  post: (message: GatewayMessage) => void,
  answer: Answerer,
): Gateway | undefined {
  const fail = (error: unknown): void => {
    // After a restart no caller is waiting for this error. Crash, so that the supervisor reports it
    // and retries.
    if (context.incarnation > 1) {
      setImmediate(() => {
        context.guard(() => {
          throw error;
        });
      });
    }
    const code = error instanceof ConclaveError ? error.code : 'INTERNAL';
    post({ type: 'failed', code, message: messageOf(error) });
  };
  try {
    const certificates = certs === undefined ? undefined : new Certificates(certs);
    const { port1, port2: tunnel } = new MessageChannel();
    post({ type: 'tunnel', tunnel });
    context.onStop(() => port1.close());
    const gateway = new Gateway({
      self: { ...identity, instance: randomUUID() },
      transport: new SocketTransport(certificates),
      relay,
      now: context.now,
      answer,
      acceptClient: tunnelFrom(port1),
      report: post,
      onNotice: (notice) => context.notices.publish(notice, false),
    });
    const checkExpiry = (): void => {
      const message = certificates?.warning(unixMs());
      if (message !== undefined) post({ type: 'warning', message });
    };
    checkExpiry();
    setInterval(checkExpiry, DAY_MS).unref();
    gateway.listen(place).then((bound) => post({ type: 'listening', port: bound }), fail);
    return gateway;
  } catch (error) {
    fail(error);
    return undefined;
  }
}
