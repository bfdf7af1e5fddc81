/**
 * The command table, with one row per command. `commands.ts` turns the rows into `CommandSpec`s.
 * Flags and key positions match Redis's `COMMAND INFO`.
 */

export type Row = readonly [
  name: string,
  arity: number,
  flags: string,
  keys: readonly [first: number, last: number, step: number],
  summary: string,
  subcommands?: string,
];

const NONE = [0, 0, 0] as const;
const ONE = [1, 1, 1] as const;
const TWO = [1, 2, 1] as const;
const ALL = [1, -1, 1] as const;
const PAIRS = [1, -1, 2] as const;

const ANY_STATE = 'loading stale fast';
const ALWAYS = 'noscript loading stale fast no_auth allow_busy';
const IN_TRANSACTION = 'noscript loading stale fast allow_busy';
const GROWS = 'write denyoom';
const GROWS_FAST = 'write denyoom fast';

const CONNECTION: readonly Row[] = [
  ['ping', -1, 'fast', NONE, 'Ping the server'],
  ['echo', 2, ANY_STATE, NONE, 'Echo the given string'],
  ['hello', -1, ALWAYS, NONE, 'Handshake with Redis'],
  ['auth', -2, ALWAYS, NONE, 'Authenticate to the server'],
  ['select', 2, ANY_STATE, NONE, 'Change the selected database for the current connection'],
  ['quit', -1, ALWAYS, NONE, 'Close the connection'],
  ['reset', 1, ALWAYS, NONE, 'Reset the connection'],
  [
    'client',
    -2,
    '',
    NONE,
    'A container for client connection commands',
    'id:2 getname:2 setname:3 setinfo:4 info:2 list:-2 kill:-3 reply:3 ' +
      'unblock:-3 tracking:-3 trackinginfo:2 caching:3 getredir:2',
  ],
];

const CONFIG = 'get:-3 set:-4 resetstat:2 rewrite:2';

const SERVER: readonly Row[] = [
  [
    'command',
    -1,
    'loading stale',
    NONE,
    'Get array of Redis command details',
    'count:2 docs:-2 info:-2 list:-2 getkeys:-4',
  ],
  ['info', -1, 'loading stale', NONE, 'Get information and statistics about the server'],
  ['config', -2, '', NONE, 'A container for server configuration commands', CONFIG],
  ['time', 1, ANY_STATE, NONE, 'Return the current server time'],
  ['monitor', 1, 'noscript loading stale', NONE, 'Listen for all requests received by the server'],
  ['role', 1, IN_TRANSACTION, NONE, 'Return the role of the instance'],
  ['save', 1, 'admin noscript no_multi', NONE, 'Confirm that all acknowledged writes are on disk'],
  ['bgsave', -1, 'admin noscript', NONE, 'Confirm that all acknowledged writes are on disk'],
  ['lastsave', 1, ANY_STATE, NONE, 'The time up to which all acknowledged writes are on disk'],
  ['replconf', -1, 'admin noscript loading stale', NONE, 'Prepare the connection for SYNC'],
  ['sync', 1, 'admin noscript no_multi', NONE, 'Export all keys as an RDB file'],
  ['memory', -2, '', [2, 2, 1], 'A container for memory diagnostics commands', 'usage:-3'],
  ['slowlog', -2, '', NONE, 'A container for slow log commands', 'get:-2 len:2 reset:2'],
  ['shutdown', -1, 'admin noscript no_multi', NONE, 'Not supported: use conclave admin stop'],
  ['dbsize', 1, 'readonly fast', NONE, 'Return the number of keys in the selected database'],
  ['swapdb', 3, 'write fast', NONE, 'Swap two Redis databases'],
  ['flushdb', -1, 'write', NONE, 'Remove all keys from the current database'],
  ['flushall', -1, 'write', NONE, 'Remove all keys from all databases'],
];

