/** Runs `conclave kv` with a remote clerk. */
import { isUtf8 } from 'node:buffer';
import { addAbortSignal } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { hasCode, usage } from '../../runtime/support/errors.js';
import type { Value } from '../../services/kv/arguments.js';
import type { Clerk } from '../../services/kv/clerk.js';
import { ON_SILENCE } from '../../services/kv/entries/contact-monitor.js';
import { KV_CONTENT } from '../../services/kv/kv-content.js';
import { KvStore } from '../../services/kv/kv-store.js';
import { checkUsage, connectClient } from './client-command.js';
import type { ExitCode } from './command.js';
import type { KvInvocation } from './commands/kv.js';
import type { Output } from './output.js';

/** `watch` warns after this time without contact. A failover is shorter. */
const SILENCE_WARNING_MS = 3000;

const GRAMMAR = {
  command: 'kv',
  operands: new Map([
    ['get', ['<key>']],
    ['put', ['<key>', '[value]']],
    ['delete', ['<key>']],
    ['list', ['[prefix]']],
    ['watch', ['[prefix]']],
  ]),
  verbs: {
    ttl: 'put',
    ifMissing: 'put',
    revision: 'put',
    after: 'list',
    limit: 'list',
    cursor: 'watch',
    contactTimeout: 'watch',
  },
};

type RunVerb = (clerk: Clerk, key: string, invocation: KvInvocation) => Promise<ExitCode>;

const VERBS: Readonly<Record<string, RunVerb>> = {
  async get(clerk, key, { output, signal }) {
    const found = output.settings.json
      ? await clerk.getEntry(key, { bytes: true, signal })
      : await clerk.getBytes(key, { signal });
    if (found instanceof Uint8Array) {
      output.write(found);
      // In a pipe or a file, a newline would become part of the value.
      if (process.stdout.isTTY) output.write('\n');
    } else output.report(found && documentOf(found));
    if (found === null) output.note(`the key '${key}' does not exist`);
    return found === null ? 1 : 0;
  },

  async put(clerk, key, { operands, values: { ttl, ifMissing, revision }, output, signal }) {
    const value = operands[2] ?? (await readValue(signal));
    const expiry = ttl === undefined ? {} : { ttlMs: ttl };
    if (!ifMissing && revision === undefined) {
      output.report({ key, version: await clerk.put(key, value, { signal, ...expiry }) });
      output.narrate('OK');
      return 0;
    }
    const checks = [{ key, revision: revision ?? null }];
    const { ok } = await clerk.atomic({ checks, puts: [{ key, value, ...expiry }] }, { signal });
    output.report({ key, ok });
    const problem = ifMissing ? 'exists' : `does not have revision ${revision}`;
    if (ok) output.narrate('OK');
    else output.note(`nothing was written, because the key '${key}' ${problem}`);
    return ok ? 0 : 1;
  },

  async delete(clerk, key, { output, signal }) {
    const deleted = await clerk.delete(key, { signal });
    output.report({ key, deleted });
    output.narrate(deleted ? 'deleted' : `the key '${key}' did not exist`);
    return 0;
  },

  async list(clerk, prefix, { values: { after, limit }, output, signal }) {
    const range = { prefix, ...(after !== undefined && { after }), ...(limit && { limit }) };
    for await (const entry of clerk.list({ ...range, bytes: true, signal })) {
      if (output.settings.json) output.reportItem('entries', documentOf(entry));
      else output.print(lineOf(entry.key, entry.value));
      await output.drain(signal);
    }
    output.endList('entries');
    return 0;
  },

  async watch(clerk, prefix, { values: { cursor, contactTimeout }, output, signal }) {
    const contact = { contactTimeoutMs: contactTimeout, [ON_SILENCE]: outageReporter(output) };
    try {
      for await (const change of clerk.watch({ prefix, cursor, ...contact, bytes: true, signal })) {
        if (output.settings.json) output.report(documentOf(change));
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
  const { operands, values, given, output } = invocation;
  const [verb = '', key = ''] = operands;
  output.isJsonLines = verb === 'watch';
  checkUsage(invocation, GRAMMAR);
  if (values.ifMissing && values.revision !== undefined) {
    throw usage('--if-missing and --revision cannot be combined; pass only one of them');
  }
  // Node.js has already replaced the invalid bytes of an argument with this character.
  if (verb === 'put' && operands.some((it) => it.includes('\ufffd'))) {
    throw usage('arguments must be UTF-8 without U+FFFD: pass a binary value on standard input');
  }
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

/** Returns a listener that reports the start and the end of each outage. */
function outageReporter(output: Output): (silentMs: number) => void {
  let wasLost = false;
  return (silentMs) => {
    const isLost = silentMs >= SILENCE_WARNING_MS;
    if (isLost === wasLost) return;
    wasLost = isLost;
    if (isLost) output.warn('no contact with the store, so the keys may be out of date; retrying');
    else output.note('the watch has contact with the store again');
  };
}

/** Refuses empty input, so that a forgotten value or a failed pipeline does not erase a key. */
async function readValue(signal: AbortSignal): Promise<Uint8Array> {
  const { stdin } = process;
  const value = stdin.isTTY ? undefined : await buffer(addAbortSignal(signal, stdin));
  if (value?.length) return value;
  throw usage("put needs a value, after the key or on standard input; write '' for an empty one");
}

/** An entry or a change for `--json`. A binary value has another name, so no script misreads it. */
function documentOf(item: { readonly value?: Uint8Array | undefined }): object {
  if (item.value === undefined) return item;
  const bytes = Buffer.from(item.value);
  if (isUtf8(bytes)) return { ...item, value: bytes.toString() };
  return { ...item, value: undefined, valueBase64: bytes.toString('base64') };
}

function lineOf(...fields: readonly Value[]): string {
  return fields.map(fieldOf).join('\t');
}

/** Quotes text that could be mistaken for several fields or lines, or for a binary value. */
function fieldOf(field: Value): string {
  const bytes = Buffer.from(field);
  if (!isUtf8(bytes)) return `base64:${bytes.toString('base64')}`;
  const text = bytes.toString();
  return /^"|^base64:|\p{Cc}/u.test(text) ? JSON.stringify(text) : text;
}
