/** The requests that the Redis front end rejects. The error texts are compared with Redis. */
import { t as file, test } from 'tap';
import { COMMANDS, type CommandSpec } from '../../../src/services/redis/store/commands.js';
import { startServed } from './differential/served.js';
import { type Connection, startRedis, whyNoRedis } from './differential/servers.js';

file.setTimeout(0);

const WORDS_MAX = 6;
/** Executed at once, though a transaction is being collected. */
const AT_ONCE = new Set(['multi', 'exec', 'discard', 'watch', 'quit', 'reset']);
/** Redis 7.0 has not got it. */
const NEWER = new Set(['setinfo']);
/** Redis answers them; here they would have to wait for others. */
const NEVER_COLLECTED = /^(info|wait|cluster (info|countkeysinslot|getkeysinslot))\b/i;
const QUEUED = '+QUEUED\r\n';
const NOT_COLLECTED = '-ERR Command not allowed inside a transaction\r\n';

/** The name with every number of words behind it; of a container also each subcommand so. */
function linesOf({ name, subcommands }: CommandSpec): readonly string[] {
  const ofContainer = subcommands.size === 0 ? [] : [...subcommands.keys(), 'nosuch', 'GETT'];
  const heads = ofContainer.filter((it) => !NEWER.has(it)).map((it) => `${name} ${it}`);
  const counts = Array.from({ length: WORDS_MAX }, (_, count) => count);
  const isContainer = subcommands.size > 0;
  return [
    ...heads.flatMap((head) => counts.map((count) => head + ' x'.repeat(count))),
    ...(isContainer ? [name] : counts.map((count) => name + ' x'.repeat(count))),
  ];
}

const served = await startServed();
file.teardown(() => served.stop());

async function ask(connection: Connection, line: string): Promise<string> {
  const frame = await connection.send(line.split(' ').map((word) => Buffer.from(word)));
  return String(frame.raw);
}

/** The reply to the command when it is queued in a transaction. */
async function collected(connection: Connection, line: string): Promise<string> {
  const replies = ['MULTI', line, 'DISCARD'].map((it) => ask(connection, it));
  return (await Promise.all(replies))[1] as string;
}

test('transactions: commands that Redis refuses to queue get the same error', {
  skip: whyNoRedis() ?? false,
}, async (t) => {
  const redis = await startRedis();
  t.teardown(() => redis.stop());
  const specs = [...COMMANDS.values()].filter(({ name, group }) => {
    // A Redis that is no sentinel has not got its command.
    return group !== 'conclave' && name !== 'sentinel' && !AT_ONCE.has(name);
  });
  const lines = specs.flatMap(linesOf);
  t.ok(lines.length > 400);
  const [ours, theirs] = await Promise.all(
    [served, redis].map(async (server) => {
      const connection = await server.connect();
      return await Promise.all(lines.map((line) => collected(connection, line)));
    }),
  );
  const expected = theirs?.map((reply, at) => {
    const isAlsoRefused = reply === QUEUED && NEVER_COLLECTED.test(lines[at] as string);
    return isAlsoRefused ? NOT_COLLECTED : reply;
  });
  const shown = (all: readonly string[] = []) => all.map((reply, at) => [lines[at], reply]);
  t.same(shown(ours), shown(expected));
});

test('transactions: a refused command aborts the whole transaction', async (t) => {
  const client = await served.connect();
  for (const refused of ['CONFIG GET', 'CONFIG NOSUCH', 'CLIENT SETNAME', 'INFO', 'WAIT 0 0']) {
    t.equal(await ask(client, 'MULTI'), '+OK\r\n');
    t.equal(await ask(client, 'SET a 3'), QUEUED);
    t.match(await ask(client, refused), /^-ERR /, refused);
    const aborted = '-EXECABORT Transaction discarded because of previous errors.\r\n';
    t.equal(await ask(client, 'EXEC'), aborted);
    t.equal(await ask(client, 'GET a'), '$-1\r\n');
  }
});

