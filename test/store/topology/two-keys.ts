/** A key of each group, in a new store with two groups and two shards. */
import { shardOf, slotOf } from '../../../actors/shards/slots.js';

export const [KEY_OF_1 = '', KEY_OF_2 = ''] = [0, 1].map((shard) =>
  [...'abcdefgh'].find((key) => shardOf(slotOf(Buffer.from(key)), 2) === shard),
);
