/**
 * The workload of the Raft scenarios. Clients propose and read at nodes of their choice, and an
 * operator transfers leadership and changes the membership.
 */
import type { Input } from '../../../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeProposeResult,
  decodeStatus,
  encodeAdminRequest,
} from '../../../../actors/raft/clients.js';
import { type Membership, membersOf } from '../../../../machines/raft/configuration.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import type { RaftChecker } from './checker.js';
import { canSpare } from './losses.js';
import type { LoadPlan } from './plan.js';
import { hashBytes } from './state-hash.js';

const MILLI = 1000;
const TIMEOUT_MICROS = 500 * MILLI;
const ADMIN_MICROS = 1500 * MILLI;
const BULK = { count: 140, bytes: 20_000, last: [...Array(12).fill(300_000), 1_100_000, 100] };

interface World {
  readonly sim: Simulation;
  readonly checker: RaftChecker;
  readonly nodes: readonly string[];
  readonly random: Prng;
}

/** A proposal that a leader accepted. It succeeds if its index is committed with its term. */
interface Admitted {
  readonly index: number;
  readonly term: number;
  /** The command's hash. */
  readonly hash: number;
}

export class RaftClient {
  readonly #world: World;
  readonly #plan: LoadPlan;
  readonly #endpoint: Endpoint;
  readonly name: string;
  #correlation = 0;
  #leader: string | undefined;
  #isOver = false;
  /** The payload hash of each pending request, by correlation id. */
  readonly #open = new Map<number, number>();
  #admitted: Admitted[] = [];
  /** Each command is its number and zeros; the network copies it. */
  #command = new DataView(new ArrayBuffer(0));
  proposals = 0;
  /** The number of proposals that succeeded. */
  done = 0;

  constructor(name: string, world: World, plan: LoadPlan) {
    this.name = name;
    this.#world = world;
    this.#plan = plan;
    this.#endpoint = world.sim.endpoint(name, (input) => this.#receive(input));
    this.#next();
  }

  /** Stops sending new requests. Pending requests still complete. */
  stop(): void {
    this.#isOver = true;
  }

  get openCount(): number {
    return this.#open.size;
  }

  #next(): void {
    const { sim, random } = this.#world;
    sim.after(1 + random.exponential(this.#plan.paceMicros), () => {
      if (this.#isOver) return;
      const isRead = random.below(100) < this.#plan.readsPercent;
      if (isRead) this.read();
      else if (this.#plan.hasBulk === true) this.#proposeBulk();
      else this.#proposeSome();
      this.#next();
    });
  }

  #proposeSome(): void {
    const { sim, random } = this.#world;
    const { burstMax = 1 } = this.#plan;
    this.propose();
    if (burstMax === 1 || !random.bernoulli(1, 10)) return;
    // The burst arrives in one turn of the leader, or while the leader writes the first entries.
    const spreadMicros = random.pick([0, 10 * MILLI] as const);
    for (let left = random.below(burstMax); left > 0; left--) {
      sim.after(random.below(spreadMicros + 1), () => this.propose());
    }
  }

