/**
 * Queries about one moment of a run: which node leads, which nodes can reach each other, and which
 * entries each node has on disk.
 */

import type { Address } from '../../../../actors/ports.js';
import { type Configuration, isQuorum, votersOf } from '../../../../machines/raft/configuration.js';
import { termAt } from '../../../../machines/raft/log-metadata.js';
import { listText } from '../../../runtime/support/list-of.js';
import type { ActorState } from './actor-state.js';
import { groupPrefix } from './groups.js';
import { hasEffect } from './links.js';
import { keptLogOf, type RaftNode, raftNodeOf } from './raft-node.js';
import type { Recording } from './recording.js';
import { isCoordinator } from './tasks.js';
import { durationText, sentence } from './words.js';

/** A position in a recording. */
export interface Moment {
  readonly recording: Recording;
  readonly position: number;
}

export function coordinatorAt({ recording, position }: Moment): ActorState {
  return recording.stateOf(recording.builtInActors.find(isCoordinator) ?? '', position);
}

export function nodeAt({ recording, position }: Moment, name: Address): RaftNode | undefined {
  return raftNodeOf(recording.stateOf(name, position).snapshot);
}

/** Returns a node's log. If the node is down, returns the part that is on disk. */
export function logAt({ recording, position }: Moment, name: Address): RaftNode | undefined {
  return keptLogOf(recording.stateOf(name, position));
}

/** Returns the members of the node's group, including the node itself. */
export function peersOf({ recording }: Moment, name: Address): readonly Address[] {
  const prefix = groupPrefix(name);
  return recording.actors.filter((other) => groupPrefix(other) === prefix);
}

/** Returns the live leader with the highest term among the given actors. */
export function latestLeader(
  moment: Moment,
  names: readonly Address[] = moment.recording.actors,
): RaftNode | undefined {
  const nodes = names.flatMap((name) => nodeAt(moment, name) ?? []);
  return nodes.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term)[0];
}

/** True if the group has a running leader that a majority can follow. */
export function canCommit(moment: Moment, names: readonly Address[]): boolean {
  const { recording, position } = moment;
  const running = names.filter((name) => recording.stateOf(name, position).status === 'up');
  // A server that the library started does not report its replicas.
  const isUnseen = (name: Address) => !names.includes(name);
  return running.some((name) => {
    const node = nodeAt(moment, name);
    if (node?.role !== 'leader') return node?.leaderId != null && isUnseen(node.leaderId);
    const canFollow = (it: Address) =>
      obstaclesText(moment, name, [it]) === '' && (nodeAt(moment, it)?.term ?? 0) <= node.term;
    return isQuorum(node.configuration, (it) => isUnseen(it) || canFollow(it));
  });
}

/** True if the actor can send to no other actor. A live job has a network of its own. */
export function isIsolated({ recording, position }: Moment, actor: Address): boolean {
  const cuts = recording.linksAt(position).filter(({ isCut, from }) => isCut && from === actor);
  const { protocolOf } = recording.describer;
  const others = recording.actors.filter((it) => {
    return it !== actor && protocolOf(it) === protocolOf(actor);
  });
  return cuts.length > 0 && others.every((other) => cuts.some(({ to }) => to === other));
}

/**
 * Returns the membership of the actor's group. The leader's view is preferred, because a removed
 * node may not know that it was removed.
 */
export function configurationAround(moment: Moment, actor: Address): Configuration | undefined {
  return (latestLeader(moment, peersOf(moment, actor)) ?? nodeAt(moment, actor))?.configuration;
}

/** Checks whether the node's disk holds this exact entry, or a snapshot that covers it. */
export function hasOnDisk(node: RaftNode | undefined, index: number, term: number): boolean {
  if (node === undefined || node.durableIndex < index) return false;
  return index <= node.snapshotIndex || termAt(node.context.log, index) === term;
}

/** Explains which of `others` the node cannot reach and why. Returns '' if it can reach all. */
export function obstaclesText(moment: Moment, from: Address, others: readonly Address[]): string {
  const { recording, position } = moment;
  const cuts = recording.linksAt(position).filter(({ isCut }) => isCut);
  const isCut = (a: Address, b: Address) => cuts.some((it) => it.from === a && it.to === b);
  const inState = (status: string) =>
    others.filter((name) => recording.stateOf(name, position).status === status);
  const [down, paused] = [inState('down'), inState('paused')];
  const apart = inState('up').filter((name) => isCut(from, name) || isCut(name, from));
  const be = (names: readonly Address[]) => (names.length === 1 ? 'is' : 'are');
  return [
    apart.length > 0 && `${from} cannot reach ${listText(apart)}`,
    down.length > 0 && `${listText(down)} ${be(down)} down`,
    paused.length > 0 && `${listText(paused)} ${be(paused)} paused`,
  ]
    .filter((text) => text !== false)
    .join(', and ');
}

/** Describes both directions of the link between two nodes. */
export function linkText({ recording, position }: Moment, a: Address, b: Address): string {
  const wrong = recording.linksAt(position);
  const isReliable = recording.flights.isReliable({ from: a, to: b });
  const says = (from: Address, to: Address): string | undefined => {
    const link = wrong.find((it) => it.from === from && it.to === to);
    if (link === undefined || !hasEffect(link, recording.flights)) return undefined;
    if (link.isCut && isReliable) return `messages from ${from} to ${to} wait`;
    if (link.isCut) return `${to} receives nothing from ${from}`;
    const loss =
      link.dropPpm === 0 || isReliable ? '' : ` loses ${link.dropPpm / 10_000}% of messages`;
    const delay = link.delayMicros === 0 ? '' : ` takes ${durationText(link.delayMicros)} longer`;
    return `the link from ${from} to ${to}${[loss, delay].filter((it) => it !== '').join(' and')}`;
  };
  const words = [says(a, b), says(b, a)].filter((it) => it !== undefined);
  const state =
    words.length === 0 ? `${a} and ${b} can reach each other.` : sentence(words.join(', and '));
  return isReliable ? `${state} Each message arrives exactly once, in order.` : state;
}

/** Describes the quorum, such as `3 of 5`. A joint configuration needs two majorities. */
export function quorumText(configuration: Configuration): string {
  const { voters, outgoing } = configuration;
  const most = (names: readonly Address[]) => Math.floor(names.length / 2) + 1;
  const text = `${most(voters)} of ${voters.length}`;
  if (outgoing.length === 0) return text;
  return `${text} new voters and ${most(outgoing)} of ${outgoing.length} old ones`;
}

/** Splits the voters by `agrees`, and reports whether those that agree form a quorum. */
export function countVoters(
  configuration: Configuration,
  agrees: (name: Address) => boolean,
): {
  readonly yes: readonly Address[];
  readonly no: readonly Address[];
  readonly isEnough: boolean;
} {
  const voters = votersOf(configuration);
  return {
    yes: voters.filter(agrees),
    no: voters.filter((name) => !agrees(name)),
    isEnough: isQuorum(configuration, agrees),
  };
}
