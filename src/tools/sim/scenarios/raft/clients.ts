/**
 * The workload of the Raft scenarios. Clients propose and read at nodes of their choice, and an
 * operator transfers leadership and changes the membership.
 */
import type { Input } from '../../../../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeProposeResult,
  decodeStatus,
  encodeAdminRequest,
} from '../../../../../actors/raft/clients.js';
import { type Membership, membersOf } from '../../../../../machines/raft/configuration.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../simulation.js';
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

/** A proposal that a leader took: it is done once the ledger has it there, in that term. */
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
  /** Requests that are out: the hash of what was proposed, 0 for reads. */
  readonly #open = new Map<number, number>();
  #admitted: Admitted[] = [];
  /** Each command is its number and zeros; the network copies it. */
  #command = new DataView(new ArrayBuffer(0));
  proposals = 0;
  /** Proposals that the ledger has where they were admitted. */
  done = 0;

  constructor(name: string, world: World, plan: LoadPlan) {
    this.name = name;
    this.#world = world;
    this.#plan = plan;
    this.#endpoint = world.sim.endpoint(name, (input) => this.#receive(input));
    this.#next();
  }

  /** No new operations; those that are out still end. */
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
    if (burstMax === 1 || !random.chance(1, 10)) return;
    // All in one turn of the leader, or while it is busy with those before.
    const spreadMicros = random.pick([0, 10 * MILLI] as const);
    for (let left = random.below(burstMax); left > 0; left--) {
      sim.after(random.below(spreadMicros + 1), () => this.propose());
    }
  }

  #proposeBulk(): void {
    if (this.#leader === undefined) this.propose();
    else if (this.#admitted.length < BULK.count) this.propose(BULK.bytes);
    else {
      // Held up, so that they come in one turn.
      const { sim } = this.#world;
      const leader = this.#leader;
      sim.pause(leader);
      sim.after(10 * MILLI, () => sim.resume(leader));
      for (const bytes of BULK.last) this.propose(bytes);
      this.stop();
    }
  }

  /** One proposal at the node that is taken for the leader. */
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
    const { random, nodes } = this.#world;
    // Now and then at a node that is not the leader, or is no more.
    const isGuess = this.#leader === undefined || random.chance(1, 20);
    const to = isGuess ? random.pick(nodes) : (this.#leader as string);
    const correlation = ++this.#correlation;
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
      this.#admitted.push({ index, term, hash });
      this.#world.checker.rare.told(index, term);
    } else this.#leader = result.leader ?? undefined;
  }

  /** Looks what has become of the proposals; each is done or lost once its index is committed. */
  settle(): void {
    const { checker } = this.#world;
    if (this.#admitted.length === 0) return;
    const waiting: Admitted[] = [];
    for (const it of this.#admitted) {
      const entry = checker.ledgerAt(it.index);
      if (entry === undefined) waiting.push(it);
      else if (entry.term !== it.term) checker.rare.lost();
      else if (entry.hash === it.hash) this.done++;
      else checker.fail('S13', `${this.name} was told ${it.index}, which has another command`);
    }
    this.#admitted = waiting;
  }
}

const ONE = 'n1';

/** Members that cannot be, and a question. */
const INVALID_REQUESTS: readonly AdminRequest[] = [
  { type: 'status' },
  { type: 'change', membership: { voters: [], learners: [ONE] } },
  { type: 'change', membership: { voters: [ONE], learners: [ONE] } },
  { type: 'change', membership: { voters: Array.from({ length: 32 }, String), learners: [] } },
];

export class RaftOperator {
  readonly #world: World;
  readonly #plan: LoadPlan;
  /** Groups of nodes, without each of which any members must be able to go on. */
  readonly #spared: readonly (readonly string[])[];
  readonly #endpoint: Endpoint;
  #correlation = 0;
  #isOver = false;
  /** What was asked for, by its correlation. */
  readonly #open = new Map<number, AdminRequest['type']>();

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

  /** One request, now. */
  act(): void {
    const request = this.#draw();
    if (request !== undefined) this.#ask(request);
  }

  #draw(): AdminRequest | undefined {
    const { random, nodes } = this.#world;
    const { transfers, membership } = this.#plan;
    if (transfers && (!membership || random.chance(1, 2))) {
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
    if (random.chance(1, 3)) {
      // One member more or less than now, as operators do.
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
    const to = leader === undefined || random.chance(1, 5) ? random.pick(nodes) : leader;
    const correlation = ++this.#correlation;
    this.#open.set(correlation, request.type);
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
    const { correlation, payload } = input.envelope;
    const type = this.#open.get(correlation);
    this.#open.delete(correlation);
    if (type === 'status') {
      decodeStatus(payload);
      return;
    }
    const outcome = decodeAdminResult(payload);
    this.#world.sim.sometimes(`raft: request ${outcome.ok ? 'done' : outcome.error}`);
  }
}
