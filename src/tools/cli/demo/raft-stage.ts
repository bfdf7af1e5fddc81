/**
 * The demo's Raft stage. Five nodes on worker threads elect a leader. The stage kills the leader's
 * thread and checks that the next leader has the committed entry.
 */
import { join } from 'node:path';
import { RaftCluster } from '../../../services/raft/index.js';
import { formatDuration } from '../quantities.js';
import type { StageContext, StageReport } from './stage.js';

const NODES = 5;
/** A long timeout, so that the demo also passes on a busy machine. */
const LONG_TIMEOUT = { timeoutMs: 120_000 } as const;

export const RAFT_TITLE = `Raft: leader election and failover with ${NODES} nodes`;

export async function raftStage(context: StageContext): Promise<StageReport> {
  const { scratch, signal } = context;
  const startedMs = context.nowMs();
  const raft = await RaftCluster.start({ nodes: NODES, dataDir: join(scratch, 'raft') });
  const close = (): void => void raft.close();
  signal.addEventListener('abort', close);
  try {
    signal.throwIfAborted();
    return await loseLeader(raft, context, startedMs);
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener('abort', close);
    await raft.close();
  }
}

async function loseLeader(
  raft: RaftCluster,
  { nowMs, narrate }: StageContext,
  startedMs: number,
): Promise<StageReport> {
  await raft.leader(LONG_TIMEOUT);
  const electionMs = nowMs() - startedMs;
  const {
    node: first,
    index,
    term,
  } = await raft.submit('committed by the first leader', LONG_TIMEOUT);
  narrate(
    `each node has its own thread and log; ${first} leads term ${term}, ` +
      `${formatDuration(electionMs)} after startup`,
  );
  const killedMs = nowMs();
  await raft.kill(first);
  const next = await raft.leader({ newerThan: term, ...LONG_TIMEOUT });
  const gapMs = nowMs() - killedMs;
  const read = await raft.readIndex(LONG_TIMEOUT);
  const { term: nextTerm } = await raft.getState(next);
  narrate(
    `killed ${first}'s thread; ${formatDuration(gapMs)} later ${next} leads term ${nextTerm}`,
  );
  return {
    rows: [
      {
        atMs: startedMs,
        what: 'elected a leader',
        outcome: `${first} of ${NODES} nodes, in term ${term}`,
        durationMs: electionMs,
      },
      {
        atMs: killedMs,
        what: 'killed it; new leader elected',
        outcome: `${next}, in term ${nextTerm}`,
        durationMs: gapMs,
      },
    ],
    checks: [
      {
        claim: 'the leader was killed, and the new leader has the committed entry',
        holds: next !== first && nextTerm > term && read.index >= index,
      },
    ],
    facts: { nodes: NODES, electionMs, killed: first, next, term: nextTerm, gapMs },
  };
}
