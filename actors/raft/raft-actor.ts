/**
 * The Raft actor. It connects the machine to the log cache, the snapshot store and the service that
 * applies committed entries. A leader sends entries in parallel with its own disk write. Votes and
 * acknowledgements are sent only after the disk write.
 */

import type { Configuration } from '../../machines/raft/configuration.js';
import type { RaftEffect } from '../../machines/raft/effects.js';
import {
  bytesOf,
  effectiveConfiguration,
  type LogMetadata,
} from '../../machines/raft/log-metadata.js';
import { raftMachine } from '../../machines/raft/machine.js';
import type { RaftOptions } from '../../machines/raft/state.js';
import { type ActorDefinition, defineActor, type EffectTable } from '../define-actor.js';
import { LogCache, packEntries, skipPacked } from '../log-cache.js';
import type { ActorPorts, Boot, Micros, RouterPort } from '../ports.js';
import {
  type Caller,
  encodeAdminResult,
  encodeProposeResult,
  encodeReadResult,
  encodeRefusal,
  encodeStatus,
} from './clients.js';
import { commandOf, ownEntry } from './entries.js';
import { eventsOf } from './inbox.js';
import { entriesHeader, hardStateRecord, recover, writeSnapshot } from './records.js';
import { type AppliedState, saveState } from './save-state.js';
import {
  type SnapshotSource,
  SnapshotStore,
  type SnapshotStoreOptions,
  type StoredSnapshot,
  wholeOf,
} from './snapshot-store.js';
import { appendHeader, encodeMessage, KIND_OF, snapshotHeader } from './wire.js';

/**
 * The state machine that Raft replicates. It receives entries in log order, without gaps, once per
 * incarnation. After a `restore`, entries continue at the snapshot's index plus one.
 *
 * To compact the log, call `ServiceContext.snapshot`. A service embedded directly in the actor
 * calls `complete('service', { type: 'snapshotTaken', index, bytes })` instead.
 */
export interface RaftService {
  /**
   * Applies a committed entry. `command` is null for Raft's no-op and configuration entries. It is
   * a view into the log, so copy it to keep it.
   */
  apply(index: number, term: number, command: Uint8Array | null): void;
  /** Replaces the whole state with the snapshot in `bytes`. */
  restore(index: number, term: number, bytes: Uint8Array): void;
  /** Called when this node becomes the leader of `term`. */
  elected?(term: number): void;
  /** Called when this node steps down. Proposals not yet applied may or may not commit. */
  resigned?(): void;
  /** If defined, called instead of `restore`, so the service can read a snapshot in chunks. */
  restoreFrom?(index: number, term: number, source: SnapshotSource): void;
  /**
   * The current state, for a repair. Without it, the repair copies the latest snapshot.
   * @internal
   */
  appliedState?(): AppliedState | undefined;
}

export interface RaftPorts extends ActorPorts {
  readonly log: LogCache;
  readonly snapshots: SnapshotStore;
  readonly service: RaftService;
}

/** Creates the Raft-specific ports of a node for the given service. */
export function raftPorts(
  service: RaftService,
  options: SnapshotStoreOptions = {},
  log: LogCache = new LogCache(),
): Omit<RaftPorts, keyof ActorPorts> {
  return { log, snapshots: new SnapshotStore(options), service };
}

/** The input that a Raft actor is spawned with. */
export interface RaftSpawnInput {
  readonly options: RaftOptions;
  /** The initial configuration, identical on all initial members; `NO_MEMBERS` when joining. */
  readonly configuration: Configuration;
  /**
   * Set when all members start at the same time and no earlier instance is still running. There is
   * then no leader to wait for, so the members campaign immediately, slightly staggered.
   */
  readonly beginTogether?: boolean;
  /**
   * Set when so many groups start on the same threads that an election takes longer than the
   * stagger. Only the first member then campaigns immediately. On a small machine that also puts
   * the leaders on one thread, where they share messages and syncs.
   */
  readonly isCrowded?: boolean;
  /**
   * Element 0 is 1 while the disk may be an old copy; see `RaftInput.mayBeOutdated`. The owner
   * clears it in shared memory, so that later incarnations start normally.
   */
  readonly mayBeOutdated?: ArrayLike<number>;
}

/** The approximate size of the term and vote on disk, for `persistBytes`. */
const HARD_STATE_BYTES = 16;

