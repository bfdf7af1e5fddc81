/**
 * Picks a seed's special conditions: a fault script, stale message redelivery, and a permanent
 * one-way link failure.
 */
import type { FaultClass, World } from '../../scenario.js';
import { FAULT_SCRIPTS, type FaultScriptName } from './fault-scripts.js';
import type { RaftPlan } from './plan.js';

const MILLI = 1000;
const LARGE_BYTES = 64 << 20;

/** What spoils no plot. */
const FAULTS_DURING_SCRIPT: readonly FaultClass[] = ['clock', 'disk', 'timers', 'mailbox', 'rot'];

/** Snapshots so often that whoever is away for a moment needs one. */
function withSnapshots({ service, options, ...plan }: RaftPlan): RaftPlan {
  const snapshotEvery = 1 + (service.snapshotEvery % 8);
  return {
    ...plan,
    service: { ...service, snapshotEvery },
    options: { ...options, keepEntries: 0 },
  };
}

/** Nobody deposes a leader that works. */
function withStickyLeader({ options, ...plan }: RaftPlan): RaftPlan {
  return { ...plan, options: { ...options, preVote: true, checkQuorum: true } };
}

/** Megabytes in a command, a turn and the log: the bounds of records, events and marks are met. */
function withBulk({ load, options, service, ...plan }: RaftPlan): RaftPlan {
  const rewrittenBytesMax = options.rewrittenBytesMax === 0 ? 0 : LARGE_BYTES;
  return {
    ...plan,
    options: { ...options, uncommittedBytesMax: LARGE_BYTES, rewrittenBytesMax },
    service: { ...service, snapshotEvery: 290, isPaced: true },
    load: { ...load, paceMicros: 5 * MILLI, readsPercent: 0, burstMax: 1, hasBulk: true },
    classes: ['timers'],
    targetedFaults: [],
  };
}

/** The settings without which a plot could not happen. */
const NEEDS: Readonly<Record<FaultScriptName, (plan: RaftPlan) => RaftPlan>> = {
  'the call to campaign comes late': (plan) => {
    const { options, load, ...rest } = withStickyLeader(plan);
    return {
      ...rest,
      options: { ...options, leaseReads: true },
      load: { ...load, transfers: true, readsPercent: 50 },
    };
  },
  'a snapshot has two authors': (plan) => {
    const { service, ...rest } = withSnapshots(plan);
    return { ...rest, service: { ...service, snapshotBytes: 500, pieceBytes: 200 } };
  },
  'a snapshot replaces a tail': (plan) => {
    const { options, ...rest } = withSnapshots(plan);
    // A leader that is cut off stays one, in half of the seeds, until it hears the next.
    const stays = plan.service.snapshotEvery % 2 === 1;
    const bold = stays ? { checkQuorum: false, preVote: false, leaseReads: false } : {};
    return { ...rest, options: { ...options, ...bold, uncommittedBytesMax: LARGE_BYTES } };
  },
  'a node is lost while members change': (plan) => {
    const { load, ...rest } = withStickyLeader(withSnapshots(plan));
    return { ...rest, load: { ...load, membership: true } };
  },
  'who has no vote is called to campaign': ({ load, ...rest }) => {
    return { ...rest, load: { ...load, membership: true, transfers: true } };
  },
};

/** The plan in which that plot can happen, several times in a run. */
export function withFaultScript(plan: RaftPlan, script: FaultScriptName): RaftPlan {
  const { options, load, ...rest } = NEEDS[script](plan);
  const electionMinMicros = Math.min(options.electionMinMicros, 150 * MILLI);
  const times = {
    electionMinMicros,
    electionMaxMicros: 2 * electionMinMicros,
    heartbeatMicros: Math.floor(electionMinMicros / 5),
  };
  const paceMicros = Math.min(load.paceMicros, 50 * MILLI);
  return {
    ...rest,
    options: { ...options, ...times },
    load: { ...load, paceMicros, adminMicros: 500 * MILLI },
    targetedFaults: [],
    script,
  };
}

/**
 * Drawn from a stream of its own, so that nothing else moves that a seed draws. The stream's name
 * is one that gives nothing to the seeds that tests know by the bugs that they found.
 */
export function withConditions(given: RaftPlan, { sim, nodes }: World): RaftPlan {
  const random = sim.stream('plan.extra.58');
  if (random.chance(1, 4)) return given;
  const { load, options, service, ...rest } = given;
  const hasScript = random.chance(2, 3);
  const losesMembers = random.chance(1, 2);
  const sendsInvalidRequests = random.chance(1, 2);
  const script = random.pick(FAULT_SCRIPTS);
  const hasStaleMessages = random.chance(1, 2);
  const isSevered = random.chance(1, 6) && !hasScript;
  const burstMax = random.pick([1, 1, 5, 50] as const);
  const uncommittedBytesMax = random.pick([1000, LARGE_BYTES, LARGE_BYTES] as const);
  const isUneven = random.chance(1, 3);
  // A large snapshot in many pieces takes for ever.
  const isLarge = service.snapshotBytes > 1000;
  const pieceBytes = isLarge ? 10_000 : random.pick([50, LARGE_BYTES] as const);
  // A plot takes its time, and most seeds leave it that.
  const classes = hasScript && random.chance(3, 4) ? FAULTS_DURING_SCRIPT : undefined;
  const isNoisy = random.chance(1, 2);
  const isPaced = random.chance(1, 2);
  const plan = {
    ...rest,
    ...(classes && { classes }),
    load: { ...load, burstMax, sendsInvalidRequests },
    options: { ...options, uncommittedBytesMax },
    service: { ...service, pieceBytes, isUneven, isPaced },
    losesMembers,
    hasStaleMessages,
    isSevered,
    isNoisy,
  };
  // Each node more has all these bytes to hash.
  if (nodes === 1 && random.chance(1, 6)) return withBulk(plan);
  return hasScript ? withFaultScript(plan, script) : plan;
}
