/** `conclave check`: checks a history for linearizability. */
import type { CommandHelp, Invocation } from '../command.js';
import { milliseconds, oneOf, text, type ValuesOf } from '../options.js';

const options = {
  model: oneOf('--model <name>', {
    text: 'the specification to check against: kv, register, versioned-kv or lock',
    words: ['kv', 'register', 'versioned-kv', 'lock'],
    initial: 'kv',
  }),
  missing: text('--missing <text>', {
    text: "the value that your store returns for a missing key, such as ''",
    shown: 'null',
    mayBeEmpty: true,
  }),
  timeoutMs: milliseconds('--timeout <ms>', {
    text: 'time limit for the check in milliseconds',
    min: 1,
    max: 86_400_000,
    initial: 60_000,
  }),
  encoding: text('--encoding <name>', {
    text: 'encoding of a file without a byte order mark, such as windows-1252 or utf-16le',
    shown: 'UTF-8; invalid files are rejected',
  }),
  html: text('--html <file>', { text: 'also write a self-contained HTML timeline of the history' }),
};

export type CheckValues = ValuesOf<typeof options>;
export type CheckInvocation = Invocation<CheckValues>;

export const check = {
  name: 'check',
  summary: 'check whether a history of operations is linearizable',
  usage: '<history> [options]',
  operands: {
    '<history>':
      'a file of operations in any order (JSON lines or a JSON array), or a Jepsen ' +
      'history; - reads standard input',
  },
  options,
  notes: [
    'Example lines: {"client": "c1", "op": "put", "key": "k", "value": "v", ' +
      '"result": {"ok": true}, "call": 123456, "return": 124001} and {"client": "c2", ' +
      '"op": "get", "key": "k", "result": {"ok": true, "value": "v"}, "call": 124100, ' +
      '"return": 124900}; a missing key has the value null. Times are whole nanoseconds. An ' +
      'operation whose outcome is unknown has "return": null and "result": null.',
    'Jepsen histories and logs are also accepted. Their entries look like {:process 0, :type ' +
      ':invoke, :f :write, :value 1}, where :f is read, write, cas, get, put, append or ' +
      'delete.',
    'Operations: kv has get, put, append, delete and cas, whose "value" is ["old", "new"]; ' +
      'register has get, put and cas; versioned-kv has ' +
      'get and put-if, whose "version" is the expected one; lock has acquire and release, with ' +
      'an optional fencing token as "version".',
    'Exit codes: 0, linearizable. 1, not linearizable; the output shows the failing key with ' +
      'the fewest operations and its longest linearizable prefix. 2, the file is not a valid ' +
      'history; the error gives the line. 3, the check timed out.',
  ],
  examples: [
    { line: 'check history.jsonl', does: 'check a history of a key/value store' },
    { line: 'check --model lock history.jsonl --html history.html', does: 'also write a timeline' },
  ],
} satisfies CommandHelp;
