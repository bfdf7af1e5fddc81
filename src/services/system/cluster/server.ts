/**
 * One server of a replicated system. It runs the statechart of `machines/system/server.ts`, and
 * exchanges statuses with the other servers. Threads and the simulator run this same code, each
 * with its own ports.
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import { assert } from '../../../../machines/assert.js';
import { createStepper } from '../../../../machines/step.js';
import {
  roleOf,
  type ServerEffect,
  type ServerEvent,
  type ServerReport,
  type ServerRole,
  type ServerSnapshot,
  type ServerTask,
  serverMachine,
  type Vacancy,
} from '../../../../machines/system/server.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import type { CloseOptions } from '../options.js';
import { ActiveLink, type ActiveServer } from './calls/active-link.js';
import { Relay, type RelayTarget, type Route } from './calls/relay.js';
import type { LinkListener } from './calls/session-link.js';
import { decodeFrame, TRAFFIC } from './calls/stream.js';
import { EpochRows, type StartRows } from './epoch-rows.js';
import { MajorityClock } from './majority-clock.js';
import { type Cancel, randomId, type TableClient } from './table/client.js';
import type { ControlResult, TableProgress, TableState } from './table/protocol.js';
import type { TableMemory } from './table/table-memory.js';
import {
  type ClusterView,
  isNewer,
  isTurnOf,
  type ServerStatus,
  shouldHandOver,
  vacancyOf,
} from './takeover-rule.js';
import { LEASE_MS, TENURE_CELLS, Tenure, type TenureEnd } from './tenure.js';

const TICK_MS = 250;
/** A server whose status is older than this does not count. */
const STATUS_AGE_MS_MAX = 1_000;
/** A server that cannot release the table in this time leaves it to the others' timeout. */
const RELEASE_MS = 1_000;
/** The pause after the drivers have failed to load or to boot. */
const RETRY_MS = 5_000;

/** The drivers of one epoch. They have loaded the module, and wait for their rows. */
export interface Drivers {
  readonly target: RelayTarget;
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
  /** The rows of all drivers at the claim, and the source of the rows for a driver's restart. */
  readonly start: StartRows;
  readonly rows: EpochRows;
  /** The highest `ServerStatus.survivedEpoch` that this server knows of. */
  survivedEpoch(): number;
}

interface Epoch extends Pick<DriverEpoch, 'tenure' | 'relay' | 'rows'> {
  readonly drivers: Drivers;
}

export interface ServerPorts {
  readonly loop: EventLoop;
  readonly table: TableClient;
  /** The memory of this server's replica of the table, if the server has had a replica. */
  localMemory(): TableMemory | undefined;
  /** Allocates memory that the drivers' threads can read. */
  sharedNumbers(length: number): Float64Array;
  /** May lose the message, whose parts it concatenates. */
  transmit(server: string, message: readonly Uint8Array[]): void;
  /** Sends a frame to a remote caller that is connected to this server. */
  toCaller(connection: number, frame: readonly Uint8Array[]): void;
  /** See `CallerStore.ttlMs`. */
  readonly callerTtlMs?: number;
  /** All servers, including this one. */
  servers(): readonly { readonly name: string; readonly isLeaving?: boolean }[];
  isConnected(server: string): boolean;
  /** The server of the table's Raft leader, if known. */
  leader(): string | undefined;
  /** Tries to move that leader to this server, which saves each commit a round trip. */
  requestLeadership(): void;
  /** Passes an error if the module does not load. */
  loadDrivers(done: (drivers: Drivers | Error) => void): void;
  report(event: ServerReport): void;
}

export interface ServerIdentity {
  readonly name: string;
  readonly version: string;
  /** The result of the server's registration. */
  readonly registered: TableState;
}

