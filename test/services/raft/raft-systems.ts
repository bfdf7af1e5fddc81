/** Shared helpers for the tests of Raft on threads. */
import type { Test } from 'tap';
import { RaftCluster, type RaftClusterOptions } from '../../../src/services/raft/index.js';

/**
 * Where a busy machine gives a thread its turn only after seconds everything takes longer: nothing
 * but the end of its file may end a test.
 */
export const PATIENT = { timeoutMs: 600_000 } as const;

/** Starts a system, which is closed when the test ends. */
export async function system(t: Test, options: RaftClusterOptions): Promise<RaftCluster> {
  const raft = await RaftCluster.start({ network: { seed: 1 }, ...PATIENT, ...options });
  t.teardown(() => raft.close());
  return raft;
}

export function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** The commands that a node applies, in order, until `last` has come. */
export async function commandsOf(raft: RaftCluster, node: string, last: string): Promise<string[]> {
  const commands: string[] = [];
  for await (const item of raft.applied(node)) {
    if (item.type === 'snapshot') commands.push(`snapshot ${textOf(item.bytes)}`);
    else if (item.command !== null) commands.push(textOf(item.command));
    if (commands.at(-1) === last) break;
  }
  return commands;
}

/** All nodes but those. */
export function others(raft: RaftCluster, ...without: readonly string[]): string[] {
  return raft.nodes.filter((node) => !without.includes(node));
}

/**
 * Makes an observation while one node stays leader. On a busy machine the leader may change at any
 * time, and then the observation is repeated.
 */
export async function whileLeading<Seen>(
  raft: RaftCluster,
  look: (leader: string) => Promise<Seen>,
): Promise<Seen> {
  for (;;) {
    const leader = await raft.leader();
    const before = await raft.getState(leader);
    const seen = await look(leader);
    const after = await raft.getState(leader);
    if (before.isLeader && after.isLeader && after.term === before.term) return seen;
  }
}
