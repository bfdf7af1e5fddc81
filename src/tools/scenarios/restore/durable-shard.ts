/**
 * Checks the snapshots of a shard of durable statecharts (S54). Real hosts need a user's workflow,
 * but the shard treats records as opaque, so random requests of a few hosts reach all of its state.
 */

import { clientAddress } from '../../../../actors/client-address.js';
import { DurableMachine } from '../../../../actors/durable/durable-machine.js';
import { withEnvelope } from '../../../../actors/durable/messages.js';
import * as protocol from '../../../../actors/durable/protocol.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import { RestoreChecker } from './checker.js';

const { encodeRequest, decodeReply, HEADERS } = protocol;

const COMMANDS = 300;
const PACE_MICROS = 20_000;
const SHARDS = 3;
const MACHINE = 'order';
const BACKLOGS = [['encode'], ['caption', 'encode'], ['mail']].map(protocol.backlogOf);
const LIMITS = [protocol.PULLS_JOBS, ...['caption', 'encode'].map((it) => protocol.BACKLOG + it)];
const MACHINES = [MACHINE, protocol.HANDED_OVER + MACHINE, ...LIMITS];
const KEYS = ['a', 'b', 'c', 'd'].map((id) => protocol.keyOf(MACHINE, id));
const HOSTS = ['p1 x', 'p2 y', `${clientAddress('caller', 'p3')} z`];
const IDEMPOTENCY_KEYS = 12;
const RECORD_HEADERS = ['', '', HEADERS.open, HEADERS.open, ...Object.values(HEADERS)];

/** The fields that most requests share. */
interface Caller {
  readonly host: string;
  readonly leaseMicros: number;
  readonly key: string;
}

/** The shard returns its counts in no particular order. */
function countsOf(machine: StateMachine): readonly string[] {
  const query = encodeRequest(protocol.COUNT, { machine: MACHINE });
  const reply = machine.read(query, { index: 0, timeMicros: 0, nowMicros: 0 }) as Uint8Array;
  return decodeReply(protocol.COUNT, reply)
    .map(({ state, count }) => `${state}: ${count}`)
    .sort();
}

