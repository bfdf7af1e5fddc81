/**
 * A machine that runs the Redis front end. It restarts the process, each time with new connections,
 * and reports dead replicas to it late or never.
 */

import type { Micros } from '../../../../../../actors/ports.js';
import type { Prng } from '../../../../../runtime/random/prng.js';
import { RequestNumbers } from '../../../../../runtime/router/request-numbers.js';
import type { Simulation } from '../../../simulation.js';
import { Line, type LineOptions, type LineUser } from './line.js';
import { type PortOptions, type PortParts, PortProcess } from './port-process.js';
import { SimEndpoint, SimThread } from './thread.js';

const MILLI = 1000;
const SECOND = 1_000_000;

export interface HostPlan {
  readonly port: PortOptions;
  /** Mean time between deaths; 0: it lives for ever. */
  readonly lifeMicros: Micros;
  readonly roundMicros: Micros;
  /** Mean time until the port hears that a replica has died; 0: it never does. */
  readonly newsMicros: Micros;
  /** Mean time between spells without room on the disk; 0: there are none. */
  readonly shortageMicros: Micros;
}

interface Life {
  readonly thread: SimThread;
  readonly endpoint: SimEndpoint;
  readonly process: PortProcess;
  readonly lines: Line[];
  isLeaving: boolean;
}

export class PortHost {
  readonly name: string;
  readonly #sim: Simulation;
  readonly #plan: HostPlan;
  readonly #parts: PortParts;
  readonly #random: Prng;
  readonly #chance: Prng;
  #life: Life | undefined;
  #incarnation = 0;
  #isOver = false;
  /** As far as it has heard. */
  readonly #dead = new Set<string>();
  #newsAt: Micros = 0;

  constructor(name: string, sim: Simulation, plan: HostPlan, parts: PortParts) {
    this.name = name;
    this.#sim = sim;
    this.#plan = plan;
    this.#parts = parts;
    this.#random = sim.stream(`host.${name}`);
    // What the port draws must not shift what befalls it.
    this.#chance = sim.stream(`port.${name}`);
    this.#start();
    this.#repeat(plan.lifeMicros, () => this.#end());
    this.#repeat(plan.shortageMicros, () => {
      this.#life?.process.diskIsShort(true);
      sim.sometimes('port: disk short');
      sim.after(this.#random.below(SECOND), () => this.#life?.process.diskIsShort(false));
    });
  }

  /** The faults are over: it lives, and goes on living. */
  heal(): void {
    this.#isOver = true;
    this.#life?.process.diskIsShort(false);
    if (this.#life === undefined) this.#start();
  }

  /** Undefined: nobody listens. */
  connect(user: LineUser, options: LineOptions): Line | undefined {
    const life = this.#life;
    if (life === undefined || life.isLeaving) return undefined;
    const tools = { sim: this.#sim, random: this.#random, thread: life.thread };
    const line = new Line(tools, options, user);
    life.lines.push(line);
    life.thread.turn(() => life.process.accept(line));
    return line;
  }

  /** A replica has died, or lives again. News come in their order. */
  noteReplica(node: string, isAlive: boolean): void {
    const { newsMicros } = this.#plan;
    if (newsMicros === 0) return;
    const at = this.#sim.now + 1 + this.#random.exponential(newsMicros);
    this.#newsAt = Math.max(at, this.#newsAt + 1);
    this.#sim.kernel.at(this.#newsAt, () => {
      if (isAlive) this.#dead.delete(node);
      else this.#dead.add(node);
      const life = this.#life;
      life?.thread.turn(() => {
        if (isAlive) life.process.nodeLives(node);
        else life.process.nodeDied(node);
      });
    });
  }

  /** What its present life still keeps of requests; undefined: nothing. */
  get leftover(): string | undefined {
    const left = Object.entries(this.#life?.process.accounts ?? {}).find(
      ([, count]) => count !== 0,
    );
    return left === undefined ? undefined : `${this.name} still has ${left[1]} ${left[0]}`;
  }

  #start(): void {
    const { port, roundMicros } = this.#plan;
    const thread = new SimThread(this.#sim, { random: this.#chance, roundMicros });
    const numbers = new RequestNumbers(0, ++this.#incarnation);
    const endpoint = new SimEndpoint(this.#sim, thread, this.name, numbers);
    const now = (): Micros => this.#sim.now;
    const process = new PortProcess(thread, endpoint, now, port, this.#parts);
    for (const node of this.#dead) process.nodeDied(node);
    this.#life = { thread, endpoint, process, lines: [], isLeaving: false };
  }

  /** At once, or after it has answered what it has taken. */
  #end(): void {
    const life = this.#life;
    if (life === undefined || life.isLeaving) return;
    if (this.#random.chance(2, 3)) {
      this.#sim.sometimes('port: process died');
      this.#die(life);
      return;
    }
    this.#sim.sometimes('port: process stopped');
    life.isLeaving = true;
    // What it does not take any more is not answered.
    for (const line of life.lines) line.isCut = true;
    life.thread.turn(() => life.process.drain());
    this.#sim.after(this.#random.uniform(1, 3000) * MILLI, () => this.#die(life));
  }

  #die(life: Life): void {
    life.thread.die();
    life.endpoint.abandon();
    for (const line of life.lines) line.portDied();
    this.#life = undefined;
    const awayMicros = this.#random.below(this.#random.pick([10, 500, 3000]) * MILLI);
    this.#sim.after(awayMicros, () => {
      if (this.#life === undefined) this.#start();
    });
  }

  #repeat(meanMicros: Micros, strike: () => void): void {
    if (meanMicros === 0) return;
    this.#sim.after(1 + this.#random.exponential(meanMicros), () => {
      if (this.#isOver) return;
      strike();
      this.#repeat(meanMicros, strike);
    });
  }
}
