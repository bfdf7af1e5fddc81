/** The options of `conclave serve`, for both the command line and the `--config` file. */

import type { Invocation } from './command.js';
import {
  bytes,
  choiceOfTwo,
  integer,
  milliseconds,
  type OptionSpec,
  oneOf,
  port,
  text,
  toggle,
  type ValuesOf,
} from './options.js';

/** On unless `--no-http` is given. */
const http: OptionSpec<boolean> = {
  flags: ['--no-http'],
  text: 'disable the live visualizer',
  shown: 'the visualizer is on',
  initial: true,
};

export const serveOptions = {
  store: toggle('--store', "serve keys to connectStore and 'conclave kv', instead of Redis"),
  durable: toggle('--durable', 'serve durable statecharts to connectDurable, instead of Redis'),
  system: text('--system <file>', {
    text: "run the actors of this module, which exports a 'defineSystem', instead of Redis",
  }),
  groups: integer('--groups <n>', {
    text: 'number of replica groups',
    min: 1,
    max: 64,
    shown: '1; with --cluster, 2 or one per server',
  }),
  replicas: integer('--replicas <n>', {
    text: 'replicas per group',
    min: 1,
    max: 9,
    shown: '3',
  }),
  shards: integer('--shards <n>', {
    text: 'number of shards; fixed when the store is created',
    min: 1,
    max: 1024,
    shown: '16',
  }),
  host: text('--host <host>', {
    text: 'the address to listen on; a non-loopback one needs a password or --tls-client-ca',
    shown: '127.0.0.1',
  }),
  port: port('--port <port>', {
    text: "the port for Redis and 'conclave admin'; 0 picks a free port",
    shown: '6380',
  }),
  data: text('--data <dir>', {
    text: 'the data directory',
    shown: './conclave-data',
  }),
  memory: toggle('--memory', 'keep data in memory only; it is lost when the process exits'),
  maxMemory: bytes('--max-memory <size>', {
    text: 'memory limit for the data of all replicas together; for example 512mb or 2gb',
    min: 2 ** 20,
    max: 2 ** 40,
    shown: 'half of the available memory',
  }),
  fsync: oneOf('--fsync <when>', {
    text: 'always: sync before replying; never: a power failure may lose writes',
    words: ['always', 'never'],
    initial: 'always',
  }),
  passwordFile: text('--password-file <file>', {
    text: 'a file whose first line is the password for AUTH',
    shown: 'no password',
  }),
  tls: toggle('--tls', 'serve clients over TLS only (rediss://), with the certificate in --certs'),
  tlsCert: text('--tls-cert <file>', {
    text: 'another certificate for clients, with its chain; implies --tls',
    shown: 'server.crt in --certs',
  }),
  tlsKey: text('--tls-key <file>', {
    text: 'the private key of --tls-cert',
    shown: 'server.key in --certs',
  }),
  tlsClientCa: text('--tls-client-ca <file>', {
    text: 'require client certificates signed by a CA in this file; implies --tls',
    shown: 'no client certificates',
  }),
  adminTrustLoopback: toggle(
    '--admin-trust-loopback',
    'let any loopback client, including a proxy, run admin commands without the password',
  ),
  httpPort: port('--http-port <port>', {
    text: 'the port of the visualizer; on 127.0.0.1 only; 0 picks a free port',
    shown: '8080; off with --store, --durable or --system',
  }),
  httpSocket: text('--http-socket <file>', {
    text: 'serve the visualizer on a Unix socket that only this user can open',
  }),
  http,
  healthPort: port('--health-port <port>', {
    text: 'a port on --host for /metrics, /livez and /readyz; 0 picks a free port',
  }),
  logLevel: oneOf('--log-level <level>', {
    text: 'debug, info, warn or error; --verbose means debug, and --quiet means error',
    words: ['debug', 'info', 'warn', 'error'],
    initial: 'info',
  }),
  logFormat: oneOf('--log-format <format>', {
    text: 'text or json; the log goes to standard error, one line per event',
    words: ['text', 'json'],
    initial: 'text',
  }),
  allowFaults: toggle('--allow-faults', 'let the visualizer inject faults and change the store'),
  cluster: toggle(
    '--cluster',
    'Redis Cluster mode: one port per group starting at --port, or one per server with --join',
  ),
  announce: text('--announce <address>', {
    text: 'the HOST[:PORT] announced to Redis clients, for use behind a container network or NAT',
    shown: 'the address the client used',
  }),
  sentinelNames: text('--sentinel-names <names>', {
    text: 'comma-separated master names that SENTINEL MASTERS lists, for redis-py',
    shown: 'conclave,mymaster',
  }),
  balance: milliseconds('--balance <ms>', {
    text: 'measure load and move busy shards at this interval',
    min: 100,
    max: 3_600_000,
    shown: 'off',
  }),
  threads: integer('--threads <n>', {
    text: 'the number of threads for replicas, or with --system, for the families',
    min: 1,
    max: 256,
    shown: 'half of the cores, at most 8',
  }),
  join: text('--join <servers>', {
    text: 'the cluster members as HOST[:PORT],…; use the same list on every initial server',
    shown: 'a single server',
  }),
  certs: text('--certs <dir>', {
    text: "this server's folder from 'conclave cert'; required for non-loopback peers",
  }),
  peerPort: port('--peer-port <port>', {
    text: 'the port for other servers, and for the clients of --store, --durable and --system',
    shown: '6370',
  }),
  name: text('--name <name>', {
    text: "this server's name in the cluster",
    shown: 'its host in --join',
  }),
  advertise: text('--advertise <address>', {
    text: 'the HOST[:PORT] at which other servers reach this one',
    shown: 'its entry in --join, or the host name',
  }),
  election: milliseconds('--election <ms>', {
    text: 'election timeout; followers wait between this value and twice it',
    min: 50,
    max: 60_000,
    shown: '300; with --join, adaptive up to 600',
  }),
  heartbeat: milliseconds('--heartbeat <ms>', {
    text: 'the interval between heartbeats from a leader',
    min: 5,
    max: 20_000,
    shown: 'a third of --election, at most 100 with --join',
  }),
  leaseReads: choiceOfTwo('lease-reads', {
    text: 'serve reads under a leader lease; use the same setting on all servers',
    shown: 'on, or off with --join',
  }),
  config: text('--config <file>', {
    text: 'a JSON file of these options, keyed by their long names, such as {"port": 6381}',
  }),
};

export type ServeInvocation = Invocation<ValuesOf<typeof serveOptions>>;
