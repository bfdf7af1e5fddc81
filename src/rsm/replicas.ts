/**
 * Replicas on the threads of one system, whichever group they belong to: who is alive, what they
 * say of themselves, and what an operator asks of those who lead.
 */

import type { Envelope } from '../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeStatus,
  encodeAdminRequest,
  type Status,
} from '../../actors/raft/clients.js';
import type { AdminOutcome } from '../../machines/raft/effects.js';
import { ConclaveError, hasCode, isDiskFull, messageOf, usage } from '../errors.js';
import type { ActorSystem } from '../host/actor-system.js';
import type { Endpoint } from '../host/endpoint.js';
import type { SystemEvent } from '../host/system-options.js';
import { performance, setTimeout } from '../timers.js';

/** A client in this thread that need not wait for the dead. */
export interface MortalityListener {
  nodeDied(node: string): void;
}

export interface ReplicasOptions {
  /** They keep their logs on disk. */
  readonly isDurable: boolean;
  /** The names of the replicas, by group. */
  readonly groups: () => readonly (readonly string[])[];
  /** By which a replica is reached; default: its name. */
  readonly addressOf?: (node: string) => string;
}

const OPERATOR = 'operator';
const STATUS_TIMEOUT_MS = 1_000;
/** Where a sync takes seconds an election-time-out is 20 s. */
const LEADER_TIMEOUT_MS = 30_000;
const RESIGN_MS = 2_000;
const AGAIN_MS = 10;
const SNAPSHOT_MS = 60_000;
/** Twice as long as it pauses between two lives. */
const OUT_OF_ROOM_MS = 10_000;
/** After so many looks, about a second. */
const ASK_AGAIN = 100;

export class Replicas {
  readonly #system: ActorSystem;
  readonly #operator: Endpoint;
  readonly #options: ReplicasOptions;
  readonly #clients = new Set<MortalityListener>();
  readonly #dead = new Set<string>();
  /** Those of the dead that failed and are given no other life. */
  readonly #gone = new Set<string>();
  /** What each replica died of, from its crash until it is started again. */
  readonly #crashes = new Map<string, Error>();
  /** When one last died because its disk had no room. */
  #outOfRoomMs = Number.NEGATIVE_INFINITY;
  #lose: (error: unknown) => void = () => {};

  /** Rejects when a group has no majority any more, with what it lost the last replica for. */
  readonly lost = new Promise<never>((_, reject) => {
    this.#lose = reject;
  });

  readonly isDead = (node: string): boolean => this.#dead.has(node);

  /** One has died because its disk had no room, and may do so again. */
  readonly isOutOfRoom = (): boolean => performance.now() < this.#outOfRoomMs + OUT_OF_ROOM_MS;

  constructor(system: ActorSystem, options: ReplicasOptions) {
    this.#system = system;
    this.#operator = system.endpoint(OPERATOR);
    this.#options = options;
    this.lost.catch(() => {});
  }

  /**
   * Waits for first lives. A replica whose disk is damaged has none, and its group goes on with the
   * others: what is left of its log must not vote. Rejects with what another could not boot for,
   * and as `lost` does.
   */
  async begun(spawned: readonly Promise<void>[]): Promise<void> {
    const survivors = spawned.map((booted) =>
      booted.catch((error: unknown) => {
        if (!hasCode(error, 'DATA_CORRUPT')) throw error;
      }),
    );
    await Promise.race([Promise.all(survivors), this.lost]);
  }

  /** The error of a replica that has crashed and has not been started again. */
  get crash(): Error | undefined {
    return this.#crashes.values().next().value;
  }

  /** The client hears of deaths from now on. */
  tell(client: MortalityListener): void {
    this.#clients.add(client);
  }

