/** Short descriptions of the requests and log entries of replicated state machines. */

import { ByteReader } from '../../../../actors/codec/bytes.js';
import * as kv from '../../../../actors/kv/commands.js';
import { decodeAnswer, decodeQueries, readEntry } from '../../../../actors/rsm/wire.js';
import {
  decodeControllerCommand,
  decodeControllerQuery,
} from '../../../../actors/shards/controller-commands.js';
import { decodeGroupCommand, decodeGroupQuery } from '../../../../actors/shards/group-commands.js';
import {
  commandOf as redisCommandOf,
  SESSION_WORDS,
} from '../../../services/redis/store/commands.js';
import { isMark } from '../../../services/redis/store/pipeline.js';
import { type Argv, decodeRequest } from '../../../services/redis/store/request.js';
import { codeText } from '../../scenarios/code-text.js';

/** The kind of state machine that executes a command. It determines how the bytes are decoded. */
export type Executor = 'controller' | 'group' | 'store';

export function executorOf(name: string): Executor {
  if (/^c\d+(@|$)/.test(name)) return 'controller';
  return /^g\d+n\d+(@|$)/.test(name) ? 'group' : 'store';
}

const OPERATIONS: ReadonlyMap<number, string> = new Map([
  [kv.PUT, 'put'],
  [kv.APPEND, 'append'],
  [kv.FETCH_APPEND, 'append'],
  [kv.PUT_IF, 'put-if'],
  [kv.DELETE, 'delete'],
  [kv.ACQUIRE, 'lock'],
  [kv.RELEASE, 'unlock'],
  [kv.RENEW, 'renew'],
  [kv.WAIT, 'wait for'],
  [kv.LEAVE, 'stop waiting for'],
  [kv.GET, 'get'],
  [kv.HOLDER, 'holder of'],
]);

/** How much of a key/value command is shown. A Redis command always shows its first words. */
export type CommandDetail = 'keys' | 'values';

/** The sign between the key and the value, for each operation that writes a value. */
const ASSIGNMENTS: ReadonlyMap<number, string> = new Map([
  [kv.PUT, '='],
  [kv.PUT_IF, '='],
  [kv.APPEND, '+='],
  [kv.FETCH_APPEND, '+='],
]);

/** Describes a log entry or a submitted batch. Throws if the bytes are neither. */
export function batchText(
  entry: Uint8Array,
  executor: Executor,
  detail: CommandDetail = 'keys',
): string {
  const words: string[] = [];
  readEntry(entry, {
    shortage: () => {},
    begin: () => {},
    clock: () => words.push('clock'),
    wallRelation: () => words.push('clock'),
    open: () => words.push('new session'),
    batch: () => true,
    command: (_, command) => words.push(commandOf(command, executor, detail)),
  });
  return words.length === 0 ? 'time' : words.join(', ');
}

export function queriesText(payload: Uint8Array, executor: Executor): string {
  return decodeQueries(payload)
    .map((query) => queryOf(query, executor))
    .join(', ');
}

export function answerText(payload: Uint8Array): string {
  const answer = decodeAnswer(payload);
  return answer.status === 'done' ? 'done' : `refused: ${codeText(answer.status)}`;
}

function commandOf(bytes: Uint8Array, executor: Executor, detail: CommandDetail): string {
  if (executor === 'store') return operationOf(bytes, detail);
  if (executor === 'controller') {
    const command = decodeControllerCommand(bytes);
    if (command.type === 'settled') return `group ${command.gid} reached ${command.number}`;
    if (command.type === 'topology') return command.command.type;
    if (command.type === 'place') return `placement ${command.placement.number}`;
    return command.type === 'load' ? `load of group ${command.gid}` : command.change.type;
  }
  const command = decodeGroupCommand(bytes);
  switch (command.type) {
    case 'operate':
      return batchText(command.entry, 'store', detail);
    case 'configure':
      return `configuration ${command.configuration.number}`;
    case 'reset':
      return `reset to configuration ${command.configuration.number}`;
    case 'separateClocks':
      return 'separate clocks';
    case 'chunk':
      return `shard ${command.shard}, chunk ${command.chunk.at + 1}`;
    case 'sourceDeleted':
      return `shard ${command.shard} move complete`;
    default:
      return `${command.type} shard ${command.shard}`;
  }
}

