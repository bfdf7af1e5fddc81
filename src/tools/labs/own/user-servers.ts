/** The servers of a user's Raft in either language, and the disks that outlive their crashes. */
import type { Micros } from '../../../../actors/ports.js';
import type { Simulation } from '../../sim/index.js';
import type { Program, ProgramHost } from '../../sim/program.js';
import type { OwnSnapshot, OwnState } from './own-state.js';
import type { VoteChecker } from './vote-checker.js';

export interface UserServerContext<Disk> {
  readonly name: string;
  readonly servers: readonly string[];
  readonly disk: Disk;
  /** The server reports its messages and its writes to this checker. */
  readonly votes: VoteChecker | undefined;
  /** Returns the simulator's time. A server's own clock may be slow. */
  now(): Micros;
  hasFailed(): boolean;
  narrate(text: string): void;
}

export class UserServers<Server extends Program, Disk extends object> {
  readonly disks = new Map<string, Disk>();
  /** The latest incarnation of each server. */
  readonly latest = new Map<string, Server>();
  readonly #sim: Simulation;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** Calls `boot` at each start of a server. */
  spawn(
    servers: readonly string[],
    emptyDisk: Disk,
    votes: VoteChecker | undefined,
    boot: (server: number, host: ProgramHost, context: UserServerContext<Disk>) => Server,
  ): void {
    const sim = this.#sim;
    for (const [server, name] of servers.entries()) {
      const disk = { ...emptyDisk };
      this.disks.set(name, disk);
      sim.spawnProgram(name, (host) => {
        const program = boot(server, host, {
          name,
          servers,
          disk,
          votes,
          now: () => sim.now,
          hasFailed: () => sim.violations.length > 0,
          narrate: (text) => sim.narrate(name, text),
        });
        this.latest.set(name, program);
        return program;
      });
    }
  }

  /** Returns undefined while the server is down. */
  stateOf(name: string): OwnState | undefined {
    return this.#sim.state<OwnSnapshot>(name)?.ownRaft;
  }

  /** Makes a call of the tester after a delay, on the incarnation that is the latest now. */
  callAfter(micros: Micros, name: string, call: (server: Server) => void): void {
    const server = this.latest.get(name);
    // Equal tie keys keep simultaneous calls in order.
    this.#sim.kernel.at(this.#sim.now + micros, () => server && call(server), 0);
  }
}
