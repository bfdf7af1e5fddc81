/**
 * Summarizes the traffic of a busy system on threads. Such a system reports only a sample of its
 * messages, which shows the links in use but not their rates. The rates therefore come from the
 * growth of the replicas' logs, which sampling does not distort.
 */
import type { Address, Micros } from '../../../../actors/ports.js';
import { isLost } from './flights.js';
import { familyOf, ROUTINE } from './message-text.js';
import { type RaftNode, raftNodeOf } from './raft-node.js';
import type { Moment } from './reach.js';

export interface LinkTraffic {
  readonly from: Address;
  readonly to: Address;
  /** On a link from a leader to its follower, the entries replicated per second. Otherwise 0. */
  readonly entries: number;
}

export interface Traffic {
  readonly links: readonly LinkTraffic[];
  /** The entries committed per second, in the groups of the given actors. */
  readonly commits: number;
}

/** Traffic is counted over the last second. */
const WINDOW_MICROS = 1_000_000;
/** A system is busy above this many messages, or unreported events, per second of playback. */
const BUSY = { messages: 40, unreported: 300 } as const;

/** Returns undefined if, at this speed, there are few enough messages to draw each one. */
export function trafficAt(
  now: Moment & { readonly time: Micros },
  speed: number,
  actors = now.recording.actors,
): Traffic | undefined {
  const { recording, position, time } = now;
  const since = time - WINDOW_MICROS;
  const before = {
    recording,
    position: recording.positionAt(Math.max(since, recording.timeOf(1))),
  };
  const flights = recording.flights.between(since, time, position).filter((flight) => {
    const family = familyOf(flight);
    return flight.sentAt >= since && !ROUTINE.has(family) && family !== 'probe';
  });
  const unreported = recording.events
    .slice(before.position, position)
    .reduce((sum, event) => sum + (event.type === 'gap' ? event.events : 0), 0);
  if (flights.length * speed <= BUSY.messages && unreported * speed <= BUSY.unreported)
    return undefined;
  const links = new Map<string, LinkTraffic>();
  const add = (link: LinkTraffic) => links.set([link.from, link.to].sort().join(' '), link);
  for (const { from, to } of flights.filter((it) => !isLost(it))) add({ from, to, entries: 0 });
  let commits = 0;
  for (const name of actors) {
    const [old, node] = [before, now].map((moment) => sampleAt(moment, name));
    if (old === undefined || node === undefined) continue;
    // A sleeping node is not sampled, so its last sample can be much older than the load.
    const start = old.context.isAsleep ? Math.max(old.at, since - WINDOW_MICROS) : old.at;
    const seconds = (node.at - start) / 1_000_000;
    if (seconds <= 0) continue;
    const entries = (node.lastIndex - old.lastIndex) / seconds;
    if (node.role === 'leader')
      commits += Math.max(0, node.commitIndex - old.commitIndex) / seconds;
    else if (node.leaderId !== null && entries > 0) add({ from: node.leaderId, to: name, entries });
  }
  return { links: [...links.values()], commits };
}

/** Returns a node's latest state, with the time at which it was sampled. */
function sampleAt(
  { recording, position }: Moment,
  name: Address,
): (RaftNode & { readonly at: Micros }) | undefined {
  const { snapshot, sampledAt = 0 } = recording.stateOf(name, position);
  const node = raftNodeOf(snapshot);
  return node && { ...node, at: sampledAt };
}

/** Formats a rate with two significant digits, so that it does not flicker. */
export function rateText(perSecond: number): string {
  return Number(perSecond.toPrecision(2)).toLocaleString('en-US');
}

export function loadText({ commits }: Traffic): string | undefined {
  return commits === 0 ? undefined : `the replicas commit ${rateText(commits)} log entries/s`;
}
