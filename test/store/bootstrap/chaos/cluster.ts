/** The server processes of the chaos test, and the supervisor that brings them back. */
import { rmSync } from 'node:fs';
import { type Machines, NAMES, NAMES_WITH_SPARE, type Name } from '../machines.js';
import type { Run } from './run.js';

/** Enough keys to touch each of the 16 shards. */
const PROBE_KEYS = Array.from({ length: 200 }, (_, at) => `probe:${at}`);
const OUTPUT_LINES = 12;

export class Cluster {
  readonly #run: Run;
  readonly #machines: Machines;
  readonly #killed = new Set<Name>();
  /** Servers named by an `admin remove` that may still take effect. */
  readonly #removing = new Set<Name>();

  constructor(run: Run, machines: Machines) {
    this.#run = run;
    this.#machines = machines;
  }

  async bootstrap(): Promise<void> {
    for (const name of NAMES) this.#machines.start(name);
    await Promise.all(NAMES.map((name) => this.#awaitService(name)));
    this.#machines.start('d');
    await this.#awaitService('d');
  }

  async kill(name: Name): Promise<void> {
    this.#run.log(`kill ${name}`);
    this.#killed.add(name);
    await this.#machines.get(name).end('SIGKILL');
  }

  pause(name: Name): void {
    this.#run.log(`pause ${name}`);
    this.#machines.get(name).child.kill('SIGSTOP');
  }

  /** Drops the packets from each of `these` to each of `those`, and back unless `isOneWay`. */
  partition(these: readonly Name[], those: readonly Name[], isOneWay = false): void {
    this.#run.log(`cut ${these.join('')} ${isOneWay ? '->' : '<->'} ${those.join('')}`);
    const ways = (from: readonly Name[], to: readonly Name[]) => {
      return from.flatMap((a) => to.map((b) => `${a}${b}` as const));
    };
    this.#machines.cut(...ways(these, those), ...(isOneWay ? [] : ways(those, these)));
  }

  /** Ends all partitions and pauses, and restarts every server that is not running. */
  heal(): void {
    this.#run.log('heal');
    this.#machines.cut();
    for (const name of NAMES_WITH_SPARE) {
      this.#machines.get(name).child.kill('SIGCONT');
      this.#restartIfEnded(name);
    }
  }

  /** Heals, and waits until every server reads and writes every shard. */
  async recover(): Promise<void> {
    this.heal();
    await Promise.all(NAMES_WITH_SPARE.map((name) => this.#awaitService(name)));
  }

  /** Removes a server. If the cluster agrees, the server joins again with an empty directory. */
  async remove(name: Name, asked: Name, timeoutMs: number): Promise<void> {
    this.#removing.add(name);
    await this.#run.admin(asked, `remove ${name}`, timeoutMs);
    await this.recover();
  }

  lastOutput(): string {
    return NAMES_WITH_SPARE.flatMap((name) => {
      const lines = this.#machines.get(name)?.stderr.trim().split('\n') ?? [];
      return lines.slice(-OUTPUT_LINES).map((line) => `${name}: ${line}`);
    }).join('\n');
  }

  #restartIfEnded(name: Name): void {
    const server = this.#machines.get(name);
    if (!server.hasEnded || this.#run.isOver) return;
    if (!this.#killed.delete(name) && !this.#removing.has(name)) {
      throw new Error(`${name} exited by itself: ${server.stderr.slice(-1000)}`);
    }
    this.#machines.start(name);
  }

  async #awaitService(name: Name): Promise<void> {
    await this.#run.eventually(`serving all shards at ${name}`, async () => {
      if (this.#removing.has(name)) await this.#rejoinIfRemoved(name);
      this.#restartIfEnded(name);
      const connection = this.#run.connect(name);
      const read = await connection.ask(['MGET', ...PROBE_KEYS]);
      const reply = read instanceof Error ? read : await connection.ask(['DEL', ...PROBE_KEYS]);
      connection.close();
      return reply;
    });
  }

  async #rejoinIfRemoved(name: Name): Promise<void> {
    const others = NAMES_WITH_SPARE.filter((it) => it !== name);
    const replies = others.map((it) => this.#run.ask(it, ['CONCLAVE.ADMIN', 'servers']));
    const isListedNowhere = (await Promise.all(replies)).every((reply) => {
      if (typeof reply !== 'string') return false;
      return (JSON.parse(reply) as { server: string }[]).every(({ server }) => server !== name);
    });
    if (!isListedNowhere) return;
    await this.kill(name);
    this.#removing.delete(name);
    this.#run.log(`${name} was removed, and joins again with an empty directory`);
    rmSync(this.#machines.dataOf(name), { recursive: true });
  }
}
