/** Server commands such as `INFO`, `TIME` and `SAVE`. */

import { performance, unixMs } from '../../../runtime/support/timers.js';
import { type DiskSpace, isMemoryShort, isShort } from '../../../store/replicas/shortage.js';
import type { LocalCommand, LocalCommands } from '../dispatch/local-command.js';
import { groupReports, type PortServices } from '../port/port-services.js';
import { bulk, bySubcommand, numberAt, refusal, wordAt } from '../protocol/arguments.js';
import { queryShard } from '../requests/store.js';
import { SYNTAX_ERROR } from '../store/errors.js';
import { encodePipeline, repliesIn } from '../store/pipeline.js';
import { decodeReply } from '../store/reply.js';
import { encodeStatistics } from '../store/request.js';
import { command } from './command-command.js';
import { config } from './config-command.js';
import { REDIS_VERSION } from './connection-commands.js';
import { EXPORT_COMMANDS } from './rdb-export.js';

type Fields = readonly (readonly [string, string | number])[];
type Section = (services: PortServices) => Fields | Promise<Fields>;

const SECTIONS: Readonly<Record<string, Section>> = {
  Server: ({ input, port, startedMs, cluster }) => {
    const upSeconds = Math.floor((unixMs() - startedMs) / 1000);
    return [
      ['redis_version', REDIS_VERSION],
      ['redis_mode', cluster === undefined ? 'standalone' : 'cluster'],
      ['conclave_version', input.about.version],
      ['os', `${process.platform} ${process.arch}`],
      ['arch_bits', 64],
      ['node_version', process.version],
      ['process_id', input.about.pid],
      ['tcp_port', port],
      ['server_time_usec', unixMs() * 1000],
      ['uptime_in_seconds', upSeconds],
      ['uptime_in_days', Math.floor(upSeconds / 86_400)],
    ];
  },
  Clients: ({ clients, input, store }) => [
    ['connected_clients', clients.size],
    ['maxclients', input.clientsMax],
    ['blocked_clients', 0],
    ['requests_under_way', store.client.pending.requests],
  ],
  Memory: ({ input, memory, settings, scripts }) => {
    return [
      ['used_memory', memory?.usedBytes ?? 0],
      ['used_memory_rss', process.memoryUsage.rss()],
      ['maxmemory', settings.maxMemoryBytes || input.about.maxMemoryBytes],
      ['maxmemory_policy', 'noeviction'],
      ['replica_heap_bytes', memory?.heapBytes ?? 0],
      ['replica_heap_max_bytes', memory?.heapMaxBytes ?? 0],
      ['number_of_cached_scripts', scripts.size],
      ['memory_is_short', isMemoryShort(memory) ? 1 : 0],
    ];
  },
  Persistence: ({ input, space }) => [
    ['loading', 0],
    ['async_loading', 0],
    ['aof_enabled', input.about.dataDir === null ? 0 : 1],
    ...spaceFields(space),
  ],
  Stats: ({ counters, subscriptions, errors }) => [
    ['total_connections_received', counters.connections],
    ['total_commands_processed', counters.commands],
    ['total_net_input_bytes', counters.inputBytes],
    ['total_net_output_bytes', counters.outputBytes],
    ['rejected_connections', counters.refusedConnections],
    ['cut_connections', counters.cutConnections],
    ['total_error_replies', errors.total],
    ['pubsub_channels', subscriptions.count('channel')],
    ['pubsub_patterns', subscriptions.count('pattern')],
    ['pubsubshard_channels', subscriptions.count('shard')],
  ],
  Replication: async (services) => {
    const groups = await groupReports(services);
    const alive = groups.map(({ replicas }) => replicas.filter(({ status }) => status !== null));
    return [
      ['role', 'master'],
      ['groups', groups.length],
      ['connected_slaves', Math.max(0, Math.min(...alive.map(({ length }) => length - 1)))],
      ['master_repl_offset', groups.reduce((sum, it) => sum + (it.leader?.commitIndex ?? 0), 0)],
      ...groups.map(({ gid, leader }) => [`leader${gid}`, leader?.id ?? ''] as const),
    ];
  },
  CPU: () => {
    const { user, system } = process.cpuUsage();
    return [
      ['used_cpu_sys', (system / 1e6).toFixed(6)],
      ['used_cpu_user', (user / 1e6).toFixed(6)],
    ];
  },
  Errorstats: ({ errors }) => {
    return errors.entries().map(([code, count]) => [`errorstat_${code}`, `count=${count}`]);
  },
  Cluster: ({ cluster }) => [['cluster_enabled', cluster === undefined ? 0 : 1]],
  Keyspace: async (services) => {
    const rows = await databases(services);
    return rows.map(([index, keys, expires]) => {
      return [`db${index}`, `keys=${keys},expires=${expires},avg_ttl=0`];
    });
  },
};

