/** Servers that load `fixtures/bad-disk.cts`, and the data that their tests check. */

import { chmodSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';
import { ask, freePorts, ServerProcess } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';

const PRELOAD = fileURLToPath(new URL('../../fixtures/bad-disk.cjs', import.meta.url));
const STICKY = 0o1000;

export function setBad(path: string, isBad = true): void {
  const { mode } = statSync(path);
  chmodSync(path, isBad ? mode | STICKY : mode & ~STICKY);
}

export class Server {
  readonly dataDir: string;
  process!: ServerProcess;
  readonly #words: readonly string[];

  constructor(dataDir: string, words: readonly string[]) {
    this.dataDir = dataDir;
    this.#words = ['--data', dataDir, '--port', '0', '--no-http', '--log-format', 'json', ...words];
  }

  start(): Promise<number> {
    this.process = new ServerProcess(this.#words, `--require ${JSON.stringify(PRELOAD)}`);
    return this.process.ready();
  }

  ask(...words: string[]) {
    return ask(this.process.port, ...words);
  }

  /** The paths that match, as seen from the data directory. */
  paths(pattern: RegExp): string[] {
    const names = readdirSync(this.dataDir, { recursive: true, encoding: 'utf8' }).sort();
    return names.filter((it) => pattern.test(it)).map((it) => join(this.dataDir, it));
  }

  /** A running server would delete compacted logs, or repair some files before others go bad. */
  async whilePaused<T>(action: () => T): Promise<T> {
    const { child } = this.process;
    child.kill('SIGSTOP');
    try {
      await until(() => readFileSync(`/proc/${child.pid}/stat`, 'utf8').includes(') T '));
      return action();
    } finally {
      child.kill('SIGCONT');
    }
  }

  /** The lines that this process has logged for an event. */
  logged(event: string): string[] {
    return this.process.stderr.split('\n').filter((it) => it.includes(`"event":"${event}"`));
  }

  untilLogged(event: string, count = 1): Promise<void> {
    return this.process.until(() => this.logged(event).length >= count);
  }
}

export type Servers = readonly [Server, ...Server[]];

/** Starts one server, or a cluster of three. */
export async function startServers(t: Test, count: 1 | 3, words: string[]): Promise<Servers> {
  const root = t.testdir();
  const ports = await freePorts(count);
  const list = ports.map((port) => `127.0.0.1:${port}`).join(',');
  const servers = ports.map((port, at) => {
    const name = 'abc'.charAt(at);
    const member = count === 1 ? [] : ['--join', list, '--name', name, '--peer-port', `${port}`];
    return new Server(join(root, name), [...member, ...words]);
  });
  t.teardown(() => endAll(servers, 'SIGKILL'));
  await startAll(servers);
  return servers as [Server];
}

export const startAll = (servers: readonly Server[]) =>
  Promise.all(servers.map((it) => it.start()));

export const endAll = (servers: readonly Server[], signal: NodeJS.Signals) =>
  Promise.all(servers.map((it) => it.process.end(signal)));

const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
const LARGE = 'v'.repeat(1_100_000);

/** Gives each replica of group 1 a snapshot file, and entries after it. */
export async function fill(servers: Servers): Promise<void> {
  const [server] = servers;
  await server.ask('SET', '{k}large', LARGE);
  for (const it of servers) {
    // A follower may not have applied the large value yet.
    await until(async () => {
      await it.ask('CONCLAVE.ADMIN', 'snapshot', '1');
      return it.paths(/^actors.*\.snapshot$/).some((path) => sizeOf(path) > LARGE.length);
    });
  }
  for (const key of ['a', 'b', 'c']) await server.ask('SET', `{k}${key}`, key.repeat(1000));
}

export async function assertFilled(t: Test, server: Server): Promise<void> {
  t.equal(await server.ask('STRLEN', '{k}large'), LARGE.length);
  t.equal(await server.ask('STRLEN', '{k}c'), 1000);
}
