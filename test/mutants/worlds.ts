/**
 * Decides which files get mutated code and which get the original. Checkers call functions of the
 * machines (`isQuorum`, `termAt`), and would miss a bug if they shared it. The bundle therefore has
 * two copies: one for the system under test and one for the checkers.
 */

/**
 * Scenario files that construct the system or use it as clients do. All others are checkers.
 * `worlds.test.ts` fails if a checker constructs a part of the system.
 */
const BUILDERS = [
  /^[a-z-]+\.ts$/,
  /\/bugs(\/|\.ts$)/,
  /^(raft|kv|redis|shards)\/(raft|kv|redis|shards|service|clients?|plan|options|lab|reserve)\.ts$/,
  /^raft\/(bad-files|checked-group|election|election-trial|failover)\.ts$/,
  /^(kv|shards)\/(replica|checked-rsm|operations|schedules|move-replayer|members|operator)\.ts$/,
  /^shards\/sharded-store\.ts$/,
  /^entries\/(entries|client|process|replicas|workload)\.ts$/,
  /^(journal|remote|topology)\//,
  // They recognize the system's state machines with `instanceof`, so they need the same classes.
  /^kv\/replica-data\.ts$/,
  /^shards\/example\.ts$/,
  // This checker compares the system with a restored copy of the same system.
  /^restore\//,
  /^raft\/shell\/(checked-pace|replies)\.ts$/,
  /^redis\/(misc-commands\.ts$|port\/)/,
];

const SCENARIOS = 'src/tools/scenarios/';

/** `importer` and `imported` are relative to the root. The importer is not a checker's copy. */
export function isForChecker(importer: string, imported: string): boolean {
  const isProtocol = /^(machines|actors|src\/services\/redis\/(store|lua))\//.test(imported);
  if (!isProtocol || !/^src\/tools\/(sim|scenarios)\//.test(importer)) return false;
  if (imported.endsWith('/invariants.ts')) return true;
  const name = importer.slice(SCENARIOS.length);
  return importer.startsWith(SCENARIOS) && !BUILDERS.some((it) => it.test(name));
}
