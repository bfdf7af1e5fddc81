/** The operations that a remote client may send to a key/value store. */
import { stringOf } from '../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../actors/codec/bytes.js';
import { ADDS_DATA, WAIT } from '../../../actors/kv/commands.js';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import { ensure, type OperationCheck } from '../../store/remote/request-check.js';

const TICKET_BYTES_MAX = 64;

/** `KvMachine` validates the other fields before it changes anything. */
export const checkKvOperation: OperationCheck = (bytes, { address, shard, shards }) => {
  const reader = new ByteReader(bytes);
  const operation = reader.u8();
  ensure(shardOf(slotOf(reader.bytes()), shards) === shard, 'a key of another shard');
  if (operation !== WAIT) return ADDS_DATA.includes(operation);
  ensure(reader.bytes().length <= TICKET_BYTES_MAX, 'a ticket that is too long');
  ensure(stringOf(reader.bytes()) === address, "another client's address");
  return false;
};
