/**
 * Validates the requests of remote clients. Replicas trust their senders, so a server relays only
 * operations on the content of a shard, and the query for the newest shard configuration.
 *
 * A client's address is a hash of its random secret, and its leases and lock waiters must have that
 * address. Values and records are not checked.
 */

import { stringOf } from '../../../actors/codec/byte-strings.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import type { Address } from '../../../actors/ports.js';
import { SECRET_SESSIONS } from '../../../actors/rsm/sessions.js';
import {
  checkEntry,
  decodeQueries,
  encodeCommands,
  encodeOpenSecretSession,
  readEntry,
} from '../../../actors/rsm/wire.js';
import { encodeQuery, NEWEST } from '../../../actors/shards/controller-commands.js';
import {
  decodeGroupCommand,
  decodeGroupQuery,
  encodeOperate,
} from '../../../actors/shards/group-commands.js';
import type { RelayedCall } from './client-protocol.js';
import type { RemotePorts } from './remote-ports.js';

/** The sender of a command or query, and the shard that it is for. */
export interface RequestOrigin {
  readonly address: Address;
  readonly shard: number;
  readonly shards: number;
}

type Sender = Omit<RequestOrigin, 'shard'> & Pick<RemotePorts, 'randomSessionId'>;

/** Checks one command or query, and returns whether it adds data. Throws `MalformedMessage`. */
export type OperationCheck = (bytes: Uint8Array, origin: RequestOrigin) => boolean;

/** The kind of replica that a call is for. */
export type CallTarget = 'controller' | 'group' | 'unsharded';

const CONFIGURATION_QUERY = stringOf(encodeQuery(NEWEST));

/** Throws `MalformedMessage` with this description unless the condition holds. */
export function ensure(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new MalformedMessage(problem);
}

/**
 * Returns the payload to relay. Throws `MalformedMessage`.
 *
 * A command that adds data while `isFull` is replaced by an empty command, which the shard rejects.
 * If an earlier copy of the command was executed, the session still returns that copy's reply.
 */
export function checkedPayload(
  { kind, payload }: Pick<RelayedCall, 'kind' | 'payload'>,
  target: CallTarget,
  { address, shards, randomSessionId }: Sender,
  check: OperationCheck,
  isFull: () => boolean = () => false,
): Uint8Array {
  const checkFor = (shard: number): ((bytes: Uint8Array) => Uint8Array) => {
    ensure(shard < shards, `there is no shard ${shard}`);
    const origin = { address, shards, shard };
    return (bytes) => (check(bytes, origin) && isFull() ? new Uint8Array(0) : bytes);
  };
  if (kind === 'rsmSubmit') {
    ensure(target !== 'controller', 'a command for the controller');
    const checkedEntry = (shard: number, entry: Uint8Array): Uint8Array =>
      shardEntry(entry, checkFor(shard), randomSessionId);
    const entry = target === 'group' ? groupEntry(payload, checkedEntry) : checkedEntry(0, payload);
    checkEntry(entry);
    return entry;
  }
  for (const bytes of decodeQueries(payload)) {
    if (target === 'controller') ensure(isConfigurationQuery(bytes), 'an admin query');
    else if (target === 'unsharded') checkFor(0)(bytes);
    else {
      const query = decodeGroupQuery(bytes);
      ensure(query.type === 'ask', 'an admin query');
      decodeQueries(query.queries).forEach(checkFor(query.shard));
    }
  }
  return payload;
}

function isConfigurationQuery(bytes: Uint8Array): boolean {
  return bytes.length === CONFIGURATION_QUERY.length && stringOf(bytes) === CONFIGURATION_QUERY;
}

function groupEntry(
  entry: Uint8Array,
  checkedEntry: (shard: number, entry: Uint8Array) => Uint8Array,
): Uint8Array {
  const commands: [number, Uint8Array][] = [];
  readEntry(entry, {
    begin: () => {},
    open: () => {},
    batch: () => true,
    command: (_, bytes) => {
      const it = decodeGroupCommand(bytes);
      ensure(it.type === 'operate', 'an admin command');
      commands.push([0, encodeOperate(it.shard, checkedEntry(it.shard, it.entry))]);
    },
  });
  ensure(commands.length > 0, 'an entry without commands');
  return encodeCommands({ session: 0, first: 0, commands });
}

/** A client gets only sessions with random ids, so it cannot use the session of another. */
function shardEntry(
  entry: Uint8Array,
  check: (command: Uint8Array) => Uint8Array,
  randomSessionId: () => number,
): Uint8Array {
  let checked: Uint8Array | undefined;
  const batch = { session: 0, first: 0, commands: [] as [number, Uint8Array][] };
  readEntry(entry, {
    begin: (timeMicros) => ensure(timeMicros === 0, 'an entry with a timestamp'),
    open: () => {
      checked = encodeOpenSecretSession(randomSessionId());
    },
    batch: (session, first) => {
      ensure(first < Number.MAX_SAFE_INTEGER / 2, 'a sequence number that is too high');
      ensure(session === 0 || session >= SECRET_SESSIONS, "a server's session");
      Object.assign(batch, { session, first });
      return true;
    },
    command: (sequence, command) => {
      batch.commands.push([sequence, check(command)]);
      checked = entry;
    },
  });
  ensure(checked !== undefined, 'an entry without commands');
  return batch.commands.some(([, { length }]) => length === 0) ? encodeCommands(batch) : checked;
}