function spaceFields(space: DiskSpace | undefined): Fields {
  if (space === undefined) return [];
  return [
    ['disk_free_bytes', space.freeBytes],
    ['disk_reserve_bytes', space.reserveBytes],
    ['disk_is_short', isShort(space) ? 1 : 0],
  ];
}

type DatabaseRow = readonly [index: number, keys: number, expires: number];

/** Sums the key counts of each database over all shards that answer. */
export async function databases({ store, shards }: PortServices): Promise<readonly DatabaseRow[]> {
  const sums = new Map<number, DatabaseRow>();
  const query = encodePipeline([encodeStatistics()]);
  const ask = async (_: unknown, shard: number): Promise<void> => {
    const result = await queryShard(store, shard, query);
    const bytes = result && repliesIn(result)[0];
    const rows = bytes === undefined ? [] : (decodeReply(bytes) as readonly DatabaseRow[]);
    for (const [index, keys, expires] of rows) {
      const [, keysBefore, expiresBefore] = sums.get(index) ?? [index, 0, 0];
      sums.set(index, [index, keysBefore + keys, expiresBefore + expires]);
    }
  };
  await Promise.all(Array.from({ length: shards }, ask));
  return [...sums.values()].sort(([a], [b]) => a - b);
}

const EVERYTHING = new Set(['all', 'default', 'everything']);

const info: LocalCommand = async ({ argv, services }) => {
  const asked = new Set(argv.slice(1).map((_, at) => wordAt(argv, at + 1).toLowerCase()));
  const isAll = asked.size === 0 || [...asked].some((it) => EVERYTHING.has(it));
  const parts: string[] = [];
  for (const [name, section] of Object.entries(SECTIONS)) {
    if (!isAll && !asked.has(name.toLowerCase())) continue;
    const fields = await section(services);
    parts.push(`# ${name}\r\n${fields.map(([key, value]) => `${key}:${value}\r\n`).join('')}`);
  }
  return { verbatim: parts.join('\r\n') };
};

const time: LocalCommand = () => {
  // `performance` has microseconds, but misses a suspension and a change of the clock.
  const [preciseMs, wallMs] = [performance.timeOrigin + performance.now(), unixMs()];
  const micros = Math.round(1000 * (Math.abs(preciseMs - wallMs) < 5 ? preciseMs : wallMs));
  return [bulk(String(Math.floor(micros / 1_000_000))), bulk(String(micros % 1_000_000))];
};

/** `SAVE` writes nothing. It succeeds if acknowledged writes are already durable. */
const save: LocalCommand = ({ services }) => {
  const { dataDir, fsync } = services.input.about;
  if (dataDir === null) return refusal('ERR nothing is saved: the server runs with --memory');
  return fsync
    ? 'OK'
    : refusal('ERR nothing is forced to disk: the server runs with --fsync never');
};

const backgroundSave: LocalCommand = (call) => {
  const options = call.argv.slice(1).map((_, at) => wordAt(call.argv, at + 1).toLowerCase());
  return ['', 'schedule'].includes(options.join(' ')) ? save(call) : SYNTAX_ERROR;
};

/** `LASTSAVE` returns the current time if writes are durable, and otherwise the start time. */
const lastSave: LocalCommand = (call) => {
  return Math.floor((save(call) === 'OK' ? call.loop.unixMs() : call.services.startedMs) / 1000);
};

/** The number of entries that `SLOWLOG GET` returns by default. */
const DEFAULT_COUNT = 10;

const get: LocalCommand = ({ argv, services: { slowLog } }) => {
  if (argv.length > 3) {
    const what = `unknown subcommand or wrong number of arguments for '${wordAt(argv, 1)}'`;
    return refusal(`ERR ${what}. Try SLOWLOG HELP.`);
  }
  const count = argv.length === 2 ? DEFAULT_COUNT : numberAt(argv, 2);
  if (count === undefined || count < -1) {
    return refusal('ERR count should be greater than or equal to -1');
  }
  return slowLog.newest(count === -1 ? slowLog.length : count);
};

const reset: LocalCommand = ({ services }) => {
  services.slowLog.reset();
  return 'OK';
};

const len: LocalCommand = ({ services }) => services.slowLog.length;

const slowlog: LocalCommand = bySubcommand({ get, len, reset });

export const SERVER_COMMANDS: LocalCommands = {
  command,
  info,
  config,
  time,
  save,
  bgsave: backgroundSave,
  lastsave: lastSave,
  slowlog,
  ...EXPORT_COMMANDS,
  shutdown: () => refusal("ERR this server is stopped by 'conclave admin stop', or by SIGTERM"),
};
