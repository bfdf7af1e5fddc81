/** The scenarios that exercise each source file, most effective first. */
import type { Run } from './evaluate.js';

const RAFT = [
  'raft',
  'raft',
  'raft',
  'kv',
  'raft',
  'raft-failover',
  'raft-silence',
  'raft-old-disk',
  'raft-bad-files',
  'raft-slow-disks',
];
const RSM = ['kv', 'redis', 'kv', 'redis', 'kv', 'servers', 'shards'];
/** The Redis server uses a sharded store. */
const SHARDS = ['shards', 'shards', 'shards', 'redis'];

/** The first matching pattern applies. A scenario that is listed twice runs twice as many seeds. */
const PLANS: readonly (readonly [file: RegExp, scenarios: readonly string[]])[] = [
  // The durable scenario needs a workflow. The system tests run it with their own workflows.
  [/^((src\/services|machines)\/durable|src\/runtime\/xstate)\//, []],
  [/^src\/services\/system\/(links\/|messaging\/frames|storage\/(link-)?row)/, ['links']],
  [
    /^src\/services\/system\/cluster\/(server|tenure|takeover-rule|driver-host|table\/|calls\/)/,
    ['replicated-system'],
  ],
  // The search of a system needs a module, which its tests supply.
  [/^src\/services\/system\//, []],
  [/^actors\/durable\//, SHARDS],
  [/^(machines|actors)\/raft\/|\/log-cache/, RAFT],
  [/^src\/runtime\/storage\//, ['raft', 'kv', 'raft', 'servers']],
  [/^src\/store\/remote\//, ['remote', 'remote', 'remote-failover']],
  [/^src\/store\/clients\//, ['remote', 'remote', 'servers']],
  [/\/mr-worker|^machines\/mapreduce\//, ['mapreduce']],
  [/^machines\/(topology|store)\//, ['servers']],
  [/^actors\/client\/|\/rsm\/client/, ['kv', 'shards-distant', 'write-order', ...SHARDS]],
  [/\/(mover|shards)\/|\/adaptive-timeout/, SHARDS],
  [/\/kv\/(change-log|entry-|key-order|prefix-cover|watch-)/, ['entries']],
  [/\/kv\//, ['entries', ...RSM]],
  [/\/rsm\//, RSM],
];

const EVERYTHING = ['raft', 'kv', 'shards', 'redis', 'mapreduce'];

export function scenariosFor(file: string): readonly string[] {
  return PLANS.find(([pattern]) => pattern.test(file))?.[1] ?? EVERYTHING;
}

/** Plans `seeds` runs in total. The seeds of each scenario start at 1. */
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
  // This scenario has timeouts of seconds, and its seeds are cheap.
  return scenario === 'mapreduce' ? 6 : 1;
}
