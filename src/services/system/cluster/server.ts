/**
 * One server of a replicated system. Threads and the simulator run this same code, each with its
 * own ports.
 *
 *     idle ──its threads have loaded──▶ standby ──claim──▶ starting ──drivers boot──▶ active
 *       ▲                                                                               │
 *       └──────────────── its drivers have stopped ◀── leaving ◀────────────────────────┘
 *
 * A server leaves by a planned handover, or at once if it loses its lease or its epoch. Each epoch
 * gets new threads, so to the module a failover is a crash of all its actors.
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import type { CloseOptions } from '../options.js';
import { ActiveLink, type ActiveServer, type LinkListener } from './calls/active-link.js';
import { Relay, type RelayTarget } from './calls/relay.js';
import { decodeFrame, TRAFFIC } from './calls/stream.js';
import { type Cancel, randomId, type TableClient } from './table/client.js';
import type { TableProgress, TableRows, TableState } from './table/protocol.js';
import {
  type ClusterView,
  isNewer,
  isTurnOf,
  type ServerStatus,
  shouldHandOver,
  vacancyOf,
} from './takeover-rule.js';
import { LEASE_MS, Tenure, type TenureEnd } from './tenure.js';

const TICK_MS = 250;
/** A server whose status is older than this does not count. */
const STATUS_AGE_MS_MAX = 1_000;
/** A server that cannot release the table in this time leaves it to the others' timeout. */
const RELEASE_MS = 1_000;
/** The pause after the drivers have failed to load or to boot. */
const RETRY_MS = 5_000;

/** The drivers of one epoch. They have loaded the module, and wait for their rows. */
export interface Drivers extends RelayTarget {
  /** A driver has crashed, and would restart with the code of another version, so it stays down. */
  readonly isOutdated?: boolean;
  /** Checks the rows, boots, and records a new version. After `stop`, `done` is ignored. */
  start(epoch: DriverEpoch, done: (error?: Error) => void): void;
  /** Starts no more promises, and waits for the running ones. */
  finishPromises(options: CloseOptions, done: () => void): void;
  /** Lets the drivers finish the work that they have, and takes no new work. */
  drain(done: () => void): void;
  /** Stops the drivers, and aborts their invokes. */
  stop(done: () => void): void;
}

export interface DriverEpoch {
  readonly tenure: Tenure;
  readonly relay: Relay;
  readonly rows: TableRows;
}

/** `unfit` means that the stored states do not fit this server's version, so it gives up. */
export type ServerEvent =
  | { readonly type: 'standby' | 'activated' | 'handedOver' | TenureEnd }
  | { readonly type: 'failed' | 'unfit'; readonly error: Error };

export interface ServerPorts {
  readonly loop: EventLoop;
  readonly table: TableClient;
  /** Allocates memory that the drivers' threads can read. */
  sharedNumbers(length: number): Float64Array;
  /** May lose the message, whose parts it concatenates. */
  transmit(server: string, message: readonly Uint8Array[]): void;
  /** All servers, including this one. */
  servers(): readonly { readonly name: string; readonly isLeaving?: boolean }[];
  isConnected(server: string): boolean;
  /** The server of the table's Raft leader, if known. */
  leader(): string | undefined;
  /** Tries to move that leader to this server, which saves each commit a round trip. */
  requestLeadership(): void;
  /** Passes an error if the module does not load, or is no longer that of this version. */
  loadDrivers(done: (drivers: Drivers | Error) => void): void;
  report(event: ServerEvent): void;
}

export interface ServerIdentity {
  readonly name: string;
  readonly version: string;
  /** The result of the server's registration. */
  readonly registered: TableState;
}