const STRINGS: readonly Row[] = [
  ['get', 2, 'readonly fast', ONE, 'Get the value of a key'],
  ['set', -3, GROWS, ONE, 'Set the string value of a key'],
  ['setnx', 3, GROWS_FAST, ONE, 'Set the value of a key, only if the key does not exist'],
  ['setex', 4, GROWS, ONE, 'Set the value and expiration of a key'],
  ['psetex', 4, GROWS, ONE, 'Set the value and expiration in milliseconds of a key'],
  ['getset', 3, GROWS_FAST, ONE, 'Set the string value of a key and return its old value'],
  ['getdel', 2, 'write fast', ONE, 'Get the value of a key and delete the key'],
  ['getex', -2, 'write fast', ONE, 'Get the value of a key and optionally set its expiration'],
  ['mget', -2, 'readonly fast', ALL, 'Get the values of all the given keys'],
  ['mset', -3, GROWS, PAIRS, 'Set multiple keys to multiple values'],
  ['msetnx', -3, GROWS, PAIRS, 'Set multiple keys, only if none of the keys exist'],
  ['append', 3, GROWS_FAST, ONE, 'Append a value to a key'],
  ['strlen', 2, 'readonly fast', ONE, 'Get the length of the value stored in a key'],
  ['getrange', 4, 'readonly', ONE, 'Get a substring of the string stored at a key'],
  ['substr', 4, 'readonly', ONE, 'Get a substring of the string stored at a key'],
  ['setrange', 4, GROWS, ONE, 'Overwrite part of a string at key starting at an offset'],
  ['incr', 2, GROWS_FAST, ONE, 'Increment the integer value of a key by one'],
  ['decr', 2, GROWS_FAST, ONE, 'Decrement the integer value of a key by one'],
  ['incrby', 3, GROWS_FAST, ONE, 'Increment the integer value of a key by the given amount'],
  ['decrby', 3, GROWS_FAST, ONE, 'Decrement the integer value of a key by the given number'],
  ['incrbyfloat', 3, GROWS_FAST, ONE, 'Increment the float value of a key by the given amount'],
];

const KEYS: readonly Row[] = [
  ['del', -2, 'write', ALL, 'Delete a key'],
  ['unlink', -2, 'write fast', ALL, 'Delete a key'],
  ['exists', -2, 'readonly fast', ALL, 'Determine if a key exists'],
  ['type', 2, 'readonly fast', ONE, 'Determine the type stored at key'],
  ['touch', -2, 'readonly fast', ALL, 'Returns the number of the keys that exist'],
  ['rename', 3, 'write', TWO, 'Rename a key'],
  ['renamenx', 3, 'write fast', TWO, 'Rename a key, only if the new key does not exist'],
  ['copy', -3, GROWS, TWO, 'Copy a key'],
  ['move', 3, 'write fast', ONE, 'Move a key to another database'],
  ['randomkey', 1, 'readonly', NONE, 'Return a random key from the keyspace'],
  ['keys', 2, 'readonly', NONE, 'Find all keys matching the given pattern'],
  ['scan', -2, 'readonly', NONE, 'Incrementally iterate the keys space'],
  ['expire', -3, 'write fast', ONE, "Set a key's time to live in seconds"],
  ['pexpire', -3, 'write fast', ONE, "Set a key's time to live in milliseconds"],
  ['expireat', -3, 'write fast', ONE, 'Set the expiration for a key as a UNIX timestamp'],
  ['pexpireat', -3, 'write fast', ONE, 'Set the expiration for a key as milliseconds of UNIX time'],
  ['ttl', 2, 'readonly fast', ONE, 'Get the time to live for a key in seconds'],
  ['pttl', 2, 'readonly fast', ONE, 'Get the time to live for a key in milliseconds'],
  ['expiretime', 2, 'readonly fast', ONE, 'Get the expiration Unix timestamp for a key'],
  ['pexpiretime', 2, 'readonly fast', ONE, 'Get the expiration Unix timestamp in milliseconds'],
  ['persist', 2, 'write fast', ONE, 'Remove the expiration from a key'],
  ['dump', 2, 'readonly', ONE, 'Return a serialized version of the value stored at a key'],
  ['restore', -4, GROWS, ONE, 'Create a key using the provided serialized value'],
  ['wait', 3, 'noscript', NONE, 'The number of other replicas that hold the last write'],
];

const TRANSACTIONS: readonly Row[] = [
  ['multi', 1, IN_TRANSACTION, NONE, 'Mark the start of a transaction block'],
  ['exec', 1, 'noscript loading stale skip_slowlog', NONE, 'Execute all commands after MULTI'],
  ['discard', 1, IN_TRANSACTION, NONE, 'Discard all commands issued after MULTI'],
  ['watch', -2, IN_TRANSACTION, ALL, 'Execute the transaction only if these keys do not change'],
  ['unwatch', 1, IN_TRANSACTION, NONE, 'Forget about all watched keys'],
];

