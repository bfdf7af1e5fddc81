/** What `HELP` says of the subcommands of a container, in the form that Redis has for it. */
import type { CommandSpec } from '../../actors/redis/commands.js';
import type { Reply } from '../../actors/redis/reply.js';

type Lines = Readonly<Record<string, string>>;

/** By container and usage. */
export const HELP: Readonly<Record<string, Lines>> = {
  client: {
    GETNAME: 'The name of this connection.',
    ID: 'The number of this connection.',
    INFO: 'What LIST says of this connection.',
    'KILL <host:port>': 'End that connection.',
    'KILL <option> <value> [<option> <value> ...]':
      'End connections by ID, ADDR, LADDR, TYPE and USER; this one too with SKIPME no.',
    'LIST [TYPE <type> | ID <id> ...]': 'A line for each connection.',
    'REPLY <ON | OFF | SKIP>': 'Answer this connection, not at all, or not its next command.',
    'CACHING <YES | NO>': 'Whether the next command counts for TRACKING with OPTIN or OPTOUT.',
    GETREDIR: 'Who is told what TRACKING tells this connection.',
    'TRACKING <ON | OFF> [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]':
      'Tell this connection when keys change that it has read.',
    TRACKINGINFO: 'How this connection tracks keys.',
    'UNBLOCK <id> [TIMEOUT | ERROR]': 'Nobody is ever blocked here.',
    'SETINFO <LIB-NAME | LIB-VER> <value>': 'Say which library this connection is of.',
    'SETNAME <name>': 'Name this connection.',
  },
  command: {
    '(no subcommand)': 'Details of all commands.',
    COUNT: 'How many commands there are.',
    'DOCS [<command> ...]': 'What commands do, all or these.',
    'GETKEYS <command> [<argument> ...]': 'Which of its words are keys.',
    'INFO [<command> ...]': 'Details of commands, all or these.',
    'LIST [FILTERBY <MODULE | ACLCAT | PATTERN> <value>]': 'The names of commands.',
  },
  config: {
    'GET <pattern> [<pattern> ...]': 'Settings whose names match, and their values.',
    'SET <name> <value> [<name> <value> ...]': 'Change settings until the server ends.',
    RESETSTAT: 'Count from 0 again what INFO shows.',
    REWRITE: 'There is no file of settings that could be written.',
  },
  function: {
    'DELETE <library>': 'Delete a library and its functions.',
    DUMP: 'All libraries, for RESTORE.',
    'FLUSH [ASYNC | SYNC]': 'Delete all libraries.',
    KILL: 'End a function that has not written, beyond a short busy-reply-threshold.',
    'LIST [LIBRARYNAME <pattern>] [WITHCODE]': 'The libraries and their functions.',
    'LOAD [REPLACE] <source>': 'Store a library, and tell its name.',
    'RESTORE <dump> [FLUSH | APPEND | REPLACE]': 'Store the libraries that DUMP gave.',
    STATS: 'How many libraries and functions there are.',
  },
  memory: {
    'USAGE <key> [SAMPLES <count>]': 'The bytes that a key and its value take in one replica.',
  },
  slowlog: {
    'GET [<count>]': 'The most recent slow commands: 10 by default, all with -1.',
    LEN: 'The number of entries in the slow log.',
    RESET: 'Delete all entries of the slow log.',
  },
  pubsub: {
    'CHANNELS [<pattern>]': 'Channels that have subscribers.',
    NUMPAT: 'How many patterns have subscribers.',
    'NUMSUB [<channel> ...]': 'How many subscribers channels have.',
    'SHARDCHANNELS [<pattern>]': 'Channels of slots that have subscribers.',
    'SHARDNUMSUB [<channel> ...]': 'How many subscribers channels of slots have.',
  },
  sentinel: {
    'CKQUORUM <name>': 'How many servers live.',
    'GET-MASTER-ADDR-BY-NAME <name>': 'The address of this server, which takes writes.',
    'MASTER <name>': 'This server.',
    MASTERS: 'This server, once for each configured master name.',
    MYID: 'The name of this server.',
    'REPLICAS <name>': 'The other servers that live.',
    'SENTINELS <name>': 'The other servers that live, as who can be asked this.',
    'SLAVES <name>': 'As REPLICAS.',
  },
  script: {
    'EXISTS <sha1> [<sha1> ...]': 'Whether the port knows these scripts.',
    'FLUSH [ASYNC | SYNC]': 'Forget all scripts.',
    KILL: 'End a script that has not written, beyond a short busy-reply-threshold.',
    'LOAD <script>': 'Remember a script without executing it, and tell its name.',
  },
  cluster: {
    'COUNTKEYSINSLOT <slot>': 'How many keys a slot has.',
    'GETKEYSINSLOT <slot> <count>': 'Keys of a slot.',
    INFO: 'The state of the cluster.',
    'KEYSLOT <key>': 'The slot of a key.',
    MYID: 'The name of this node.',
    NODES: 'A line for each node.',
    SHARDS: 'Slots, and the nodes that have them.',
    SLOTS: 'Ranges of slots, and the nodes that have them.',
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
