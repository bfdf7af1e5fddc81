/** Assembles a replica for a worker thread: a Raft node, its service and a state machine. */

import type { MessagePort } from 'node:worker_threads';
import { LogCache, RECENT_BYTES } from '../../../../actors/log-cache.js';
import type { SnapshotTaken } from '../../../../actors/raft/inbox.js';
import { entriesIn } from '../../../../actors/raft/records.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { defaultPace, Rsm, type RsmHost } from '../../../../actors/rsm/rsm.js';
import { type RsmSpawnInput, rsmActor } from '../../../../actors/rsm/rsm-actor.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { ActorBinding, PortContext } from '../../../runtime/host/binding.js';
import { THREAD_LOOP } from '../../../runtime/support/event-loop.js';
import { type ProbedReplica, type RaftState, ReplicaProbe } from '../../telemetry/replica-probe.js';
import { ReplicaStats } from '../../telemetry/replica-stats.js';
import { type DiskShare, logBytesMaxOn, retainedBytesMaxOn } from '../log-budget.js';
import { WATCH_MEMORY } from '../memory-space.js';
import { ClockWatch } from './clock-watch.js';
import { connectFailureHints } from './failure-hints.js';
import { connectKeepalives } from './keepalives.js';
import { MemoryGauge } from './memory-gauge.js';
import { laterIn, SnapshotTaker } from './snapshot-taker.js';
import { connectWakeUps } from './wake-ups.js';

export const SELF_CHECK = 'check';
/** Hands the channel to `SnapshotGate.connect`. */
export const SNAPSHOT_GATE = 'gate';

/** Delays snapshots that may lose state. The replica keeps its log meanwhile. */
export interface SnapshotGate {
  /**
   * Called before each snapshot. After a refusal, it may be called again in every turn. If the gate
   * refuses, it may call `capture`, which encodes the present state and returns a function that
   * writes that snapshot. The gate must not allow another snapshot before it calls that function.
   */
  allows(capture: () => () => void): boolean;
  /** The gate calls `takeSnapshot` to retry a snapshot that it has refused. */
  connect(port: MessagePort, takeSnapshot: () => void): void;
}

/** The checks of a state machine whose `snapshot` and `restore` are a user's code. */
export interface SnapshotChecks {
  readonly gate: SnapshotGate;
  /** Answers `SELF_CHECK`, once all committed entries have been applied. */
  sample(): unknown;
  /** See `RsmHost.canSnapshot`. */
  canSnapshotAtEnd(): boolean;
}

/** The parts that are created for each incarnation of a replica. */
export interface ReplicaParts {
  readonly machine: StateMachine;
  /** Background work that the replica does while it is the leader. */
  readonly work?: LeaderWork;
  readonly checks?: SnapshotChecks | undefined;
  /** See `ReplicaMemory.watcherCount`. */
  readonly watcherCount?: () => number | undefined;
  /** See `connectFailureHints`. */
  readonly hintDelayMs?: number;
}

/** The binding of a replica. Each incarnation gets a new state machine. */
export function replicaBinding(input: unknown, create: () => StateMachine): ActorBinding {
  return workingReplicaBinding(input, () => ({ machine: create() }));
}

export function workingReplicaBinding(
  input: unknown,
  create: (context: PortContext, probe: ReplicaProbe | undefined) => ReplicaParts,
): ActorBinding {
  const { rsm, beginTogether = false, logMemoryBytes = Infinity } = input as RsmSpawnInput;
  const recentBytes = Math.min(RECENT_BYTES(), logMemoryBytes);
  return {
    definition: rsmActor,
    ports: (context: PortContext) => {
      const archive = entriesIn(context.thread?.archive);
      const log = new LogCache({ archive, recentBytes, isReused: true });
      if (archive === undefined) log.retainedBytesMax = logMemoryBytes;
      const snapshots = new SnapshotStore({ files: context.thread?.openSnapshots() });
      const done = (event: SnapshotTaken) => context.complete('service', event);
      const taker = new SnapshotTaker({ snapshots, log, later: laterIn(context), done });
      const snapshotBytes = (): number => snapshots.latest?.source.sizeBytes ?? 0;
      const probe = attachProbe(context, {
        snapshotBytes,
        appliedIndex: () => replicated.lastApplied,
        logBytes: () => log.sizeBytes,
      });
      const { machine, checks, watcherCount, hintDelayMs, ...work } = create(context, probe);
      context.thread?.onShow(() => {
        const { lastApplied: appliedIndex, commandCount } = replicated;
        return { ...(machine.show?.() as object | undefined), appliedIndex, commandCount };
      });
      const replicated: Replicated = new Replicated(machine, new Sessions(rsm.sessionTtlMicros));
      const clockWatch = watchClocks(context);
      let allowanceBytes = 0;
      const host = {
        log,
        complete: (port: string, event: unknown) => context.complete(port, event),
        snapshot: gatedSnapshots(context, { taker, probe, gate: checks?.gate }),
        replay: { snapshotBytes, allowanceBytes: () => allowanceBytes, random: THREAD_LOOP.random },
        ...(clockWatch && { readClock: (now: number) => clockWatch.read(now) }),
        clusterVersion: context.thread?.clusterVersion,
        canSnapshot: () => checks?.canSnapshotAtEnd() ?? true,
        ...work,
      } satisfies RsmHost;
      const pace = {
        ...defaultPace(),
        yieldsAtStartup: beginTogether && context.incarnation === 1,
      };
      const service = new Rsm(replicated, rsm, host, { pace });
      const gauge = new MemoryGauge(replicated, () => ({
        syncMicros: context.thread?.syncMicros() ?? 0,
        watcherCount: watcherCount?.(),
      }));
      context.onStop(() => {
        clockWatch?.close();
        gauge.close();
        taker.close();
        service.shutDown();
      });
      connectFailureHints(context, hintDelayMs);
      connectKeepalives(context);
      connectWakeUps(context);
      context.thread?.onTurn(() => gauge.look());
      const onDiskShare = (share: DiskShare): void => {
        if (archive === undefined) return;
        log.retainedBytesMax = retainedBytesMaxOn(share);
        if (rsm.maxRaftState !== Infinity) return;
        allowanceBytes = share.allowanceBytes;
        const logBytes = log.bytesAfter(snapshots.latest?.metadata.index ?? 0);
        if (logBytes <= logBytesMaxOn(share, snapshotBytes(), logBytes)) return;
        service.whenCurrent(() => service.takeSnapshot());
      };
      serveChannels(context, { service, gauge, onDiskShare, checks, ...work });
      return { log, snapshots, service };
    },
  };
}