export class DurableShardWorkload {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #checker: RestoreChecker;
  /** The numbers of commands after which the hosts use cluster versions 3, 4, 5 and 7. */
  readonly #version3From: number;
  readonly #version4From: number;
  readonly #version5From: number;
  readonly #version7From: number;
  #count = 0;
  #delivered = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#random = sim.stream('durable-shard');
    this.#version3From = this.#random.below(COMMANDS / 4);
    this.#version4From = this.#version3From + this.#random.below(COMMANDS / 2);
    this.#version5From = this.#version4From + this.#random.below(COMMANDS / 4);
    this.#version7From = this.#version5From + this.#random.below(COMMANDS / 4);
    this.#checker = new RestoreChecker(sim, 'a durable shard', {
      machine: (notify) => new DurableMachine(0, notify),
      sessions: () => new Sessions(0),
      inspect: (machine) => ({ 'state counts': countsOf(machine) }),
      mayBeDueEarly: true,
    });
    this.#scheduleNext();
  }

  #scheduleNext(): void {
    const random = this.#random;
    this.#sim.after(1 + random.exponential(PACE_MICROS), () => {
      const caller = {
        host: random.pick(HOSTS),
        leaseMicros: this.#delay(),
        key: random.pick(KEYS),
      };
      this.#checker.addQuery(this.#query(caller));
      this.#checker.execute(this.#command(caller), this.#sim.now);
      if (++this.#count < COMMANDS) this.#scheduleNext();
    });
  }

  #command(caller: Caller): Uint8Array {
    const random = this.#random;
    if (this.#count === this.#version7From) return Uint8Array.of(protocol.UPGRADE_CODE);
    const isTracked = this.#count >= this.#version3From;
    const isOrdered = this.#count >= this.#version4From;
    const query = { ...caller, revision: 0, deploys: [] };
    const revision = isOrdered ? this.#ask(protocol.READ_DEPLOYS, query).revision : undefined;
    const roll = random.below(20);
    if (roll < 4) {
      const operation = isTracked ? protocol.TRACKED_SYNC : protocol.SYNC;
      return encodeRequest(operation, this.#sync(caller), revision);
    }
    if (roll < 6) return encodeRequest(protocol.DELIVER, this.#transfer());
    if (roll < 8) return encodeRequest(protocol.WATCH, { ...caller, isOn: random.bernoulli(3, 4) });
    if (roll === 8) return encodeRequest(protocol.LEAVE, caller);
    if (roll === 9 && isTracked) return encodeRequest(protocol.RESERVE, caller);
    if (roll < 12 && isOrdered) return encodeRequest(protocol.ANNOUNCE, this.#announcement(caller));
    const commit = this.#commit(caller);
    if (roll === 12 && isOrdered) {
      const keepsJobs = random.bernoulli(1, 2);
      return encodeRequest(protocol.HAND_OVER, { ...commit, keepsJobs }, revision);
    }
    if (this.#count >= this.#version5From && random.bernoulli(1, 2)) {
      return this.#version5Command(caller, commit, revision);
    }
    if (isTracked) return encodeRequest(protocol.TRACKED_COMMIT, commit, revision);
    return encodeRequest(protocol.COMMIT, commit);
  }

  #version5Command(
    caller: Caller,
    commit: protocol.RequestOf<typeof protocol.TRACKED_COMMIT>,
    revision: number | undefined,
  ): Uint8Array {
    const random = this.#random;
    const backlog = random.pick(BACKLOGS);
    const roll = random.below(12);
    if (roll === 0) return encodeRequest(protocol.ROLL_CALL, {});
    if (roll === 1) return encodeRequest(protocol.ROLL_BACK, this.#announcement(caller));
    if (roll < 4) return encodeRequest(protocol.REQUEUE, { ...commit, backlog }, revision);
    if (roll < 6) return encodeRequest(protocol.DEQUEUE, { ...this.#sync(caller), backlog });
    const unixMicros = this.#sim.now + this.#delay();
    const place = { backlog: random.pick([backlog, backlog, protocol.UNSTARTED, '']), unixMicros };
    return encodeRequest(protocol.QUEUED_COMMIT, { ...commit, ...place }, revision);
  }

  #commit(caller: Caller): protocol.RequestOf<typeof protocol.TRACKED_COMMIT> {
    const random = this.#random;
    const { version, record, inbox } = this.#ask(protocol.READ, caller);
    const header = this.#count >= this.#version3From ? random.pick(RECORD_HEADERS) : '';
    const steps = this.#some(() => Uint8Array.of(random.below(256)));
    const idempotencyKeys = this.#some(() => `key ${random.below(IDEMPOTENCY_KEYS)}`);
    const extension = {
      isDelete: random.bernoulli(1, 2),
      eventDigests: idempotencyKeys.map(() => random.below(4)),
      uncheckedKeys: idempotencyKeys.slice(random.below(3)),
    };
    return {
      ...protocol.PLAIN_COMMIT,
      ...caller,
      expected: record === '' || random.bernoulli(1, 8) ? 0 : version,
      conflicts: random.below(5),
      record: random.bernoulli(1, 12) ? '' : `${header}record ${this.#count}`,
      state: random.pick(['open', 'paid']),
      jobs: random.pick(['none', 'kept', 'new'] as const),
      timerInMicros: random.pick([Infinity, this.#delay()]),
      isFinished: random.bernoulli(1, 10),
      idempotencyKeys,
      extension,
      consumed: random.uniform(0, inbox.length),
      messages: this.#some(() => this.#message(random.below(SHARDS))),
      events: this.#some(() => `event ${this.#count}`),
      history: { isUpdate: random.bernoulli(3, 4), steps, stepsMax: 8, bytesMax: 1000 },
    };
  }

  #sync(caller: Caller): protocol.RequestOf<typeof protocol.SYNC> {
    const random = this.#random;
    const to = random.uniform(1, SHARDS - 1);
    const { end } = this.#ask(protocol.PEEK, { destination: to, next: 0 });
    return {
      ...caller,
      machines: MACHINES,
      claimsMax: random.below(3),
      lastNotice: random.below(this.#count + 1),
      delivered: [{ to, next: Math.max(0, end - random.below(3)) }],
    };
  }

  /** Returns the next messages from shard 1. The first may be a duplicate. */
  #transfer(): protocol.Transfer {
    const first = Math.max(0, this.#delivered - this.#random.below(2));
    const messages = this.#some(() => this.#message(0));
    this.#delivered = first + messages.length;
    return { from: 1, to: 0, first, messages };
  }

  #announcement(caller: Caller): protocol.RequestOf<typeof protocol.ANNOUNCE> {
    const random = this.#random;
    const id = random.pick(['1', '2', '3']);
    const deploy = {
      machine: MACHINE,
      id,
      version: random.pick(['', id]),
      shape: `shape ${id}`,
      isChange: random.bernoulli(1, 2),
      hasMigrate: id === '2',
      role: random.pick(['running', 'running', 'alone', 'replaced'] as const),
    };
    return { ...caller, revision: 0, deploys: [deploy] };
  }

  #query(caller: Caller): Uint8Array {
    const destination = this.#random.below(SHARDS);
    const request = { ...caller, machine: MACHINE, machines: MACHINES, limit: 100 };
    const queries = [
      () => encodeRequest(protocol.READ, request),
      () => encodeRequest(protocol.TRACKED_POLL, request),
      () => encodeRequest(protocol.COUNT_PLACEHOLDERS, request),
      () => this.#lookUp(caller),
      () => encodeRequest(protocol.HISTORY, request),
      () => encodeRequest(protocol.LIST, { ...request, states: [], cursor: 0 }),
      () => encodeRequest(protocol.PEEK, { destination, next: 0 }),
      () => encodeRequest(protocol.READ_DEPLOYS, this.#announcement(caller)),
      () => encodeRequest(protocol.READ_WAITING, request),
      () => encodeRequest(protocol.LIST_DEPLOYS, { sinceMicros: 0 }),
    ];
    return this.#random.pick(queries)();
  }

  #lookUp(caller: Caller): Uint8Array {
    const { revision } = this.#ask(protocol.READ_DEPLOYS, { ...caller, revision: 0, deploys: [] });
    const extension = Array.from({ length: IDEMPOTENCY_KEYS }, (_, at) => `key ${at}`);
    return encodeRequest(protocol.LOOK_UP, { ...caller, extension }, revision);
  }

  #ask<Request, Reply>(operation: protocol.Operation<Request, Reply>, request: Request): Reply {
    return decodeReply(
      operation,
      this.#checker.read(encodeRequest(operation, request)) as Uint8Array,
    );
  }

  #message(shard: number): protocol.Message {
    const payload = `message ${this.#count}`;
    const body = this.#random.bernoulli(1, 6) ? withEnvelope(payload, 1, true) : payload;
    return { shard, key: this.#random.pick(KEYS), body };
  }

  #delay(): number {
    return this.#random.pick([2, 10, 50]) * PACE_MICROS;
  }

  #some<T>(create: () => T): T[] {
    return Array.from({ length: this.#random.below(3) }, create);
  }
}
