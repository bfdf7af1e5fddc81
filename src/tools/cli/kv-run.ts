/** Runs `conclave kv` with a remote clerk. */
import { addAbortSignal } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { hasCode, usage } from '../../runtime/support/errors.js';
import type { Clerk } from '../../services/kv/clerk.js';
import { KV_CONTENT } from '../../services/kv/kv-content.js';
import { KvStore } from '../../services/kv/start-store.js';
import { checkUsage, connectClient } from './client-command.js';
import type { ExitCode } from './command.js';
import type { KvInvocation } from './commands/kv.js';

const GRAMMAR = {
  command: 'kv',
  operands: new Map([
    ['get', ['<key>']],
    ['put', ['<key>', '[value]']],
    ['delete', ['<key>']],
    ['list', ['[prefix]']],
    ['watch', ['[prefix]']],
  ]),
  verbs: { ttl: 'put', after: 'list', limit: 'list', cursor: 'watch' },
};

type RunVerb = (clerk: Clerk, key: string, invocation: KvInvocation) => Promise<ExitCode>;

const VERBS: Readonly<Record<string, RunVerb>> = {
  async get(clerk, key, { output, signal }) {
    const found = await clerk[output.settings.json ? 'getEntry' : 'getBytes'](key, { signal });
    if (found instanceof Uint8Array) output.write(Buffer.concat([found, Buffer.from('\n')]));
    else output.report(found);
    if (found === null) output.note(`the key '${key}' does not exist`);
    return found === null ? 1 : 0;
  },

  async put(clerk, key, { operands, values: { ttl }, output, signal }) {
    const value = operands[2] ?? (await readValue(signal));
    const version = await clerk.put(key, value, { signal, ...(ttl && { ttlMs: ttl }) });
    output.report({ key, version });
    output.narrate('OK');
    return 0;
  },

  async delete(clerk, key, { output, signal }) {
    const deleted = await clerk.delete(key, { signal });
    output.report({ key, deleted });
    output.narrate(deleted ? 'deleted' : `the key '${key}' did not exist`);
    return 0;
  },

  async list(clerk, prefix, { values: { after, limit }, output, signal }) {
    const range = { prefix, ...(after !== undefined && { after }), ...(limit && { limit }) };
    const entries: object[] = [];
    for await (const entry of clerk.list({ ...range, signal })) {
      if (output.settings.json) entries.push(entry);
      else output.print(lineOf(entry.key, entry.value));
    }
    output.report({ entries });
    return 0;
  },

  async watch(clerk, prefix, { values: { cursor }, output, signal }) {
    const start = cursor !== undefined && { cursor };
    try {
      for await (const change of clerk.watch({ prefix, ...start, signal })) {
        if (output.settings.json) output.write(`${JSON.stringify(change)}\n`);
        else if (change.type === 'put') output.print(lineOf('put', change.key, change.value));
        else output.print(change.type === 'delete' ? lineOf('delete', change.key) : 'synced');
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return 0;
  },
};

export async function runKv(invocation: KvInvocation): Promise<ExitCode> {
  checkUsage(invocation, GRAMMAR);
  const { operands, values, given } = invocation;
  const [verb = '', key = ''] = operands;
  const roundsMax = given.has('timeoutMs') ? Infinity : 1;
  const access = await connectClient(KV_CONTENT.name, invocation, roundsMax).catch((error) => {
    if (hasCode(error, 'UNREACHABLE'))
      error.message += "; 'conclave serve --store' starts a server";
    throw error;
  });
  const store = new KvStore(access);
  try {
    const clerk = store.clerk({ timeoutMs: values.timeoutMs });
    return await (VERBS[verb] as RunVerb)(clerk, key, invocation);
  } finally {
    await store.close();
  }
}

/** Refuses empty input, so that a forgotten value or a failed pipeline does not erase a key. */
async function readValue(signal: AbortSignal): Promise<Uint8Array> {
  const { stdin } = process;
  const value = stdin.isTTY ? undefined : await buffer(addAbortSignal(signal, stdin));
  if (value?.length) return value;
  throw usage("put needs a value, after the key or on standard input; write '' for an empty one");
}

/** Quotes the fields that could be mistaken for several fields or lines. */
function lineOf(...fields: readonly string[]): string {
  return fields.map((it) => (/^"|\p{Cc}/u.test(it) ? JSON.stringify(it) : it)).join('\t');
}
