/**
 * `CONCLAVE.SESSION id seq command…` executes a command at most once per sequence number, and
 * answers retries with the first reply. Duplicates are detected only when the entry is applied
 * (I4). A sequence number below the session's latest is rejected and never executed (I6). So is
 * the latest number with another command, once the shard stores digests of commands.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { sha1 } from '../../../../actors/codec/sha1.js';
import type { Call } from './call.js';
import { hasArity, keysOf, nestedCommandOf, SESSION_WORDS } from './commands.js';
import {
  NOT_AN_INTEGER,
  NOT_IN_A_SESSION,
  reusedSequence,
  SESSION_ID_BYTES_MAX,
  SESSION_ID_TOO_LONG,
  staleSequence,
  TOO_MANY_SESSIONS,
  unknownCommand,
  wrongArity,
} from './errors.js';
import { hashOf } from './keyspace/key-hash.js';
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
  const digest = digestOf(argv, call);
  for (const { databases, aheadMs } of shards) {
    const known = databases.sessions.find(id, call.nowMs + aheadMs);
    if (known?.sequence === sequence) {
      const isRetry = known.digest === undefined || known.digest === digest;
      return isRetry ? decodeReply(known.reply) : reusedSequence(sequence);
    }
    if (known !== undefined && known.sequence > sequence) return staleSequence(known.sequence);
  }
  if (!shards.every(({ databases }) => databases.sessions.hasRoom(id))) return TOO_MANY_SESSIONS;
  const reply = encodeReply(execute(argv));
  for (const { databases, aheadMs } of shards) {
    const { sessions } = databases;
    const kept = { sequence, reply, usedMs: call.nowMs + aheadMs };
    sessions.keep(id, sessions.storesDigests ? { ...kept, digest } : kept);
  }
  return decodeReply(reply);
}

/** Identifies a command and its database. Digests are stored, so this function must not change. */
function digestOf(argv: Argv, call: Call): number {
  return canonicalWords(argv).reduce((digest, word) => hashOf(word, [digest, 0]), call.index) >>> 0;
}

/**
 * A server rewrites `EVALSHA` to `EVAL` only if it has the script. A retry may reach another
 * server, so both forms get the same words.
 */
function canonicalWords(argv: Argv): Argv {
  const name = nestedCommandOf(argv)?.name ?? '';
  if (!name.startsWith('eval')) return argv.with(0, bytesOf(name));
  const script = argv[1] as Uint8Array;
  const hash = name.startsWith('evalsha') ? stringOf(script).toLowerCase() : sha1(script);
  return [bytesOf(name.replace('sha', '')), bytesOf(hash), ...argv.slice(2)];
}

/** Only read and write commands may run in a session, and sessions cannot be nested. */
function refusalOf(argv: Argv): ErrorReply | undefined {
  const spec = nestedCommandOf(argv);
  if (spec === undefined) return unknownCommand(argv);
  if (!hasArity(spec, argv)) return wrongArity(spec.name);
  const isOfKeys = spec.kind === 'read' || spec.kind === 'write';
  return isOfKeys && spec.name !== 'conclave.session' ? undefined : NOT_IN_A_SESSION;
}
