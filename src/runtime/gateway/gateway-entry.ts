/** The entry module of the gateway's thread. `ActorSystem` spawns the exported `actor`. */

import { randomUUID } from 'node:crypto';
import type { MessagePort } from 'node:worker_threads';
import type { EndpointBinding, EndpointContext, Relay } from '../host/binding.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { nextTurn, setImmediate, setInterval, unixMs } from '../support/timers.js';
import { Certificates } from './certificates.js';
import { Gateway } from './gateway.js';
import type { FromGateway, ToGateway } from './gateway-protocol.js';
import type { Answerer } from './questions.js';
import { SocketTransport } from './socket-transport.js';

const DAY_MS = 86_400_000;

export const actor: EndpointBinding = {
  serve(_, context) {
    let gateway: Gateway | undefined;
    const questions = new Questions();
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
      port.on('message', (message: ToGateway) => {
        if (message.type === 'open') {
          gateway = open(message, relay, context, port, questions.answererOver(port));
        } else if (message.type === 'answer') questions.answered(message.id, message.answer);
        else if (message.type === 'add') gateway?.add(message.server, message.place);
        else if (message.type === 'remove') gateway?.remove(message.server);
        else if (message.type === 'know') gateway?.know(message.server, message.disk);
        else if (message.type === 'useVersion') {
          gateway?.useVersion(message.version);
          post(port, { type: 'usingVersion', version: message.version, at: context.now() });
        } else if (gateway !== undefined) post(port, { type: 'stats', stats: gateway.stats() });
      });
    });
  },
};

/** Forwards questions to the main thread, which answers them. */
class Questions {
  readonly #open = new Map<number, (answer: object) => void>();
  #count = 0;

  answererOver(port: MessagePort): Answerer {
    return (question) =>
      new Promise((resolve) => {
        const id = ++this.#count;
        this.#open.set(id, resolve);
        post(port, { type: 'asked', id, question });
      });
  }

  answered(id: number, answer: object): void {
    this.#open.get(id)?.(answer);
    this.#open.delete(id);
  }
}

function open(
  {
    cluster,
    settings,
    server,
    place,
    certs,
    disk,
    protocol,
    build,
  }: Extract<ToGateway, { type: 'open' }>,
  relay: Relay,
  context: EndpointContext,
  port: MessagePort,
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
    post(port, { type: 'failed', code, message: messageOf(error) });
  };
  try {
    const certificates = certs === undefined ? undefined : new Certificates(certs);
    const gateway = new Gateway({
      self: { cluster, settings, server, instance: randomUUID(), disk, protocol, build },
      transport: new SocketTransport(certificates),
      relay,
      now: context.now,
      answer,
      onChange: (name, isConnected, reason) =>
        post(port, { type: 'changed', server: name, isConnected, reason }),
      onNotice: (notice) => context.notices.publish(notice, false),
      onMet: (name, met) => post(port, { type: 'met', server: name, disk: met, at: context.now() }),
      onNewerVersion: (version) => post(port, { type: 'newerVersion', version, at: context.now() }),
      onClock: (agreed, message) => {
        post(port, { type: 'clock', agreed });
        if (message !== undefined) post(port, { type: 'warning', at: context.now(), message });
      },
    });
    const checkExpiry = (): void => {
      const message = certificates?.warning(unixMs());
      if (message !== undefined) post(port, { type: 'warning', at: context.now(), message });
    };
    checkExpiry();
    setInterval(checkExpiry, DAY_MS).unref();
    gateway.listen(place).then((bound) => post(port, { type: 'listening', port: bound }), fail);
    return gateway;
  } catch (error) {
    fail(error);
    return undefined;
  }
}

function post(port: MessagePort, message: FromGateway): void {
  port.postMessage(message);
}
