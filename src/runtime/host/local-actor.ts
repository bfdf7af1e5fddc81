/**
 * Hosts one `Actor` in a worker thread, with a bounded mailbox, a log and ports. The thread's loop
 * (`thread-host.ts`) decides when its turns run.
 */

import { Actor, type ActorHost } from '../../../actors/actor.js';
import { Fifo } from '../../../actors/fifo.js';
import type {
  ActorPorts,
  Address,
  DropReason,
  Envelope,
  Input,
  Micros,
  Outgoing,
} from '../../../actors/ports.js';
import { cpuWaitMicros } from '../platform/cpu-wait.js';
import { stream } from '../random/prng.js';
import { MAILBOX_INPUTS_MAX, type OverflowListener } from '../router/overflow.js';
import { PendingRequests } from '../router/pending-requests.js';
import { RequestNumbers } from '../router/request-numbers.js';
import type { Directory } from '../router/thread-directory.js';
import type { Mailbox, ThreadRouter } from '../router/thread-router.js';
import { openDiskSnapshots } from '../storage/disk/disk-log.js';
import type { ActorLog } from '../storage/log/actor-log.js';
import { MemorySnapshots } from '../storage/log/memory-snapshots.js';
import type { SaveState } from '../storage/log/new-files.js';
import { SegmentedLog } from '../storage/log/segmented-log.js';
import type { StoredSnapshots } from '../storage/log/snapshot-files.js';
import { TokenSequences } from '../storage/log/token-sequences.js';
import { longTask } from '../support/long-task.js';
import { setImmediate, setTimeout, unixMs } from '../support/timers.js';
import { type ActorRecorder, recordActor } from '../trace/actor-recording.js';
import { encodeRecording } from '../trace/recording-codec.js';
import type { ActorBinding, EndpointContext, MailboxWatcher, ThreadContext } from './binding.js';
import {
  type Activity,
  type ActorSetup,
  type ActorStats,
  LATE_CALL_EVENT,
  type LogLine,
  type ThreadBoot,
} from './control-protocol.js';
import { DiskCommits } from './disk-commits.js';
import { LateCalls } from './late-calls.js';
import { livenessTicks } from './liveness-ticks.js';
import type { NoticeListener } from './notices.js';
import { observedHost, traceCarried } from './observed-host.js';
import { StateSampler } from './state-sampler.js';
import type { Resident, ThreadHost } from './thread-host.js';
import type { ThreadObserver } from './thread-observer.js';

/** The maximum number of inputs per turn, so that a flood of messages cannot starve timers. */
const TURN_INPUTS_MAX = 4_096;
/** See `MailboxWatcher.onLength`. */
const WATCHED_INPUTS = 1_024;
/** The pause before a segment deletion that a full disk prevented is tried again. */
const DELETION_RETRY_MS = 1_000;

/** The parts of a thread that all its actors use. */
export interface ThreadParts {
  readonly boot: ThreadBoot;
  readonly host: ThreadHost;
  readonly router: ThreadRouter;
  readonly directory: Directory;
  readonly observer: ThreadObserver;
  readonly now: () => Micros;
  readonly publish: NoticeListener;
  readonly onLog: (line: LogLine) => void;
  readonly onOverflow: OverflowListener;
  /** Called after each turn that ends in a final state. */
  readonly onFinished: () => void;
  /** Called before a replica or the journal replaces its corrupt files. */
  readonly onRepair: (directory: string) => void;
}

export interface LocalActorOptions extends ThreadParts {
  readonly setup: ActorSetup;
  readonly binding: ActorBinding;
  readonly log: ActorLog;
  /** See `Hosted`. */
  readonly owner: Pick<EndpointContext, 'notices' | 'onStop' | 'onChannel'> & {
    readonly isMuted: boolean;
    readonly isPaused: boolean;
  };
}

/** See `ThreadContext.unixMs`. */
function clusterUnixMs({ directory, now }: LocalActorOptions): number {
  const clock = directory.clusterClock();
  return typeof clock === 'object' ? Math.floor((clock.epochMicros + now()) / 1000) : unixMs();
}

function loggerOf({ setup, now, onLog }: LocalActorOptions): ActorPorts['logger'] {
  return {
    log: (level, message, fields) =>
      onLog({ type: 'log', actor: setup.name, at: now(), level, message, fields }),
  };
}

function lateCallsOf({ setup, host, now, onLog }: LocalActorOptions, actor: Resident): LateCalls {
  const line = { type: 'log', event: LATE_CALL_EVENT, actor: setup.name, level: 'warn' } as const;
  return new LateCalls({
    // The `onStop` cleanups run after the actor has left its host.
    isExpected: () => host.isGuarding || !host.has(actor),
    warn: (message) => onLog({ ...line, at: now(), message, fields: undefined }),
    wake: () => host.soon(actor),
  });
}

