/** Two connected test servers. Each is an actor system with a gateway. */
import type { Test } from 'tap';
import { ActorSystem, type ActorSystemOptions, type ServerEvent } from '../../../src/entry/lazy.js';

export const HERE = '127.0.0.1:0';
export const ECHO = new URL('../../fixtures/echo-actor.js', import.meta.url);

/** A server of the test, which it closes. `next` resolves with the first event that fits. */
export async function serverOf(t: Test, server: string, options: ActorSystemOptions = {}) {
  const waiting = new Set<(event: ServerEvent) => void>();
  const system = await ActorSystem.start({
    server,
    listen: HERE,
    memory: options.dataDir === undefined,
    onServer: (event) => {
      for (const notify of waiting) notify(event);
    },
    ...options,
  });
  t.teardown(() => system.close());
  const next = (fits: (event: ServerEvent) => boolean): Promise<ServerEvent> =>
    new Promise((resolve) => {
      const notify = (event: ServerEvent): void => {
        if (!fits(event)) return;
        waiting.delete(notify);
        resolve(event);
      };
      waiting.add(notify);
    });
  return { system, next, place: `127.0.0.1:${system.servers.port}` };
}

/** Servers `a` and `b`, connected. */
export async function pairOf(t: Test, options: ActorSystemOptions = {}) {
  const a = await serverOf(t, 'a', options);
  const b = await serverOf(t, 'b', { ...options, peers: { a: a.place } });
  a.system.servers.add('b', b.place);
  await Promise.all([a.system.servers.connected('b'), b.system.servers.connected('a')]);
  return { a, b };
}