/** The delay between two members' first elections, as a fraction of the minimum timeout. */
const FIRST_SHARE = 1 / 4;
/** Estimated replay time per log byte. A member with more to replay campaigns later. */
const MICROS_PER_BYTE = 1 / 50;

/** The first election timeout under `beginTogether`. Undefined means a normal random timeout. */
function firstCampaign(
  { name, incarnation, input }: Boot<RaftSpawnInput>,
  log: LogMetadata,
): { readonly firstMicros: Micros } | undefined {
  if (input.beginTogether !== true || incarnation > 1) return undefined;
  const { voters } = effectiveConfiguration(log);
  const place = voters.indexOf(name);
  if (place < 0) return undefined;
  const { electionMinMicros, electionMaxMicros } = input.options;
  if (place > 0 && input.isCrowded) {
    const slotMicros = (electionMaxMicros - electionMinMicros) / (voters.length - 1);
    return { firstMicros: electionMinMicros + Math.floor(place * slotMicros) };
  }
  const replayMicros = MICROS_PER_BYTE * bytesOf(log, log.firstIndex, log.lastIndex);
  const firstMicros = place * FIRST_SHARE * electionMinMicros + replayMicros;
  return { firstMicros: Math.round(Math.min(firstMicros, electionMinMicros)) };
}

type Row<T extends RaftEffect['type']> = (
  effect: Extract<RaftEffect, { type: T }>,
  ports: RaftPorts,
) => void;

const sendSnapshot: Row<'sendSnapshot'> = (effect, { snapshots, router }) => {
  const { to, lastIndex, offset } = effect;
  const { metadata, source } = snapshots.pin(to, lastIndex);
  const bytes = source.read(offset, snapshots.pieceBytes);
  const isLast = offset + bytes.byteLength === source.sizeBytes;
  const header = snapshotHeader(effect, metadata, isLast);
  router.send({ to, kind: 'raftSnapshot', payload: [header, bytes] });
};

const persistSnapshot: Row<'persistSnapshot'> = (effect, { snapshots, log, storage }) => {
  const { snapshot: metadata, isReset } = effect;
  const bytes = effect.bytes === 'incoming' ? snapshots.takePieces() : effect.bytes;
  snapshots.put(metadata, bytes);
  if (isReset) log.reset(metadata.index);
  else log.compactTo(effect.log.firstIndex - 1);
  log.hold(effect.heldUpTo);
  writeSnapshot(effect, bytes, log, storage);
};

const apply: Row<'apply'> = ({ first, last, runs }, { log, service }) => {
  let run = 0;
  let { 0: term, 1: left } = runs[0] as readonly [number, number];
  log.forEach(first, last, (index, entry) => {
    if (left === 0) [term, left] = runs[++run] as readonly [number, number];
    left--;
    service.apply(index, term, commandOf(entry));
  });
};

const admit: Row<'admit'> = ({ first, term, waiters }, { router }) => {
  for (const [offset, waiter] of waiters.entries()) {
    const payload = encodeProposeResult({ isLeader: true, term, index: first + offset });
    reply(router, waiter, 'raftProposeResult', payload);
  }
};

function restoreService(
  service: RaftService,
  { index, term }: { readonly index: number; readonly term: number },
  snapshot: StoredSnapshot,
): void {
  if (service.restoreFrom === undefined) service.restore(index, term, wholeOf(snapshot));
  else service.restoreFrom(index, term, snapshot.source);
}

function reply(
  router: RouterPort,
  waiter: unknown,
  kind: 'raftProposeResult' | 'raftReadResult' | 'raftAdminResult',
  payload: Uint8Array,
): void {
  const { client: to, correlation } = waiter as Caller;
  router.send({ to, kind, rpc: 'reply', correlation, payload });
}

