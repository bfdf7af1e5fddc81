/** Shared helpers for the tests of Raft on threads. */
import type { Test } from 'tap';
import { RaftCluster, type RaftClusterOptions } from '../../../src/services/raft/index.js';

/**
 * Where a busy machine gives a thread its turn only after seconds everything takes longer: nothing
 * but the end of its file may end a test.
 */
export const PATIENT = { timeoutMs: 600_000 } as const;

/**
 * On a busy machine a follower's election timeout can expire at any time, and the follower then
 * forgets its leader. With these options none expires. The first election does not wait for one.
 */
export const NO_ELECTION_TIMEOUT = { electionMs: [600_000, 1_200_000], heartbeatMs: 50 } as const;

/** Starts a system, which is closed when the test ends. */
export async function system(t: Test, options: RaftClusterOptions): Promise<RaftCluster> {
  const raft = await RaftCluster.start({
    memory: options.dataDir === undefined,
    network: { seed: 1 },
    ...PATIENT,
    ...options,
  });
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
 * The leader and the term that it leads. On a busy machine the leader can change between two calls,
 * so the term comes from the same reply in which the node says that it leads.
 */
export async function currentLeader(raft: RaftCluster): Promise<{ node: string; term: number }> {
  for (;;) {
    const node = await raft.leader();
    const { isLeader, term } = await raft.getState(node);
    if (isLeader) return { node, term };
  }
}
