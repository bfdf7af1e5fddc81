/** Owns the child processes and the temporary directory of a benchmark, and always removes them. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConclaveError, messageOf } from '../../src/runtime/support/errors.js';

const READY_MS = 60_000;
const RETRY_MS = 25;
/** The number of characters of a child's standard error that are kept for an error message. */
const STDERR_MAX = 500;

export class Sandbox {
  readonly signal: AbortSignal;
  /** The environment variables of the children that start from now on. */
  readonly environment = { ...process.env };
  readonly #directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  readonly #children = new Set<ChildProcess>();
  /** Describes the first child that exited although the benchmark did not stop it. */
  #crash: string | undefined;
  #isClosed = false;

  /** Runs `work` in a new sandbox. An abort kills the children at once, so that `work` fails. */
  static async run<T>(signal: AbortSignal, work: (sandbox: Sandbox) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const sandbox = new Sandbox(signal);
    // This is synchronous, so that it also works during exit and before a second Ctrl-C.
    const destroy = (): void => sandbox.#destroy();
    signal.addEventListener('abort', destroy);
    process.on('exit', destroy);
    try {
      return await work(sandbox);
    } finally {
      const exits = [...sandbox.#children].map((child) => once(child, 'exit'));
      destroy();
      await Promise.allSettled(exits);
      destroy();
      signal.removeEventListener('abort', destroy);
      process.off('exit', destroy);
    }
  }

  private constructor(signal: AbortSignal) {
    this.signal = signal;
  }

  /** Creates an empty directory in the sandbox. */
  directory(): string {
    this.signal.throwIfAborted();
    return mkdtempSync(join(this.#directory, 'data-'));
  }

  /** Starts a process. With `hasChannel`, a Node.js child can exchange messages with this one. */
  spawn([command = '', ...words]: readonly string[], hasChannel = false): ChildProcess {
    if (this.#isClosed) throw new ConclaveError('CLOSED', 'the benchmark has ended');
    const channel = hasChannel ? (['ipc'] as const) : [];
    const child = spawn(command, words, {
      env: this.environment,
      stdio: ['ignore', 'ignore', 'pipe', ...channel],
    });
    let stderr = '';
    child.stderr?.on('data', (chunk) => {
      stderr = `${stderr}${chunk}`.slice(-STDERR_MAX);
    });
    const onEnd = (reason: string): void => {
      this.#children.delete(child);
      if (!child.killed) this.#crash ??= `${command} ${reason}`;
    };
    child.on('error', (error) => onEnd(`failed: ${error.message}`));
    child.on('exit', (code, signal) => onEnd(`exited with ${code ?? signal}: ${stderr.trim()}`));
    this.#children.add(child);
    return child;
  }

  /** Retries `attempt` until it succeeds. Throws if a child crashes or the wait times out. */
  async until<T>(name: string, attempt: () => Promise<T>): Promise<T> {
    const endMs = performance.now() + READY_MS;
    for (;;) {
      this.signal.throwIfAborted();
      try {
        return await attempt();
      } catch (error) {
        if (this.#isClosed || this.#crash !== undefined || performance.now() > endMs) {
          const reason = this.#crash ?? messageOf(error);
          throw new ConclaveError('TIMEOUT', `${name} did not become ready: ${reason}`);
        }
      }
      await sleep(RETRY_MS);
    }
  }

  #destroy(): void {
    this.#isClosed = true;
    // SIGKILL also ends a process that SIGSTOP has frozen.
    for (const child of this.#children) child.kill('SIGKILL');
    try {
      rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
    } catch (error) {
      // A dying child may still hold or create files. `run` tries again after the last exit.
      if (this.#children.size === 0) throw error;
    }
  }
}

/** Sends a signal to a child, and resolves when the child has exited. */
export async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill(signal);
  await exit;
}

/**
 * The ports for servers lie below the range from which operating systems assign the local ports of
 * outgoing connections. A client therefore cannot take a server's port during a restart.
 */
const PORTS = { first: 21_000, count: 11_000 };
let portOffset = Math.floor(Math.random() * PORTS.count);

/** Returns loopback ports that are free now and that this process has not returned recently. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries++) {
    const server = createServer().listen(PORTS.first + (portOffset++ % PORTS.count), '127.0.0.1');
    try {
      await once(server, 'listening');
      ports.push((server.address() as AddressInfo).port);
      await once(server.close(), 'close');
    } catch (error) {
      if (tries >= PORTS.count) throw error;
    }
  }
  return ports;
}
