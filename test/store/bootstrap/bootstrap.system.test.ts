/** Bootstrap with wrong options. Each mistake must produce one line that says what to do. */
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { bootstrap, listenPlace } from '../../../src/store/bootstrap/bootstrap.js';
import { openBootstrapListener } from '../../../src/store/bootstrap/bootstrap-listener.js';
import type { Membership } from '../../../src/store/bootstrap/cluster-file.js';
import { introductionOf } from '../../../src/store/bootstrap/introduction.js';
import type { JoinOptions } from '../../../src/store/bootstrap/join-check.js';
import { freePorts } from './fleet.js';

file.setTimeout(0);

const WISHES = { groups: 1, replicas: 3, shards: 16 };

/** A server that looks for its cluster, until the test ends. */
class Seeker {
  readonly told: string[] = [];
  readonly found: Promise<Membership>;
  #waiting: (() => void)[] = [];

  constructor(t: Test, dataDir: string, options: JoinOptions) {
    const ending = new AbortController();
    const warn = (message: string): void => {
      this.told.push(message);
      for (const go of this.#waiting.splice(0)) go();
    };
    const { signal } = ending;
    const settings = { dataDir, wishes: WISHES, sessionTtlMicros: 60_000_000 };
    this.found = bootstrap({ ...options, ...settings, signal, warn });
    const listener = this.found.then((it) => answerAs(it, options)).catch(() => undefined);
    // The test may end while the listener opens.
    t.teardown(async () => {
      ending.abort();
      (await listener)?.close();
    });
  }

  /** Resolves with the first line that has it. */
  async waitForLog(words: RegExp): Promise<string> {
    for (;;) {
      const line = this.told.find((it) => words.test(it));
      if (line !== undefined) return line;
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }
}

/** Its gateway, which would run by then, tells the others that it has begun. */
function answerAs({ cluster, name }: Membership, options: JoinOptions) {
  const answer = introductionOf(cluster, name, '');
  const transport = new SocketTransport(undefined);
  return openBootstrapListener(transport, listenPlace(options), async () => answer);
}

test('bootstrap: two servers that find each other form one cluster', async (t) => {
  const folder = t.testdir();
  const ports = await freePorts(2);
  const list = ports.map((port) => `127.0.0.1:${port}`);
  const [a, b] = ports.map((peerPort, at) => {
    return new Seeker(t, join(folder, `${at}`), { join: list, peerPort });
  }) as [Seeker, Seeker];
  const [first, second] = await Promise.all([a.found, b.found]);
  t.equal(first.cluster, second.cluster);
  t.same(first.members, second.members);
  t.same(
    [first.name, second.name],
    ports.map((port) => `127.0.0.1-${port}`),
  );
  const again = new Seeker(t, join(folder, '0'), { join: list, peerPort: ports[0] as number });
  await t.rejects(again.found, { code: 'LISTEN' }, 'the first process still has the port');
  const restart = (options: JoinOptions) => {
    return new Seeker(t, join(folder, '0'), {
      join: list,
      peerPort: ports[0] as number,
      ...options,
    }).found;
  };
  await t.rejects(restart({ name: 'other' }), { code: 'USAGE', message: /--name is 'other'/ });
  const [peerPort = 0] = await freePorts(1);
  t.match(await restart({ peerPort }), {
    whereabouts: { place: `127.0.0.1:${peerPort}`, mayBeOutdated: true },
  });
});

test('bootstrap: an invalid list, name or port gets a one-line error', async (t) => {
  const folder = t.testdir();
  const [own = 0, other = 0, third = 0] = await freePorts(3);
  const place = (port: number): string => `127.0.0.1:${port}`;
  const seek = (name: string, options: JoinOptions) => new Seeker(t, join(folder, name), options);

  await t.rejects(seek('1', { join: [''] }).found, { code: 'USAGE' });
  await t.rejects(seek('2', { join: [place(own), place(own)] }).found, /names .* twice/);
  await t.rejects(seek('3', { join: ['a.example'] }).found, /not on this machine: .*--certs/);

  const a = seek('a', { join: [place(own), place(other)], peerPort: own, name: 'shop' });
  await a.waitForLog(new RegExp(`${place(other)}: connection refused`));
  const rival = seek('4', { join: [place(own)], peerPort: own });
  await t.rejects(rival.found, { code: 'LISTEN', message: /the port is in use.*--peer-port/ });
  const b = seek('b', { join: [place(own), place(other)], peerPort: other, name: 'shop' });
  await b.waitForLog(/called 'shop' too: give each server a unique --name/);
  const unlisted = seek('c', { join: [place(own)], peerPort: third });
  await unlisted.waitForLog(/was started with another list|does not name this server/);
});

test('bootstrap: mismatched certificates get a one-line error', async (t) => {
  const folder = t.testdir();
  const hosts = { hosts: ['127.0.0.1'], days: 1 };
  for (const authority of ['ours', 'theirs']) {
    await makeAuthority(join(folder, authority), 2);
    await makeServerCertificate(
      join(folder, authority),
      join(folder, `${authority}-server`),
      hosts,
    );
  }
  const ports = await freePorts(2);
  const list = ports.map((port) => `127.0.0.1:${port}`);
  const [own, other] = ports as [number, number];
  const seek = (name: string, peerPort: number, certs: string) =>
    new Seeker(t, join(folder, name), { join: list, peerPort, certs: join(folder, certs) });
  await t.rejects(seek('1', own, 'nowhere').found, {
    code: 'INPUT',
    message: /a server needs ca.crt/,
  });
  const a = seek('a', own, 'ours-server');
  seek('b', other, 'theirs-server');
  t.match(await a.waitForLog(/authority/), `127.0.0.1:${other}`);
});
