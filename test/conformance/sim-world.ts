/**
 * The lab host for virtual time. Each message and each sync takes 1 ms, runs are reproducible by
 * seed, and a two-minute test takes at most about a second.
 */
import { isAnswer, type MessageKind } from '../../actors/message-kinds.js';
import type { Address, Input } from '../../actors/ports.js';
import {
  decodeProposeResult,
  decodeStatus,
  encodeAdminRequest,
  type ProposeResult,
  type Status,
} from '../../actors/raft/clients.js';
import type { ActorBinding } from '../../src/runtime/host/binding.js';
import type { Prng, Seed } from '../../src/runtime/random/prng.js';
import type { Network } from '../../src/runtime/router/network.js';
import type { Crc32 } from '../../src/runtime/storage/crc32.js';
import type { Recorder } from '../../src/runtime/trace/record.js';
import { type Endpoint, Simulation, type SpawnOptions } from '../../src/tools/sim/index.js';
import { LabFailure, type LabWorld, type Traffic } from './lab-world.js';
import { Pending, play, type Script } from './script.js';

const MILLI = 1000;
const TESTER = 'tester';

export interface SimWorldOptions {
  readonly seed: Seed;
  readonly recorder?: Recorder | undefined;
  readonly crc?: Crc32 | undefined;
  /** How many names there may be. Default 64. */
  readonly capacity?: number;
}

interface Question {
  readonly to: Address;
  settle(answer: Uint8Array | undefined): void;
}

export class SimWorld implements LabWorld {
  readonly sim: Simulation;
  readonly random: Prng;
  readonly traffic: Traffic;
  readonly isExact = true;
  readonly #tester: Endpoint;
  readonly #questions = new Map<number, Question>();
  #correlation = 0;
  readonly #servers = new Set<Address>();
  #failure: string | undefined;

  constructor({ seed, recorder, crc, capacity = 64 }: SimWorldOptions) {
    this.sim = new Simulation({ seed, recorder, crc, capacity });
    this.random = this.sim.stream('tester');
    this.#tester = this.sim.endpoint(TESTER, (input) => this.#receive(input));
    this.traffic = this.#count();
  }

  /** The first failure that a test or an invariant reported. */
  get failure(): string | undefined {
    const [violation] = this.sim.violations;
    if (violation === undefined) return this.#failure;
    const broken = `${violation.invariant}: ${violation.detail}`;
    return this.#failure === undefined ? broken : `${this.#failure}; ${broken}`;
  }

  get network(): Network {
    return this.sim.network;
  }

  nowMillis(): number {
    return this.sim.now / MILLI;
  }

  go<T>(script: Script<T>): Pending<T> {
    return play(script, {
      after: (millis, run) => this.sim.after(Math.round(millis * MILLI), run),
      failed: (error) => {
        if (!(error instanceof LabFailure)) throw error;
        this.fail(error.message);
      },
    });
  }

  fail(reason: string): void {
    this.#failure ??= reason;
  }

  /** Lets time pass until a script has ended, something is wrong, or so much time is over. */
  run(script: Script, limitMillis: number): void {
    const end = this.go(script);
    const isOver = () => end.isSettled || this.#failure !== undefined;
    if (this.sim.runUntil(isOver, limitMillis * MILLI) || this.failure !== undefined) return;
    this.fail(`it has not ended after ${limitMillis / 1000} s`);
  }

  /** Starts a server for the first time. */
  spawn(server: Address, binding: ActorBinding, options: SpawnOptions): void {
    this.#servers.add(server);
    this.sim.spawn(server, binding, options);
  }

  start(server: Address): Pending<void> {
    return Pending.of(this.sim.restart(server));
  }

  /** Its power fails: a random part of what it had not synced is lost. */
  kill(server: Address): Pending<void> {
    this.sim.kill(server, 'power');
    for (const { to, settle } of [...this.#questions.values()])
      if (to === server) settle(undefined);
    return Pending.of(undefined);
  }

  propose(server: Address, command: Uint8Array): Pending<ProposeResult | undefined> {
    return this.ask(server, 'raftPropose', command, decodeProposeResult);
  }

  status(server: Address): Pending<Status | undefined> {
    const request = encodeAdminRequest({ type: 'status' });
    return this.ask(server, 'raftAdmin', request, decodeStatus);
  }

  /** Asks a server over a link without faults; undefined when it dies before it answers. */
  ask<T>(
    to: Address,
    kind: MessageKind,
    payload: Uint8Array,
    decode: (answer: Uint8Array) => T,
  ): Pending<T | undefined> {
    const correlation = ++this.#correlation;
    const answer = new Pending<T | undefined>();
    const settle = (bytes: Uint8Array | undefined) => {
      this.#questions.delete(correlation);
      answer.settle(bytes === undefined ? undefined : decode(bytes));
    };
    this.#questions.set(correlation, { to, settle });
    this.#tester.send({ to, kind, rpc: 'request', correlation, payload });
    return answer;
  }

  #receive(input: Input): void {
    if (input.type !== 'message') return;
    const { correlation, payload } = input.envelope;
    this.#questions.get(correlation)?.settle(payload);
  }

  /** As the labs count: calls where they arrive, bytes of calls where they leave. */
  #count(): Traffic {
    const callsInto = new Map<Address, number>();
    let calls = 0;
    let bytes = 0;
    this.sim.watchSends(({ from, to, kind, payload }) => {
      if (from === TESTER || to === TESTER || isAnswer(kind)) return;
      bytes += payload.byteLength;
    });
    this.sim.watchArrivals(({ from, to, kind, payload }) => {
      if (from === TESTER || to === TESTER) return;
      if (isAnswer(kind)) bytes += payload.byteLength;
      else if (this.#servers.has(to)) {
        callsInto.set(to, (callsInto.get(to) ?? 0) + 1);
        calls++;
      }
    });
    return {
      callsInto: (server) => (server === undefined ? calls : (callsInto.get(server) ?? 0)),
      bytes: () => bytes,
    };
  }
}
