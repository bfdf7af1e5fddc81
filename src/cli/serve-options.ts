/** The options of `conclave serve`, which its file of options may have too. */
import type { Invocation } from './command.js';
import { bytes, integer, type OptionSpec, oneOf, text, toggle, type ValuesOf } from './options.js';

const PORT_MAX = 65_535;

/** On unless `--no-http` is given. */
const http: OptionSpec<boolean> = {
  flags: ['--no-http'],
  text: 'without the page of the visualiser',
  shown: 'it is served',
  initial: true,
};

export const serveOptions = {
  groups: integer('--groups <n>', {
    text: 'groups of replicas that share the keys, 1 to 64',
    min: 1,
    max: 64,
    initial: undefined,
    shown: '1; with --cluster 2, or one for each server',
  }),
  replicas: integer('--replicas <n>', {
    text: 'replicas of a group, 1 to 9, each on a thread of its own',
    min: 1,
    max: 9,
    initial: undefined,
    shown: '3',
  }),
  shards: integer('--shards <n>', {
    text: 'parts of the keys that can move between groups, 1 to 1024',
    min: 1,
    max: 1024,
    initial: undefined,
    shown: '16',
  }),
  host: text('--host <host>', {
    text: 'the address to listen at; beyond loopback only with a password',
    initial: undefined,
    shown: '127.0.0.1',
  }),
  port: integer('--port <port>', {
    text: 'the Redis port, 0 to 65535; 0: any that is free',
    min: 0,
    max: PORT_MAX,
    initial: undefined,
    shown: '6380',
  }),
  data: text('--data <dir>', {
    text: 'where the replicas keep their logs',
    initial: undefined,
    shown: './conclave-data',
  }),
  memory: toggle('--memory', 'keep everything in memory: nothing outlives the process'),
  maxMemory: bytes('--max-memory <size>', {
    text: 'what the data may take in all replicas together, such as 512mb or 2gb',
    min: 2 ** 20,
    max: 2 ** 40,
    initial: undefined,
    shown: 'half of what the machine has for it',
  }),
  fsync: oneOf('--fsync <when>', {
    text: 'always: a reply means on disk; never: a power failure may lose writes',
    words: ['always', 'never'],
    initial: 'always',
  }),
  passwordFile: text('--password-file <file>', {
    text: 'a file whose first line is the password that clients must give (AUTH)',
    initial: undefined,
    shown: 'no password',
  }),
  adminTrustLoopback: toggle(
    '--admin-trust-loopback',
    'let any loopback client, including a proxy, run admin commands without the password',
  ),
  httpPort: integer('--http-port <port>', {
    text: 'the port of the page of the visualiser, on 127.0.0.1 only; 0: any that is free',
    min: 0,
    max: PORT_MAX,
    initial: undefined,
    shown: '8080',
  }),
  httpSocket: text('--http-socket <file>', {
    text: 'a Unix socket for the page, for this user only, in the place of its port',
    initial: undefined,
    shown: 'none',
  }),
  http,
  healthPort: integer('--health-port <port>', {
    text: 'a port at --host for /livez and /readyz, and nothing else; 0: any that is free',
    min: 0,
    max: PORT_MAX,
    initial: undefined,
    shown: 'none',
  }),
  allowFaults: toggle(
    '--allow-faults',
    'let who has the address of the page kill, cut and change things',
  ),
  cluster: toggle(
    '--cluster',
    'redirects as in Redis Cluster: a port for each group from --port on, or one a server',
  ),
  announce: text('--announce <address>', {
    text: 'where clients are told that the Redis port is, HOST[:PORT]: behind a container or NAT',
    initial: undefined,
    shown: 'where they reach it',
  }),
  sentinelNames: text('--sentinel-names <names>', {
    text: 'comma-separated master names that SENTINEL MASTERS lists, for redis-py',
    initial: undefined,
    shown: 'conclave,mymaster',
  }),
  balance: integer('--balance <ms>', {
    text: 'groups measure their load for so long, and the busiest shards move by themselves',
    min: 100,
    max: 3_600_000,
    initial: undefined,
    shown: 'shards stay',
  }),
  join: text('--join <servers>', {
    text: 'the servers that have the store together, HOST[:PORT],… ; on each the same list',
    initial: undefined,
    shown: 'this one alone',
  }),
  certs: text('--certs <dir>', {
    text: "the certificates of this server, made by 'conclave cert'; needed beyond loopback",
    initial: undefined,
    shown: 'none',
  }),
  peerPort: integer('--peer-port <port>', {
    text: 'the port for the other servers, 1 to 65535',
    min: 1,
    max: PORT_MAX,
    initial: undefined,
    shown: '6370',
  }),
  name: text('--name <name>', {
    text: 'by which the other servers call this one',
    initial: undefined,
    shown: 'its host in --join',
  }),
  advertise: text('--advertise <place>', {
    text: 'HOST[:PORT] at which the other servers reach this one',
    initial: undefined,
    shown: 'its place in --join, or the name of the machine',
  }),
  election: integer('--election <ms>', {
    text: 'a leader that is silent for between once and twice so long is replaced',
    min: 50,
    max: 60_000,
    initial: undefined,
    shown: '300, or 600 with --join',
  }),
  heartbeat: integer('--heartbeat <ms>', {
    text: 'how often a leader is heard from',
    min: 5,
    max: 20_000,
    initial: undefined,
    shown: 'a third of --election, at most 100 with --join',
  }),
  config: text('--config <file>', {
    text: 'a JSON object of these options by their long names, such as {"port": 6381}',
    initial: undefined,
    shown: 'none',
  }),
};

export type ServeInvocation = Invocation<ValuesOf<typeof serveOptions>>;