interface SnapshotParts {
  readonly taker: SnapshotTaker;
  readonly probe: ReplicaProbe | undefined;
  readonly gate: SnapshotGate | undefined;
}

/** Starts a snapshot at once, or lets the gate start it after a check of its state. */
function gatedSnapshots({ thread }: PortContext, parts: SnapshotParts): RsmHost['snapshot'] {
  const { taker, probe, gate } = parts;
  return (index, take, onStart) => {
    const start = (state: typeof take): boolean => {
      probe?.snapshotStarted(index, thread?.now() ?? 0);
      return taker.take(index, state());
    };
    const capture = () => {
      const state = take();
      return () => thread?.guard(() => start(() => state) && onStart());
    };
    return !taker.isTaking && gate?.allows(capture) !== false && start(take);
  };
}

interface ChannelParts extends Omit<ReplicaParts, 'machine'> {
  readonly service: Rsm;
  readonly gauge: MemoryGauge;
  readonly onDiskShare: (share: DiskShare) => void;
}

/**
 * Handles the messages on the replica's channels. A message subscribes to memory reports, reports
 * disk space, lists new addresses, carries a survey of the voters, connects the snapshot gate, or
 * requests a sample or a snapshot.
 */
function serveChannels(context: PortContext, parts: ChannelParts): void {
  const { thread } = context;
  const { service, gauge, onDiskShare, checks, work } = parts;
  const takeSnapshot = (): void => service.whenCurrent(() => service.takeSnapshot());
  thread?.onChannel((port) => {
    port.on('message', function receive(wanted) {
      if (wanted === SNAPSHOT_GATE) {
        port.off('message', receive);
        return checks?.gate.connect(port, () => thread.guard(takeSnapshot));
      }
      if (wanted === WATCH_MEMORY) return gauge.watch(port);
      if (wanted?.type === 'diskShare') return thread.guard(() => onDiskShare(wanted));
      if (wanted === SELF_CHECK) {
        const answer = (): void => {
          port.postMessage(checks?.sample());
          port.close();
        };
        return thread.guard(() => service.whenCurrent(answer));
      }
      thread.guard(() => {
        if (Array.isArray(wanted)) work?.readdress?.(wanted);
        else if (wanted?.type === 'votersSurveyed') context.complete('survey', wanted);
        else takeSnapshot();
      });
      port.close();
    });
  });
}

/** Returns undefined in the simulator, and if the replica was spawned without statistics. */
function attachProbe(
  { input, thread }: PortContext,
  replica: Omit<ProbedReplica, 'stats' | 'report'>,
): ReplicaProbe | undefined {
  const buffer = (input as { readonly stats?: SharedArrayBuffer } | undefined)?.stats;
  if (thread === undefined || buffer === undefined) return undefined;
  const stats = new ReplicaStats(buffer);
  const probe = new ReplicaProbe({ ...replica, stats, report: thread.report });
  thread.onTurn((state, now, startedAt) => probe.turn(state as RaftState, startedAt, now));
  thread.onSync((micros, cpuMicros) => probe.synced(micros, cpuMicros));
  return probe;
}

function watchClocks({ complete, thread }: PortContext): ClockWatch | undefined {
  if (thread === undefined) return undefined;
  return new ClockWatch({
    now: () => thread.now(),
    // biome-ignore lint/plugin: only actor threads run replicas, and tests set their clock here.
    unixMs: () => Date.now(),
    clusterClock: () => thread.clusterClock(),
    onChange: () => complete('clock', 'changed'),
  });
}
