/** `conclave kv`: reads, writes and watches the keys of a running key/value store. */
import { clientOptions } from '../client-options.js';
import type { CommandHelp, Invocation } from '../command.js';
import { integer, milliseconds, text, toggle, type ValuesOf } from '../options.js';

const options = {
  ...clientOptions,
  ttl: milliseconds('--ttl <ms>', {
    text: 'put: delete the key after this time',
    min: 1,
    max: 1e12,
  }),
  ifMissing: toggle('--if-missing', 'put: write only if the key does not exist'),
  revision: integer('--revision <n>', {
    text: "put: write only if the key has this revision; 'get --json' prints it",
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
  }),
  after: text('--after <key>', { text: 'list: start after this key' }),
  limit: integer('--limit <n>', { text: 'list: the most keys', min: 1, max: 1e9, shown: 'all' }),
  cursor: text('--cursor <cursor>', { text: "watch: continue after a line of 'watch --json'" }),
  contactTimeout: milliseconds('--contact-timeout <ms>', {
    text: 'watch: exit with 1 after this time without contact with the store',
    min: 1000,
    max: 1e12,
    shown: 'warn and keep waiting',
  }),
  timeoutMs: milliseconds('--timeout <ms>', {
    text: 'how long to wait for a reply; if given, also for a server to start',
    min: 1,
    max: 3_600_000,
    initial: 10_000,
  }),
};

export type KvInvocation = Invocation<ValuesOf<typeof options>>;

export const kv = {
  name: 'kv',
  summary: "read, write or watch the keys of 'conclave serve --store'",
  usage: '[options] <verb> [key] [value]',
  operands: {
    '<verb>': 'get, put, delete, list or watch',
    '[key]': 'the key; for list and watch, a prefix of the keys',
    '[value]': 'for put: the value; default: standard input',
  },
  options,
  notes: [
    'get prints the exact value, and exits with 1 if the key does not exist. list and ' +
      'watch print one line per key, with tabs between the fields. A field that has a control ' +
      'character or starts with a quote or with base64: is printed as a JSON string.',
    'put exits with 1 if --if-missing or --revision prevents the write.',
    'A duration is in milliseconds, or has a unit: 500ms, 60s, 5m, 2h or 1d.',
    'watch prints the current keys, then synced, then every change until you press Ctrl-C. With ' +
      '--json, each line is a JSON document.',
    'list and watch print a value that is not UTF-8 as base64:DATA. With --json, such a value is ' +
      'in valueBase64 instead of value.',
    'Write -- before a key or value that starts with a hyphen.',
  ],
  examples: [
    { line: 'kv put config/color blue', does: 'write to the server on this machine' },
    { line: 'kv get config/color --json', does: 'print the key, its value and its revision' },
    { line: 'kv put owner ann --if-missing --ttl 60s', does: 'claim a key for one minute' },
    { line: 'kv watch config/', does: 'follow the keys that start with config/' },
  ],
} satisfies CommandHelp;