/** Recovering a long log can block a shared thread for seconds. */
function withProgress(records: Iterable<Uint8Array>): Iterable<Uint8Array> {
  return {
    [Symbol.iterator]: () => {
      const iterator = records[Symbol.iterator]();
      return {
        next: () => {
          longTask.progress();
          return iterator.next();
        },
      };
    },
  };
}

export class LocalActor implements Mailbox, Resident {
  readonly isUrgent: boolean;
  /** The actor has recovered its whole state from its files. */
  hasBooted = false;
  readonly #options: LocalActorOptions;
  // biome-ignore lint/suspicious/noExplicitAny: a thread runs actors of every type.
  readonly #actor: Actor<any, ActorPorts, any>;
  readonly #recorder: ActorRecorder | undefined;
  readonly #requests = new PendingRequests();
  readonly #numbers: RequestNumbers;
  readonly #commits: DiskCommits;
  readonly #turnListeners: Parameters<ThreadContext['onTurn']>[0][] = [];
  #syncListener: ((micros: Micros, cpuMicros: Micros) => void) | undefined;
  #show: (() => unknown) | undefined;
  #keepalives: ((state: unknown) => readonly Outgoing[]) | undefined;
  #onDrain: (() => boolean) | undefined;
  #watcher: MailboxWatcher | undefined;
  readonly #inbox = new Fifo<Input>();
  #alarm: Micros | undefined;
  /** Records below this number are being deleted. 0: no deletion is in progress. */
  #obsoleteBefore = 0;
  #hasStarted = false;
  #snapshots: StoredSnapshots | undefined;
  #turnCount = 0;
  #inputCount = 0;
  #droppedCount = 0;