  #proposeBulk(): void {
    if (this.#leader === undefined) this.propose();
    else if (this.#admitted.length < BULK.count) this.propose(BULK.bytes);
    else {
      // Pause the leader, so that it receives all proposals in one turn.
      const { sim } = this.#world;
      const leader = this.#leader;
      if (sim.allowsFault('bulk', leader, 'is paused for 10 ms')) sim.pause(leader);
      sim.after(10 * MILLI, () => sim.resume(leader));
      for (const bytes of BULK.last) this.propose(bytes);
      this.stop();
    }
  }

  /** Sends one proposal to the presumed leader. */
  propose(size = 8 + this.#world.random.below(this.#plan.commandBytes + 1)): void {
    if (size > this.#command.byteLength) this.#command = new DataView(new ArrayBuffer(size));
    const id = (this.#correlation + 1) * 16 + this.name.charCodeAt(this.name.length - 1) - 48;
    this.#command.setFloat64(0, id);
    this.proposals++;
    this.#send('raftPropose', new Uint8Array(this.#command.buffer, 0, size));
  }

  read(): void {
    this.#world.checker.readAsked(this.name, this.#correlation + 1);
    this.#send('raftRead', new Uint8Array());
  }

  #send(kind: 'raftPropose' | 'raftRead', payload: Uint8Array): void {
    const { sim, random, nodes } = this.#world;
    // Some requests go to a random node, which may be a follower or a deposed leader.
    const isGuess = this.#leader === undefined || random.bernoulli(1, 20);
    const to = isGuess ? random.pick(nodes) : (this.#leader as string);
    const correlation = ++this.#correlation;
    const source = kind === 'raftRead' ? 'read' : 'command';
    const text = `sends a ${source} to ${to}`;
    // The liveness check needs the proposals that it makes after the faults.
    if (this.#isOver) sim.kernel.choices.require('operation', this.name, text);
    else if (!sim.allowsOperation(source, this.name, text)) return;
    this.#open.set(correlation, hashBytes(payload));
    const timeoutMicros = TIMEOUT_MICROS;
    this.#endpoint.send({ to, kind, rpc: 'request', correlation, payload, timeoutMicros });
  }

  #receive(input: Input): void {
    if (input.type === 'noReply') {
      this.#open.delete(input.correlation);
      this.#leader = undefined;
    }
    if (input.type !== 'message') return;
    const { kind, from, payload, correlation } = input.envelope;
    const hash = this.#open.get(correlation) ?? 0;
    this.#open.delete(correlation);
    if (kind !== 'raftProposeResult') return;
    const result = decodeProposeResult(payload);
    if (result.isLeader) {
      const { index, term } = result;
      this.#leader = from;
      this.#world.sim.narrate(
        this.name,
        `learns that ${from} appended ${index}@${term} (this does not confirm a commit)`,
      );
      this.#admitted.push({ index, term, hash });
    } else this.#leader = result.leader ?? undefined;
  }

  /** Resolves each accepted proposal whose index is now committed. */
  settle(): void {
    const { checker } = this.#world;
    if (this.#admitted.length === 0) return;
    const waiting: Admitted[] = [];
    for (const it of this.#admitted) {
      const entry = checker.ledgerAt(it.index);
      if (entry === undefined) waiting.push(it);
      else if (entry.term !== it.term) checker.sim.sometimes('raft: accepted proposal replaced');
      else if (entry.hash === it.hash) this.done++;
      else {
        checker.fail(
          'S13',
          `${this.name} was promised entry ${it.index} of term ${it.term} for command ${it.hash},`,
          `but ${entry.committedBy} committed command ${entry.hash} there`,
        );
      }
    }
    this.#admitted = waiting;
  }
}

const ONE = 'n1';

/** Requests that must change nothing: a status query and invalid memberships. */
const INVALID_REQUESTS: readonly AdminRequest[] = [
  { type: 'status' },
  { type: 'change', membership: { voters: [], learners: [ONE] } },
  { type: 'change', membership: { voters: [ONE], learners: [ONE] } },
  { type: 'change', membership: { voters: Array.from({ length: 32 }, String), learners: [] } },
];

export class RaftOperator {
  readonly #world: World;
  readonly #plan: LoadPlan;
  /** A requested membership must keep a quorum after losing any one of these groups. */
  readonly #spared: readonly (readonly string[])[];
  readonly #endpoint: Endpoint;
  #correlation = 0;
  #isOver = false;
  /** The pending requests, by correlation id. */
  readonly #open = new Map<number, AdminRequest>();

  constructor(world: World, plan: LoadPlan, spared: readonly (readonly string[])[] = []) {
    this.#world = world;
    this.#plan = plan;
    this.#spared = spared;
    this.#endpoint = world.sim.endpoint('operator', (input) => this.#receive(input));
    this.#next();
  }

  stop(): void {
    this.#isOver = true;
  }

  get openCount(): number {
    return this.#open.size;
  }

  #next(): void {
    const { sim, random } = this.#world;
    sim.after(1 + random.exponential(this.#plan.adminMicros ?? ADMIN_MICROS), () => {
      if (this.#isOver) return;
      this.act();
      if (this.#plan.sendsInvalidRequests === true) this.#ask(random.pick(INVALID_REQUESTS));
      this.#next();
    });
  }

  /** Sends one random request now. */
  act(): void {
    const request = this.#draw();
    if (request !== undefined) this.#ask(request);
  }

  #draw(): AdminRequest | undefined {
    const { random, nodes } = this.#world;
    const { transfers, membership } = this.#plan;
    if (transfers && (!membership || random.bernoulli(1, 2))) {
      return { type: 'transfer', target: random.pick(nodes) };
    }
    if (!membership) return undefined;
    const { voters, learners } = this.#drawMembership();
    if (canSpare(voters, this.#spared)) {
      return { type: 'change', membership: { voters, learners } };
    }
    const needed = voters.filter((id) => !this.#spared.some((group) => group.includes(id)));
    if (needed.length === 0) return undefined;
    return { type: 'change', membership: { voters: needed, learners } };
  }

  #drawMembership(): Membership {
    const { random, nodes, checker } = this.#world;
    const shuffled = random.shuffle(nodes);
    if (random.bernoulli(1, 3)) {
      // Add or remove a single member, which is the most common change.
      const snapshot = nodes
        .map((name) => checker.snapshotOf(name))
        .find((it) => it?.context.leader);
      const now = snapshot?.context.log.configurations.at(-1)?.[1];
      if (now !== undefined) {
        const [first = ''] = shuffled;
        const members = membersOf(now);
        const rest = now.voters.filter((id) => id !== first);
        const voters = members.includes(first) && rest.length > 0 ? rest : [...rest, first];
        return { voters, learners: [] };
      }
    }
    const count = random.uniform(1, nodes.length);
    const learners = random.below(nodes.length - count + 1);
    return {
      voters: shuffled.slice(0, count),
      learners: shuffled.slice(count, count + learners),
    };
  }

  #ask(request: AdminRequest): void {
    const { sim, random, nodes, checker } = this.#world;
    const leader = nodes.find((name) => checker.snapshotOf(name)?.context.leader);
    const to = leader === undefined || random.bernoulli(1, 5) ? random.pick(nodes) : leader;
    const text = `sends a ${request.type} request to ${to}`;
    if (!sim.allowsOperation(request.type, 'operator', text)) return;
    const correlation = ++this.#correlation;
    this.#open.set(correlation, request);
    sim.sometimes(`raft: ${request.type} asked`);
    this.#endpoint.send({
      to,
      kind: 'raftAdmin',
      rpc: 'request',
      correlation,
      payload: encodeAdminRequest(request),
      timeoutMicros: 20_000 * MILLI,
    });
  }

  #receive(input: Input): void {
    if (input.type === 'noReply') this.#open.delete(input.correlation);
    if (input.type !== 'message') return;
    const { from, correlation, payload } = input.envelope;
    const request = this.#open.get(correlation);
    this.#open.delete(correlation);
    if (request?.type === 'status') {
      decodeStatus(payload);
      return;
    }
    const outcome = decodeAdminResult(payload);
    this.#world.sim.narrate('operator', `gets the reply '${outcome.ok ? 'ok' : outcome.error}'`);
    this.#world.sim.sometimes(`raft: request ${outcome.ok ? 'done' : outcome.error}`);
    if (!outcome.ok || request?.type !== 'change') return;
    const { checker } = this.#world;
    const { voters } = request.membership;
    if (checker.hasCommittedVoters(voters)) return;
    checker.fail(
      'S43',
      `${from} confirmed a change to the voters [${voters}] before it was committed`,
    );
  }
}
