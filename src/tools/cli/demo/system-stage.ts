/**
 * The demo's last stage. A system of actors runs on three processes. The stage kills the active one
 * while an order waits for its payment, and checks that the order and its timer survive.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { aborted } from '../../../runtime/support/aborted.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { freePort } from '../../../runtime/support/listening.js';
import type { SystemOptions } from '../../../services/system/index.js';
import { formatDuration } from '../quantities.js';
import type { Requests } from './shop-server.js';
import type { StageContext, StageReport } from './stage.js';

const HOST = '127.0.0.1';
const SERVERS = 3;
const DAY_MS = 86_400_000;

export const SYSTEM_TITLE = `Actors: an XState machine for each order, on ${SERVERS} servers`;

export class SystemStage {
  readonly #context: StageContext;
  #servers: readonly ServerProcess[] = [];

  constructor(context: StageContext) {
    this.#context = context;
  }

  /** Starts the processes. They load their code and form a cluster during the previous stage. */
  async prepare(): Promise<void> {
    const { scratch, signal } = this.#context;
    const ports = new Set<number>();
    while (ports.size < SERVERS) ports.add(await freePort(HOST));
    signal.throwIfAborted();
    const addresses = [...ports].map((port) => `${HOST}:${port}`);
    this.#servers = [...ports].map((peerPort, at) => {
      const name = `s${at + 1}`;
      const dataDir = join(scratch, name);
      return new ServerProcess({ name, dataDir, peerPort, join: addresses, threads: 1 });
    });
  }

  async run(): Promise<StageReport> {
    const { signal } = this.#context;
    const failures = [aborted(signal), ...this.#servers.map(({ failure }) => failure)];
    try {
      return await Promise.race([loseActiveServer(this.#servers, this.#context), ...failures]);
    } catch (error) {
      // Ctrl-C also ends the servers.
      signal.throwIfAborted();
      throw error;
    } finally {
      await this.close();
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map((it) => it.kill()));
  }
}

async function loseActiveServer(
  servers: readonly ServerProcess[],
  { nowMs, narrate }: StageContext,
): Promise<StageReport> {
  const first = servers[0] as ServerProcess;
  await first.request('place');
  // A server answers once it has started, and can take over.
  const reads = await Promise.all(servers.map((it) => it.request('read')));
  const { active: killed, timer } = reads[0] as (typeof reads)[number];
  const days = (timer?.delayMs ?? 0) / DAY_MS;
  narrate(`order 42 is unpaid, and a timer will cancel it in ${days} days`);
  const survivor = servers.find(({ name }) => name !== killed) as ServerProcess;
  const killedMs = nowMs();
  await servers.find(({ name }) => name === killed)?.kill();
  const { active: next, timer: nextTimer } = await survivor.request('read');
  const gapMs = nowMs() - killedMs;
  const gap = formatDuration(gapMs);
  narrate(`killed the active process ${killed}; ${gap} later ${next} has the order and its timer`);
  const { state, charges } = await survivor.request('pay');
  narrate(`the customer pays; the order is charged, packed and ${state}`);
  const hasTimer = timer !== undefined && nextTimer?.dueAt === timer.dueAt;
  return {
    rows: [
      {
        atMs: killedMs,
        what: "killed the actors' server",
        outcome: `${next} took over; order 42 is ${state}`,
        durationMs: gapMs,
      },
    ],
    checks: [
      {
        claim: 'the order and its timer survive the loss of the active server',
        holds: next !== killed && hasTimer && state === 'shipped' && charges === 1,
      },
    ],
    facts: { killed, next, gapMs, state },
  };
}

/** A process that runs `shop-server.ts`. */
class ServerProcess {
  readonly name: string;
  /** Rejects if the process ends without a call of `kill`. */
  readonly failure: Promise<never>;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  constructor(options: Omit<SystemOptions, 'module'> & { readonly name: string }) {
    this.name = options.name;
    this.#child = fork(new URL('./shop-server.js', import.meta.url), [JSON.stringify(options)], {
      execArgv: [],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    let output = '';
    this.#child.stderr?.on('data', (text) => (output += text));
    this.#exited = once(this.#child, 'close');
    this.failure = new Promise((_, reject) => {
      const fail = (): void => {
        const message = `the demo's server ${this.name} has exited:\n${output}`;
        if (!this.#child.killed) reject(new ConclaveError('ACTOR_FAILED', message));
      };
      this.#exited.then(fail, reject);
    });
    this.failure.catch(() => {});
  }

  /** A server takes one request at a time. If it ends, `failure` rejects instead. */
  async request<Name extends keyof Requests>(
    name: Name,
  ): Promise<Awaited<ReturnType<Requests[Name]>>> {
    this.#child.send(name, () => {});
    const [{ result }] = await once(this.#child, 'message');
    return result;
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited.catch(() => {});
  }
}
