/** The operations that a remote client may send to a key/value store. */
import { bytesOf, stringOf } from '../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../actors/codec/bytes.js';
import { decode } from '../../../actors/codec/schema.js';
import { ADDS_DATA, UNIQUE_VERSIONS, WAIT } from '../../../actors/kv/commands.js';
import {
  addsData,
  ENTRY_OPERATION,
  isEntryOperation,
  keysOf,
  locksOf,
} from '../../../actors/kv/entry-commands.js';
import { PREFIX_BYTES_MAX, PREFIXES_MAX } from '../../../actors/kv/prefix-cover.js';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import {
  ensure,
  type OperationCheck,
  type RequestOrigin,
} from '../../store/remote/request-check.js';

const TICKET_BYTES_MAX = 64;

/** `KvMachine` validates the other fields before it changes anything. */
export const checkKvOperation: OperationCheck = (bytes, origin) => {
  if (isEntryOperation(bytes)) return checkEntryOperation(bytes, origin);
  const reader = new ByteReader(bytes);
  const operation = reader.u8();
  ensure(operation !== UNIQUE_VERSIONS, 'a command that only a leader proposes');
  checkKey(reader.bytes(), origin);
  if (operation !== WAIT) return ADDS_DATA.includes(operation);
  ensure(reader.bytes().length <= TICKET_BYTES_MAX, 'a ticket that is too long');
  ensure(stringOf(reader.bytes()) === origin.address, "another client's address");
  return false;
};

function checkEntryOperation(bytes: Uint8Array, origin: RequestOrigin): boolean {
  const operation = decode(ENTRY_OPERATION, bytes);
  for (const key of keysOf(operation)) checkKey(bytesOf(key), origin);
  for (const { name } of locksOf(operation)) checkKey(bytesOf(name), origin);
  if (operation.type === 'subscribe') {
    ensure(operation.address === origin.address, "another client's address");
  } else if (operation.type !== 'changedKeys') return addsData(operation);
  const { prefixes } = operation;
  const areShort = prefixes.every(({ length }) => length <= PREFIX_BYTES_MAX());
  ensure(areShort && prefixes.length <= PREFIXES_MAX(), 'a subscription that is too large');
  return false;
}

function checkKey(key: Uint8Array, { shard, shards }: RequestOrigin): void {
  ensure(shardOf(slotOf(key), shards) === shard, 'a key of another shard');
}
