/**
 * Manages the replicas of one actor system, across all groups. It tracks which replicas are
 * running, queries their status, and sends admin requests to their leaders.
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
import type { ActorSystem } from '../host/actor-system.js';
import type { Endpoint } from '../host/endpoint.js';
import type { SystemEvent } from '../host/system-options.js';
import { ConclaveError, hasCode, isDiskFull, messageOf, usage } from '../support/errors.js';
import { performance, setTimeout } from '../support/timers.js';

/**
 * A client that is notified when a replica dies, so that it can retry without waiting for a
 * timeout.
 */
export interface DeathListener {
  nodeDied(node: string): void;
}

export interface ReplicasOptions {
  /** Whether the replicas keep their logs on disk. */
  readonly isDurable: boolean;
  /** The names of the replicas, by group. */
  readonly groups: () => readonly (readonly string[])[];
  /** The network address of a replica; default: its name. */
  readonly addressOf?: (node: string) => string;
}

const OPERATOR = 'operator';
const STATUS_TIMEOUT_MS = 1_000;
/** Long enough for very slow disks, where the election timeout can reach 20 s. */
const LEADER_TIMEOUT_MS = 30_000;
const TRANSFER_MS = 2_000;
const AGAIN_MS = 10;
const SNAPSHOT_MS = 60_000;
/** How long a disk-full crash counts as recent: twice the longest restart backoff. */
const DISK_FULL_MS = 10_000;
/** A snapshot request is repeated after this many polls, which is about a second. */
const ASK_AGAIN = 100;

export class Replicas {
  readonly #system: ActorSystem;
  readonly #operator: Endpoint;
  readonly #options: ReplicasOptions;
  readonly #clients = new Set<DeathListener>();
  readonly #dead = new Set<string>();
  /** The dead replicas that failed and will not be restarted. */
  readonly #gone = new Set<string>();
  /** The error of each crashed replica, until it is started again. */
  readonly #crashes = new Map<string, Error>();
  /** When a replica last crashed because its disk was full. */
  #diskFullMs = Number.NEGATIVE_INFINITY;
  #lose: (error: unknown) => void = () => {};

  /** Rejects when a group has permanently lost its majority, with the last replica's error. */
  readonly lost = new Promise<never>((_, reject) => {
    this.#lose = reject;
  });

  readonly isDead = (node: string): boolean => this.#dead.has(node);

  /** Whether a replica recently crashed because its disk was full. */
  readonly isOutOfRoom = (): boolean => performance.now() < this.#diskFullMs + DISK_FULL_MS;

  constructor(system: ActorSystem, options: ReplicasOptions) {
    this.#system = system;
    this.#operator = system.endpoint(OPERATOR);
    this.#options = options;
    this.lost.catch(() => {});
  }

  /**
   * Waits for the replicas to boot. A replica with corrupt data stays down, because it must not
   * vote with an incomplete log, and its group continues without it. Rejects with any other boot
   * error, and when `lost` rejects.
   */
  async waitForBoot(spawned: readonly Promise<void>[]): Promise<void> {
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

  /** Notifies the client whenever a replica dies. */
  addDeathListener(client: DeathListener): void {
    this.#clients.add(client);
  }

  /** Handles an event of the actor system. */
  handleEvent(event: SystemEvent): void {
    if (event.type === 'spawned') {
      this.#dead.delete(event.actor);
      this.#gone.delete(event.actor);
      this.#crashes.delete(event.actor);
    }
    if (event.type !== 'exited') return;
    const { actor, death, restartInMs } = event;
    this.#dead.add(actor);
    if (death.cause === 'failed' && death.error) this.#crashes.set(actor, death.error);
    if (isDiskFull(death.error)) this.#diskFullMs = performance.now();
    for (const client of this.#clients) client.nodeDied(actor);
    if (death.cause === 'failed' && restartInMs === undefined) this.#loseOne(actor, death.error);
  }

  /** Records that a replica on another server has become reachable or unreachable. */
  setReachable(node: string, isAlive: boolean): void {
    for (const name of new Set([node, this.#options.addressOf?.(node) ?? node])) {
      if (isAlive) this.#dead.delete(name);
      else {
        this.#dead.add(name);
        for (const client of this.#clients) client.nodeDied(name);
      }
    }
  }

  /** @deprecated Use `setReachable`. */
  turned(node: string, isAlive: boolean): void {
    this.setReachable(node, isAlive);
  }

  /** If `node` is the leader, tries briefly to transfer the leadership to each of `others`. */
  async resign(node: string, others: readonly string[]): Promise<void> {
    for (const target of others) {
      if (this.#dead.has(node) || !(await this.status(node)).isLeader) return;
      const reply = await this.ask(node, { type: 'transfer', target }, TRANSFER_MS);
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

  /** A replica's status. Rejects with `TIMEOUT` if the replica is dead or unreachable. */
  async status(node: string): Promise<Status> {
    const reply = await this.ask(node, { type: 'status' }, STATUS_TIMEOUT_MS);
    return decodeStatus(reply.payload);
  }

  /** The running member of `nodes` that is leader in the highest term. Rejects with `TIMEOUT`. */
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
   * Sends a request to the leader of `nodes`, and retries if the leader changes. Rejects with
   * `TIMEOUT`, after which the request may still take effect.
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
   * Makes every running member of `nodes` write a snapshot, so that its log can be compacted. Tries
   * all of them, and then rejects with the first error. Each snapshot includes the entry `upTo`; by
   * default, the last entry that the replica knows to be committed.
   */
  async snapshot(nodes: readonly string[], upTo?: number): Promise<void> {
    const alive = nodes.filter((node) => !this.#dead.has(node));
    const failures: unknown[] = [];
    // Snapshot one replica at a time. The other replicas keep serving, and each snapshot frees disk
    // space for the next.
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
      for (let polls = 0; ; polls++) {
        const { snapshotIndex, commitIndex } = await this.status(node);
        if (snapshotIndex >= index) return;
        if (performance.now() > end) {
          throw new ConclaveError(
            'TIMEOUT',
            `'${node}' did not write a snapshot within ${SNAPSHOT_MS} ms`,
          );
        }
        // Repeat the request. A replica ignores it while it writes a snapshot or is catching up.
        if (commitIndex < index) before = undefined;
        else {
          if (snapshotIndex !== before || polls % ASK_AGAIN === 0) channel.postMessage('snapshot');
          before = snapshotIndex;
        }
        await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
      }
    } finally {
      channel.close();
    }
  }

  /** Terminates a replica's thread without flushing. Resolves when the thread has exited. */
  async kill(node: string | PromiseLike<string>): Promise<void> {
    await this.#system.kill(await node);
  }

  /** Kills a replica if it is running, and restarts it from its data on disk. */
  async restart(node: string | PromiseLike<string>): Promise<void> {
    const name = await node;
    if (!this.#options.isDurable) {
      throw usage(`cannot restart replica '${name}': it kept its log in memory; set dataDir`);
    }
    await this.#system.restart(name);
  }

  /** Resolves with the reply, or with undefined if the replica dies first. */
  #unlessDead(node: string, asked: Promise<Envelope>): Promise<Envelope | undefined> {
    let listener: DeathListener;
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

/** Gives a boot failure the error code of its cause, if the cause has one. */
export function asItsCause(error: unknown): unknown {
  if (!(error instanceof ConclaveError) || !(error.cause instanceof ConclaveError)) return error;
  return new ConclaveError(error.cause.code, error.message, { cause: error.cause });
}
