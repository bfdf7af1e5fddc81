/**
 * A machine that runs the Redis front end. It restarts the process, each time with new connections,
 * and reports dead replicas to it late or never.
 */

import type { Micros } from '../../../../../actors/ports.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import { RequestNumbers } from '../../../../runtime/router/request-numbers.js';
import type { Simulation } from '../../../sim/simulation.js';
import { SimEndpoint, SimThread } from '../../sim-thread.js';
import { type PortOptions, type PortParts, PortProcess } from './port-process.js';
import { SimSocket, type SocketListener, type SocketOptions } from './socket.js';

const MILLI = 1000;
const SECOND = 1_000_000;

export interface HostPlan {
  readonly port: PortOptions;
  /** The mean time between restarts. 0 disables them. */
  readonly uptimeMicros: Micros;
  readonly roundMicros: Micros;
  /** The mean delay until the server learns that a replica has died. 0 means never. */
  readonly notificationMicros: Micros;
  /** The mean time between periods with a full disk. 0 disables them. */
  readonly shortageMicros: Micros;
}

interface Incarnation {
  readonly thread: SimThread;
  readonly endpoint: SimEndpoint;
  readonly process: PortProcess;
  readonly sockets: SimSocket[];
  isLeaving: boolean;
}

export class PortHost {
  readonly name: string;
  readonly #sim: Simulation;
  readonly #plan: HostPlan;
  readonly #parts: PortParts;
  readonly #random: Prng;
  readonly #processRandom: Prng;
  #running: Incarnation | undefined;
  #incarnation = 0;
  #isOver = false;
  /** The replicas that the server believes to be dead. */
  readonly #dead = new Set<string>();
  #notifiedAt: Micros = 0;

  constructor(name: string, sim: Simulation, plan: HostPlan, parts: PortParts) {
    this.name = name;
    this.#sim = sim;
    this.#plan = plan;
    this.#parts = parts;
    this.#random = sim.stream(`host.${name}`);
    // A separate stream keeps the server's use of randomness from changing the faults.
    this.#processRandom = sim.stream(`port.${name}`);
    this.#start();
    this.#repeat(plan.uptimeMicros, () => this.#end());
    this.#repeat(plan.shortageMicros, () => {
      if (!sim.allowsFault('low-disk', name, 'is low on disk space')) return;
      this.#running?.process.diskIsShort(true);
      sim.sometimes('port: disk short');
      sim.after(this.#random.below(SECOND), () => this.#running?.process.diskIsShort(false));
    });
  }

  /** Stops the faults, and starts the process if it is down. */
  heal(): void {
    this.#isOver = true;
    this.#running?.process.diskIsShort(false);
    if (this.#running === undefined) this.#start();
  }

  /** Returns undefined if the server is not listening. */
  connect(user: SocketListener, options: SocketOptions): SimSocket | undefined {
    const running = this.#running;
    if (running === undefined || running.isLeaving) return undefined;
    const tools = { sim: this.#sim, random: this.#random, thread: running.thread };
    const socket = new SimSocket(tools, options, user);
    running.sockets.push(socket);
    running.thread.turn(() => running.process.accept(socket));
    return socket;
  }

  /** Reports a replica's crash or restart after a delay. Reports arrive in order. */
  noteReplica(node: string, isAlive: boolean): void {
    const { notificationMicros } = this.#plan;
    if (notificationMicros === 0) return;
    const at = this.#sim.now + 1 + this.#random.exponential(notificationMicros);
    this.#notifiedAt = Math.max(at, this.#notifiedAt + 1);
    this.#sim.kernel.at(this.#notifiedAt, () => {
      if (isAlive) this.#dead.delete(node);
      else this.#dead.add(node);
      const running = this.#running;
      running?.thread.turn(() => {
        if (isAlive) running.process.nodeLives(node);
        else running.process.nodeDied(node);
      });
    });
  }

  /** Describes any resource that the process still holds for requests. */
  get leftover(): string | undefined {
    const left = Object.entries(this.#running?.process.accounts ?? {}).find(
      ([, count]) => count !== 0,
    );
    return left === undefined ? undefined : `${this.name} still has ${left[1]} ${left[0]}`;
  }

  #start(): void {
    const { port, roundMicros } = this.#plan;
    const thread = new SimThread(this.#sim, { random: this.#processRandom, roundMicros });
    const numbers = new RequestNumbers(0, ++this.#incarnation);
    const endpoint = new SimEndpoint(this.#sim, thread, this.name, numbers);
    const now = (): Micros => this.#sim.now;
    const process = new PortProcess(thread, endpoint, now, port, this.#parts);
    for (const node of this.#dead) process.nodeDied(node);
    this.#running = { thread, endpoint, process, sockets: [], isLeaving: false };
  }

  /** Crashes the process, or shuts it down gracefully. */
  #end(): void {
    const running = this.#running;
    if (running === undefined || running.isLeaving) return;
    if (!this.#sim.allowsFault('exit', this.name, 'exits, and restarts later')) return;
    if (this.#random.bernoulli(2, 3)) {
      this.#sim.sometimes('port: process died');
      this.#die(running);
      return;
    }
    this.#sim.sometimes('port: process stopped');
    running.isLeaving = true;
    // Requests that arrive during a shutdown get no reply.
    for (const socket of running.sockets) socket.isCut = true;
    running.thread.turn(() => running.process.drain());
    this.#sim.after(this.#random.uniform(1, 3000) * MILLI, () => this.#die(running));
  }

  #die(running: Incarnation): void {
    running.thread.die();
    running.endpoint.abandon();
    for (const socket of running.sockets) socket.portDied();
    this.#running = undefined;
    const awayMicros = this.#random.below(this.#random.pick([10, 500, 3000]) * MILLI);
    this.#sim.after(awayMicros, () => {
      if (this.#running === undefined) this.#start();
    });
  }

  #repeat(meanMicros: Micros, inject: () => void): void {
    if (meanMicros === 0) return;
    this.#sim.after(1 + this.#random.exponential(meanMicros), () => {
      if (this.#isOver) return;
      inject();
      this.#repeat(meanMicros, inject);
    });
  }
}
