import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'tap';
import { BENCHMARKS } from '../../bench/registry.js';
import { DEFAULT_OPTIONS } from '../../machines/raft/state.js';
import { DEFAULT_SUPERVISION } from '../../src/runtime/host/supervision.js';
import { ERROR_CODES } from '../../src/runtime/support/errors.js';
import { DEFAULT_TIMES } from '../../src/services/redis/port/port-thread-protocol.js';
import { EVENTS } from '../../src/store/telemetry/events.js';
import { METRICS } from '../../src/store/telemetry/metrics.js';
import { serveOptions } from '../../src/tools/cli/serve-options.js';
import { LABS, SCENARIOS } from '../../src/tools/sim/index.js';
import { Declarations } from './declared-options.js';
import { DOCUMENTS, ROOT, unpadded } from './documents.js';
import { injectedFaults, namedFaults } from './fault-codes.js';
import { commandTable, optionTable, table, withTables } from './tables.js';

const DECLARATIONS = new Declarations(ROOT, [
  'machines/raft/state.ts',
  'src/store/bootstrap/join-check.ts',
  'src/services/durable/options.ts',
  'src/runtime/host/actor-thread-pool.ts',
  'src/runtime/host/supervision.ts',
  'src/runtime/host/system-options.ts',
  'src/services/kv/clerk.ts',
  'src/services/kv/start-store.ts',
  'src/services/mapreduce/options.ts',
  'src/services/raft/cluster-options.ts',
  'src/services/redis/port/port-thread-protocol.ts',
  'src/services/redis/server/serve-redis.ts',
  'src/services/redis/server/tls-option.ts',
  'src/store/remote/connect.ts',
  'src/store/replicas/options.ts',
  'src/services/replicated/start-replicated.ts',
  'src/store/topology/sharded-topology.ts',
  'src/tools/sim/prepared-run.ts',
  'src/tools/sim/simulate.ts',
  'src/store/telemetry/telemetry.ts',
]);
/** Defaults that are constants of the code. */
const CONSTANTS: Readonly<Record<string, object>> = {
  RaftOptions: DEFAULT_OPTIONS,
  PortTimes: DEFAULT_TIMES,
  SupervisionPolicy: DEFAULT_SUPERVISION,
};
/** All other tables are of options: their names are those of interfaces. */
const MADE: Readonly<Record<string, () => string>> = {
  'conclave serve': () => commandTable(serveOptions),
  errors: () => {
    const rows = Object.entries(ERROR_CODES).map(([code, when]) => [`\`${code}\``, when]);
    return table(['code', 'when'], rows);
  },
  'log events': () => {
    const rows = Object.entries(EVENTS).map(([name, text]) => [`\`${name}\``, text]);
    return table(['event', 'meaning'], rows);
  },
  metrics: () => {
    const rows = Object.entries(METRICS).map(([name, [type, labels, help]]) => {
      return [`\`conclave_${name}\``, type, labels.replaceAll(' ', ', '), help];
    });
    return table(['metric', 'type', 'labels', 'meaning'], rows);
  },
  benchmarks: () => {
    const rows = BENCHMARKS.map((it) => [`\`${it.name}\``, it.description]);
    return table(['benchmark', 'what it measures'], rows);
  },
  faults: () => {
    const named = namedFaults(ROOT);
    const rows = injectedFaults(ROOT, SCENARIOS).map(({ code, fault, bug, scenario, path }) => {
      const places = (named.get(code) ?? []).map((path) => `[${basename(path)}](../../${path})`);
      return [code, fault, places.join(', '), `[${bug}](../../${path})`, scenario];
    });
    return table(['code', 'the fault', 'prevented in', 'bug', 'scenario'], rows);
  },
  scenarios: () => {
    const rows = [...SCENARIOS, ...LABS].map((it) => [`\`${it.name}\``, it.description]);
    return table(['scenario', 'what it runs'], rows);
  },
};
/** Each stands somewhere. */
const NEEDED = [
  'ActorSystemOptions',
  'RaftClusterOptions',
  'StoreOptions',
  'RedisServerOptions',
  ...Object.keys(MADE),
];

test('documents: each table that is made from the code is up to date', (t) => {
  const missing = new Set(NEEDED);
  for (const document of DOCUMENTS) {
    const path = join(ROOT, document);
    const text = readFileSync(path, 'utf8');
    const expected = withTables(text, (name) => {
      missing.delete(name);
      const make = MADE[name];
      if (make !== undefined) return make();
      return optionTable(DECLARATIONS.rowsOf(name, { ...CONSTANTS[name] }));
    });
    if (process.env['UPDATE'] === '1') writeFileSync(path, expected);
    else
      t.equal(
        unpadded(text),
        unpadded(expected),
        `${document}: UPDATE=1 node dist/test/docs/tables.test.js`,
      );
  }
  t.same([...missing], [], 'no table is missing');
  t.end();
});

test('docs/inside/rules.md: each fault that a comment names has its row', (t) => {
  const page = readFileSync(join(ROOT, 'docs/inside/rules.md'), 'utf8');
  const rows = new Set([...page.matchAll(/^\| ([A-K]\d{1,2}) /gm)].map(([, code]) => code));
  for (const [code, paths] of namedFaults(ROOT)) t.ok(rows.has(code), `${code}, in ${paths}`);
  const withoutBug = page.slice(page.indexOf('These faults have no injected bug'));
  for (const { code, bug } of injectedFaults(ROOT, SCENARIOS)) {
    t.notMatch(withoutBug, `\n| ${code} `, `${code} has the bug ${bug}: its last row can go`);
  }
  t.end();
});
