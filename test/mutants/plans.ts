/** The scenarios that exercise each source file, most effective first. */
import type { Run } from './judging.js';

const RAFT = ['raft', 'raft', 'raft', 'kv', 'raft', 'raft', 'raft', 'raft-slow-disks'];
const RSM = ['kv', 'redis', 'kv', 'redis', 'kv', 'servers', 'shards'];
/** The Redis port has a sharded store behind it. */
const SHARDS = ['shards', 'shards', 'shards', 'redis'];

/** A file's drills have most of its seeds: they cost a twentieth of a cluster's. */
function fuzzed(names: readonly string[], clusters: readonly string[]): readonly string[] {
  const drills = Array.from({ length: 12 }, (_, at) => `drills/${names[at % names.length]}`);
  return clusters.flatMap((cluster) => [...drills, cluster]);
}

/** Every other seed, where the drill has the same judges and a cluster has more. */
function mixed(name: string, clusters: readonly string[]): readonly string[] {
  return clusters.flatMap((cluster) => [`drills/${name}`, cluster]);
}

/** The first that fits. A scenario that stands there twice runs twice as many seeds. */
const PLANS: readonly (readonly [file: RegExp, scenarios: readonly string[]])[] = [
  [/^machines\/raft\//, mixed('node', RAFT)],
  [/\/snapshot-store/, mixed('snapshots', RAFT)],
  [/^actors\/raft\/(records|framing|raft-actor)/, mixed('records', RAFT)],
  [/^actors\/raft\/backlog/, mixed('slices', RAFT)],
  [/^actors\/raft\/(inbox|wire|entries|clients)/, mixed('mailbox', RAFT)],
  [/^actors\/raft\//, RAFT],
  [/\/mr-worker/, mixed('worker', ['mapreduce'])],
  [/^machines\/mapreduce\//, mixed('job', ['mapreduce'])],
  [/^machines\/pipeline\//, mixed('pipeline', ['pipeline'])],
  [/^actors\/client\/|\/rsm\/client/, ['kv', ...SHARDS]],
  [/\/shards\/(shard-)?move\./, fuzzed(['move'], SHARDS)],
  [/\/shards\/load-meter/, fuzzed(['load'], SHARDS)],
  [/\/mover\/|\/shards\/(mover|pace)|\/adaptive-timeout/, SHARDS],
  [/\/shards\/group-commands/, fuzzed(['group', 'move'], SHARDS)],
  [/\/shards\/(group|shard)/, fuzzed(['group', 'copy'], SHARDS)],
  [/\/shards\//, fuzzed(['controller'], SHARDS)],
  [/\/rsm\/rsm-actor/, mixed('slices', RSM)],
  [/\/rsm\/(frozen-table|stepwise-map|closing)/, fuzzed(['tables'], RSM)],
  [/\/rsm\/time-keeper/, mixed('slices', RSM)],
  [/\/rsm\/log-time/, fuzzed(['sessions'], RSM)],
  [/\/rsm\/wire/, fuzzed(['sessions', 'group'], RSM)],
  [/\/rsm\/(replicated|sessions)/, fuzzed(['sessions', 'group'], RSM)],
  [/\/rsm\//, mixed('slices', ['drills/single', ...RSM])],
  [
    /^machines\//,
    mixed('charts', ['drills/node', 'raft', 'mapreduce', 'exactly-once', 'drills/group']),
  ],
];

const EVERYTHING = ['raft', 'kv', 'shards', 'redis', 'mapreduce'];

export function scenariosFor(file: string): readonly string[] {
  return PLANS.find(([pattern]) => pattern.test(file))?.[1] ?? EVERYTHING;
}

/** So many seeds in all; those of each scenario begin with 1. */
export function runsFor(file: string, seeds: number, micros: number): readonly Run[] {
  const scenarios = scenariosFor(file);
  const next = new Map<string, number>();
  return Array.from({ length: seeds }, (_, at) => {
    const scenario = scenarios[at % scenarios.length] as string;
    const seed = (next.get(scenario) ?? 0) + 1;
    next.set(scenario, seed);
    return { scenario, seed, durationMicros: Math.round(micros * shareOf(scenario, seed)) };
  });
}

/** How long the faults last there, as a share of the usual time. */
function shareOf(scenario: string, seed: number): number {
  // Most mutants fail in any run at all.
  if (seed <= 2) return 1 / 5;
  // Their time-outs are seconds, and their seeds cheap.
  return scenario === 'mapreduce' || scenario === 'pipeline' ? 6 : 1;
}