  constructor(options: LocalActorOptions) {
    this.#options = options;
    const { setup, binding, router, log, boot, owner } = options;
    this.isUrgent = binding.isMostlyIdle !== true;
    this.#numbers = new RequestNumbers(boot.processOffset, setup.incarnation);
    const own = binding.ports?.({
      name: setup.name,
      incarnation: setup.incarnation,
      input: setup.input,
      complete: (port, event) => {
        this.#put({ type: 'completed', port, event });
        options.host.soon(this);
      },
      onStop: owner.onStop,
      thread: this.#threadContext(),
    });
    const wake = (): void => options.host.soon(this);
    // A paused thread sees the end of a background fsync late. That is not a slow disk.
    const runningMicros = (): Micros => options.now() - options.host.pausedMicros;
    const isSynced = boot.fsync && setup.storageDir !== undefined;
    const onSync = (micros: Micros, cpuMicros: Micros): void =>
      this.#syncListener?.(micros, cpuMicros);
    const commits = new DiskCommits({
      log,
      now: runningMicros,
      ticks: livenessTicks,
      wake,
      ...(isSynced && { onSync, cpuWaitMicros }),
    });
    this.#commits = commits;
    const tokens = new TokenSequences();
    const host: ActorHost<ActorPorts> = {
      ports: {
        ...own,
        router: { send: (message) => this.#send(message) },
        storage: {
          write: (record, token) => tokens.note(token, log.append(record, token)),
          forget: (before) => {
            // The records that replace the deleted ones must be durable first.
            log.secure?.();
            const sequence = tokens.takeFrom(before);
            if (sequence !== undefined) this.#deleteBefore(sequence);
          },
        },
        logger: loggerOf(options),
      },
      clock: { now: options.now },
      random: stream(boot.seed, `actor.${setup.name}.${setup.incarnation}`),
      commit: (upTo) => {
        // Otherwise the loop flushes once after all turns, and the syncs of all actors overlap.
        const mayBlock = options.host.mayBlock(this);
        if (mayBlock) router.flush();
        return commits.commit(upTo, mayBlock);
      },
      syncMicros: () => commits.syncMicros,
      lateCalls: lateCallsOf(options, this),
      wakeAt: (deadline) => {
        this.#alarm = deadline;
      },
    };
    const observed = observedHost(host, setup.name, options.observer);
    options.observer.sample(
      new StateSampler({
        name: setup.name,
        incarnation: setup.incarnation,
        state: () => this.#actor.state,
        shown: () => this.#show?.(),
      }),
    );
    this.#recorder = boot.recording ? recordActor(observed) : undefined;
    this.#actor = new Actor(binding.definition, this.#recorder?.host ?? observed);
  }

  #threadContext(): ThreadContext {
    const options = this.#options;
    const { setup, log, boot, directory, owner } = options;
    return {
      onTurn: (listener) => this.#turnListeners.push(listener),
      onSync: (listener) => {
        this.#syncListener = listener;
      },
      report: (level, event, message, fields) => {
        const at = options.now();
        options.onLog({ type: 'log', actor: setup.name, at, level, message, fields, event });
      },
      onChannel: owner.onChannel,
      onShow: (show) => {
        this.#show = show;
      },
      shownChanged: (name, step) => {
        if (name !== undefined && step !== undefined) options.observer.stepped(name, step);
        options.observer.resample(setup.name);
      },
      describeSteps: (detailsOf) => {
        options.observer.detailsOf = detailsOf;
      },
      isObserved: () => options.observer.isOn,
      traceMessage: (type, message) => traceCarried(options.observer, directory, type, message),
      onBlocked: (keepalives) => {
        this.#keepalives = keepalives;
      },
      onDrain: (isBusy) => {
        this.#onDrain = isBusy;
      },
      watchMailbox: (watcher) => {
        this.#watcher = watcher;
      },
      guard: (work) => options.host.guard(this, work),
      secureLog: () => log.secure?.(),
      syncMicros: () => this.#commits.syncMicros,
      now: options.now,
      unixMs: () => clusterUnixMs(options),
      clusterClock: () => directory.clusterClock(),
      clusterVersion: () => directory.clusterVersion(),
      notices: owner.notices,
      // A recording reads all records up front, so it cannot use the archive's positions.
      archive: log instanceof SegmentedLog && !boot.recording ? log.archive : undefined,
      openSnapshots: () => {
        if (setup.storageDir === undefined) {
          return boot.recording ? undefined : new MemorySnapshots();
        }
        const snapshots = openDiskSnapshots(setup.storageDir, boot.fsync && !this.#hasStarted);
        if (options.log instanceof SegmentedLog) options.log.snapshots = snapshots;
        this.#snapshots = snapshots;
        return snapshots;
      },
    };
  }

  get name(): Address {
    return this.#options.setup.name;
  }

  /** Whether the machine has reached a final state, and that ends the actor. */
  get isFinished(): boolean {
    if (this.#options.binding.outlivesMachine) return false;
    return (this.#actor.state as { status?: string } | undefined)?.status === 'done';
  }

  stats(): ActorStats {
    return {
      name: this.name,
      turnCount: this.#turnCount,
      inputCount: this.#inputCount,
      droppedCount: this.#droppedCount,
      storage: this.#options.log.stats(),
    };
  }

  /** Returns undefined if `ActorSystem.drain` does not wait for this actor. */
  drain(): Activity | undefined {
    if (this.#onDrain === undefined) return undefined;
    const isBusy = this.#onDrain() || this.#inbox.length > 0;
    return { name: this.name, inputCount: this.#inputCount, isBusy };
  }

  /** The encoded inputs of this incarnation so far, or undefined if recording is off. */
  recording(): Uint8Array | undefined {
    const recording = this.#recorder?.finish(this.#actor.state);
    return recording && encodeRecording(recording);
  }

  /** When this actor needs its next turn if no message arrives. */
  nextDeadline(): Micros | undefined {
    if (this.#options.owner.isPaused) return undefined;
    const request = this.#requests.nextDeadline();
    if (request === undefined) return this.#alarm;
    return this.#alarm === undefined ? request : Math.min(this.#alarm, request);
  }

  /** Boots the machine from the records of its log. The actor's exceptions propagate. */
  start(stored = this.#options.log.records()): void {
    const { name, incarnation, input } = this.#options.setup;
    // A recording keeps the records, which are otherwise read lazily.
    const records = this.#recorder === undefined ? withProgress(stored) : [...stored];
    this.#recorder?.booted({ name, incarnation, input, records });
    this.#hasStarted = true;
    this.#actor.start({ name, incarnation, input, records });
    this.hasBooted = true;
    this.#notifyTurn(this.#options.now());
  }

  deliver(received: Envelope): DropReason | undefined {
    // Check for a full mailbox first. A request whose reply is dropped must stay pending, so that
    // it times out.
    if (this.#inbox.length >= MAILBOX_INPUTS_MAX) {
      this.#droppedCount++;
      this.#options.onOverflow('mailbox', received);
      const answer = this.#watcher?.answerOverflow(received);
      if (answer !== undefined) this.#send(answer);
      return 'overflow';
    }
    const envelope = this.#numbers.incoming(received);
    if (envelope.rpc === 'reply' && !this.#requests.close(envelope.correlation)) return 'stray';
    this.#put({ type: 'message', envelope });
    return undefined;
  }

  lost(correlation: number): void {
    const noReply = this.#requests.lose(this.#numbers.fromWire(correlation));
    if (noReply !== undefined) this.#put(noReply);
  }

  /** Runs one turn with the queued inputs. Returns true if more inputs are queued. */
  turn(now: Micros): boolean {
    if (this.#options.owner.isPaused) return false;
    this.#notifyDurable();
    for (const noReply of this.#requests.expire(now)) this.#put(noReply);
    const { turnInputsMax = TURN_INPUTS_MAX } = this.#options.binding;
    const batch = this.#inbox.take(turnInputsMax);
    this.#turnCount++;
    this.#actor.turn(batch);
    const handled = batch.length - this.#actor.unhandledCount;
    if (handled < batch.length) this.#inbox.putBack(batch.slice(handled));
    this.#inputCount += handled;
    this.#watcher?.onLength(this.#inbox.length);
    this.#notifyTurn(now);
    if (this.isFinished) this.#options.onFinished();
    return this.#inbox.length > 0;
  }

  keepAlive(): void {
    const { state } = this.#actor;
    if (state === undefined || this.#options.owner.isPaused) return;
    for (const message of this.#keepalives?.(state) ?? []) this.#send(message);
  }

  /** Flushes and closes the log, unless the actor is killed in the meantime. */
  async stop(): Promise<void> {
    await this.#commits.idle();
    if (this.#options.owner.isMuted) return;
    this.#commits.takeDurable();
    await this.#commits.idle();
    if (this.#options.owner.isMuted) return;
    this.checkFiles();
    const { log, router } = this.#options;
    // On a slow disk, the messages of the final step are still waiting for their sync.
    if (this.isFinished && this.#actor.heldCount > 0) {
      log.sync();
      this.#actor.sendHeld();
      router.flush();
    }
    log.close();
  }

  /** Throws if a replica's files have gone bad; see `SegmentedLog.checkFiles`. */
  checkFiles(): void {
    const { setup, log } = this.#options;
    if (setup.isReplica && this.hasBooted && log instanceof SegmentedLog) log.checkFiles();
  }

  /** See `ActorBehaviour.save`. */
  readonly save: SaveState = (files) => this.#actor.save(files);

  /** Waits for a background sync, which uses the log's file, and closes the snapshots. */
  async release(): Promise<void> {
    await this.#commits.idle();
    this.#snapshots?.close();
  }

  /** Notifies the actor if a background fsync has finished. */
  #notifyDurable(): void {
    const upTo = this.#commits.takeDurable();
    if (upTo === undefined) return;
    const { observer, now } = this.#options;
    if (observer.isOn) observer.record(now(), this.name, { type: 'persisted', upTo });
    this.#actor.durable(upTo);
  }

  #deleteBefore(sequence: number): void {
    const isDeleting = this.#obsoleteBefore > 0;
    this.#obsoleteBefore = Math.max(this.#obsoleteBefore, sequence);
    if (!isDeleting) this.#removeSegment();
  }

  /** Deletes one segment at a time between turns, because each deletion waits for the disk. */
  #removeSegment(): void {
    const { log, host } = this.#options;
    const next = (): void => host.guard(this, () => this.#removeSegment());
    const mustNotBlock = log instanceof SegmentedLog && host.isShared;
    if (mustNotBlock && log.truncateSoon(this.#obsoleteBefore, next)) return;
    if (log.truncateBefore(this.#obsoleteBefore, 1)) setImmediate(next);
    else if (log instanceof SegmentedLog && log.hasSegmentBefore(this.#obsoleteBefore)) {
      setTimeout(next, DELETION_RETRY_MS).unref();
    } else this.#obsoleteBefore = 0;
  }

  #notifyTurn(startedAt: Micros): void {
    if (this.#turnListeners.length === 0) return;
    const now = this.#options.now();
    const { state } = this.#actor;
    for (const listener of this.#turnListeners) listener(state, now, startedAt);
  }

  #send(message: Outgoing): void {
    if (this.#options.owner.isMuted) return;
    const { setup, router, now } = this.#options;
    if (message.rpc === 'request') {
      const { to, kind, correlation = 0, timeoutMicros = Number.POSITIVE_INFINITY } = message;
      this.#requests.open({ to, kind, correlation, deadline: now() + timeoutMicros });
    }
    router.send(setup.id, setup.incarnation, this.#numbers.outgoing(message));
  }

  /** Queues an input. The mailbox limit applies only to messages, so completions are never lost. */
  #put(input: Input): void {
    this.#inbox.push(input);
    const { length } = this.#inbox;
    if (length % WATCHED_INPUTS === 0) this.#watcher?.onLength(length);
    this.#options.host.ready(this);
  }
}
