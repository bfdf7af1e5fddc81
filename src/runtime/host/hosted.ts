/**
 * One actor or endpoint inside its worker thread, with all the resources that it holds. On a shared
 * thread it must release them when it ends, because the thread goes on.
 */

import { basename } from 'node:path';
import type { MessagePort } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import type { Envelope, Outgoing } from '../../../actors/ports.js';
import { RENAMES_OPEN_FILES } from '../platform/system.js';
import { payloadCopy } from '../router/payload.js';
import type { GatewayMailbox } from '../router/thread-router.js';
import { corruptionBehind } from '../storage/corruption.js';
import { verifiedIdentity } from '../storage/directory/actor-log-check.js';
import { checkPresence, mayHaveHoles, verifyContents } from '../storage/directory/replica-check.js';
import { ReplicaRepair } from '../storage/directory/replica-repair.js';
import { ActorLogFiles } from '../storage/disk/actor-log-files.js';
import { openDiskLog } from '../storage/disk/disk-log.js';
import { repairIfInDoubt } from '../storage/disk/disk-repair.js';
import { DiskIdentityFile } from '../storage/disk/log-identity-file.js';
import { NodeFiles } from '../storage/disk/node-files.js';
import type { ThreadJournal } from '../storage/journal/thread-journal.js';
import type { ActorLog } from '../storage/log/actor-log.js';
import { LogIdentityRecorder } from '../storage/log/log-identity.js';
import { CUT_LOG } from '../storage/log/log-repair.js';
import { MemoryLog } from '../storage/log/memory-log.js';
import { RefusingLog } from '../storage/log/refusing-log.js';
import { longTask } from '../support/long-task.js';
import { sleep } from '../support/timers.js';
import type { UserModule } from '../support/user-module.js';
import { withDecodedInput } from './actor-input.js';
import {
  ACTOR,
  type ActorBinding,
  type BindingFactory,
  type EndpointBinding,
  type EndpointContext,
} from './binding.js';
import { type ActorSetup, PAUSE_FLAG, REPAIR_PROGRESS } from './control-protocol.js';
import { Endpoint, type EndpointOptions } from './endpoint.js';
import { failureError } from './failure.js';
import { LocalActor, type ThreadParts } from './local-actor.js';
import { NoticeBoard } from './notices.js';
import { failedRepairError, repairedError, reportRepair } from './repair-report.js';

/** A paused endpoint holds this many messages. Further ones are dropped. */
const HELD_MAX = 65_536;
/**
 * Windows cannot rename a directory with open files. Abandoned background writes close theirs in
 * callbacks, which cannot run while the rename is being retried, so they get this long first.
 */
const BACKGROUND_WRITES_MS = 1_000;

export class Hosted {
  readonly setup: ActorSetup;
  /** Its subscriptions end with it, because the thread then stops delivering to this board. */
  readonly notices: NoticeBoard;
  /** Undefined for an endpoint, and before `start`. */
  actor: LocalActor | undefined;
  /** The actor has ended, and its messages are dropped. */
  isMuted = false;
  readonly #parts: ThreadParts;
  readonly #flags: Int32Array | undefined;
  readonly #journal: ThreadJournal | undefined;
  #endpoint: Endpoint | undefined;
  #files: NodeFiles | undefined;
  #identityFile: DiskIdentityFile | undefined;
  /** Undefined unless the actor is a replica with files. */
  #repair: ReplicaRepair | undefined;
  #gateway: GatewayMailbox | undefined;
  readonly #cleanups: (() => void | Promise<void>)[] = [];
  readonly #channels = new Set<MessagePort>();
  #onChannel: ((port: MessagePort) => void) | undefined;
  /** See `ActorBinding.beforeBoot`. */
  readonly #firstChannel = Promise.withResolvers<MessagePort>();
  #takenChannel: MessagePort | undefined;
  #hasStarted = false;
  /** What a paused endpoint has received and sent, in order. */
  #held: (() => void)[] = [];

