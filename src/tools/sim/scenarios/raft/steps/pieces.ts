/**
 * S41, on the leader: it sends the next snapshot chunk when the follower reports progress or has
 * lost everything. It resends a chunk only on a heartbeat. It keeps a snapshot for a follower only
 * while sending it (thesis §5.1).
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { Progress } from '../../../../../../machines/raft/state.js';
import { type CheckedStep, progressIn } from './step.js';

export function checkPieces(step: CheckedStep): string | undefined {
  const { leader, incoming } = step.was;
  if (incoming !== null && step.is.incoming === null && !step.effects.some(endsPieces)) {
    return `S41: it waits no more for the snapshot at ${incoming.lastIndex}, and keeps its pieces`;
  }
  if (leader === null) return undefined;
  for (const entry of leader.progress) {
    const { transfer } = entry[1];
    const wrong = transfer === null ? undefined : checkTransfer(step, entry[0], transfer);
    if (wrong !== undefined) return `S41: ${entry[0]} ${wrong}`;
  }
  return undefined;
}

/** The follower's side: pieces are installed, or let go. */
function endsPieces(effect: CheckedStep['effects'][number]): boolean {
  return effect.type === 'dropChunks' || effect.type === 'restore';
}

function checkTransfer(
  { event, was, is, effects }: CheckedStep,
  id: NodeId,
  { lastIndex, offset }: NonNullable<Progress['transfer']>,
): string | undefined {
  const after = progressIn(is, id);
  const isReleased = effects.some((it) => it.type === 'releaseSnapshot' && it.to === id);
  if (after?.transfer?.lastIndex !== lastIndex) {
    return isReleased ? undefined : `needs the snapshot at ${lastIndex} no more, which is kept`;
  }
  if (isReleased) return `needs the snapshot at ${lastIndex}, which is let go`;
  let wanted = offset;
  if (event.type === 'snapshotResult' && event.from === id && event.term === was.currentTerm) {
    const { isDone, nextOffset } = event;
    if (isDone && after.matchIndex >= lastIndex) return `has ${lastIndex}, and is sent it still`;
    const isNews = event.lastIndex === lastIndex && (nextOffset > offset || nextOffset === 0);
    if (isNews) wanted = nextOffset;
  }
  const sent = effects.flatMap((it) =>
    it.type === 'sendSnapshot' && it.to === id ? it.offset : [],
  );
  const due = wanted !== offset || event.type === 'heartbeatTimer' ? [wanted] : [];
  if (after.transfer.offset === wanted && sent.join() === due.join()) return undefined;
  return `has ${wanted} bytes, and after ${event.type} is sent the pieces at [${sent}]`;
}
