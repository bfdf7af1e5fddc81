/** The drivers of one epoch on worker threads, in an actor system of their own. */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { hasClusterVersion8 } from '../../../../actors/cluster-version.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import {
  MISSING_FIELDS_EVENT,
  SKIPPED_MEMBERS_EVENT,
} from '../../../runtime/host/control-protocol.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import { hasChanged, type ModuleHash } from '../../../runtime/loader/module-hash.js';
import { isRecorded, type PinnedCode } from '../../../runtime/loader/pinned.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import { queueMicrotask } from '../../../runtime/support/timers.js';
import { DEFAULT_DRAIN } from '../application/application.js';
import { place } from '../application/placement.js';
import { REAL_CLOCK } from '../application/snapshot-reader.js';
import type { SystemDefinition } from '../define.js';
import { filledFieldsWarning } from '../deploys/added-fields.js';
import type { Changes } from '../families/summaries.js';
import { ownerOf } from '../messaging/addresses.js';
import { type OpenSystem, openThreads, spawnAll, warnOfSkippedState } from '../open-threads.js';
import type { CloseOptions, SystemOptions } from '../options.js';
import { liveRows, recordsIn } from '../storage/rows.js';
import { sharedCounters } from '../threads/feed.js';
import { SYSTEM_COUNTERS } from '../threads/thread-host.js';
import { ThreadTarget } from './calls/thread-target.js';
import type { DeployCheck } from './deploy-check.js';
import type { StartRows } from './epoch-rows.js';
import { Probation, type WaitingStep } from './probation.js';
import type { DriverEpoch, Drivers } from './server.js';
import { checkUnclaimedRows } from './stored-rows.js';
import type { TableMemory } from './table/table-memory.js';
import { clusterUnixMs, TENURE_CELLS, type Tenure } from './tenure.js';
import { type DriverStart, type FromDriver, PROCESS_LOOP, VERDICTS } from './thread-link.js';

const POLL_MS = 5;
/** Calls wait during this part of a handover. Unfinished messages continue on the next server. */
const DRAIN_MS = 1_000;
const EDITED = "the module's files changed while this server was starting; start it again";
const NO_LIMITS = { timeoutMs: Infinity, signal: undefined };

export interface ModuleParts {
  readonly definition: SystemDefinition;
  readonly hash: ModuleHash;
  readonly code: PinnedCode;
  readonly version: string;
  readonly options: SystemOptions;
  /** See `ServerPorts.localMemory`. */
  localMemory(): TableMemory | undefined;
}

/** The channel to one incarnation of a driver; see `thread-link.ts`. */
interface DriverChannel {
  readonly port: MessagePort;
  readonly promises: Int32Array;
  receive(message: FromDriver): void;
  step?: WaitingStep;
}

export class ThreadDrivers implements Drivers {
  opened!: OpenSystem;
  target!: ThreadTarget;
  readonly #parts: ModuleParts;
  readonly #check: DeployCheck;
  readonly #channels = new Map<Address, DriverChannel>();
  /** Resolves when each driver has loaded the module. */
  readonly #loaded = Promise.withResolvers<void>();
  #loadedCount = 0;
  #booted!: Promise<void>;
  /** A new version writes nothing until all its drivers have booted, so the old one can return. */
  #heldWrites: (() => void)[] | undefined;
  #epoch: (Omit<DriverEpoch, 'start'> & { readonly probation: Probation }) | undefined;

