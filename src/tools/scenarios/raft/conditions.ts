/**
 * Picks a seed's special conditions: a fault script, stale message redelivery, and a permanent
 * one-way link failure.
 */
import type { FaultClass, World } from '../../sim/scenario.js';
import { FAULT_SCRIPTS, type FaultScriptName } from './fault-scripts.js';
import type { RaftPlan } from './plan.js';

const MILLI = 1000;
const LARGE_BYTES = 64 << 20;

/** The random faults that do not interrupt a fault script. */
const FAULTS_DURING_SCRIPT: readonly FaultClass[] = ['clock', 'disk', 'timers', 'mailbox', 'rot'];

/** Takes snapshots so often that a follower needs one after a short outage. */
function withSnapshots({ service, options, ...plan }: RaftPlan): RaftPlan {
  const snapshotEvery = 1 + (service.snapshotEvery % 8);
  return {
    ...plan,
    service: { ...service, snapshotEvery },
    options: { ...options, keepEntries: 0 },
  };
}

/** Prevents other nodes from deposing a healthy leader. */
function withStickyLeader({ options, ...plan }: RaftPlan): RaftPlan {
  return { ...plan, options: { ...options, preVote: true, checkQuorum: true } };
}

/** Uses commands of up to a megabyte, to reach the size limits of log records and batches. */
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

/** The settings that each fault script needs. */
const NEEDS: Readonly<Record<FaultScriptName, (plan: RaftPlan) => RaftPlan>> = {
  'leaders change rapidly': ({ options, load, ...rest }) => ({
    ...rest,
    // With one entry per message, followers receive old entries before the new leader's own.
    options: { ...options, windowEntries: 1, appendBytesMax: 1 },
    load: { ...load, membership: false },
  }),
  'timeoutNow arrives late': (plan) => {
    const { options, load, ...rest } = withStickyLeader(plan);
    return {
      ...rest,
      options: { ...options, leaseReads: true },
      load: { ...load, transfers: true, readsPercent: 50 },
    };
  },
  'two leaders send one snapshot': (plan) => {
    const { service, ...rest } = withSnapshots(plan);
    return { ...rest, service: { ...service, snapshotBytes: 500, pieceBytes: 200 } };
  },
  'a snapshot replaces a tail': (plan) => {
    const { options, ...rest } = withSnapshots(plan);
    // In half of the seeds, an isolated leader stays leader until its successor contacts it.
    const stays = plan.service.snapshotEvery % 2 === 1;
    const bold = stays ? { checkQuorum: false, preVote: false, leaseReads: false } : {};
    return { ...rest, options: { ...options, ...bold, uncommittedBytesMax: LARGE_BYTES } };
  },
  'a node is lost while members change': (plan) => {
    const { load, ...rest } = withStickyLeader(withSnapshots(plan));
    return { ...rest, load: { ...load, membership: true } };
  },
  'timeoutNow reaches a non-voter': ({ load, ...rest }) => {
    return { ...rest, load: { ...load, membership: true, transfers: true } };
  },
};

/** Adjusts the plan so that the script can complete several times in a run. */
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
 * Adds the special conditions to a plan. They use separate random streams, so they do not change
 * the seed's other choices. Renaming a stream would change the runs of the regression seeds.
 */
export function withConditions(given: RaftPlan, { sim, nodes }: World): RaftPlan {
  const random = sim.stream('plan.extra.58');
  if (nodes > 2 && sim.stream('plan.churn').bernoulli(1, 8)) {
    const plan = { ...given, members: nodes, classes: FAULTS_DURING_SCRIPT, isNoisy: true };
    return withFaultScript(plan, 'leaders change rapidly');
  }
  if (random.bernoulli(1, 4)) return given;
  const { load, options, service, ...rest } = given;
  const hasScript = random.bernoulli(2, 3);
  const losesMembers = random.bernoulli(1, 2);
  const sendsInvalidRequests = random.bernoulli(1, 2);
  const script = random.pick(FAULT_SCRIPTS.filter((it) => it !== 'leaders change rapidly'));
  const hasStaleMessages = random.bernoulli(1, 2);
  const isSevered = random.bernoulli(1, 6) && !hasScript;
  const burstMax = random.pick([1, 1, 5, 50] as const);
  const uncommittedBytesMax = random.pick([1000, LARGE_BYTES, LARGE_BYTES] as const);
  const isUneven = random.bernoulli(1, 3);
  // A large snapshot in small chunks would take too long to send.
  const isLarge = service.snapshotBytes > 1000;
  const pieceBytes = isLarge ? 10_000 : random.pick([50, LARGE_BYTES] as const);
  // In most seeds, no crash or partition interrupts the script.
  const classes = hasScript && random.bernoulli(3, 4) ? FAULTS_DURING_SCRIPT : undefined;
  const isNoisy = random.bernoulli(1, 2);
  const isPaced = random.bernoulli(1, 2);
  const retainedBytesMax = sim.stream('plan.retention').pick([undefined, undefined, 0, 300]);
  const plan = {
    ...rest,
    ...(classes && { classes }),
    load: { ...load, burstMax, sendsInvalidRequests },
    options: { ...options, uncommittedBytesMax },
    service: { ...service, pieceBytes, isUneven, isPaced, retainedBytesMax },
    losesMembers,
    hasStaleMessages,
    isSevered,
    isNoisy,
  };
  // Bulk load is too slow to simulate on more than one node.
  if (nodes === 1 && random.bernoulli(1, 6)) return withBulk(plan);
  return hasScript ? withFaultScript(plan, script) : plan;
}