/** About connections and the server; `/` parts them. */
const LINES = `
SELECT 0/SELECT 1/SELECT -1/SELECT 2147483648/SELECT 9223372036854775807/SELECT x/SELECT 01
SELECT 9223372036854775808/PING/PING x/PING x y/ECHO x/HELLO 1/HELLO 4/HELLO x/HELLO 2 x
HELLO 2 AUTH/HELLO 2 AUTH a/HELLO 2 AUTH a b/HELLO 2 SETNAME/HELLO 9223372036854775808
AUTH x/AUTH a b/AUTH default b/AUTH a b c/TIME x/DISCARD/EXEC/EXEC x/MULTI x/UNWATCH x/WATCH
CLIENT SETNAME a/CLIENT GETNAME/CLIENT GETNAME x/CLIENT NOSUCH/CLIENT LIST TYPE x/CLIENT LIST x
CLIENT LIST ID/CLIENT LIST ID x/CLIENT LIST ID 0/CLIENT LIST ID 9223372036854775807
CLIENT LIST TYPE master/CLIENT KILL x/CLIENT KILL 1.2.3.4:5/CLIENT KILL ID 0/CLIENT KILL ID x
CLIENT KILL ID 9999/CLIENT KILL TYPE x/CLIENT KILL TYPE normal x/CLIENT KILL USER nosuch
CLIENT KILL USER default ID 999/CLIENT KILL SKIPME maybe/CONFIG GET/CONFIG GET nosuch
COMMAND GETKEYS GET/COMMAND GETKEYS GET k/COMMAND GETKEYS NOSUCH k/COMMAND GETKEYS PING x
COMMAND GETKEYS MSET a 1 b 2/COMMAND GETKEYS GET a b/COMMAND INFO nosuch/COMMAND DOCS nosuch
COMMAND LIST x/COMMAND LIST FILTERBY/COMMAND LIST FILTERBY x y/COMMAND LIST FILTERBY MODULE x
COMMAND INFO nosuch|get/COMMAND INFO client|nosuch/CLIENT KILL TYPE pubsub/CLIENT KILL TYPE
SCRIPT/SCRIPT NOSUCH/SCRIPT EXISTS/SCRIPT EXISTS a b/SCRIPT FLUSH x/SCRIPT KILL/SCRIPT LOAD x
EVAL/EVAL x/EVAL x x/EVAL x 1/EVAL x -1/EVALSHA x 0/EVAL_RO x 0/CLIENT HELP x/CONFIG HELP x
WAIT x 0/WAIT 0 x/WAIT 0 -1/FLUSHALL x/FLUSHDB a b/DBSIZE x/RANDOMKEY x/CLUSTER/CLUSTER NOSUCH
MEMORY/MEMORY x/MEMORY USAGE/MEMORY USAGE nosuch/MEMORY USAGE k x/MEMORY USAGE k SAMPLES -1
MEMORY USAGE k SAMPLES x/COMMAND GETKEYS MEMORY USAGE k/BGSAVE x/LASTSAVE x/REPLCONF x/REPLCONF x y
SLOWLOG GET -2/SLOWLOG GET x/SLOWLOG GET 1 2/SLOWLOG LEN 1/CONFIG SET slowlog-max-len x
CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2/PING/PING/SLOWLOG LEN/SLOWLOG RESET
RESTORE k 0 x IDLETIME 1 FREQ 1/RESTORE k 0 x FREQ 1 IDLETIME 1
`;

test('Redis server: connection and server commands get the same replies as in Redis', {
  skip: whyNoRedis() ?? false,
}, async (t) => {
  const redis = await startRedis();
  t.teardown(() => redis.stop());
  const [ours, theirs] = [await served.connect(), await redis.connect()];
  for (const line of LINES.trim().split(/[/\n]/)) {
    t.equal(await ask(ours, line), await ask(theirs, line), line);
  }
});
