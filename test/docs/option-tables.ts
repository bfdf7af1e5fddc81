/** The option tables of docs/reference/options.md. A shared option has one row, with the store. */
import { DEFAULT_OPTIONS } from '../../machines/raft/state.js';
import { DEFAULT_SUPERVISION } from '../../src/runtime/host/supervision.js';
import { DEFAULT_TIMES } from '../../src/services/redis/port/port-thread-protocol.js';
import { Declarations, type OptionRow } from './declared-options.js';
import { ROOT } from './documents.js';
import { table } from './tables.js';

type Cells = readonly string[];

const DECLARATIONS = new Declarations(ROOT, [
  'machines/raft/state.ts',
  'src/runtime/host/actor-thread-pool.ts',
  'src/runtime/host/supervision.ts',
  'src/runtime/host/system-options.ts',
  'src/services/durable/options.ts',
  'src/services/durable/api/start-durable.ts',
  'src/services/kv/clerk.ts',
  'src/services/kv/clerk-factory.ts',
  'src/services/kv/start-store.ts',
  'src/services/mapreduce/options.ts',
  'src/services/raft/cluster-options.ts',
  'src/services/redis/port/port-thread-protocol.ts',
  'src/services/redis/server/serve-redis.ts',
  'src/services/redis/server/tls-option.ts',
  'src/services/replicated/start-replicated.ts',
  'src/store/bootstrap/join-check.ts',
  'src/store/remote/first-connection.ts',
  'src/store/replicas/options.ts',
  'src/store/telemetry/telemetry.ts',
  'src/store/topology/sharded-topology.ts',
  'src/tools/sim/prepared-run.ts',
  'src/tools/sim/simulate.ts',
]);

/** The interfaces whose fields appear as `option.field`, with their constant defaults. */
const NESTED: Readonly<Record<string, object>> = {
  PortTimes: DEFAULT_TIMES,
  RedisTlsOptions: {},
  SupervisionPolicy: DEFAULT_SUPERVISION,
};

const code = (text: string): string => `\`${text}\``;
const optionOf = ({ name }: OptionRow): string => name.replace(/\..*/, '');
const namesOf = (rows: readonly OptionRow[]): string =>
  [...new Set(rows.map(optionOf))].map(code).join(', ');

function cellsOf(row: OptionRow): Cells[] {
  const cells = [code(row.name), code(row.type), row.default, row.text];
  const nested = Object.keys(NESTED).find((type) => row.type.includes(type));
  if (nested === undefined) return [cells];
  const fields = DECLARATIONS.rowsOf(nested, { ...NESTED[nested] }).flatMap((field) =>
    cellsOf({ ...field, name: `${row.name}.${field.name}` }),
  );
  return row.type === `Partial<${nested}>` ? fields : [cells, ...fields];
}

const heading = (title: string, note = ''): Cells => [`**${title}**`, '', '', note];

function all(type: string, defaults: object = {}): Cells[] {
  return DECLARATIONS.rowsOf(type, { ...defaults }).flatMap(cellsOf);
}

function only(type: string, name: string): Cells[] {
  return all(type).filter(([it]) => it === code(name));
}

/** Names the options that `type` shares with the store, and lists the others and `different`. */
function beyondStore(title: string, type: string, different: readonly string[] = []): Cells[] {
  const [store, rows] = [DECLARATIONS.rowsOf('StoreOptions'), DECLARATIONS.rowsOf(type)];
  const isIn = (list: readonly OptionRow[], row: OptionRow): boolean =>
    list.some(({ name }) => name === row.name);
  const shared = rows.filter((it) => isIn(store, it) && !different.includes(it.name));
  const missing = store.filter((it) => !isIn(rows, it));
  const except = missing.length === 0 ? '' : ` except ${namesOf(missing)}`;
  const which = shared.length < missing.length ? ` ${namesOf(shared)}` : except;
  const own = rows.filter((it) => !shared.includes(it));
  const note = `The [store options](#store-options)${which}. Its own options:`;
  return [heading(title, note), ...own.flatMap(cellsOf)];
}

const ROWS: Readonly<Record<string, readonly Cells[]>> = {
  'store options': [
    heading('startStore'),
    ...all('StoreOptions'),
    heading('store.clerk'),
    ...all('StoreClerkOptions'),
    ...beyondStore('startReplicated', 'ReplicatedOptions'),
    ...beyondStore('startServer', 'RedisServerOptions', ['groups']),
  ],
  'telemetry options': [heading('startTelemetry'), ...all('TelemetryOptions')],
  'durable options': beyondStore('startDurable', 'DurableOptions'),
  'client options': [
    heading('connectStore'),
    ...all('ConnectOptions'),
    heading('connectDurable', 'The same, the rows of [durable options](#durable-options), and:'),
    ...only('ConnectDurableOptions', 'worker'),
    ...only('ConnectDurableOptions', 'telemetry'),
  ],
  'Raft options': [
    ...beyondStore('RaftCluster.start', 'RaftClusterOptions', ['options', 'onEvent']),
    heading('options', '`conclave/raft` exports these defaults as `DEFAULT_OPTIONS`.'),
    ...all('RaftOptions', DEFAULT_OPTIONS),
  ],
  'actor system options': [
    ...beyondStore('ActorSystem.start', 'ActorSystemOptions', ['dataDir', 'memory', 'onEvent']),
    heading('system.spawn', '`name`, `module`, `exportName` (default `actor`), `input`, and:'),
    ...all('ThreadOptions'),
  ],
  'MapReduce options': all('MapReduceOptions'),
  'simulator options': all('SimulateOptions'),
};

export const OPTION_TABLES: Readonly<Record<string, () => string>> = Object.fromEntries(
  Object.entries(ROWS).map(([name, rows]) => {
    return [name, () => table(['option', 'type', 'default', 'meaning'], rows)];
  }),
);
