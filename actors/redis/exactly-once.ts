/**
 * `CONCLAVE.SESSION id seq command…`: the command is executed once however often it is sent, and
 * every copy is given the first reply. Whether it was executed is decided here, when it comes out
 * of the log, and nowhere before (I4); a number below the session's last is refused and never
 * executed (I6).
 */
import { stringOf } from '../codec/byte-strings.js';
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

/** What has been executed is known in each shard that has one of its keys. */
export function executeOnce(call: Call, execute: (argv: Argv) => Reply): Reply {
  const sequence = call.integer(2);
  if (typeof sequence !== 'number' || sequence < 0) return NOT_AN_INTEGER;
  if (call.word(1).length > SESSION_ID_BYTES_MAX) return SESSION_ID_TOO_LONG;
  const argv = call.argv.slice(SESSION_WORDS);
  const refusal = refusalOf(argv);
  if (refusal !== undefined) return refusal;
  const id = stringOf(call.word(1));
  const tables = call.databases.sessionsOf(keysOf(argv));
  for (const sessions of tables) {
    const known = sessions.find(id, call.nowMs);
    if (known?.sequence === sequence) return decodeReply(known.reply);
    if (known !== undefined && known.sequence > sequence) return staleSequence(known.sequence);
  }
  if (!tables.every((sessions) => sessions.hasRoom(id))) return TOO_MANY_SESSIONS;
  const reply = encodeReply(execute(argv));
  for (const sessions of tables) sessions.keep(id, { sequence, reply, usedMs: call.nowMs });
  return decodeReply(reply);
}

/** What is not a command on keys has no place in a session. */
function refusalOf(argv: Argv): ErrorReply | undefined {
  const spec = nestedCommandOf(argv);
  if (spec === undefined) return unknownCommand(argv);
  if (!hasArity(spec, argv)) return wrongArity(spec.name);
  const isOfKeys = spec.kind === 'read' || spec.kind === 'write';
  return isOfKeys && spec.name !== 'conclave.session' ? undefined : NOT_IN_A_SESSION;
}
