/**
 * The test harness for the Raft labs. Each server's service reports what it applies. Indexes must
 * be consecutive, and no two servers may apply different commands at the same index.
 */
import type { Address } from '../../../../actors/ports.js';
import type { ProposeResult } from '../../../../actors/raft/clients.js';
import { LabCluster } from '../lab-cluster.js';
import type { LabNetwork } from '../lab-network.js';
import type { LabWorld } from '../lab-world.js';
import { awaited, type Script, sleep } from '../script.js';
import { type Command, encodeCommand, type Report } from './lab-service.js';

/** The answer to `start`: it is in the log of a leader; whether it stays is open. */
export interface Started {
  readonly term: number;
  /**
   * Where it is if it stays, counted in commands. Undefined where only the server could know: see
   * `indexOf`.
   */
  readonly index: number | undefined;
  /** The same in Raft's own indices. */
  readonly at: number;
}

/** The commands that a server has applied since it last started. */
interface Applied {
  at: number;
  /** Index 1 is the first. */
  commands: Command[];
}

const AGREE_MILLIS = 10_000;
const COMMIT_MILLIS = 2000;

export class RaftLab extends LabCluster {
  /** The pause between two commands of a client in the churn tests. */
  clientPauseMillis = 0;
  /** Whether a command needs as many bytes in Go's encoding as the course's `rand.Int()`. */
  hasWideCommands = false;
  readonly #applied: readonly Applied[];
  /** Raft's index of a committed command → how many commands there are up to it. */
  readonly #indexAt = new Map<number, number>();
  /** Where commands that a leader took would stand. */
  readonly #indexOf: (term: number, at: number) => number | undefined;
  #next = 0;
  #commands = 0;

  constructor(
    world: LabWorld,
    net: LabNetwork,
    names: readonly Address[],
    indexOf: (term: number, at: number) => number | undefined = () => undefined,
  ) {
    super(world, net, names);
    this.#applied = names.map(() => ({ at: 0, commands: [] }));
    this.#indexOf = indexOf;
  }

  /** How many commands anybody has applied. */
  get committed(): number {
    return Math.max(...this.#applied.map(({ commands }) => commands.length));
  }

  /** How many commands that server has applied since it last started. */
  appliedBy(server: number): number {
    return this.#of(server).commands.length;
  }

  /** Returns a copy of the commands that the server's service holds. */
  commandsOf(server: number): readonly Command[] {
    return [...this.#of(server).commands];
  }

  /** The last Raft index that the server has applied since it last started. */
  appliedAt(server: number): number {
    return this.#of(server).at;
  }

  // ---- what services report

  /** A server's service has done something. */
  reported(server: number, report: Report): void {
    const wrong =
      report.type === 'applied' ? this.#take(server, report) : this.#restore(server, report);
    if (wrong !== undefined) this.world.fail(`${this.name(server)} ${wrong}`);
  }

  override began(server: number): void {
    Object.assign(this.#of(server), { at: 0, commands: [] });
  }

  #take(server: number, report: Extract<Report, { type: 'applied' }>): string | undefined {
    const applied = this.#of(server);
    const { at, command } = report;
    if (at !== applied.at + 1) return `applied ${at} after ${applied.at}: out of order`;
    applied.at = at;
    if (command === undefined) return undefined;
    applied.commands.push(command);
    const index = applied.commands.length;
    const known = this.#indexAt.get(at);
    if (known !== undefined && known !== index)
      return `has ${index} commands at ${at}, not ${known}`;
    this.#indexAt.set(at, index);
    return this.#disagreement(index, command);
  }

  #restore(server: number, report: Extract<Report, { type: 'restored' }>): string | undefined {
    const applied = this.#of(server);
    const { at, namedAt, commands } = report;
    if (at !== namedAt) return `was given the snapshot of ${namedAt} as that of ${at}`;
    if (at < applied.at) return `went back from ${applied.at} to a snapshot of ${at}`;
    applied.at = at;
    applied.commands = [...commands];
    for (const [offset, command] of commands.entries()) {
      const wrong = this.#disagreement(offset + 1, command);
      if (wrong !== undefined) return wrong;
    }
    return undefined;
  }

  #disagreement(index: number, command: Command): string | undefined {
    for (const other of this.all()) {
      const theirs = this.#of(other).commands[index - 1];
      if (theirs === undefined || theirs === command) continue;
      return `applied ${command} at ${index}, but ${this.name(other)} applied ${theirs}`;
    }
    return undefined;
  }

