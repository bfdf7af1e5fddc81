/** What `admin servers` and `admin status` tell of a server, as the one that is asked sees it. */
import type { LaneStats } from '../gateway/outgoing-lane.js';
import type { PeerStats } from '../gateway/peer.js';

export interface ServerReport {
  readonly server: string;
  readonly place: string;
  readonly isConnected: boolean;
  readonly isLeaving: boolean;
  /** Some group has no majority without it, though all other servers are there. */
  readonly isNeeded: boolean;
  readonly replicas: readonly string[];
}

/** Null where it is not known, and of the server that is asked. */
export interface LinkReport {
  /** Why it cannot be reached. */
  readonly reason: string | null;
  readonly roundTripMs: number | null;
  readonly clockAheadMs: number | null;
  readonly lanes: Readonly<Record<string, LaneReport>> | null;
}

export interface MeasuredServer extends ServerReport, LinkReport {
  /** ISO 8601; known of the server that is asked, if it has one. */
  readonly certificateEnd: string | null;
}

type LaneReport = Pick<LaneStats, 'isUp' | 'sentCount' | 'droppedCount' | 'waitingBytes'>;

export function linkReport(peer: PeerStats | undefined): LinkReport {
  const ping = peer?.isConnected ? peer.lanes.control : undefined;
  const lanes = Object.entries(peer?.lanes ?? {}).map(([name, lane]) => {
    const { isUp, sentCount, droppedCount, waitingBytes } = lane;
    return [name, { isUp, sentCount, droppedCount, waitingBytes }] as const;
  });
  return {
    reason: peer?.reason ?? null,
    roundTripMs: millis(ping?.roundTripMicros),
    clockAheadMs: millis(ping?.clockMicros),
    lanes: peer === undefined ? null : Object.fromEntries(lanes),
  };
}

function millis(micros: number | undefined): number | null {
  return micros === undefined ? null : Math.round(micros) / 1000;
}
