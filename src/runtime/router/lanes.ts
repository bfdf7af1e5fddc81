/**
 * Traffic between two servers is split into three lanes, each with its own connections, to avoid
 * head-of-line blocking. For example, 8 MB of log entries occupy a 100 Mbit/s link for longer than
 * an election timeout. Messages on one lane arrive in order. There is no order between lanes.
 */
import type { MessageKind } from '../../../actors/message-kinds.js';
import { limit } from '../../../machines/limits.js';

export const LANES = ['control', 'log', 'bulk'] as const;
export type Lane = (typeof LANES)[number];

/**
 * The lane of each message kind. Kinds that are not listed use `log`. That includes Raft's
 * heartbeats, because they are appends and a follower would reject one that overtook earlier
 * entries.
 */
const LANE_OF_KIND: Readonly<Partial<Record<MessageKind, Lane>>> = {
  raftPreVote: 'control',
  raftPreVoteResult: 'control',
  raftVote: 'control',
  raftVoteResult: 'control',
  raftAppendResult: 'control',
  raftSnapshotResult: 'control',
  raftTimeoutNow: 'control',
  notice: 'control',
  raftSnapshot: 'bulk',
  systemRelay: 'bulk',
};

/**
 * A replica's reply of more than this size uses `bulk`. A client cannot know the size of a reply in
 * advance, so its pipelined requests can cause many large ones. On `log`, they would delay the
 * heartbeats and the other clients' renewals. A server of any release accepts them on any lane.
 */
const LOG_REPLY_BYTES_MAX = limit('gateway.logReplyBytes', 64 * 1024, [1, 64]);

export function laneOf(kind: MessageKind, sizeBytes: number): Lane {
  if (kind === 'rsmResult' && sizeBytes > LOG_REPLY_BYTES_MAX()) return 'bulk';
  return LANE_OF_KIND[kind] ?? 'log';
}