const perform: EffectTable<typeof raftMachine, RaftPorts> = {
  persistHardState: ({ currentTerm, votedFor, token }, { storage }) => {
    storage.write(hardStateRecord(currentTerm, votedFor), token);
  },
  persistEntries: ({ first, runs, skip, entries, token }, { log, storage }) => {
    const packed = skipPacked(entries, skip);
    const count = runs.reduce((sum, run) => sum + run[1], 0);
    log.cutAfter(first - 1);
    log.append(first, count, packed);
    storage.write([entriesHeader(first, runs), packed], token);
  },
  persistOwnEntry: ({ index, term, configuration, token }, { log, storage }) => {
    const packed = packEntries([ownEntry(configuration)]);
    log.append(index, 1, packed);
    storage.write([entriesHeader(index, [[term, 1]]), packed], token);
  },
  persistSnapshot,
  trimLog: ({ upTo, heldUpTo }, { log }) => {
    log.compactTo(upTo);
    log.hold(heldUpTo);
  },
  forgetRecords: ({ before, snapshotIndex }, { storage, snapshots }) => {
    if (before !== null) storage.forget(before);
    snapshots.forgetOlder(snapshotIndex);
  },
  send: ({ to, message, after }, { router }) => {
    router.send({ to, kind: KIND_OF[message.type], payload: encodeMessage(message), after });
  },
  replicate: (effect, { log, router }) => {
    const { to, first, last } = effect;
    const payload = [appendHeader(effect), ...log.slice(first, last)];
    router.send({ to, kind: 'raftAppend', payload });
  },
  sendSnapshot,
  releaseSnapshot: ({ to }, { snapshots }) => snapshots.release(to),
  discardSnapshot: ({ bytes }, { snapshots }) => snapshots.discard(bytes),
  storeChunk: ({ offset, bytes }, { snapshots }) => snapshots.addPiece(offset, bytes),
  dropChunks: (_, { snapshots }) => snapshots.dropPieces(),
  apply,
  restore: ({ snapshot: { index, term } }, { snapshots, service }) => {
    restoreService(service, { index, term }, snapshots.latest as StoredSnapshot);
  },
  admit,
  refuse: (effect, { router }) => {
    const kind = effect.request === 'read' ? 'raftReadResult' : 'raftProposeResult';
    const payload = encodeRefusal(effect);
    for (const waiter of effect.waiters) reply(router, waiter, kind, payload);
  },
  answerReads: ({ index, waiters }, { router }) => {
    const payload = encodeReadResult({ ok: true, index });
    for (const waiter of waiters) reply(router, waiter, 'raftReadResult', payload);
  },
  reportLeadership: ({ isLeader, term }, { service }) => {
    if (isLeader) service.elected?.(term);
    else service.resigned?.();
  },
  reportLostEntries: ({ node, index }, { logger }) => {
    const what = `replica '${node}' has lost log entries that it acknowledged (up to ${index})`;
    const why = 'its data directory is an old copy, or its disk lost synced writes';
    const next = "The leader is sending them again. Check that disk, and use 'admin replace'";
    logger.log('warn', `${what}: ${why}. ${next} instead of restoring one server from a copy.`);
  },
  answerStatus: ({ waiter, status }, { log, router }) => {
    const payload = encodeStatus(status, HARD_STATE_BYTES + log.sizeBytes);
    reply(router, waiter, 'raftAdminResult', payload);
  },
  answerAdmin: ({ waiter, outcome }, { router }) => {
    reply(router, waiter, 'raftAdminResult', encodeAdminResult(outcome));
  },
  setTimer: ({ timer, delayMicros }, { timers }) => timers.set(timer, delayMicros),
  cancelTimer: ({ timer }, { timers }) => timers.cancel(timer),
};

/** Defines the Raft actor for `raftMachine`, or for a variant with an injected bug. */
export function defineRaftActor(
  machine: typeof raftMachine,
): ActorDefinition<typeof raftMachine, RaftPorts, RaftSpawnInput> {
  return defineActor<typeof raftMachine, RaftPorts, RaftSpawnInput>(machine, {
    boot: (boot, { log, snapshots, service }) => {
      const { name, input, records, now, draw } = boot;
      const recovered = recover(records, input.configuration, log, snapshots);
      const { latest } = snapshots;
      if (latest !== undefined) {
        restoreService(service, latest.metadata, latest);
      }
      const first = firstCampaign(boot, recovered.log);
      const mayBeOutdated = input.mayBeOutdated?.[0] === 1;
      const { options } = input;
      return { id: name, options, ...recovered, now, draw: draw(), mayBeOutdated, ...first };
    },
    receive: eventsOf,
    perform,
    save: ({ state: { context }, writtenToken }, { log, snapshots, service }, files) => {
      const applied = service.appliedState?.();
      saveState({ context, writtenToken, cache: log, snapshots, applied }, files);
    },
  });
}

export const raftActor = defineRaftActor(raftMachine);