  /**
   * `versionCell` is that of the store's actor system. Rejects with `ACTOR_FAILED`, or with `USAGE`
   * if the module was edited during the server's start.
   */
  static async load(
    parts: ModuleParts,
    check: DeployCheck,
    versionCell: Int32Array,
  ): Promise<ThreadDrivers> {
    const drivers = new ThreadDrivers(parts, check);
    const isFirst = !isRecorded(parts.code);
    await drivers.#open(versionCell);
    try {
      await Promise.race([drivers.#loaded.promise, drivers.#booted]);
      if (isFirst && (await hasChanged(parts.hash))) throw usage(EDITED);
      return drivers;
    } catch (error) {
      await drivers.opened.system.close();
      throw error;
    }
  }

  private constructor(parts: ModuleParts, check: DeployCheck) {
    this.#parts = parts;
    this.#check = check;
  }

  start({ start, ...epoch }: DriverEpoch, done: (error?: Error) => void): void {
    const { tenure, survivedEpoch } = epoch;
    const { placements } = this.opened;
    assert(this.#epoch === undefined, 'the drivers serve only one epoch');
    const probation = new Probation(tenure, PROCESS_LOOP, survivedEpoch);
    this.#epoch = { ...epoch, probation };
    this.#boot(tenure, start).then(async () => {
      done();
      // A partition answers a count once the members that were due have started.
      const partitions = [...placements].filter(([, { input }]) => input.partition);
      await Promise.allSettled(partitions.map(([name, it]) => it.reader.count(name, NO_LIMITS)));
      probation.onStarted((done) => void this.#passMailboxes().then(done));
    }, done);
  }

  finishPromises({ drainMs, finishPromises = true }: CloseOptions, done: () => void): void {
    const { tenure, probation } = this.#epoch ?? {};
    if (tenure === undefined) return;
    const waitMs = finishPromises ? (drainMs ?? DEFAULT_DRAIN.ms * DEFAULT_DRAIN.timesMax) : 0;
    const endMs = PROCESS_LOOP.elapsedMs() + waitMs;
    const poll = (): void => {
      const isRunning = this.#channels.values().some((it) => Atomics.load(it.promises, 0) > 0);
      const isLate = PROCESS_LOOP.elapsedMs() >= endMs;
      // A thread may be just starting a promise, which the drain then waits for.
      Atomics.store(this.opened.counters, SYSTEM_COUNTERS.finishesPromises, Number(!isLate));
      if (isRunning && !isLate) tenure.after(POLL_MS, poll);
      else done();
    };
    probation?.end();
    tenure.cells[TENURE_CELLS.isHandingOver] = 1;
    tenure.after(POLL_MS, poll);
  }

  drain(done: () => void): void {
    Atomics.store(this.opened.counters, SYSTEM_COUNTERS.closing, 1);
    void this.opened.system.drain(DRAIN_MS).then(done);
  }

  stop(done: () => void): void {
    this.#epoch?.probation.end();
    this.#epoch = undefined;
    void this.opened.application.calls.close({ drainMs: 0, finishPromises: false }).then(done);
  }

  async #open(versionCell: Int32Array): Promise<void> {
    const { definition, hash, code, version, options } = this.#parts;
    const { network, onActorEvent: onEvent = options.onEvent } = options;
    const placements = place(definition, options, (driver) => ({
      ...REAL_CLOCK,
      unixMs: () => {
        const { tenure } = this.#epoch ?? {};
        return tenure ? clusterUnixMs(PROCESS_LOOP, tenure.cells) : REAL_CLOCK.unixMs();
      },
      readStored: async () => {
        const sections = await new Promise<Uint8Array[]>((done) => this.#readRows(driver, done));
        return liveRows(ownerOf(driver), recordsIn(sections));
      },
    }));
    const systemOptions = {
      ...(network && { network }),
      ...(onEvent && { onEvent }),
      versionCell,
      eventObserver: (event: SystemEvent) => this.#onEvent(event),
    };
    this.opened = await openThreads({ definition, placements, options, systemOptions });
    this.target = new ThreadTarget(this.opened, definition, () => this.#epoch?.relay);
    const { endpoint } = this.opened.application;
    endpoint.isRelay = true;
    endpoint.onMessage = (envelope: Envelope) => this.#epoch?.relay.fromDriver(envelope);
    // The drivers boot once this server has counted down too.
    Atomics.add(this.opened.counters, SYSTEM_COUNTERS.loading, 1);
    const { signal: _, ...withoutSignal } = options;
    this.#booted = spawnAll(this.opened, { url: hash.url, version, pinned: code }, withoutSignal);
    this.#booted.catch(() => {});
  }

  async #boot(tenure: Tenure, start: StartRows): Promise<void> {
    const { definition, version, options } = this.#parts;
    const { system, counters, placements } = this.opened;
    const isDeploy = tenure.claimed.version !== version;
    warnOfSkippedState(system, checkUnclaimedRows(definition, start, isDeploy ? options : SKIPS));
    // Below version 8, no row can say that a conversion is unfinished, so each driver converts all.
    const hasVersion8 = hasClusterVersion8({ clusterVersion: () => system.clusterVersion });
    const checked = isDeploy && hasVersion8 ? start.memory : undefined;
    if (checked !== undefined) {
      await this.#check.catchUp(checked);
      for (const it of this.#check.verify(checked)) system.warn(SKIPPED_MEMBERS_EVENT, it, {});
      for (const [family, fields] of this.#check.filledFields()) {
        system.warn(MISSING_FIELDS_EVENT, filledFieldsWarning(family, fields), { fields });
      }
    }
    if (this.#epoch === undefined) throw new ConclaveError('CLOSED', 'the drivers have stopped');
    for (const name of placements.keys()) {
      this.#sendRows(name, start, isDeploy ? checked && this.#check.changesOf(name) : 'records');
    }
    if (isDeploy) this.#heldWrites = [];
    Atomics.sub(counters, SYSTEM_COUNTERS.loading, 1);
    await this.#booted;
    if (isDeploy) await this.#recordVersion(tenure);
  }

  /**
   * One commit has the new version and the first write of each driver. That write begins a
   * partition's conversion pass, so no later version can overtake the pass.
   */
  #recordVersion(tenure: Tenure): Promise<void> {
    for (const { port, receive } of this.#channels.values()) {
      for (let it = receiveMessageOnPort(port); it; it = receiveMessageOnPort(port)) {
        receive(it.message);
      }
    }
    for (const write of this.#heldWrites ?? []) write();
    this.#heldWrites = undefined;
    return new Promise((done) => tenure.note({ version: this.#parts.version }, done));
  }

  /** A driver answers an inspection in a turn, after the inputs that have arrived before it. */
  async #passMailboxes(): Promise<void> {
    const running = [...this.opened.placements].filter(([, { reader }]) => !reader.isDown);
    await Promise.allSettled(
      running.map(([name, { reader }]) => reader.inspect('inspect', name, NO_LIMITS)),
    );
  }

  #onEvent(event: SystemEvent): void {
    const { actor: driver } = event;
    if (event.type === 'spawned') queueMicrotask(() => this.#connect(driver, event.incarnation));
    if (event.type !== 'exited') return;
    const { step } = this.#channels.get(driver) ?? {};
    this.#channels.delete(driver);
    if (step !== undefined) this.#epoch?.probation.leave(step);
    const { death, restartInMs } = event;
    if (death.cause !== 'failed') return;
    const error = describeFailure(death.error);
    this.#epoch?.relay.broadcast({ type: 'crashed', driver, error, restartInMs });
  }

  #connect(driver: Address, incarnation: number): void {
    const receive = (message: FromDriver): void => {
      // The next incarnation may have read the rows already, so a late write must not follow.
      if (this.#channels.get(driver) !== channel) return;
      if (message.type !== 'loaded') this.#receive(driver, channel, message);
      else if (incarnation > 1) this.#restart(driver, channel);
      else if (++this.#loadedCount === this.opened.placements.size) this.#loaded.resolve();
    };
    const channel = {
      port: this.opened.system.channel(driver),
      promises: sharedCounters(),
      receive,
    };
    this.#channels.set(driver, channel);
    channel.port.on('message', receive);
    if (incarnation > 1) this.#epoch?.relay.broadcast({ type: 'resend', driver });
  }

  #receive(driver: Address, channel: DriverChannel, message: FromDriver): void {
    const { tenure, probation } = this.#epoch ?? {};
    if (message.type === 'write') {
      const write = (): void => {
        if (this.#channels.get(driver) !== channel) return;
        tenure?.write(driver, message.rows, () => channel.port.postMessage(message.token));
      };
      if (this.#heldWrites === undefined) write();
      else this.#heldWrites.push(write);
    } else if (message.type === 'step') {
      const decide: WaitingStep['decide'] = (verdict) => {
        Atomics.compareExchange(message.verdict, 0, VERDICTS.waiting, VERDICTS[verdict]);
        Atomics.notify(message.verdict, 0);
      };
      channel.step = { name: message.name, decide };
      if (probation === undefined) decide('run');
      else probation.enter(channel.step);
    } else if (message.type === 'leaseEnd') tenure?.fail('expired');
    else if (channel.step !== undefined) probation?.leave(channel.step);
  }

  #restart(driver: Address, channel: DriverChannel): void {
    const { tenure, rows } = this.#epoch ?? {};
    tenure?.afterCommit(() => {
      rows?.read(driver, (start) => {
        if (this.#channels.get(driver) !== channel) return;
        // A driver that restarts before the new version's first write must convert its rows again.
        this.#sendRows(driver, start, this.#heldWrites === undefined ? 'records' : undefined);
      });
    });
  }

  #readRows(driver: Address, done: (sections: Uint8Array[]) => void): void {
    const { tenure } = this.#epoch ?? {};
    tenure?.afterCommit(() => tenure.readRows(driver, (rows) => done(rows.get(driver) ?? [])));
  }

  #sendRows(driver: Address, start: StartRows, changes: Changes | undefined): void {
    const { port, promises } = this.#channels.get(driver) ?? {};
    const { cells } = this.#epoch?.tenure ?? {};
    if (port === undefined || promises === undefined || cells === undefined) return;
    const rows = start.rows.get(driver) ?? [];
    const memory = start.memory?.arena.buffer;
    const buffers = rows.map(({ buffer }) => buffer as ArrayBuffer);
    const message: DriverStart = { driver, rows, memory, changes, cells, promises };
    port.postMessage(message, buffers);
  }
}

/** A server that recorded this version has decided to skip the state that it does not load. */
const SKIPS = { skipIncompatible: true };
