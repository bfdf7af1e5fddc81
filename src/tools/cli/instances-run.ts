/** Runs `conclave instances` as a call-only client that has no machines. */
import {
  COUNT_PLACEHOLDERS,
  decodeReply,
  encodeRequest,
} from '../../../actors/durable/protocol.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import { abortable } from '../../runtime/support/aborted.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { FAILED, indexPathsOf, RETRYING, SUSPENDED } from '../../services/durable/definition.js';
import {
  type DelegatedCall,
  delegate,
  deleteInstance,
  readInstance,
  type ShardWriter,
} from '../../services/durable/delegation.js';
import { checkEvent, checkedKey } from '../../services/durable/options.js';
import {
  type ListedView,
  listInstances,
  readHistory,
} from '../../services/durable/stored-instances.js';
import { failure } from '../../store/clients/base-client.js';
import { readAttachPort } from '../../store/remote/attach-port.js';
import { connectToServers } from '../../store/remote/connect.js';
import { RemoteStore } from '../../store/remote/remote-store.js';
import type { StoreAccess } from '../../store/store-access.js';
import type { ExitCode } from './command.js';
import type { InstancesInvocation } from './commands/instances.js';
import { printDeleted, printInstance, printList, printSummary } from './instances-text.js';

const OPERANDS = new Map([
  ['list', ['<machine>']],
  ['send', ['<machine>', '<id>', '<event>']],
  ...['show', 'retry', 'skip', 'delete'].map((it): [string, string[]] => [
    it,
    ['<machine>', '<id>'],
  ]),
]);
/** The options that only one verb uses. A filter must not seem to guard a change. */
const VERBS = { state: 'list', status: 'list', cursor: 'list', idempotencyKey: 'send' };

export async function runInstances(invocation: InstancesInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  checkUsage(invocation);
  const [verb, machine = '', id = '*'] = operands;
  const key = checkedKey(machine, id);
  const call = callOf(invocation);
  const deadline = { timeoutMs: values.timeoutMs, signal };
  const access = await connect(invocation);
  try {
    const store = writerOf(access, values.timeoutMs);
    if (call !== undefined) {
      const view = await delegate(store, key, call, deadline);
      if (view === undefined) printDeleted(output, key);
      else printSummary(output, view);
    } else if (verb === 'delete') {
      await deleteInstance(store, key, deadline);
      printDeleted(output, key);
    } else if (verb === 'show') {
      const read = () =>
        Promise.all([readInstance(store, key), readHistory(store, key, values.limit)]);
      const [view, { times, steps }] = await abortable('show', signal, read);
      printInstance(output, view, times, steps);
    } else await abortable('list', signal, () => list(store, machine, invocation));
    return 0;
  } finally {
    await access.close();
  }
}

function checkUsage({ operands: [verb = '', ...rest], given }: InstancesInvocation): void {
  const wanted = OPERANDS.get(verb);
  if (!wanted) throw usage(`unknown verb '${verb}'; use ${[...OPERANDS.keys()].join(', ')}`);
  if (rest.length !== wanted.length)
    throw usage(`usage: conclave instances ${verb} ${wanted.join(' ')}`);
  for (const [name, only] of Object.entries(VERBS)) {
    const flag = name.replace(/[A-Z]/, '-$&').toLowerCase();
    if (given.has(name) && verb !== only) throw usage(`--${flag} applies only to '${only}'`);
  }
  if (given.has('data') && (given.has('servers') || given.has('certs'))) {
    throw usage('--data cannot be combined with --servers or --certs; choose one way to connect');
  }
}

function callOf({ operands, values }: InstancesInvocation): DelegatedCall | undefined {
  const [type, , , text = ''] = operands;
  if (type !== 'send') return type === 'retry' || type === 'skip' ? { type } : undefined;
  let event: unknown;
  try {
    event = /^\s*([{["']|$)/.test(text) ? JSON.parse(text) : { type: text };
  } catch (error) {
    throw usage(`the event is not valid JSON (${messageOf(error)}); write '{"type":"pay"}'`);
  }
  checkEvent(event);
  const { idempotencyKey } = values;
  return { type, event, options: idempotencyKey === undefined ? {} : { idempotencyKey } };
}

async function list(
  store: ShardWriter,
  machine: string,
  { values, output }: InstancesInvocation,
): Promise<void> {
  const { state = {}, status, limit, cursor } = values;
  const paths = indexPathsOf(
    state,
    status === 'failed' ? FAILED : status === 'suspended' && SUSPENDED,
  );
  const states = status === 'retrying' ? [...paths, RETRYING] : paths;
  const found: ListedView[] = [];
  for await (const it of listInstances(store, { machine, states }, { limit: limit + 1, cursor })) {
    found.push(it);
  }
  const next = found.length > limit ? found.at(-2)?.cursor : undefined;
  printList(output, found.slice(0, limit), await countWaiting(store), next);
}

/** It covers all machines, because the user does not know the name of a misspelled one. */
async function countWaiting(store: ShardWriter): Promise<ReadonlyMap<string, number>> {
  const ask = (_: unknown, shard: number) => store.ask(shard, COUNT_PLACEHOLDERS, {});
  const replies = await Promise.all(Array.from({ length: store.shards }, ask));
  const counts = new Map<string, number>();
  for (const { machine, count } of replies.flat()) {
    counts.set(machine, (counts.get(machine) ?? 0) + count);
  }
  return counts;
}

async function connect({ values, signal }: InstancesInvocation): Promise<StoreAccess> {
  const { data, servers, certs, timeoutMs: connectTimeoutMs } = values;
  if (data === undefined) {
    const options = {
      servers: servers.split(','),
      ...(certs && { certs }),
      connectTimeoutMs,
      signal,
    };
    return connectToServers('durable', 'caller', options).catch((error) => {
      signal.throwIfAborted();
      error.message = messageOf(error).replace(/'(servers|certs)'(?= lists| to)/, '--$1');
      throw error;
    });
  }
  const candidates = () => [readAttachPort(data) ?? []].flat();
  const transport = new SocketTransport(undefined);
  const store = new RemoteStore({ content: 'durable', role: 'caller', transport, candidates });
  const cause = await store.connect(signal);
  if (cause === undefined) return store;
  signal.throwIfAborted();
  if (cause.code === 'REFUSED') throw cause;
  const remedy =
    'start the service with attach: true and run this as its OS user, or use --servers';
  throw new ConclaveError('UNREACHABLE', `no process shares ${data}; ${remedy}`, { cause });
}

function writerOf(access: StoreAccess, timeoutMs: number): ShardWriter {
  const client = access.client();
  return {
    shards: access.shards,
    // An older cluster accepts no clients.
    isOldCluster: false,
    showsPlaceholders: true,
    host: `${access.listen('instances', () => {})} cli`,
    ask: (shard, operation, request) =>
      new Promise((resolve, reject) => {
        const [kind, bytes] = [
          operation.isQuery ? 'read' : 'once',
          encodeRequest(operation, request),
        ] as const;
        client.shard(shard).requestWithin(kind, bytes, timeoutMs, (outcome) => {
          if (outcome.ok) resolve(decodeReply(operation, outcome.result));
          else reject(failure(outcome, kind));
        });
      }),
  };
}
