/** What the parts of the chaos test share: the timeline, connections, and the first violation. */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Shown, WireClient } from '../../../services/redis/wire-client.js';
import { type Name, PASSWORD } from '../machines.js';

const PORT = 6380;
const REQUEST_MS = 10_000;
const RETRY_MS = 250;
/** Generous, so that a busy machine does not fail the test: recovery usually takes seconds. */
const RECOVERY_MS = 120_000;

/** A connection to one server that reconnects when needed. Failures are replies of type `Error`. */
export class Connection {
  readonly server: Name;
  readonly #signal: AbortSignal;
  #wire: WireClient | undefined;

  constructor(server: Name, signal: AbortSignal) {
    this.server = server;
    this.#signal = signal;
  }

  /** Closes the socket after `timeoutMs`. Rejects only when the run is over. */
  async ask(words: readonly string[], timeoutMs = REQUEST_MS): Promise<Shown> {
    this.#signal.throwIfAborted();
    const isNew = this.#wire?.isClosed !== false;
    const wire = (isNew ? undefined : this.#wire) ?? new WireClient(PORT, `${this.server}.test`);
    this.#wire = wire;
    const close = (): void => this.close();
    this.#signal.addEventListener('abort', close);
    let timer = setTimeout(close, REQUEST_MS);
    try {
      if (isNew) await wire.ask('AUTH', PASSWORD);
      clearTimeout(timer);
      timer = setTimeout(close, timeoutMs);
      return await wire.ask(...words);
    } catch {
      this.#signal.throwIfAborted();
      return new Error('no reply');
    } finally {
      clearTimeout(timer);
      this.#signal.removeEventListener('abort', close);
    }
  }

  close(): void {
    this.#wire?.close();
    this.#wire = undefined;
  }
}

export class Run {
  /** By verb, how many admin commands succeeded, and how many were refused or got no reply. */
  readonly adminOutcomes: Record<string, { ok: number; failed: number }> = {};
  readonly #print: (line: string) => void;
  readonly #startMs = performance.now();
  readonly #abort = new AbortController();
  readonly #connections = new Set<Connection>();
  #violation: string | undefined;

  constructor(print: (line: string) => void) {
    this.#print = print;
    setMaxListeners(0, this.#abort.signal);
  }

  get isOver(): boolean {
    return this.#abort.signal.aborted;
  }

  /** Runs `main` and then stops all tasks. Resolves with the first violation, if there was one. */
  async execute(main: () => Promise<void>): Promise<string | undefined> {
    await main().catch((error: unknown) => this.#fail(error));
    this.#abort.abort();
    for (const connection of this.#connections) connection.close();
    return this.#violation;
  }

  /** Starts a background task. An error that it throws is a violation, and ends the run. */
  spawn(task: () => Promise<unknown>): void {
    task().catch((error: unknown) => this.#fail(error));
  }

  log(line: string): void {
    if (this.isOver) return;
    this.#print(`${((performance.now() - this.#startMs) / 1000).toFixed(1).padStart(7)} ${line}`);
  }

  /** Rejects when the run is over. */
  sleep(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#abort.signal });
  }

  connect(server: Name): Connection {
    const connection = new Connection(server, this.#abort.signal);
    this.#connections.add(connection);
    return connection;
  }

  /** Sends one request on a connection of its own. */
  async ask(server: Name, words: readonly string[], timeoutMs?: number): Promise<Shown> {
    const connection = new Connection(server, this.#abort.signal);
    return connection.ask(words, timeoutMs).finally(() => connection.close());
  }

  /** Sends an admin command, and abandons it after `timeoutMs`. Returns true if it succeeded. */
  async admin(server: Name, command: string, timeoutMs: number): Promise<boolean> {
    const words = command.split(' ');
    this.log(`${server}: admin ${command}`);
    const reply = await this.ask(server, ['CONCLAVE.ADMIN', ...words], timeoutMs);
    this.log(`${server}: admin ${command} -> ${String(reply).slice(0, 120)}`);
    const isOk = !(reply instanceof Error);
    const verb = words[0] ?? '';
    const { ok = 0, failed = 0 } = this.adminOutcomes[verb] ?? {};
    this.adminOutcomes[verb] = { ok: ok + Number(isOk), failed: failed + Number(!isOk) };
    return isOk;
  }

  /** Repeats `attempt` while it returns an error. Without faults it must succeed eventually. */
  async eventually<T>(what: string, attempt: () => Promise<T | Error>): Promise<T> {
    for (const endMs = performance.now() + RECOVERY_MS; ; await this.sleep(RETRY_MS)) {
      const result = await attempt();
      if (!(result instanceof Error)) return result;
      if (performance.now() < endMs) continue;
      throw new Error(`no recovery: ${what} failed for ${RECOVERY_MS / 1000} s: ${result.message}`);
    }
  }

  #fail(error: unknown): void {
    if (this.isOver) return;
    this.#violation = error instanceof Error ? error.message : String(error);
    this.log(`violation: ${this.#violation}`);
    this.#abort.abort();
  }
}
