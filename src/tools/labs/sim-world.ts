/**
 * The lab host for virtual time. Each message and each sync takes 1 ms, and runs are reproducible
 * by seed.
 */
import { isAnswer, type MessageKind } from '../../../actors/message-kinds.js';
import type { Address, Input } from '../../../actors/ports.js';
import {
  decodeProposeResult,
  decodeStatus,
  encodeAdminRequest,
  type ProposeResult,
  type Status,
} from '../../../actors/raft/clients.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { Network } from '../../runtime/router/network.js';
import { messageOf } from '../../runtime/support/errors.js';
import type { Endpoint, Simulation } from '../sim/index.js';
import { LAB_CHECK, LabFailure, type LabWorld, type Traffic } from './lab-world.js';
import { Pending, play, type Script } from './script.js';

const MILLI = 1000;
const TESTER = 'tester';

interface Question {
  readonly to: Address;
  settle(answer: Uint8Array | undefined): void;
}

export class SimWorld implements LabWorld {
  readonly sim: Simulation;
  readonly random: Prng;
  readonly traffic: Traffic;
  readonly isExact = true;
  /** Continues the message of a script's failed check with its likely cause. */
  failureHint = (_reason: string): string => '';
  readonly #tester: Endpoint;
  readonly #questions = new Map<number, Question>();
  #correlation = 0;

  constructor(sim: Simulation) {
    this.sim = sim;
    this.random = this.sim.stream('tester');
    this.#tester = this.sim.endpoint(TESTER, (input) => this.#receive(input));
    this.traffic = this.#count();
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
        if (error instanceof LabFailure) this.fail(error.message);
        else this.sim.violate('exception', messageOf(error));
      },
    });
  }

  fail(reason: string): void {
    const isFirst = this.sim.violations.every(({ invariant }) => invariant !== LAB_CHECK);
    if (isFirst) this.sim.violate(LAB_CHECK, reason + this.failureHint(reason));
  }

  recordFault(fault: string, server: Address, detail: object = {}): void {
    this.sim.kernel.record(server, { type: 'fault', fault, detail });
  }

  start(server: Address): Pending<void> {
    return Pending.of(this.sim.restart(server));
  }

  /** Its power fails: a random part of what it had not synced is lost. */
  kill(server: Address): Pending<void> {
    this.recordFault('kill', server);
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
      else if (callsInto.has(to) || this.sim.actorNames().includes(to)) {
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
