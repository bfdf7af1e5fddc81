/** The content of a key/value store, and the operations that a remote client may send to it. */
import { stringOf } from '../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../actors/codec/bytes.js';
import { ADDS_DATA, WAIT } from '../../../actors/kv/commands.js';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import { ensure } from '../../store/remote/request-check.js';
import type { SharedContent } from '../../store/remote/shared-store.js';

const TICKET_BYTES_MAX = 64;

export const KV_CONTENT: SharedContent = {
  name: 'kv',
  module: new URL('./kv-replica.js', import.meta.url),
  // `KvMachine` validates the other fields before it changes anything.
  check: (bytes, { address, shard, shards }) => {
    const reader = new ByteReader(bytes);
    const operation = reader.u8();
    ensure(shardOf(slotOf(reader.bytes()), shards) === shard, 'a key of another shard');
    if (operation !== WAIT) return ADDS_DATA.includes(operation);
    ensure(reader.bytes().length <= TICKET_BYTES_MAX, 'a ticket that is too long');
    ensure(stringOf(reader.bytes()) === address, "another client's address");
    return false;
  },
};
