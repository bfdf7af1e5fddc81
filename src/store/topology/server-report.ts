/** The report on each server of a cluster, and on the link to it. */
import type { LaneStats } from '../../runtime/gateway/outgoing-lane.js';
import type { PeerStats } from '../../runtime/gateway/peer.js';

/** A server as `admin servers` and `admin status` show it, seen from the queried server. */
export interface ServerReport {
  readonly server: string;
  readonly place: string;
  readonly isConnected: boolean;
  readonly isLeaving: boolean;
  /** Only for a leaving server: why its drain has not finished, or null if it has. */
  readonly drainWaitsFor?: string | null;
  /** Some group would lose its majority without this server, even with all others running. */
  readonly isNeeded: boolean;
  readonly replicas: readonly string[];
}

/** Statistics of the link to a server. Fields are null if unknown, and for the queried server. */
export interface LinkReport {
  /** Why the server is unreachable. */
  readonly reason: string | null;
  readonly roundTripMs: number | null;
  readonly clockAheadMs: number | null;
  readonly lanes: Readonly<Record<string, LaneReport>> | null;
}

export interface MeasuredServer extends ServerReport, LinkReport {
  /** The certificate's expiry as ISO 8601. Set only for the queried server, if it has one. */
  readonly certificateEnd: string | null;
  /** The version of the package that the server runs, or null if the server is unreachable. */
  readonly release: string | null;
  /** The cluster version that the server uses, or null if the server is unreachable. */
  readonly clusterVersion: number | null;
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
