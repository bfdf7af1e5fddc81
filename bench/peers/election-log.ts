/** Reads from the servers' JSON logs when a new leader has won its election. */
import type { ChildProcess } from 'node:child_process';

/** The group that holds the data. Conclave's controller is a group too, and also elects. */
const DATA_GROUP = 1;

/** Returns the line's Unix time in ms if the winner itself logged a victory, or else NaN. */
function victoryMsOf(line: string): number {
  try {
    const { event, group, replica, leader, time, msg, ts } = JSON.parse(line);
    // etcd has no event names.
    if (/ became leader at term /.test(msg)) return Date.parse(ts);
    const isVictory = event === 'leader_elected' && group === DATA_GROUP && replica === leader;
    return isVictory ? Date.parse(time) : Number.NaN;
  } catch {
    // A warning of Node.js is not JSON, and the first and the last line may be incomplete.
    return Number.NaN;
  }
}

/** Returns the time from `signalUnixMs` to the first victory, or undefined if none is logged. */
export function electionMsIn(logs: readonly string[], signalUnixMs: number): number | undefined {
  const victories = logs.flatMap((log) => log.split('\n')).map(victoryMsOf);
  const later = victories.filter((unixMs) => unixMs >= signalUnixMs);
  return later.length === 0 ? undefined : Math.min(...later) - signalUnixMs;
}

/** Keeps the servers' output, without parsing it. The returned function stops and returns it. */
export function recordLogs(servers: readonly ChildProcess[]): () => string[] {
  const stops = servers.map(({ stderr }) => {
    const chunks: Buffer[] = [];
    const keep = (chunk: Buffer): void => void chunks.push(chunk);
    stderr?.on('data', keep);
    return (): string => {
      stderr?.off('data', keep);
      return Buffer.concat(chunks).toString();
    };
  });
  return () => stops.map((stop) => stop());
}