export class ClusterServer {
  readonly link: ActiveLink;
  readonly version: string;
  /** The table as it was before this server's last claim. */
  beforeClaim: TableProgress | undefined;
  readonly #ports: ServerPorts;
  readonly #name: string;
  readonly #stepper = createStepper(serverMachine);
  #state: ServerSnapshot;
  /** The event that the chart is handling, and those that its effects have caused. */
  readonly #events: ServerEvent[] = [];
  #table: TableProgress;
  /** When this server last learned of a commit, and when it found the table vacant. */
  #commitSeenMs: number;
  #vacantSinceMs: number | undefined;
  readonly #peers = new Map<string, { readonly status: ServerStatus; readonly heardMs: number }>();
  /** The last status that was sent, without the table's sequence. */
  #announced = '';
  readonly #ticker: Timer;
  readonly #majorityClock: MajorityClock;
  #unfit: ServerStatus['unfit'];
  #cancelWait: Cancel | undefined;
  /** Defined from the end of `loading` until the drivers are stopped. */
  #drivers: Drivers | undefined;
  /** Defined in the state `holding`. */
  #epoch: Epoch | undefined;
  /** Defined in the state `stopping`. */
  #endedTenure: Tenure | undefined;
  #survivedEpoch = 0;
  /** The arguments of `leave`. */
  #closing: { readonly options: CloseOptions; readonly done: () => void } | undefined;

  readonly #tasks: Readonly<Record<ServerTask, () => void>> = {
    loadDrivers: () => this.#load(),
    startBackoff: () => this.#wait(RETRY_MS, { type: 'backoffEnded' }),
    cancelWait: () => this.#cancelWait?.(),
    bootDrivers: () => this.#boot(),
    serveCalls: () => this.link.follow(activeIn(this.#held.tenure.progress), this.#held.relay),
    finishPromises: () => {
      const done = this.#sendInEpoch({ type: 'promisesFinished' });
      this.#held.drivers.finishPromises(this.#closing?.options ?? {}, done);
    },
    pauseCalls: () => {
      this.#held.relay.pause(this.#isReachable, this.#sendInEpoch({ type: 'callsPaused' }));
    },
    drainDrivers: () => this.#held.drivers.drain(this.#sendInEpoch({ type: 'driversDrained' })),
    flushReplies: () => {
      this.#held.relay.flush(this.#isReachable, this.#sendInEpoch({ type: 'repliesFlushed' }));
    },
    endEpoch: () => this.#endEpoch(),
    stopDrivers: () => this.#stopDrivers(),
    releaseTable: () => this.#release(),
    finishClose: () => {
      // The process may end after `done`, so the other servers must learn of the release first.
      this.#announce('ifChanged');
      this.#closing?.done();
    },
  };

  readonly #isReachable = (server: string): boolean => {
    return server === this.#name || this.#ports.isConnected(server);
  };

  constructor(identity: ServerIdentity, ports: ServerPorts, listener: LinkListener) {
    const { name, version, registered } = identity;
    const { loop, transmit } = ports;
    const slot = registered.slots.indexOf(name);
    assert(slot > 0, 'a server has registered before it starts');
    this.#ports = ports;
    this.#name = name;
    this.#majorityClock = new MajorityClock(loop);
    this.version = version;
    this.#table = progressOf(registered);
    this.#commitSeenMs = loop.elapsedMs();
    this.link = new ActiveLink({ loop, server: name, slot, listener, transmit });
    this.#ticker = loop.every(TICK_MS, () => this.#tick());
    const [state, effects] = this.#stepper.initial(undefined);
    this.#state = state;
    for (const effect of effects) this.#perform(effect);
  }