const SCRIPT = 'noscript stale skip_monitor no_mandatory_keys movablekeys';

const SCRIPTING: readonly Row[] = [
  ['eval', -3, SCRIPT, NONE, 'Execute a Lua script server side'],
  ['evalsha', -3, SCRIPT, NONE, 'Execute a Lua script server side'],
  ['eval_ro', -3, `readonly ${SCRIPT}`, NONE, 'Execute a read-only Lua script server side'],
  ['evalsha_ro', -3, `readonly ${SCRIPT}`, NONE, 'Execute a read-only Lua script server side'],
  ['fcall', -3, SCRIPT, NONE, 'Call a function of a library'],
  ['fcall_ro', -3, `readonly ${SCRIPT}`, NONE, 'Call a function that only reads'],
  [
    'function',
    -2,
    '',
    NONE,
    'A container for function commands',
    'delete:3 dump:2 flush:-2 kill:2 list:-2 load:-3 restore:-3 stats:2',
  ],
  [
    'script',
    -2,
    '',
    NONE,
    'A container for Lua scripts management commands',
    'exists:-3 flush:-2 kill:2 load:3',
  ],
];

const SUBSCRIBES = 'pubsub noscript loading stale';
const PUBLISHES = 'pubsub loading stale fast';

const PUBLISHING: readonly Row[] = [
  ['subscribe', -2, SUBSCRIBES, NONE, 'Listen for messages published to the given channels'],
  ['unsubscribe', -1, SUBSCRIBES, NONE, 'Stop listening for messages posted to the given channels'],
  ['psubscribe', -2, SUBSCRIBES, NONE, 'Listen for messages published to channels that match'],
  ['punsubscribe', -1, SUBSCRIBES, NONE, 'Stop listening for messages to channels that match'],
  ['ssubscribe', -2, SUBSCRIBES, ALL, 'Listen for messages published to the given shard channels'],
  ['sunsubscribe', -1, SUBSCRIBES, ALL, 'Stop listening for messages posted to shard channels'],
  ['publish', 3, PUBLISHES, NONE, 'Post a message to a channel'],
  ['spublish', 3, PUBLISHES, ONE, 'Post a message to a shard channel'],
  [
    'pubsub',
    -2,
    '',
    NONE,
    'A container for Pub/Sub commands',
    'channels:-2 numpat:2 numsub:-2 shardchannels:-2 shardnumsub:-2',
  ],
];

const CLUSTER: readonly Row[] = [
  [
    'cluster',
    -2,
    '',
    NONE,
    'A container for cluster commands',
    'slots:2 shards:2 nodes:2 info:2 keyslot:3 myid:2 countkeysinslot:3 getkeysinslot:4',
  ],
  ['readonly', 1, ANY_STATE, NONE, 'Enable read queries for a connection to a replica'],
  ['readwrite', 1, ANY_STATE, NONE, 'Disable read queries for a connection to a replica'],
  ['asking', 1, 'fast', NONE, 'Sent by cluster clients after an -ASK redirect'],
];

const SENTINEL_QUERIES =
  'ckquorum:3 get-master-addr-by-name:3 master:3 masters:2 myid:2 replicas:3 sentinels:3 slaves:3';

const SENTINEL: readonly Row[] = [
  [
    'sentinel',
    -2,
    'loading stale',
    NONE,
    'A container for the queries by which clients find a server',
    SENTINEL_QUERIES,
  ],
];

const OWN: readonly Row[] = [
  ['conclave.get', 2, 'readonly fast', ONE, 'The value of a key and its version'],
  ['conclave.put', 4, GROWS_FAST, ONE, 'Set the value of a key if its version matches'],
  ['conclave.status', 1, 'loading stale', NONE, 'The state of the cluster as JSON'],
  ['conclave.admin', -2, 'noscript no_auth', NONE, 'Administer the cluster'],
  ['conclave.session', -4, 'write', NONE, 'Execute a command exactly once, even if it is retried'],
];

export const GROUPS: readonly (readonly [group: string, rows: readonly Row[]])[] = [
  ['connection', CONNECTION],
  ['server', SERVER],
  ['string', STRINGS],
  ['generic', KEYS],
  ['transactions', TRANSACTIONS],
  ['scripting', SCRIPTING],
  ['pubsub', PUBLISHING],
  ['cluster', CLUSTER],
  ['sentinel', SENTINEL],
  ['conclave', OWN],
];
