/**
 * `CONCLAVE.SESSION id seq command…` executes a command at most once per sequence number, and
 * answers retries with the first reply. Duplicates are detected only when the entry is applied
 * (I4). A sequence number below the session's latest is rejected and never executed (I6).
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Call } from './call.js';
import { hasArity, keysOf, nestedCommandOf, SESSION_WORDS } from './commands.js';
import {
  NOT_AN_INTEGER,
  NOT_IN_A_SESSION,
  SESSION_ID_BYTES_MAX,
  SESSION_ID_TOO_LONG,
  staleSequence,
  TOO_MANY_SESSIONS,
  unknownCommand,
  wrongArity,
} from './errors.js';
import { decodeReply, type ErrorReply, encodeReply, type Reply } from './reply.js';
import type { Argv } from './request.js';

/** Executes a session command, and records its reply in every shard that holds one of its keys. */
export function executeOnce(call: Call, execute: (argv: Argv) => Reply): Reply {
  const sequence = call.integer(2);
  if (typeof sequence !== 'number' || sequence < 0) return NOT_AN_INTEGER;
  if (call.word(1).length > SESSION_ID_BYTES_MAX) return SESSION_ID_TOO_LONG;
  const argv = call.argv.slice(SESSION_WORDS);
  const refusal = refusalOf(argv);
  if (refusal !== undefined) return refusal;
  const id = stringOf(call.word(1));
  const shards = call.databases.shardsOf(keysOf(argv));
  for (const { databases, aheadMs } of shards) {
    const known = databases.sessions.find(id, call.nowMs + aheadMs);
    if (known?.sequence === sequence) return decodeReply(known.reply);
    if (known !== undefined && known.sequence > sequence) return staleSequence(known.sequence);
  }
  if (!shards.every(({ databases }) => databases.sessions.hasRoom(id))) return TOO_MANY_SESSIONS;
  const reply = encodeReply(execute(argv));
  for (const { databases, aheadMs } of shards) {
    databases.sessions.keep(id, { sequence, reply, usedMs: call.nowMs + aheadMs });
  }
  return decodeReply(reply);
}

/** Only read and write commands may run in a session, and sessions cannot be nested. */
function refusalOf(argv: Argv): ErrorReply | undefined {
  const spec = nestedCommandOf(argv);
  if (spec === undefined) return unknownCommand(argv);
  if (!hasArity(spec, argv)) return wrongArity(spec.name);
  const isOfKeys = spec.kind === 'read' || spec.kind === 'write';
  return isOfKeys && spec.name !== 'conclave.session' ? undefined : NOT_IN_A_SESSION;
}