export class ClusterServer {
  readonly link: ActiveLink;
  role: ServerStatus['role'] = 'idle';
  readonly #ports: ServerPorts;
  readonly #name: string;
  /** Null once the server is closing or unfit. */
  #version: string | null;
  #table: TableProgress;
  /** When this server last learned of a commit, and when it found the table vacant. */
  #commitSeenMs: number;
  #vacantSinceMs: number | undefined;
  readonly #peers = new Map<string, { readonly status: ServerStatus; readonly heardMs: number }>();
  /** The last status that was sent, without the table's sequence. */
  #announced = '';
  readonly #ticker: Timer;
  #retryAtMs: number | undefined;
  #cancelClaim: Cancel | undefined;
  #drivers: Drivers | undefined;
  #epoch: Omit<DriverEpoch, 'rows'> | undefined;
  #onLeft: (() => void) | undefined;

  constructor(identity: ServerIdentity, ports: ServerPorts, listener: LinkListener) {
    const { name, version, registered } = identity;
    const { loop, transmit } = ports;
    const slot = registered.slots.indexOf(name);
    this.#ports = ports;
    this.#name = name;
    this.#version = version;
    this.#table = progressOf(registered);
    this.#commitSeenMs = loop.elapsedMs();
    this.link = new ActiveLink({ loop, server: name, slot, listener, transmit });
    this.#ticker = loop.every(TICK_MS, () => this.#tick());
    this.#load();
  }

