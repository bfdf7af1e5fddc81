/**
 * A Raft node: its machine, the log cache with the payloads, the snapshots, and the service that
 * applies what is committed. The leader's entries leave with the turn, in parallel with its own
 * disk write; votes and acknowledgements wait for the disk.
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
import {
  type SnapshotSource,
  SnapshotStore,
  type SnapshotStoreOptions,
  type StoredSnapshot,
  wholeOf,
} from './snapshot-store.js';
import { appendHeader, encodeMessage, KIND_OF, snapshotHeader } from './wire.js';

/**
 * What the log replicates: the consumer of the apply stream. Entries come in the order of the log,
 * without gaps, each once in a life; after a snapshot the next is the one behind it. To let the log
 * be shortened it calls `complete('service', { type: 'snapshotTaken', index, bytes })`.
 */
export interface RaftService {
  /** A committed entry; `command` is null for one of the protocol's own. A view: copy it. */
  apply(index: number, term: number, command: Uint8Array | null): void;
  /** The state is the one that `bytes` hold, and nothing else. */
  restore(index: number, term: number, bytes: Uint8Array): void;
  /** This node leads that term from now on. */
  elected?(term: number): void;
  /** It does not any more: what it took and has not applied may come true, or never. */
  resigned?(): void;
  /** In the place of `restore`, if it is there: for who reads a large snapshot piece by piece. */
  restoreFrom?(index: number, term: number, source: SnapshotSource): void;
}

export interface RaftPorts extends ActorPorts {
  readonly log: LogCache;
  readonly snapshots: SnapshotStore;
  readonly service: RaftService;
}

/** The ports of a node that only its service must be added to. */
export function raftPorts(
  service: RaftService,
  options: SnapshotStoreOptions = {},
  log: LogCache = new LogCache(),
): Omit<RaftPorts, keyof ActorPorts> {
  return { log, snapshots: new SnapshotStore(options), service };
}

/** What is given at spawn. */
export interface RaftSpawnInput {
  readonly options: RaftOptions;
  /** The members of a new system, the same for all of them; `NO_MEMBERS` of one that joins. */
  readonly configuration: Configuration;
  /**
   * All members begin their first lives now, and nothing of what ran before is left. Then there is
   * no leader to wait for: they campaign at once, one soon after the other.
   */
  readonly beginTogether?: boolean;
}

/** Term and vote as they stand on disk, about: for the labs' count of bytes. */
const HARD_STATE_BYTES = 16;

/** So much of the shortest time-out lies between the first campaigns of two members. */
const FIRST_SHARE = 1 / 4;
/** One that has more to execute before it can serve leaves the others that time, about. */
const MICROS_PER_BYTE = 1 / 50;

/** When a member that begins with all others campaigns; undefined: after a time-out, as ever. */
function firstCampaign(
  { name, incarnation, input }: Boot<RaftSpawnInput>,
  log: LogMetadata,
): { readonly firstMicros: Micros } | undefined {
  if (input.beginTogether !== true || incarnation > 1) return undefined;
  const place = effectiveConfiguration(log).voters.indexOf(name);
  if (place < 0) return undefined;
  const { electionMinMicros } = input.options;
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
  // The disk is about to let go of the records before those that go on.
  log.hold(effect.writesTail ? effect.log.lastIndex : metadata.index);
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
  forgetRecords: ({ before, snapshotIndex }, { storage, snapshots }) => {
    storage.forget(before);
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
  tellOffice: ({ isLeader, term }, { service }) => {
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

/** The node around a machine: `raftMachine`, or one that the simulator has broken on purpose. */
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
      return { id: name, options: input.options, ...recovered, now, draw: draw(), ...first };
    },
    receive: eventsOf,
    perform,
  });
}

export const raftActor = defineRaftActor(raftMachine);
