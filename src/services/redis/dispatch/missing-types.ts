/** The error for an unknown command, with a hint if it belongs to an unsupported Redis type. */

import { refusal, wordAt } from '../protocol/arguments.js';
import { unknownCommand } from '../store/errors.js';
import type { ErrorReply } from '../store/reply.js';
import type { Argv } from '../store/request.js';

/** A name that ends with a dot is the prefix of a module's commands. */
const COMMANDS_BY_TYPE = {
  hashes: `hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex
    hincrby hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire hpexpireat
    hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals`,
  lists: `blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop
    lpos lpush lpushx lrange lrem lset ltrim rpop rpoplpush rpush rpushx sort
    sort_ro`,
  sets: `sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember
    smembers smismember smove spop srandmember srem sscan sunion sunionstore`,
  'sorted sets': `bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter
    zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember
    zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex
    zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore
    zrevrank zscan zscore zunion zunionstore`,
  streams: `xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending
    xrange xread xreadgroup xrevrange xsetid xtrim`,
  'geospatial indexes': `geoadd geodist geohash geopos georadius georadius_ro georadiusbymember
    georadiusbymember_ro geosearch geosearchstore`,
  HyperLogLogs: `pfadd pfcount pfdebug pfmerge pfselftest`,
  bitmaps: `bitcount bitfield bitfield_ro bitop bitpos getbit setbit`,
  'vector sets': `vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrem
    vsetattr vsim`,
  'JSON documents': `json.`,
  'time series': `ts.`,
  'probabilistic types': `bf. cf. cms. tdigest. topk.`,
};

const TYPE_BY_COMMAND: ReadonlyMap<string, string> = new Map(
  Object.entries(COMMANDS_BY_TYPE).flatMap(([type, names]) => {
    return names.split(/\s+/).map((name) => [name, type] as const);
  }),
);

/** Longer than any of the names. */
const NAME_BYTES_MAX = 32;

/** The text begins with Redis's own error, which clients match on. */
export function unknownWithHint(argv: Argv): ErrorReply {
  const unknown = unknownCommand(argv);
  if ((argv[0]?.length ?? 0) > NAME_BYTES_MAX) return unknown;
  const type = TYPE_BY_COMMAND.get(wordAt(argv, 0).toLowerCase().replace(/\..*/, '.'));
  if (type === undefined) return unknown;
  return refusal(`${unknown.error}(Conclave stores strings only: ${type} are not supported)`);
}
