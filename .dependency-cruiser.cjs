/**
 * The import rules: machines ← actors ← src ← test, bench; and the layers of src.
 * `lint/folders.mjs` checks for loops between folders, and `lint/determinism.mjs` checks the
 * imports of the code that runs in the simulator or in a browser.
 */

/** Each layer of src/ imports only the layers before it. The entry points come last. */
const LAYERS = ['runtime', 'store', 'services', 'tools'];

/** A system's search loads none of this. `test/tools/cli/imports.test.ts` follows every chain. */
const NOT_IN_A_SEARCH = [
  '^src/tools/(scenarios|sim-api|labs|durable-sim)/',
  '^src/(store|services/(durable|kv|redis))/',
  '^(machines|actors)/durable/',
];

module.exports = {
  forbidden: [
    {
      name: 'machines-import-xstate-and-themselves',
      comment: 'A machine is a pure statechart: it knows nothing of actors, hosts or libraries.',
      severity: 'error',
      from: { path: '^machines/' },
      to: { pathNot: '^machines/|node_modules/xstate/' },
    },
    {
      name: 'actors-do-not-import-src',
      comment: 'Actors name ports (actors/ports.ts); src implements them.',
      severity: 'error',
      from: { path: '^actors/' },
      to: { pathNot: '^(machines|actors)/|node_modules/xstate/' },
    },
    {
      name: 'replicated-redis-code-imports-only-actors',
      comment:
        'The keyspace, its commands and Lua run inside replicas, under the rules of actors/.',
      severity: 'error',
      from: { path: '^src/services/redis/(store|lua)/' },
      to: {
        pathNot: '^(machines|actors|src/services/redis/(store|lua))/|node_modules/xstate/',
      },
    },
    {
      name: 'nothing-imports-test-or-bench',
      comment: 'Tests and benchmarks stand at the end of the arrow.',
      severity: 'error',
      from: { path: '^(machines|actors|src)/' },
      to: { path: '^(test|bench)/' },
    },
    {
      name: 'tests-and-benchmarks-stay-apart',
      comment: 'A benchmark is no fixture of a test but when the test is of the benchmark.',
      severity: 'error',
      from: { path: '^bench/' },
      to: { path: '^test/' },
    },
    {
      name: 'no-cycles',
      comment: 'No module may import itself through others, not even for types.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    ...LAYERS.map((layer, at) => ({
      name: `${layer}-does-not-import-upward`,
      comment: 'Move the shared declaration down, or let an entry point pass it in.',
      severity: 'error',
      from: { path: `^src/${layer}/` },
      to: { path: '^src/', pathNot: `^src/(${LAYERS.slice(0, at + 1).join('|')})/` },
    })),
    {
      name: 'the-simulator-does-not-import-scenarios',
      comment: "Scenarios import the simulator's kernel, and so does the search of a system.",
      severity: 'error',
      from: { path: '^src/tools/(sim|system-sim|system-test)/' },
      to: { path: NOT_IN_A_SEARCH, dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'a-search-loads-only-what-it-runs',
      comment: 'Put the code into sim-built-in.ts or sim-module-kinds.ts, which load on demand.',
      severity: 'error',
      from: {
        path: '^src/tools/cli/(sim-|seed-|run-seed)',
        pathNot: '/sim-(built-in|bugs|coverage|explain|module-kinds|worker)',
      },
      to: {
        path: [...NOT_IN_A_SEARCH, '^src/tools/cli/sim-(built-in|bugs|coverage|module-kinds)'],
        dependencyTypesNot: ['type-only', 'dynamic-import'],
      },
    },
    {
      name: 'no-orphans',
      comment: 'A module that nothing imports and that imports nothing is dead.',
      severity: 'error',
      from: { orphan: true, path: '^(machines|actors|src)/', pathNot: '\\.d\\.ts$' },
      to: {},
    },
    {
      name: 'declared-dependencies-only',
      comment: 'What ships imports what package.json declares as a dependency.',
      severity: 'error',
      from: { path: '^(machines|actors|src)/' },
      to: { dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'] },
    },
    {
      name: 'no-unresolvable',
      comment: 'These programs run in projects that install their own packages.',
      severity: 'error',
      from: { pathNot: '^test/(libraries|fixtures/runners)/.*[.]mjs$' },
      to: { couldNotResolve: true },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '/(msgpackr|gallery-page|history-script)[.](cjs|d[.]cts)$' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
    },
  },
};