  #of(server: number): Applied {
    return this.#applied[server] as Applied;
  }

  // ---- what a tester asks

  /** A command like no other so far, of the size of a random whole number. */
  command(): number {
    const random = this.random.below(2 ** 20);
    // This is above 2^55. With four zeros at its end it is exact, and prints as it does in Go.
    if (this.hasWideCommands) return (4e12 + random * 1e6 + ++this.#commands) * 1e4;
    return (1 + random) * 2 ** 32 + ++this.#commands;
  }

  /** Returns that many new commands. */
  commands(length: number): number[] {
    return Array.from({ length }, () => this.command());
  }

  /** The labs' `Start`; undefined when this server does not lead, or is dead. */
  *propose(server: number, command: Command): Script<Started | undefined> {
    if (!this.isAlive(server)) return undefined;
    const call = this.world.propose(this.name(server), encodeCommand(command));
    return this.#started(yield* awaited(call));
  }

  /** Calls `Start` in a loop that does not sleep, so a Raft may send the commands together. */
  *proposeBurst(server: number, commands: readonly Command[]): Script<(Started | undefined)[]> {
    const burst = this.world.proposeBurst?.(this.name(server), commands.map(encodeCommand));
    if (burst !== undefined) return (yield* awaited(burst)).map((it) => this.#started(it));
    const answers: (Started | undefined)[] = [];
    for (const command of commands) answers.push(yield* this.propose(server, command));
    return answers;
  }

  /** `propose` at all servers at once; what each has answered. */
  *proposeToAll(command: Command): Script<readonly (Started | undefined)[]> {
    const calls = this.all().map((server) => this.go(this.propose(server, command)));
    const answers: (Started | undefined)[] = [];
    for (const call of calls) answers.push(yield* awaited(call));
    return answers;
  }

  #started(answer: ProposeResult | undefined): Started | undefined {
    if (answer?.isLeader !== true) return undefined;
    const { term, index: at } = answer;
    return { term, at, index: this.#indexOf(term, at) };
  }

  /** How many servers have applied the command of that index, and which it is. */
  nCommitted(index: number): { readonly count: number; readonly command: Command | undefined } {
    const found = this.#applied.map(({ commands }) => commands[index - 1]);
    const having = found.filter((command) => command !== undefined);
    return { count: having.length, command: having[0] };
  }

  /**
   * The index of this command, or of the one that replaced it. Undefined until either is applied.
   */
  indexOf({ index, at }: Started): number | undefined {
    return index ?? this.#indexAt.get(at);
  }

  /** Asserts that no server has applied that index. */
  checkUncommitted(index: number): void {
    const { count } = this.nCommitted(index);
    this.equal(count, 0, `servers that have committed ${index}`);
  }

  /**
   * Submits until it is committed by that many servers; for 10 s, anywhere on the network. Without
   * `retry` what a leader took must be committed within 2 s.
   */
  *one(
    command: Command,
    { servers, retry = false }: { readonly servers: number; readonly retry?: boolean },
  ): Script<number> {
    const end = this.world.nowMillis() + AGREE_MILLIS;
    let problem = 'no connected server accepted it within 10 s';
    let lastAttempt: string | undefined;
    while (this.world.nowMillis() < end) {
      const started = yield* this.#proposeAnywhere(command);
      if (started === undefined) {
        if (lastAttempt) problem = `no connected server is the leader. Earlier, ${lastAttempt}`;
        yield* sleep(50);
        continue;
      }
      const index = yield* this.#committedBy(started.at, command, servers);
      if (index !== undefined) return index;
      const names = this.names.filter((_, server) => this.#of(server).commands.includes(command));
      lastAttempt =
        `the leader of term ${started.term} gave it index ${started.at}, and ` +
        `${names.join(' and ') || 'no server'} had applied it 2 s later`;
      problem = lastAttempt;
      if (!retry) break;
    }
    return this.fail(`no agreement on ${shown(command)} by ${servers} servers: ${problem}`);
  }

  *#proposeAnywhere(command: Command): Script<Started | undefined> {
    for (let tries = 0; tries < this.servers; tries++) {
      this.#next = this.after(this.#next);
      if (!this.isConnected(this.#next)) continue;
      const started = yield* this.propose(this.#next, command);
      if (started !== undefined) return started;
    }
    return undefined;
  }

  *#committedBy(at: number, command: Command, servers: number): Script<number | undefined> {
    const end = this.world.nowMillis() + COMMIT_MILLIS;
    while (this.world.nowMillis() < end) {
      const index = this.#indexAt.get(at);
      if (index !== undefined) {
        const found = this.nCommitted(index);
        if (found.count >= servers && found.command === command) return index;
      }
      yield* sleep(20);
    }
    return undefined;
  }

  /**
   * Waits until that many servers have applied the index; undefined when a term above `term` has
   * begun meanwhile.
   */
  *wait(index: number, servers: number, term?: number): Script<Command | undefined> {
    let pause = 10;
    for (let round = 0; round < 30 && this.nCommitted(index).count < servers; round++) {
      yield* sleep(pause);
      if (pause < ELECTION_PAUSE) pause *= 2;
      if (term !== undefined && (yield* this.hasMoved(term))) return undefined;
    }
    const { count, command } = this.nCommitted(index);
    if (count < servers) this.fail(`only ${count} of ${servers} servers have committed ${index}`);
    return command;
  }

  /** Whether any server is in a term above that one. */
  *hasMoved(term: number): Script<boolean> {
    for (const server of this.all()) {
      const status = yield* this.status(server);
      if (status !== undefined && status.currentTerm > term) return true;
    }
    return false;
  }
}

const ELECTION_PAUSE = 1000;

function shown(command: Command): string {
  return typeof command === 'string' ? `a command of ${command.length} characters` : `${command}`;
}
