/** A test cluster in which each server is a separate `conclave serve` process. */
import { type ChildProcess, spawn } from 'node:child_process';
import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import type { Test } from 'tap';
import { type Shown, WireClient } from '../../services/redis/wire-client.js';
import { MAIN } from '../../tools/cli/child.js';

const LEADERLESS = /No leader answered/;

/** One process. */
export class ServerProcess {
  readonly child: ChildProcess;
  stdout = '';
  stderr = '';
  /** Resolves with the exit code; null: it was killed. */
  readonly ended: Promise<number | null>;
  #isOver = false;
  #waiting: (() => void)[] = [];

  /** `within` is a command that executes the server, and `main` the entry point of the CLI. */
  constructor(
    words: readonly string[],
    nodeOptions = '',
    within: readonly string[] = [],
    main = MAIN,
  ) {
    const env = { ...process.env, CI: '', NODE_OPTIONS: nodeOptions };
    const stdio = ['ignore', 'pipe', 'pipe'] as ['ignore', 'pipe', 'pipe'];
    const [program = '', ...rest] = [...within, process.execPath, main, 'serve', ...words];
    const child = spawn(program, rest, { env, stdio });
    this.child = child;
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
      this.#tell();
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
      this.#tell();
    });
    this.ended = new Promise((resolve) => {
      child.once('close', (code) => {
        this.#isOver = true;
        this.#tell();
        resolve(code);
      });
    });
  }

  /** Its Redis port, or its admin port with `--durable`, once it serves. */
  get port(): number {
    return Number(/(?:resp|admin)=[\d.]+:(\d+)/.exec(this.stdout)?.[1] ?? 0);
  }

  get hasEnded(): boolean {
    return this.#isOver;
  }

  /** Whether SIGSTOP has stopped all of its threads. Linux only. */
  get isPaused(): boolean {
    const tasks = `/proc/${this.child.pid}/task`;
    return readdirSync(tasks).every((it) =>
      /\) T /.test(readFileSync(`${tasks}/${it}/stat`, 'utf8')),
    );
  }

  /** Resolves when it serves. */
  async ready(): Promise<number> {
    await this.until(() => this.port > 0);
    return this.port;
  }

  /** Resolves when that is so. Rejects with what it has said if it ends before. */
  async until(isSo: () => boolean): Promise<void> {
    while (!isSo()) {
      if (this.#isOver) throw new Error(`exit ${this.child.exitCode}: ${this.stderr}`);
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  end(signal: NodeJS.Signals): Promise<number | null> {
    this.child.kill(signal);
    return this.ended;
  }

  #tell(): void {
    for (const go of this.#waiting.splice(0)) go();
  }
}

export class Fleet {
  readonly #folder: string;
  readonly #words: readonly string[];
  readonly #processes = new Map<string, ServerProcess>();
  readonly peerPorts: ReadonlyMap<string, number>;

  /** `words` are the options that all of them get. */
  static async of(t: Test, names: readonly string[], ...words: string[]): Promise<Fleet> {
    const ports = await freePorts(names.length);
    const peerPorts = new Map(names.map((name, at) => [name, ports[at] ?? 0]));
    const fleet = new Fleet(t.testdir(), peerPorts, words);
    t.teardown(() => fleet.killAll());
    return fleet;
  }

  private constructor(
    folder: string,
    peerPorts: ReadonlyMap<string, number>,
    words: readonly string[],
  ) {
    this.#folder = folder;
    this.peerPorts = peerPorts;
    this.#words = words;
  }

  /** The value of `--join`. */
  get list(): string {
    return [...this.peerPorts.values()].map((port) => `127.0.0.1:${port}`).join(',');
  }

  dataOf(name: string): string {
    return join(this.#folder, name);
  }

  /** As a disk that is not mounted. */
  setAside(name: string): void {
    renameSync(this.dataOf(name), this.dataOf(`${name}-aside`));
  }

  putBack(name: string): void {
    rmSync(this.dataOf(name), { recursive: true });
    renameSync(this.dataOf(`${name}-aside`), this.dataOf(name));
  }

  /** As a store of one server, which knows of no others. */
  startAlone(name: string): ServerProcess {
    const where = ['--data', this.dataOf(name), '--port', '0', '--no-http', '--groups', '1'];
    const process = new ServerProcess([...where, ...this.#words]);
    this.#processes.set(name, process);
    return process;
  }

  /** The same command, always. `nodeOptions` are for its Node.js and all of its threads. */
  start(
    name: string,
    {
      list = this.list,
      nodeOptions,
      words = this.#words,
      main = MAIN,
    }: {
      readonly list?: string;
      readonly nodeOptions?: string;
      readonly words?: readonly string[];
      /** The entry point of the CLI, to run another release. */
      readonly main?: string;
    } = {},
  ): ServerProcess {
    const identityFlags = [
      '--join',
      list,
      '--name',
      name,
      '--peer-port',
      `${this.peerPorts.get(name)}`,
    ];
    const where = ['--data', this.dataOf(name), '--port', '0', '--no-http'];
    const process = new ServerProcess(
      [...identityFlags, ...where, ...words],
      nodeOptions,
      [],
      main,
    );
    this.#processes.set(name, process);
    return process;
  }

  /** Resolves when all serve. */
  async startAll(): Promise<void> {
    const started = [...this.peerPorts.keys()].map((name) => this.start(name));
    await Promise.all(started.map((it) => it.ready()));
  }

  get(name: string): ServerProcess {
    return this.#processes.get(name) as ServerProcess;
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((it) => it.end('SIGKILL')));
  }
}

/** Sends an idempotent request on a new connection, and retries while there is no leader. */
export function ask(port: number, ...words: string[]): Promise<Shown> {
  return askOn(new WireClient(port), words);
}

/** The same on that connection, which it closes. */
export async function askOn(wire: WireClient, words: readonly string[]): Promise<Shown> {
  try {
    for (;;) {
      const reply = await wire.ask(...words);
      if (!(reply instanceof Error && LEADERLESS.test(reply.message))) return reply;
    }
  } finally {
    wire.close();
  }
}

/** Below those that a kernel gives away, as it may while their server is not running. */
const PORTS = { first: 21_000, count: 11_000 };
const BLOCK_PORTS = 50;
/** The unused ports of the blocks that this process has reserved. */
const reserved: number[] = [];

/**
 * A port is also free while its server is down, so two test files could both choose it. Each
 * process therefore reserves a block of ports, by listening on the first one until it exits.
 */
function reserveBlock(): Promise<void> {
  const first = PORTS.first + BLOCK_PORTS * Math.floor((Math.random() * PORTS.count) / BLOCK_PORTS);
  return new Promise((resolve) => {
    const guard = createServer().once('error', () => resolve());
    guard.listen(first, '127.0.0.1', () => {
      guard.unref();
      for (let at = 1; at < BLOCK_PORTS; at++) reserved.push(first + at);
      resolve();
    });
  });
}

/** Returns free ports that no earlier call has returned. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = reserved.shift();
    if (port === undefined) await reserveBlock();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE' || error.code === 'EACCES') resolve(false);
      else reject(error);
    });
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