  /** Whether another server is handing over, and needs the majority until it has. */
  get isPeerLeaving(): boolean {
    return [...this.#view().statuses.values()].some(({ role }) => role === 'leaving');
  }

  /** Handles a message from another server. */
  receive(server: string, payload: Uint8Array): void {
    if (payload[0] === TRAFFIC.fromActive) this.link.receive(decodeFrame(payload));
    else if (payload[0] === TRAFFIC.status) {
      const status = JSON.parse(new ByteReader(payload.subarray(1)).text()) as ServerStatus;
      const { role, table } = status;
      this.#peers.set(server, { status, heardMs: this.#ports.loop.elapsedMs() });
      this.#learn(table);
      if (role === 'active' && table.holder === server) this.link.follow(activeIn(table));
      this.reconsider();
    } else if (this.role !== 'starting') this.#epoch?.relay.receive(server, decodeFrame(payload));
  }

  /** Call this when the leader or a connection has changed. */
  reconsider(): void {
    const view = this.#view();
    const nowMs = this.#ports.loop.elapsedMs();
    const vacancy = this.#epoch
      ? undefined
      : vacancyOf(view, this.#name, nowMs - this.#commitSeenMs);
    this.#vacantSinceMs = vacancy && (this.#vacantSinceMs ?? nowMs);
    const vacantMs = nowMs - (this.#vacantSinceMs ?? nowMs);
    if (vacancy && !this.#cancelClaim && isTurnOf(view, this.#name, vacantMs)) this.#claim(vacancy);
    else if (this.role === 'active') {
      const version = this.#drivers?.isOutdated ? null : this.#version;
      if (shouldHandOver(view, this.#name, version)) this.#handOver({});
    }
    this.#announce('ifChanged');
  }

  /** Hands over if this server is active. It then only passes calls on, until `close`. */
  leave(options: CloseOptions, done: () => void): void {
    this.#version = null;
    this.#onLeft = done;
    if (this.role === 'active') this.#handOver(options);
    else if (this.role === 'standby' || this.role === 'starting') this.#stop();
    else if (this.#retryAtMs !== undefined) this.#load();
    this.#announce('ifChanged');
  }

  close(reason: Error): void {
    this.#ports.loop.cancel(this.#ticker);
    this.link.close(reason);
  }

  #tick(): void {
    const { loop, leader, requestLeadership } = this.#ports;
    if (this.#retryAtMs !== undefined && loop.elapsedMs() >= this.#retryAtMs) this.#load();
    this.reconsider();
    this.#announce('always');
    this.link.tick();
    if (this.role !== 'starting') this.#epoch?.relay.tick();
    if (this.role === 'active' && leader() !== this.#name) requestLeadership();
  }

  #status(): ServerStatus {
    const { leader } = this.#ports;
    if (this.#epoch !== undefined) this.#learn(this.#epoch.tenure.progress);
    const { holder } = this.#table;
    const isLost = holder !== null && holder !== this.#name && this.#statusOf(holder) === undefined;
    // A server that has just learned of the holder may not have had a status from it yet.
    const isNews = this.#ports.loop.elapsedMs() - this.#commitSeenMs < STATUS_AGE_MS_MAX;
    const isUnsure = isNews && holder !== null && this.#ports.isConnected(holder);
    const hasLostHolder = isLost && !isUnsure && leader() === this.#name;
    return { version: this.#version, role: this.role, table: this.#table, hasLostHolder };
  }

  #statusOf(server: string): ServerStatus | undefined {
    const { loop, isConnected } = this.#ports;
    const { status, heardMs = -Infinity } = this.#peers.get(server) ?? {};
    const isFresh = isConnected(server) && loop.elapsedMs() - heardMs < STATUS_AGE_MS_MAX;
    return isFresh ? status : undefined;
  }

  #view(): ClusterView {
    const all = this.#ports.servers();
    const statuses = new Map([[this.#name, this.#status()]]);
    for (const { name } of all) {
      const status = this.#statusOf(name);
      if (status !== undefined) statuses.set(name, status);
    }
    const servers = all.filter(({ isLeaving }) => !isLeaving).map(({ name }) => name);
    return { statuses, servers, leader: this.#ports.leader(), table: this.#table };
  }

  #announce(when: 'always' | 'ifChanged'): void {
    const status = this.#status();
    const summary = JSON.stringify({ ...status, table: { ...status.table, sequence: 0 } });
    if (when === 'ifChanged' && summary === this.#announced) return;
    this.#announced = summary;
    const message = new ByteWriter().u8(TRAFFIC.status).text(JSON.stringify(status)).finish();
    for (const { name } of this.#ports.servers()) {
      if (name !== this.#name) this.#ports.transmit(name, [message]);
    }
  }

  #learn(table: TableProgress): void {
    if (!isNewer(table, this.#table)) return;
    if (table.epoch !== this.#table.epoch) this.#vacantSinceMs = undefined;
    this.#table = progressOf(table);
    this.#commitSeenMs = this.#ports.loop.elapsedMs();
    const { tenure } = this.#epoch ?? {};
    if (tenure !== undefined && table.epoch > tenure.claimed.epoch) tenure.fail('replaced');
  }

  #load(): void {
    this.role = 'idle';
    this.#retryAtMs = undefined;
    if (this.#version === null) {
      this.#retryAtMs = Infinity;
      this.#announce('ifChanged');
      this.#onLeft?.();
      return;
    }
    this.#ports.loadDrivers((drivers) => {
      if (drivers instanceof Error) {
        this.#ports.report({ type: 'failed', error: drivers });
        this.#loadLater();
      } else {
        this.#drivers = drivers;
        if (this.#version === null) this.#stop();
        else this.#become('standby', { type: 'standby' });
      }
    });
  }

  #loadLater(): void {
    this.role = 'idle';
    this.#retryAtMs = this.#ports.loop.elapsedMs() + RETRY_MS;
    if (this.#version === null) this.#load();
  }

  #become(role: ServerStatus['role'], event?: ServerEvent): void {
    this.role = role;
    if (event !== undefined) this.#ports.report(event);
    this.reconsider();
  }

  #claim(vacancy: 'free' | 'stalled'): void {
    const { loop, table } = this.#ports;
    const { epoch, version, sequence } = this.#table;
    // An isolated server sees no commits. Its claim must fail if it arrives after the partition.
    const expected = { epoch, version, ...(vacancy === 'stalled' && { sequence }) };
    const claim = randomId(loop);
    const claimSentMs = loop.elapsedMs();
    const command = { type: 'claim', server: this.#name, claim, expected } as const;
    const cancel = table.control(command, (claimed) => {
      this.#cancelClaim?.();
      this.#learn(claimed);
      if (claimed.claim === claim && this.#table.epoch === claimed.epoch) {
        this.#start(claimed, claimSentMs);
      } else this.reconsider();
    });
    const timer = loop.after(LEASE_MS, () => this.#cancelClaim?.());
    this.#cancelClaim = () => {
      this.#cancelClaim = undefined;
      loop.cancel(timer);
      cancel();
    };
  }

  #start(claimed: TableState, claimSentMs: number): void {
    const { loop, table, transmit, sharedNumbers } = this.#ports;
    const drivers = this.#drivers as Drivers;
    const onEnd = (type: TenureEnd): void => this.#stop({ type });
    const tenure = new Tenure({ loop, table, claimed, claimSentMs, sharedNumbers, onEnd });
    const afterCommit = (done: () => void): void => tenure.afterCommit(done);
    const epoch = { tenure, relay: new Relay({ loop, target: drivers, afterCommit, transmit }) };
    this.#epoch = epoch;
    tenure.readRows(null, (rows) => {
      drivers.start({ ...epoch, rows }, (error) => {
        if (this.#epoch !== epoch) return;
        if (error === undefined) {
          this.link.follow(activeIn(tenure.progress), epoch.relay);
          this.#become('active', { type: 'activated' });
          return;
        }
        // Each further attempt at this deploy would interrupt the version that works.
        const isUnfit = tenure.progress.version !== this.#version;
        if (isUnfit) this.#version = null;
        this.#stop({ type: isUnfit ? 'unfit' : 'failed', error });
      });
    });
    this.#become('starting');
  }

  #handOver(options: CloseOptions): void {
    const epoch = this.#epoch as DriverEpoch;
    const drivers = this.#drivers as Drivers;
    const isHere = (it: string): boolean => it === this.#name || this.#ports.isConnected(it);
    const steps: ((next: () => void) => void)[] = [
      (next) => drivers.finishPromises(options, next),
      (next) => epoch.relay.pause(isHere, next),
      (next) => drivers.drain(next),
      (next) => epoch.relay.flush(isHere, next),
      () => this.#stop({ type: 'handedOver' }),
    ];
    const next = (): void => {
      if (this.#epoch === epoch) steps.shift()?.(next);
    };
    this.role = 'leaving';
    next();
  }

  /** Stops the drivers, releases the table if this server holds it, and loads new drivers. */
  #stop(event?: ServerEvent): void {
    const { tenure, relay } = this.#epoch ?? {};
    const drivers = this.#drivers as Drivers;
    this.#epoch = undefined;
    this.#drivers = undefined;
    this.role = tenure === undefined ? 'idle' : 'leaving';
    this.#cancelClaim?.();
    tenure?.end();
    relay?.close();
    this.link.disconnectLocally();
    if (event !== undefined) this.#ports.report(event);
    const load = (): void => (event?.type === 'failed' ? this.#loadLater() : this.#load());
    drivers.stop(() => (tenure === undefined ? load() : this.#release(tenure, load)));
  }

  #release(tenure: Tenure, done: () => void): void {
    const { loop, table } = this.#ports;
    const { claimed, isQuiet } = tenure;
    const end = (state?: TableState): void => {
      loop.cancel(timer);
      cancel();
      if (state !== undefined) this.#learn(state);
      this.#announce('ifChanged');
      done();
    };
    const cancel = table.control({ type: 'release', epoch: claimed.epoch, isQuiet }, end);
    const timer = loop.after(RELEASE_MS, () => end());
  }
}

function activeIn({ holder, epoch, version }: TableProgress): ActiveServer {
  return { server: holder as string, epoch, version: version as string };
}

function progressOf({ epoch, sequence, holder, version }: TableProgress): TableProgress {
  return { epoch, sequence, holder, version };
}