  /** What the system tells of its threads. */
  hear(event: SystemEvent): void {
    if (event.type === 'spawned') {
      this.#dead.delete(event.actor);
      this.#gone.delete(event.actor);
      this.#crashes.delete(event.actor);
    }
    if (event.type !== 'exited') return;
    const { actor, death, restartInMs } = event;
    this.#dead.add(actor);
    if (death.cause === 'failed' && death.error) this.#crashes.set(actor, death.error);
    if (isDiskFull(death.error)) this.#outOfRoomMs = performance.now();
    for (const client of this.#clients) client.nodeDied(actor);
    if (death.cause === 'failed' && restartInMs === undefined) this.#loseOne(actor, death.error);
  }

  /** A replica of another server can be reached, or cannot any more. */
  turned(node: string, isAlive: boolean): void {
    for (const name of new Set([node, this.#options.addressOf?.(node) ?? node])) {
      if (isAlive) this.#dead.delete(name);
      else {
        this.#dead.add(name);
        for (const client of this.#clients) client.nodeDied(name);
      }
    }
  }

  /** If that replica leads, one of `others` takes over, where one can within moments. */
  async resign(node: string, others: readonly string[]): Promise<void> {
    for (const target of others) {
      if (this.#dead.has(node) || !(await this.status(node)).isLeader) return;
      const reply = await this.ask(node, { type: 'transfer', target }, RESIGN_MS);
      if (decodeAdminResult(reply.payload).ok) return;
    }
  }

  #loseOne(actor: string, cause: unknown): void {
    this.#gone.add(actor);
    const group = this.#options.groups().find((nodes) => nodes.includes(actor));
    const left = group?.filter((node) => !this.#gone.has(node));
    if (group === undefined || left === undefined || 2 * left.length > group.length) return;
    const message = `actor '${actor}': ${messageOf(cause)}`;
    this.#lose(asItsCause(new ConclaveError('ACTOR_FAILED', message, { cause })));
  }

  /** What a replica says about itself. Rejects with `TIMEOUT` when it is dead or cut off. */
  async status(node: string): Promise<Status> {
    const reply = await this.ask(node, { type: 'status' }, STATUS_TIMEOUT_MS);
    return decodeStatus(reply.payload);
  }

  /** The living one of `nodes` that leads in the highest term. Rejects with `TIMEOUT`. */
  async leader(nodes: readonly string[], timeoutMs = LEADER_TIMEOUT_MS): Promise<string> {
    const end = performance.now() + timeoutMs;
    do {
      const alive = nodes.filter((node) => !this.#dead.has(node));
      const asked = await Promise.allSettled(alive.map((node) => this.status(node)));
      const leaders = asked.flatMap((it) => {
        return it.status === 'fulfilled' && it.value.isLeader ? [it.value] : [];
      });
      if (this.#operator.isClosed) throw new ConclaveError('CLOSED', 'the replicas were stopped');
      leaders.sort((a, b) => b.currentTerm - a.currentTerm);
      if (leaders[0] !== undefined) return leaders[0].id;
      await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
    } while (performance.now() < end);
    throw new ConclaveError('TIMEOUT', `no leader was found within ${timeoutMs} ms`);
  }

  /**
   * Asks whoever of them leads, and the next if that one dies. Rejects with `TIMEOUT`: it may have
   * taken effect, or may still.
   */
  async administer(
    nodes: readonly string[],
    request: AdminRequest,
    timeoutMs: number,
  ): Promise<AdminOutcome> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const leftMs = Math.max(1, end - performance.now());
      const leader = await this.leader(nodes, leftMs);
      const asked = this.ask(leader, request, Math.max(1, end - performance.now()));
      const reply = await this.#unlessDead(leader, asked);
      const outcome = reply && decodeAdminResult(reply.payload);
      if (outcome !== undefined && (outcome.ok || outcome.error !== 'notLeader')) return outcome;
      await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
    }
  }

  /**
   * Has every living one of `nodes` write a snapshot, behind which its log may go. Once all have
   * been asked it rejects with what kept the first one from it. Each snapshot includes the entry
   * `upTo`; by default, the last entry that the replica knows to be committed.
   */
  async snapshot(nodes: readonly string[], upTo?: number): Promise<void> {
    const alive = nodes.filter((node) => !this.#dead.has(node));
    const failures: unknown[] = [];
    // Not at once: the others answer meanwhile, and find the room that the one before has made.
    for (const node of alive) {
      await this.#snapshotOf(node, upTo).catch((failure: unknown) => failures.push(failure));
    }
    if (failures.length > 0) throw failures[0];
  }

  async #snapshotOf(node: string, upTo: number | undefined): Promise<void> {
    const index = upTo ?? (await this.status(node)).commitIndex;
    const channel = this.#system.channel(node);
    try {
      const end = performance.now() + SNAPSHOT_MS;
      let before: number | undefined;
      for (let looks = 0; ; looks++) {
        const { snapshotIndex, commitIndex } = await this.status(node);
        if (snapshotIndex >= index) return;
        if (performance.now() > end) {
          throw new ConclaveError('TIMEOUT', `'${node}' has written no snapshot`);
        }
        // It begins none while it writes an older one, or has entries to execute.
        if (commitIndex < index) before = undefined;
        else {
          if (snapshotIndex !== before || looks % ASK_AGAIN === 0) channel.postMessage('snapshot');
          before = snapshotIndex;
        }
        await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
      }
    } finally {
      channel.close();
    }
  }

  /** Ends the replica's thread where it stands; nothing is flushed. Resolves when it is dead. */
  async kill(node: string | PromiseLike<string>): Promise<void> {
    await this.#system.kill(await node);
  }

  /** Kills it if it is alive, and gives it a new life with the disk of the last. */
  async restart(node: string | PromiseLike<string>): Promise<void> {
    const name = await node;
    if (!this.#options.isDurable) {
      throw usage(`replica '${name}' kept its log in memory: it has no other life`);
    }
    await this.#system.restart(name);
  }

  /** Undefined: that replica has died before. */
  #unlessDead(node: string, asked: Promise<Envelope>): Promise<Envelope | undefined> {
    let listener: MortalityListener;
    return new Promise<Envelope | undefined>((resolve, reject) => {
      listener = { nodeDied: (dead) => dead === node && resolve(undefined) };
      this.#clients.add(listener);
      asked.then(resolve, reject);
      if (this.#dead.has(node)) resolve(undefined);
    }).finally(() => this.#clients.delete(listener));
  }

  /** Sends one request to one replica. Rejects with `TIMEOUT`. */
  ask(to: string, request: AdminRequest, timeoutMs: number): Promise<Envelope> {
    const payload = encodeAdminRequest(request);
    const address = this.#options.addressOf?.(to) ?? to;
    return this.#operator.request({ to: address, kind: 'raftAdmin', payload, timeoutMs });
  }
}

/** What a replica could not boot for has a code of its own. */
export function asItsCause(error: unknown): unknown {
  if (!(error instanceof ConclaveError) || !(error.cause instanceof ConclaveError)) return error;
  return new ConclaveError(error.cause.code, error.message, { cause: error.cause });
}