  /** `flags` holds the pause flag of a tenant. */
  constructor(setup: ActorSetup, parts: ThreadParts, flags?: Int32Array, journal?: ThreadJournal) {
    this.#journal = journal;
    this.setup = withDecodedInput(setup);
    this.#parts = parts;
    this.#flags = flags;
    this.notices = new NoticeBoard((notice, isLocal) => {
      if (!this.isMuted) parts.publish(notice, isLocal);
    });
  }

  /**
   * Boots the module's actor or endpoint, and hands it the channels that have been waiting. Calls
   * `onWait` if the boot waits for something that may take long, such as other actors.
   */
  async start(module: UserModule, onWait?: () => void): Promise<void> {
    const binding = await bindingOf(this.setup, module);
    if (this.isMuted) return;
    if ('serve' in binding) this.#startEndpoint(binding);
    else {
      const log = this.#openLog(binding);
      const accepted = binding.beforeBoot?.(log.records(), this.#takeChannel);
      if (accepted !== undefined) onWait?.();
      const records = accepted && (await accepted);
      if (!this.isMuted) this.#startActor(binding, log, records);
    }
    this.#hasStarted = true;
    if (!this.isMuted) for (const port of this.#channels) this.#handOver(port);
  }

  readonly onStop: EndpointContext['onStop'] = (cleanup) => this.#cleanups.push(cleanup);

  readonly onChannel: EndpointContext['onChannel'] = (listener) => {
    this.#onChannel = listener;
  };

  get isEndpoint(): boolean {
    return this.#endpoint !== undefined;
  }

  /** Always false on a dedicated thread, which pauses as a whole. */
  get isPaused(): boolean {
    return this.#flags !== undefined && Atomics.load(this.#flags, PAUSE_FLAG) === 1;
  }

  resume(): void {
    const resident = this.actor ?? this.#endpoint;
    if (resident === undefined || this.isPaused || this.isMuted) return;
    const { host } = this.#parts;
    host.guard(resident, () => {
      // A message that is sent meanwhile joins the end of the list.
      for (const pass of this.#held) pass();
      this.#held = [];
    });
    if (!this.isMuted) host.soon(resident);
  }

  /** Whether an endpoint's messages must wait for `resume`. */
  #isHolding(): boolean {
    return this.#held.length > 0 || this.isPaused;
  }

  /** Keeps a copy of a message, because its sender may reuse the payload. */
  #hold<T extends Outgoing>(message: T, pass: (copy: T) => unknown): undefined {
    const copy = { ...message, payload: payloadCopy(message.payload) };
    if (this.#held.length < HELD_MAX) this.#held.push(() => pass(copy));
    else this.#parts.onOverflow('paused', { from: this.setup.name, ...message });
  }

  channel(port: MessagePort): void {
    this.#channels.add(port);
    this.#firstChannel.resolve(port);
    port.once('close', () => this.#channels.delete(port));
    if (this.#hasStarted && !this.isMuted) this.#handOver(port);
  }

  /** Takes no more turns, runs the cleanups, and flushes and closes the log. */
  async stop(): Promise<void> {
    const resident = this.actor ?? this.#endpoint;
    if (resident !== undefined) this.#parts.host.remove(resident);
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
    await this.actor?.stop();
  }

  /** From now on the actor takes no turn, and sends and receives nothing. */
  mute(): void {
    const { host, router } = this.#parts;
    const resident = this.actor ?? this.#endpoint;
    this.isMuted = true;
    if (resident !== undefined) host.remove(resident);
    router.detach(this.setup.id);
    if (router.gateway === this.#gateway) router.gateway = undefined;
    for (const port of this.#channels) port.removeAllListeners('message');
  }

  /** If corrupt files have ended a replica that has its state in memory, returns their error. */
  repairable(crash: unknown): Error | undefined {
    const { actor } = this;
    if (this.#repair === undefined || !actor?.hasBooted) return undefined;
    return corruptionBehind(crash, () => actor.checkFiles());
  }

  /**
   * Replaces the corrupt files of a muted replica with its state in memory, and releases its
   * resources. Resolves with the error that ends the incarnation. Never rejects.
   */
  async repair(corruption: Error): Promise<Error> {
    const repair = this.#repair as ReplicaRepair;
    const directory = this.setup.storageDir as string;
    try {
      try {
        repair.waitForDeletions();
        this.#parts.onRepair(directory);
        repair.write((this.actor as LocalActor).save);
      } finally {
        await this.release();
      }
      if (!RENAMES_OPEN_FILES) await sleep(BACKGROUND_WRITES_MS);
      const notice = repair.install();
      const outcome = `The replica has saved its state again, and lost no data. ${notice}`;
      this.#journal?.forget(basename(directory));
      reportRepair(this.#parts, this.setup.name, { corruption, outcome });
      return repairedError();
    } catch (failure) {
      return failedRepairError(corruption, failure);
    }
  }

  /** Releases the resources of a muted actor, without flushing its log. Never rejects. */
  async release(): Promise<void> {
    const steps = [
      ...this.#cleanups.splice(0),
      () => this.actor?.release(),
      () => this.#files?.close(),
      () => this.#identityFile?.close(),
      () => new Promise<void>((resolve) => this.#leaveJournal(resolve)),
      () => this.#parts.observer.remove(this.setup.name),
    ];
    for (const step of steps) {
      try {
        await step();
      } catch {
        // The actor has already ended, perhaps in an invalid state. Release the rest.
      }
    }
    for (const port of this.#channels) port.close();
  }

  #leaveJournal(done: () => void): void {
    if (this.#files === undefined || this.#journal === undefined) done();
    else this.#journal.leave(basename(this.#files.path), done);
  }

  readonly #takeChannel = async (): Promise<MessagePort> => {
    this.#takenChannel = await this.#firstChannel.promise;
    return this.#takenChannel;
  };

  #handOver(port: MessagePort): void {
    if (port === this.#takenChannel) return;
    if (this.#onChannel !== undefined) this.#onChannel(port);
    else port.close();
  }

  #startActor(binding: ActorBinding, log: ActorLog, records?: Iterable<Uint8Array>): void {
    const { host, router } = this.#parts;
    const { setup } = this;
    const actor = new LocalActor({ ...this.#parts, setup, binding, log, owner: this });
    this.actor = actor;
    router.attach(this.setup.id, actor);
    host.add(actor, () => actor.start(records));
  }

  #startEndpoint(binding: EndpointBinding): void {
    const { boot, directory, host, router, now } = this.#parts;
    const { setup, notices } = this;
    const endpoint = new Endpoint({
      ...setup,
      processOffset: boot.processOffset,
      router: this.#endpointRouter(),
      now,
      alarm: (deadline) => host.alarm(deadline),
      notices,
      isPaused: () => this.isPaused,
      onClose: (closed) => {
        if (!this.isMuted) router.detach(setup.id);
        host.remove(closed);
      },
    });
    this.#endpoint = endpoint;
    const deliver = (envelope: Envelope) => endpoint.deliver(envelope);
    router.attach(setup.id, {
      deliver: (it) => (this.#isHolding() ? this.#hold(it, deliver) : endpoint.deliver(it)),
      lost: (correlation) => endpoint.lost(correlation),
    });
    host.add(endpoint, () =>
      binding.serve(endpoint, {
        ...setup,
        complete: () => {
          throw new Error('an endpoint has no mailbox for completions; call its own code');
        },
        onStop: this.onStop,
        onChannel: this.onChannel,
        now,
        servers: () => directory.servers(),
        clusterVersion: () => directory.clusterVersion(),
        notices,
        guard: (work) => host.guard(endpoint, work),
        openRelay: this.#openRelay,
      }),
    );
  }

  /** An endpoint's own callbacks may run after it has ended. They must not send anything. */
  #endpointRouter(): EndpointOptions['router'] {
    const { router } = this.#parts;
    return {
      send: (from, incarnation, message) => {
        if (this.isMuted) return;
        if (this.#isHolding()) this.#hold(message, (copy) => router.send(from, incarnation, copy));
        else router.send(from, incarnation, message);
      },
      flush: () => router.flush(),
      get isReceiving() {
        return router.isReceiving;
      },
    };
  }

  readonly #openRelay: EndpointContext['openRelay'] = (deliver, blocking) => {
    const { router } = this.#parts;
    this.#gateway = {
      deliver: (it) => (this.#isHolding() ? this.#hold(it, deliver) : void deliver(it)),
      // Message loss between servers is not reported. The request times out instead.
      lost: () => {},
      flush: () => blocking?.flush(),
      keepAlive: () => blocking?.keepAlive(),
    };
    router.gateway = this.#gateway;
    return {
      forward: (server, message) => {
        if (this.isMuted) return;
        if (this.#isHolding()) this.#hold(message, (copy) => router.forward(server, copy));
        else router.forward(server, message);
      },
      flush: () => router.flush(),
      onOverflow: this.#parts.onOverflow,
    };
  };

  #openLog({ isMostlyIdle, segmentSizes, storesNothing, logOwner }: ActorBinding): ActorLog {
    const { name, storageDir, incarnation, isReplica, isVerified, journalError } = this.setup;
    if (storesNothing || this.#parts.boot.memory) return new MemoryLog();
    if (storageDir === undefined) return new RefusingLog();
    const error = isReplica ? checkPresence(storageDir) : undefined;
    if (error !== undefined) throw error;
    if (isReplica && journalError) throw failureError(journalError);
    const { boot, now, onLog } = this.#parts;
    const fsync = boot.fsync ? 'always' : 'never';
    // A power failure can only have happened before the first incarnation in this process.
    const mayRepair = incarnation === 1 && (!isReplica || mayHaveHoles(storageDir, fsync));
    const where = mayRepair ? repairIfInDoubt(storageDir, fsync) : undefined;
    const warn = (message: string): void => {
      onLog({ type: 'log', actor: name, at: now(), level: 'warn', message, fields: undefined });
    };
    if (where !== undefined) warn(`${CUT_LOG} ${where}`);
    const actorFiles = logOwner && new ActorLogFiles(storageDir, logOwner);
    this.#files = actorFiles ?? new NodeFiles(storageDir);
    const journal = this.#journal?.join(basename(storageDir), !isMostlyIdle, warn);
    const options = { directory: storageDir, fsync, files: this.#files, journal } as const;
    if (!isReplica) {
      const identity = actorFiles && verifiedIdentity(actorFiles, fsync, incarnation);
      return openDiskLog({ ...options, identity, ...(segmentSizes && { segmentSizes }) });
    }
    if (!isVerified || incarnation > 1) verifyContents(storageDir);
    const flags = new Int32Array(boot.flags);
    this.#repair = new ReplicaRepair({
      directory: storageDir,
      fsync,
      onProgress: () => {
        Atomics.add(flags, REPAIR_PROGRESS, 1);
        longTask.progress();
      },
    });
    this.#identityFile = new DiskIdentityFile(storageDir);
    const identity = new LogIdentityRecorder(this.#identityFile, crc32);
    return openDiskLog({ ...options, identity });
  }
}

async function bindingOf(
  setup: ActorSetup,
  module: UserModule,
): Promise<ActorBinding | EndpointBinding> {
  const exported =
    module.named(setup.exportName) ??
    (setup.exportName === ACTOR ? module.whole(isBinding) : undefined);
  const isFactory = typeof exported === 'function';
  const binding = isFactory ? await (exported as BindingFactory)(setup.input) : exported;
  if (isBinding(binding)) return binding;
  throw new TypeError(
    `${setup.module} does not export a binding '${setup.exportName}'; ` +
      `export const ${setup.exportName}: ActorBinding = { definition }`,
  );
}

function isBinding(value: unknown): value is ActorBinding | EndpointBinding {
  return typeof value === 'object' && value !== null && ('definition' in value || 'serve' in value);
}
