/** The `HELP` subcommand of container commands, in Redis's format. */
import type { CommandSpec } from '../store/commands.js';
import type { Reply } from '../store/reply.js';

type Lines = Readonly<Record<string, string>>;

/** Descriptions, by container command and then by usage line. */
export const HELP: Readonly<Record<string, Lines>> = {
  client: {
    GETNAME: 'Return the name of this connection.',
    ID: 'Return the ID of this connection.',
    INFO: 'Return the CLIENT LIST line of this connection.',
    'KILL <host:port>': 'Close the connection from that address.',
    'KILL <option> <value> [<option> <value> ...]':
      'Close connections by ID, ADDR, LADDR, TYPE or USER. SKIPME no includes this one.',
    'LIST [TYPE <type> | ID <id> ...]': 'Return one line for each connection.',
    'REPLY <ON | OFF | SKIP>': 'Turn replies on or off, or skip the next reply.',
    'CACHING <YES | NO>': 'Track or ignore the keys of the next command, in OPTIN or OPTOUT mode.',
    GETREDIR: 'Return the ID of the client that receives the invalidations.',
    'TRACKING <ON | OFF> [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]':
      'Turn invalidation messages for client-side caching on or off.',
    TRACKINGINFO: 'Return the tracking settings of this connection.',
    'UNBLOCK <id> [TIMEOUT | ERROR]': 'Always return 0: there are no blocking commands.',
    'SETINFO <LIB-NAME | LIB-VER> <value>': 'Set the name or version of the client library.',
    'SETNAME <name>': 'Set the name of this connection.',
  },
  command: {
    '(no subcommand)': 'Return details of all commands.',
    COUNT: 'Return the number of commands.',
    'DOCS [<command> ...]': 'Return a summary of the given commands, or of all.',
    'GETKEYS <command> [<argument> ...]': 'Return the keys of a command.',
    'INFO [<command> ...]': 'Return details of the given commands, or of all.',
    'LIST [FILTERBY <MODULE | ACLCAT | PATTERN> <value>]': 'Return the names of commands.',
  },
  config: {
    'GET <pattern> [<pattern> ...]': 'Return the settings that match a pattern.',
    'SET <name> <value> [<name> <value> ...]': 'Change settings until the server restarts.',
    RESETSTAT: 'Reset the counters that INFO reports.',
    REWRITE: 'Not supported: the server has no configuration file.',
  },
  function: {
    'DELETE <library>': 'Delete a library and its functions.',
    DUMP: 'Serialize all libraries for FUNCTION RESTORE.',
    'FLUSH [ASYNC | SYNC]': 'Delete all libraries.',
    KILL: 'Stop a function that has not written. Needs busy-reply-threshold below 1000.',
    'LIST [LIBRARYNAME <pattern>] [WITHCODE]': 'List the libraries and their functions.',
    'LOAD [REPLACE] <source>': 'Store a library and return its name.',
    'RESTORE <dump> [FLUSH | APPEND | REPLACE]': 'Load libraries from the output of FUNCTION DUMP.',
    STATS: 'Return the number of libraries and functions.',
  },
  memory: {
    'USAGE <key> [SAMPLES <count>]':
      'Return the size of a key and its value in one replica, in bytes.',
  },
  slowlog: {
    'GET [<count>]': 'Return the most recent slow commands: 10 by default, all with -1.',
    LEN: 'Return the number of entries in the slow log.',
    RESET: 'Delete all entries of the slow log.',
  },
  pubsub: {
    'CHANNELS [<pattern>]': 'List the channels that have subscribers.',
    NUMPAT: 'Return the number of subscribed patterns.',
    'NUMSUB [<channel> ...]': 'Return the number of subscribers of each channel.',
    'SHARDCHANNELS [<pattern>]': 'List the shard channels that have subscribers.',
    'SHARDNUMSUB [<channel> ...]': 'Return the number of subscribers of each shard channel.',
  },
  sentinel: {
    'CKQUORUM <name>': 'Report how many servers are available.',
    'GET-MASTER-ADDR-BY-NAME <name>': 'Return the address of this server, which accepts writes.',
    'MASTER <name>': 'Describe this server as the master.',
    MASTERS: 'Describe this server once for each configured master name.',
    MYID: 'Return the ID of this server.',
    'REPLICAS <name>': 'List the other available servers as replicas.',
    'SENTINELS <name>': 'List the other available servers as Sentinels.',
    'SLAVES <name>': 'An alias of REPLICAS.',
  },
  script: {
    'EXISTS <sha1> [<sha1> ...]': 'Check whether scripts are in the script cache.',
    'FLUSH [ASYNC | SYNC]': 'Empty the script cache.',
    KILL: 'Stop a script that has not written. Needs busy-reply-threshold below 1000.',
    'LOAD <script>': 'Cache a script without running it and return its SHA-1.',
  },
  cluster: {
    'COUNTKEYSINSLOT <slot>': 'Return the number of keys in a slot.',
    'GETKEYSINSLOT <slot> <count>': 'List the keys in a slot.',
    INFO: 'Return the state of the cluster.',
    'KEYSLOT <key>': 'Return the hash slot of a key.',
    MYID: 'Return the ID of this node.',
    NODES: 'Return one line for each node.',
    SHARDS: 'List the nodes with their slots.',
    SLOTS: 'List the slot ranges with their nodes.',
  },
};

export function isHelp({ subcommands }: CommandSpec, word: string): boolean {
  return subcommands.size > 0 && word.toLowerCase() === 'help';
}

export function helpOf({ name }: CommandSpec): Reply {
  const head = `${name.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`;
  const lines = { ...HELP[name], HELP: 'Print this text.' };
  return [head, ...Object.entries(lines).flatMap(([usage, text]) => [usage, `    ${text}`])];
}
