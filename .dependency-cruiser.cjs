/**
 * The import arrow: machines ← actors ← src ← test, bench, and what may run in a browser page.
 * Every rule is an error. `npm run check` runs it.
 */

/** Everything that the simulator and the page run; the thread router and the hosts are not. */
const PURE =
  '^(machines|actors|src/(sim|checker|router|codec|random|storage|trace|viz|redis/(store|lua)))/|^src/(bootstrap/introduction|identity/(rules|peer-watch))[.]';
const NOT_PURE =
  '^src/(checker/public[.]|router/thread-|storage/(atomic-file|data-directory|disk-[a-z]+|file-modes|free-space|sync-mark|layout-file|lock-exclusive|lock-socket|make-directories|node-files|process-lock|retired-files|held-files|missing-files|plain-file|sync-thread|sync-worker|write-behind)[.])';

/**
 * The way of a request through the Redis port, which the simulator runs as it is. Its types may name
 * what only threads have.
 */
const PORT =
  '^src/(support/(aborted|event-loop|misspelt|timers)|gateway/majority-clock|redis/[a-z]+/(addresses|announced|arguments|backpressure|client-(socket|state)|command-observers|connection(-commands)?|cross-shard-hint|deferred-reply|error-counts|execution|fresh-bytes|help|hidden-growth|inline-command|limits|local-command|long-read|memory-usage|missing-types|monitors|normalize|not-in-cluster|output-limit|placement|port-services|pushes|reply-writer|request-builder|request-parser|resource-checks|run|scan-shards|script-texts|send-single|settings|shard-batch|slow-scripts|spread|store|store-request|subscriptions|tracking(-commands)?|upload)|rsm/(asker|disk-time|gathering|rsm-endpoint)|replicas/shortage|shards/(pending-request|reconciler|shard-endpoint))[.]';

/** Folders of src/, each with the folders above it that it must not import. */
const UPWARD = [
  ['router', 'host|trace|gateway|system'],
  ['host', 'gateway|system'],
  ['gateway', 'system'],
  ['shards', 'bootstrap'],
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
      to: { pathNot: '^(machines|actors)/|node_modules/(xstate|msgpackr)/' },
    },
    {
      name: 'replicated-redis-code-imports-only-actors',
      comment:
        'The keyspace, its commands and Lua run inside replicas, under the rules of actors/.',
      severity: 'error',
      from: { path: '^src/redis/(store|lua)/' },
      to: { pathNot: '^(machines|actors|src/redis/(store|lua))/|node_modules/(xstate|msgpackr)/' },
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
        'Its imports must run in the browser too. src/support/errors.ts has only plain classes, and the visualizer draws with src/charts.',
      severity: 'error',
      from: { path: PURE, pathNot: NOT_PURE },
      to: { path: '^src/', pathNot: `${PURE}|${PORT}|^src/(support/errors|host/binding|charts/)` },
    },
    {
      name: 'the-port-runs-in-the-simulator',
      comment: 'What it needs of Node it takes from its ports: event-loop.ts, client-socket.ts.',
      severity: 'error',
      from: { path: PORT },
      to: {
        path: '^(src/|node:|node_modules/)',
        pathNot: `${PURE}|${PORT}|^src/support/errors`,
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
      comment: 'msgpackr by its build without eval: a page has a strict content-security policy.',
      severity: 'error',
      from: { path: PURE, pathNot: NOT_PURE },
      to: { path: 'node_modules/', pathNot: 'node_modules/(xstate/|msgpackr/.*index-no-eval)' },
    },
    {
      name: 'no-cycles',
      comment: 'No module may import itself through others, not even for types.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    ...UPWARD.map(([lower, upper]) => ({
      name: `${lower}-does-not-import-upward`,
      comment: 'These folders build on it. Move the shared declaration down.',
      severity: 'error',
      from: { path: `^src/${lower}/` },
      to: { path: `^src/(${upper})/` },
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
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
    },
  },
};
