/**
 * The key/value server of lab 2. Each key has a version, and a put succeeds only if it names the
 * current one, so a put takes effect at most once. Clerks retry until they get a reply. Each clerk
 * emits its calls and returns, and the search checks that they are linearizable.
 *
 *     conclave sim examples/kv-server.ts
 *     conclave playground examples/kv-server.ts
 *
 * To break it, replace `'maybe'` with `'version'` in the clerk.
 */
import { models } from 'conclave/checker';
import { defineSystem, peer, sender } from 'conclave/system';
import { assign, emit, enqueueActions, sendTo, setup } from 'xstate';

type Call = { op: 'get' | 'put-if'; key: string; value?: string; version?: number };
type Result = { value?: string | null; version?: number; error?: string };
type Request = { type: 'request'; id: number } & Call;
type Reply = { type: 'reply'; id: number } & Result;
type Entry = { value: string | null; version: number };
/** `id` numbers the clerk's calls, and `version` is the last one that it has read. */
type Clerk = { id: number; version: number; isRetry: boolean };

const MISSING: Entry = { value: null, version: 0 };
const KEY = 'k';
const CALLS = 4;

const server = setup({
  types: { context: {} as { data: Record<string, Entry> }, events: {} as Request },
  actions: {
    serve: enqueueActions(({ context: { data }, event: { id, ...call }, enqueue }) => {
      const reply = (result: Result) => enqueue.sendTo(sender, { type: 'reply', id, ...result });
      const entry = data[call.key] ?? MISSING;
      if (call.op === 'get') reply(entry);
      else if (call.version !== entry.version) {
        reply({ error: entry.version === 0 ? 'nokey' : 'version' });
      } else {
        const next = { value: call.value ?? null, version: entry.version + 1 };
        enqueue.assign({ data: { ...data, [call.key]: next } });
        reply({});
      }
    }),
  },
}).createMachine({
  id: 'server',
  context: { data: {} },
  on: { request: { actions: 'serve' } },
});

/** A clerk alternates between reading the key and writing it with the version that it has read. */
function callOf({ context, self }: { context: Clerk; self: { id: string } }): Call {
  const { id, version } = context;
  if (id % 2 === 1) return { op: 'get', key: KEY };
  return { op: 'put-if', key: KEY, value: `${self.id}${id}`, version };
}

const clerk = setup({
  types: { context: {} as Clerk, events: {} as Reply },
  actions: {
    nextCall: assign({ id: ({ context }) => context.id + 1, isRetry: false }),
    emitCall: emit((args) => ({ type: 'call', ...callOf(args) })),
    send: sendTo(peer('server'), (args) => ({
      type: 'request',
      id: args.context.id,
      ...callOf(args),
    })),
    noteRetry: assign({ isRetry: true }),
    noteVersion: assign({ version: ({ context, event }) => event.version ?? context.version }),
    emitReturn: emit(({ context, event: { value, version, error } }) => {
      // An earlier copy of this put may have changed the version, and its reply may be lost.
      const isUnknown = error === 'version' && context.isRetry;
      return { type: 'return', value, version, error: isUnknown ? 'maybe' : error };
    }),
  },
  guards: {
    isFinished: ({ context }) => context.id === CALLS,
    isCurrent: ({ context, event }) => event.id === context.id,
  },
}).createMachine({
  id: 'clerk',
  context: { id: 0, version: 0, isRetry: false },
  initial: 'idle',
  states: {
    idle: {
      always: [
        { guard: 'isFinished', target: 'done' },
        { target: 'waiting', actions: ['nextCall', 'emitCall'] },
      ],
    },
    waiting: {
      entry: 'send',
      after: { 100: { target: 'waiting', reenter: true, actions: 'noteRetry' } },
      on: { reply: { guard: 'isCurrent', target: 'idle', actions: ['emitReturn', 'noteVersion'] } },
    },
    done: { type: 'final' },
  },
});

export default defineSystem({
  // The protocol must survive a network that loses and reorders messages.
  lossy: true,
  actors: {
    server: { machine: server, persist: true },
    ann: { machine: clerk, persist: true, keepDeadlines: false },
    bob: { machine: clerk, persist: true, keepDeadlines: false },
  },
  // As in the lab, only a clerk repeats a request. If the network did, the copy of a first attempt
  // could be refused, and the clerk would report a put as failed although it took effect.
  faults: { duplicate: false },
  linearizable: models.versionedKv,
  eventually: ({ ann, bob }) => ann.matches('done') && bob.matches('done'),
});