  get role(): ServerRole {
    return roleOf(this.#state);
  }

  /** Whether another server is handing over, and needs the majority until it has. */
  get isPeerLeaving(): boolean {
    return [...this.view().statuses.values()].some(({ role }) => role === 'leaving');
  }

  /** The version of the active server, if this server reaches one. */
  get activeVersion(): string | undefined {
    return this.link.health && this.link.active?.version;
  }

  view(): ClusterView {
    const all = this.#ports.servers();
    const statuses = new Map([[this.#name, this.#status()]]);
    for (const { name } of all) {
      const status = this.#statusOf(name);
      if (status !== undefined) statuses.set(name, status);
    }
    const servers = all.filter(({ isLeaving }) => !isLeaving).map(({ name }) => name);
    return { statuses, servers, leader: this.#ports.leader(), table: this.#table };
  }

  /** Handles a message from another server. */
  receive(server: string, payload: Uint8Array): void {
    if (payload[0] === TRAFFIC.fromActive) this.link.receive(decodeFrame(payload));
    else if (payload[0] === TRAFFIC.status) {
      const status = JSON.parse(new ByteReader(payload.subarray(1)).text()) as ServerStatus;
      const { role, table, unixMs } = status;
      if (unixMs !== undefined) this.#majorityClock.note(server, unixMs, this.#ports.servers());
      this.#peers.set(server, { status, heardMs: this.#ports.loop.elapsedMs() });
      this.#learn(table);
      if (role === 'active' && table.holder === server) this.link.follow(activeIn(table));
      this.reconsider();
    } else if (payload[0] === TRAFFIC.toActive)
      this.#relay()?.receive(server, decodeFrame(payload));
    else {
      const reader = new ByteReader(payload.subarray(1));
      const connection = reader.number();
      if (payload[0] === TRAFFIC.toCaller) this.#ports.toCaller(connection, [reader.rest()]);
      else this.#relay()?.receiveFromCaller({ server, connection }, reader.rest());
    }
  }

  /** Passes a frame of a remote caller of this server to the active server. */
  fromCaller(connection: number, frame: Uint8Array): void {
    const { server } = this.link.active ?? {};
    if (server === this.#name) this.#relay()?.receiveFromCaller({ server, connection }, frame);
    else if (server) this.#ports.transmit(server, [headOf(TRAFFIC.fromCaller, connection), frame]);
  }

  /** Call this when the leader or a connection has changed. */
  reconsider(): void {
    const view = this.view();
    const nowMs = this.#ports.loop.elapsedMs();
    const vacancy = this.#epoch
      ? undefined
      : vacancyOf(view, this.#name, nowMs - this.#commitSeenMs);
    this.#vacantSinceMs = vacancy && (this.#vacantSinceMs ?? nowMs);
    const vacantMs = nowMs - (this.#vacantSinceMs ?? nowMs);
    if (vacancy && this.#state.matches({ role: { standby: 'watching' } })) {
      if (isTurnOf(view, this.#name, vacantMs)) this.#send({ type: 'tableVacant', vacancy });
    } else if (this.role === 'active') {
      const isNeeded =
        this.#epoch?.rows.isStalled || shouldHandOver(view, this.#name, this.version);
      if (isNeeded) this.#send({ type: 'handoverNeeded' });
    }
    this.#announce('ifChanged');
  }

  /** Hands over if this server is active. It then only passes calls on, until `close`. */
  leave(options: CloseOptions, done: () => void): void {
    assert(this.#closing === undefined, 'a server leaves only once');
    this.#closing = { options, done };
    this.#send({ type: 'closeRequested' });
  }

  close(reason: Error): void {
    this.#ports.loop.cancel(this.#ticker);
    this.link.close(reason);
  }

  /** Undefined unless the drivers have booted. */
  #relay(): Relay | undefined {
    return this.role === 'starting' ? undefined : this.#epoch?.relay;
  }

  #transmit({ server, connection }: Route, frame: readonly Uint8Array[]): void {
    const { transmit, toCaller } = this.#ports;
    if (connection === undefined) transmit(server, frame);
    else if (server === this.#name) toCaller(connection, frame);
    else transmit(server, [headOf(TRAFFIC.toCaller, connection), ...frame]);
  }

  #tick(): void {
    const { leader, requestLeadership } = this.#ports;
    this.reconsider();
    this.#announce('always');
    this.link.tick();
    this.#relay()?.tick();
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
    return {
      version: this.#state.context.isWithdrawn ? null : this.version,
      role: this.role,
      table: this.#table,
      hasLostHolder,
      unfit: this.#unfit,
      survivedEpoch: this.#survivedEpoch,
    };
  }

  #statusOf(server: string): ServerStatus | undefined {
    const { loop, isConnected } = this.#ports;
    const { status, heardMs = -Infinity } = this.#peers.get(server) ?? {};
    const isFresh = isConnected(server) && loop.elapsedMs() - heardMs < STATUS_AGE_MS_MAX;
    return isFresh ? status : undefined;
  }

  #announce(when: 'always' | 'ifChanged'): void {
    const status = this.#status();
    const summary = JSON.stringify({ ...status, table: { ...status.table, sequence: 0 } });
    if (when === 'ifChanged' && summary === this.#announced) return;
    this.#announced = summary;
    const unixMs = this.#ports.loop.unixMs();
    this.#majorityClock.note(this.#name, unixMs, this.#ports.servers());
    const text = JSON.stringify({ ...status, unixMs });
    const message = new ByteWriter().u8(TRAFFIC.status).text(text).finish();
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

  /** An effect may cause an event at once. That event waits until the step's effects are done. */
  #send(event: ServerEvent): void {
    if (this.#events.push(event) > 1) return;
    for (const next of this.#events) {
      const isExpected = next.type === 'closeRequested' || this.#state.can(next);
      assert(isExpected, `a server gets '${next.type}' only in a state that handles it`);
      const [state, effects] = this.#stepper.step(this.#state, next);
      this.#state = state;
      for (const effect of effects) this.#perform(effect);
    }
    this.#events.length = 0;
    this.reconsider();
  }

  #perform(effect: ServerEffect): void {
    if (effect.type === 'report') this.#ports.report(effect.report);
    else if (effect.type === 'claimTable') this.#claim(effect.vacancy);
    else this.#tasks[effect.type]();
  }

  /** Returns a callback that sends the event, unless the current epoch has ended by then. */
  #sendInEpoch(event: ServerEvent): () => void {
    const epoch = this.#epoch;
    return () => {
      if (this.#epoch === epoch) this.#send(event);
    };
  }

  /** Sends the event after the timeout, unless the server leaves its current state first. */
  #wait(timeoutMs: number, event: ServerEvent, cancelRequest?: Cancel): void {
    const { loop } = this.#ports;
    const timer = loop.after(timeoutMs, () => this.#send(event));
    this.#cancelWait = () => {
      loop.cancel(timer);
      cancelRequest?.();
    };
  }

  /** The parts of the epoch, for the effects of the state `holding`. */
  get #held(): Epoch {
    assert(this.#epoch !== undefined, 'the server holds an epoch');
    return this.#epoch;
  }

  #load(): void {
    assert(this.#drivers === undefined, 'the earlier drivers have stopped before new ones load');
    this.#ports.loadDrivers((result) => {
      if (result instanceof Error) this.#send({ type: 'loadFailed', error: result });
      else {
        this.#drivers = result;
        this.#send({ type: 'driversLoaded' });
      }
    });
  }

  #claim(vacancy: Vacancy): void {
    const { loop, table } = this.#ports;
    const { epoch, version, sequence } = this.#table;
    this.beforeClaim = this.#table;
    // An isolated server sees no commits. Its claim must fail if it arrives after the partition.
    const expected = { epoch, version, ...(vacancy === 'stalled' && { sequence }) };
    const claim = randomId(loop);
    const claimSentMs = loop.elapsedMs();
    const command = { type: 'claim', server: this.#name, claim, expected } as const;
    const cancel = table.control(command, (claimed) => {
      this.#learn(claimed);
      const isWon = claimed.claim === claim && this.#table.epoch === claimed.epoch;
      if (isWon) this.#beginEpoch(claimed, claimSentMs);
      this.#send({ type: isWon ? 'claimWon' : 'claimLost' });
    });
    this.#wait(LEASE_MS, { type: 'claimLost' }, cancel);
  }

  #beginEpoch(claimed: ControlResult, claimSentMs: number): void {
    const { loop, table, sharedNumbers, callerTtlMs: ttlMs } = this.#ports;
    const drivers = this.#drivers;
    assert(drivers !== undefined && this.#epoch === undefined, 'only a standby begins an epoch');
    const onEnd = (reason: TenureEnd): void => {
      this.#send({ type: reason === 'expired' ? 'leaseExpired' : 'epochReplaced' });
    };
    const majorityClock = this.#majorityClock;
    const parts = { loop, table, claimed, claimSentMs, majorityClock, sharedNumbers, onEnd };
    const tenure = new Tenure(parts);
    const relay = new Relay({
      loop,
      target: drivers.target,
      active: { server: this.#name, version: this.version },
      callerStore: {
        ids: claimed.callers ?? [],
        save: (callers, done) => tenure.note({ callers }, done),
        ttlMs,
      },
      confirm: (slot, timeMs) => {
        tenure.cells[TENURE_CELLS.confirmedMs + slot] = timeMs;
      },
      afterCommit: (done) => tenure.afterCommit(done),
      transmit: (route, frame) => this.#transmit(route, frame),
    });
    this.#epoch = { tenure, relay, drivers, rows: new EpochRows(tenure, this.#ports.localMemory) };
  }

  #boot(): void {
    const epoch = this.#held;
    const { tenure, relay, drivers, rows } = epoch;
    const survivedEpoch = (): number => {
      const others = this.#peers.values().map(({ status }) => status.survivedEpoch ?? 0);
      return Math.max(this.#survivedEpoch, ...others);
    };
    rows.read(null, (start) => {
      drivers.start({ tenure, relay, rows, start, survivedEpoch }, (error) => {
        if (this.#epoch !== epoch) return;
        const { version } = this;
        if (error === undefined) this.#send({ type: 'driversBooted' });
        else if (tenure.progress.version === version) this.#send({ type: 'bootFailed', error });
        else {
          this.#unfit = { version, failure: describeFailure(error) };
          this.#send({ type: 'deployFailed', error });
        }
      });
    });
  }

  #endEpoch(): void {
    const { tenure, relay } = this.#held;
    this.#epoch = undefined;
    this.#endedTenure = tenure;
    this.#survivedEpoch = tenure.claimed.epoch;
    tenure.end();
    relay.close();
    this.link.disconnectLocally();
  }

  #stopDrivers(): void {
    const drivers = this.#drivers;
    assert(drivers !== undefined, 'only loaded drivers are stopped');
    this.#drivers = undefined;
    drivers.stop(() => this.#send({ type: 'driversStopped' }));
  }

  #release(): void {
    assert(this.#endedTenure !== undefined, 'an epoch has ended before its release');
    const { claimed, isQuiet } = this.#endedTenure;
    const command = { type: 'release', epoch: claimed.epoch, isQuiet } as const;
    const cancel = this.#ports.table.control(command, (state) => {
      this.#learn(state);
      this.#send({ type: 'tableReleased' });
    });
    this.#endedTenure = undefined;
    this.#wait(RELEASE_MS, { type: 'tableReleased' }, cancel);
  }
}

function headOf(traffic: number, connection: number): Uint8Array {
  return new ByteWriter(9).u8(traffic).number(connection).finish();
}

function activeIn({ holder, epoch, version }: TableProgress): ActiveServer {
  assert(holder !== null && version !== null, 'an active server has recorded its version');
  return { server: holder, epoch, version };
}

function progressOf({ epoch, sequence, holder, version }: TableProgress): TableProgress {
  return { epoch, sequence, holder, version };
}
