/**
 * The import rules: machines ← actors ← src ← test, bench; the layers of src; and the code that
 * may run in a browser. `lint/folders.mjs` checks for loops between folders.
 */

/** Each layer of src/ imports only the layers before it. The entry points come last. */
const LAYERS = ['runtime', 'store', 'services', 'tools'];

/** The code that the simulator and the visualizer run. */
const PURE = [
  '^(machines|actors)/',
  '^src/runtime/(random|router|storage|trace)/',
  '^src/runtime/text/(detect-encoding|line-endings)[.]',
  '^src/store/(bootstrap/introduction|identity/(rules|peer-watch)|replicas/lifecycle)[.]',
  '^src/store/backup/(consistent-cut|restored-group)[.]',
  '^src/services/redis/(store|lua)/',
  '^src/tools/(sim|labs|checker|viz)/',
  '^src/tools/replicated-sim/(fake-globals|time-zone)[.]',
].join('|');
const NOT_PURE = [
  '^src/tools/checker/public[.]',
  '^src/runtime/router/thread-',
  '^src/runtime/storage/(atomic-file|data-directory|disk-[a-z-]+|file-modes|free-space|full-transfers|sync-mark|layout-file|lock-exclusive|lock-socket|make-directories|node-files|process-lock|retired-files|held-files|missing-files|plain-file|io-threads|io-worker|write-behind)[.]',
].join('|');

/**
 * The paths of a request through the Redis server and from a remote client, which the simulator
 * runs unchanged. Their types may name things that only threads have.
 */
const PORT = [
  // The simulator also runs the code that wakes a sleeping replica.
  '^src/(store/replicas/thread/(keepalives|wake-ups)|runtime/(host/notices|support/periodic))[.]',
  '^src/runtime/(support/(aborted|addresses|content-kinds|event-loop|fake-timers|misspelt|promises|timers)|gateway/majority-clock)[.]',
  '^src/store/(clients/|replicas/shortage(-reporter)?[.]|topology/(pending-request|reconciler)[.])',
  '^src/runtime/gateway/(frames|place|transport)[.]',
  '^src/store/remote/(?!(attach-port|connect|node-ports|shared-store)[.])',
  '^src/store/topology/configuration-cache[.]',
  '^src/services/kv/(?!(index|kv-[a-z]+|start-[a-z-]+|thread-runtime)[.])',
  '^src/store/replicas/thread/publishing-work[.]',
  '^src/services/redis/(dispatch|requests)/',
  '^src/services/redis/[a-z]+/(announced|arguments|client-(socket|state)|connection-commands|deferred-reply|error-counts|fresh-bytes|group-status|inline-command|limits|monitors|output-limit|port-services|pushes|reply-writer|request-parser|settings|subscription(s|-commands)|tracking(-commands)?)[.]',
].join('|');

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
      name: 'pure-code-has-no-node',
      comment: 'It runs in Node, in the simulator and in a browser page, unchanged.',
      severity: 'error',
      from: { path: PURE, pathNot: NOT_PURE },
      to: { dependencyTypes: ['core'] },
    },
    {
      name: 'pure-code-imports-pure-code',
      comment:
        'Its imports must run in the browser too. src/runtime/support/errors.ts has only plain classes, and the visualizer draws with src/tools/charts.',
      severity: 'error',
      from: { path: PURE, pathNot: NOT_PURE },
      to: {
        path: '^src/',
        pathNot: `${PURE}|${PORT}|^src/(runtime/(support/(errors|long-task)|host/binding|chart-model/)|tools/charts/)`,
      },
    },
    {
      name: 'the-port-runs-in-the-simulator',
      comment: 'What it needs of Node it takes from its ports: event-loop.ts, client-socket.ts.',
      severity: 'error',
      from: { path: PORT },
      to: {
        path: '^(src/|node:|node_modules/)',
        pathNot: `${PURE}|${PORT}|^src/runtime/support/errors`,
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'pure-code-does-not-import-the-thread-router',
      severity: 'error',
      from: { path: PURE, pathNot: NOT_PURE },
      to: { path: NOT_PURE },
    },
    {
      name: 'pure-code-imports-only-these-libraries',
      comment: 'Pure code also runs in the visualizer, under a strict content security policy.',
      severity: 'error',
      from: { path: PURE, pathNot: NOT_PURE },
      to: { path: 'node_modules/', pathNot: 'node_modules/xstate/' },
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
      comment: 'What the programs of test/libraries import has a lock file of its own.',
      severity: 'error',
      from: { pathNot: '^test/libraries/.*[.]mjs$' },
      to: { couldNotResolve: true },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '/(msgpackr|gallery-page)[.](cjs|d[.]cts)$' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
    },
  },
};