function queryOf(bytes: Uint8Array, executor: Executor): string {
  if (executor === 'store') return operationOf(bytes, 'keys');
  if (executor === 'controller') {
    const query = decodeControllerQuery(bytes);
    if (query.type === 'progress') return 'progress?';
    if (query.type === 'servers') return `where is group ${query.gid}?`;
    return query.number < 0 ? 'newest configuration?' : `configuration ${query.number}?`;
  }
  const query = decodeGroupQuery(bytes);
  if (query.type === 'ask') return queriesText(query.queries, 'store');
  if (query.type === 'status') return 'status?';
  return `fetch shard ${query.shard}, chunk ${query.wanted.at + 1}`;
}

/** How much of a Redis command is shown: the number of words, and characters per word. */
const SHOWN = { words: 3, chars: 24 } as const;

/** Describes a pipeline of Redis requests. Returns undefined if the bytes are something else. */
function redisText(bytes: Uint8Array): string | undefined {
  try {
    const all: Argv[] = [];
    const reader = new ByteReader(bytes);
    while (!reader.isAtEnd) {
      const bytes = reader.bytes();
      if (isMark(bytes)) continue;
      const request = decodeRequest(bytes);
      if ('storeDigests' in request) return 'upgrade sessions';
      if ('argv' in request) all.push(request.argv);
      if ('multi' in request) all.push(...request.multi);
    }
    const isKnown = all.length > 0 && all.every((argv) => redisCommandOf(argv) !== undefined);
    return isKnown ? all.map(argvText).join(', ') : undefined;
  } catch {
    return undefined;
  }
}

function argvText(argv: Argv): string {
  const all = argv.map(wordText);
  const isNumbered = all[0]?.toUpperCase() === 'CONCLAVE.SESSION';
  const words = isNumbered ? all.slice(SESSION_WORDS) : all;
  return `${words.slice(0, SHOWN.words).join(' ')}${words.length > SHOWN.words ? ' …' : ''}`;
}

function operationOf(bytes: Uint8Array, detail: CommandDetail): string {
  const redis = redisText(bytes);
  if (redis !== undefined) return redis;
  const reader = new ByteReader(bytes);
  const code = reader.u8();
  const operation = OPERATIONS.get(code);
  if (operation === undefined) throw new RangeError('unknown store operation');
  const text = `${operation} ${reader.text()}`;
  const sign = ASSIGNMENTS.get(code);
  if (detail === 'keys' || sign === undefined) return text;
  // Skip the expected version.
  if (code === kv.PUT_IF) reader.count();
  return text + sign + wordText(reader.rest());
}

function wordText(word: Uint8Array): string {
  // As a stream, the decoder omits a character that the cut has split.
  const text = new TextDecoder().decode(word.subarray(0, SHOWN.chars), { stream: true });
  return word.length > SHOWN.chars ? `${text}…` : text;
}

/** A word cut to fewer letters than this is unrecognizable. */
const FIRST_WORD_MIN = 4;

/**
 * Shortens a label to `letters` characters, always with an ellipsis. The second word is kept if
 * possible, because it distinguishes similar labels: `SET user:17 x` keeps the key or its end,
 * `configuration 2` becomes `config… 2`, and `client-1 #2` becomes `…1 #2`.
 */
export function shortened(text: string, letters: number): string {
  if (text.length <= letters) return text;
  const start = (words: string) => `${words.slice(0, letters - 1)}…`;
  const [first = '', second = '', ...others] = text.split(/,? /);
  if (second === '') return start(text);
  if (second.includes('=')) {
    // An assignment such as `k0=a` is clear without its verb. Its value may have spaces.
    const assignment = text.slice(text.indexOf(second, first.length));
    return assignment.length < letters ? `…${assignment}` : start(assignment);
  }
  if (others.length > 0) return `${shortened(`${first} ${second}`, letters - 1)}…`;
  const room = letters - second.length - 2;
  const number = /\D(\d+)$/.exec(first)?.[1];
  if (number !== undefined && number.length <= room) return `…${number} ${second}`;
  if (room >= FIRST_WORD_MIN) return `${first.slice(0, room)}… ${second}`;
  return `…${second.slice(1 - letters)}`;
}
