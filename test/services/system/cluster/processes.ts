/** Runs the servers of a replicated system as processes, and runs a test's code inside them. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Test } from 'tap';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { projectWith } from '../../../tools/cli/user-project.js';
import { until } from '../../../until.js';

const IMPORTS = `import { defineSystem, keyOf, member, peer, sender } from 'conclave/system';
import { assign, createMachine, emit, fromCallback, fromPromise, sendTo } from 'xstate';
`;

/** `notes` has the emitted events, and whatever a test's code wants to keep. */
const PROGRAM = `import { startTelemetry } from 'conclave';
import { startSystem } from 'conclave/system';
const options = JSON.parse(process.argv[2]);
const telemetry = options.telemetry && (await startTelemetry(options.telemetry));
const notes = { emitted: [], warnings: [] };
const failure = ({ code, reason, message }) => ({ code, reason, message });
const starting = startSystem({
  ...options,
  telemetry,
  onEmit: (name, event) => notes.emitted.push(event),
  onEvent: (it) => it.type === 'log' && notes.warnings.push(it.message),
});
starting.catch(() => {});
process.on('message', ({ id, code, argument }) => {
  if (id === undefined) return process.channel.unref();
  starting
    .then((system) => eval(code)({ system, notes, telemetry, FOREVER: { timeoutMs: Infinity } }, argument))
    .then((result) => process.send({ id, result }), (error) => process.send({ id, error: failure(error) }));
});
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));`;

// biome-ignore lint/suspicious/noExplicitAny: the modules have no types.
type Any = any;

/** Gives all threads of a process a system clock that is wrong by `CLOCK_ERROR_MS`. */
const WRONG_CLOCK = `const now = Date.now;
Date.now = () => now() + Number(process.env.CLOCK_ERROR_MS);`;

export class Server {
  readonly name: string;
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #count = 0;

  constructor(folder: string, options: { readonly name: string; readonly clockErrorMs?: number }) {
    const { clockErrorMs, ...given } = options;
    const clock = { CLOCK_ERROR_MS: `${clockErrorMs}`, NODE_OPTIONS: '--require ./clock.cjs' };
    const env = { ...process.env, ...(clockErrorMs !== undefined && clock) };
    this.name = options.name;
    this.child = fork(join(folder, 'server.mjs'), [JSON.stringify(given)], { cwd: folder, env });
    this.exited = once(this.child, 'exit');
    this.child.on('message', ({ id, result, error }: Any) => {
      const { resolve, reject } = this.#pending.get(id) as PromiseWithResolvers<unknown>;
      if (error === undefined) resolve(result);
      else reject(Object.assign(new Error(error.message), error));
    });
    this.child.on('exit', () => {
      for (const { reject } of this.#pending.values()) reject(new Error(`${this.name} has exited`));
    });
  }

  get isAlive(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Runs the function in the server once that has started. It sees no variable of the test. */
  run<A>(code: (tools: Any, argument: A) => unknown, argument?: A): Promise<Any> {
    const id = ++this.#count;
    const pending = Promise.withResolvers();
    this.#pending.set(id, pending);
    this.child.send(
      { id, code: String(code), argument },
      (error) => error && pending.reject(error),
    );
    return pending.promise;
  }

  async started(): Promise<this> {
    await this.run(() => {});
    return this;
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.exited;
  }

  async close(): Promise<void> {
    await this.run(({ system }) => system.close());
    await this.exit();
  }

  /** Waits until the process has ended by itself. */
  async exit(): Promise<void> {
    this.child.send('exit');
    await this.exited;
  }
}

/** The servers are named a, b and c, and each keeps its data in the folder of its name. */
export async function clusterOf(t: Test, modules: Record<string, string>) {
  const files = Object.entries(modules).map(([name, text]) => [`${name}.mjs`, IMPORTS + text]);
  const servers = new Map<string, Server>();
  const folder = projectWith(t, {
    ...Object.fromEntries(files),
    'server.mjs': PROGRAM,
    'clock.cjs': WRONG_CLOCK,
  });
  t.teardown(() => Promise.all([...servers.values()].map((it) => it.kill())));
  const ports = await freePorts(3);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const start = (name: string, module: string, more: object = {}): Server => {
    const peerPort = ports['abc'.indexOf(name)];
    const options = { module: `${module}.mjs`, dataDir: name, join: addresses, name, peerPort };
    const server = new Server(folder, { ...options, ...more });
    servers.set(name, server);
    return server;
  };
  return {
    folder,
    servers,
    start,
    startAll: (module: string, more?: object) => {
      return Promise.all(['a', 'b', 'c'].map((it) => start(it, module, more).started()));
    },
    /** Waits until `asked` reaches an active server that passes the test. */
    async roles(asked: Server, test = (_: { server: string; version: string }) => true) {
      let name = '';
      await until(async () => {
        const { active } = await asked.run(({ system }) => system.health().cluster);
        name = active?.server;
        return active !== undefined && servers.get(name)?.isAlive === true && test(active);
      });
      const others = [...servers.values()].filter((it) => it.name !== name);
      return [servers.get(name), ...others] as [active: Server, standby: Server, other: Server];
    },
  };
}
