/** Starts a system on worker threads, and builds the application's references to its actors. */
import '../../runtime/host/refuse-bundling.js';
import { existsSync, realpathSync } from 'node:fs';
import type { AnyEventObject } from 'xstate';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import type { SystemEvent, ThreadOptions } from '../../runtime/host/system-options.js';
import { compiledFiles } from '../../runtime/loader/compiled.js';
import { loadModule } from '../../runtime/loader/load.js';
import { splitAddress } from '../../runtime/router/server-address.js';
import { abortableStart, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import {
  type NamesOf,
  refuseMisspelt,
  warnOfUnknownOptions,
} from '../../runtime/support/misspelt.js';
import { queueMicrotask } from '../../runtime/support/timers.js';
import { localPath, moduleUrl } from '../../runtime/support/user-module.js';
import { ActorSystem } from '../../runtime/system/actor-system.js';
import type { SystemDefinition } from './define.js';
import { sharedCounter, type ThreadInput } from './feed.js';
import { requireSystem } from './load.js';
import { decodeMessage, encodeMessage } from './messages.js';
import type {
  CallOptions,
  MachineRef,
  RemoteRef,
  RunningSystem,
  SystemOptions,
} from './options.js';
import { APPLICATION, withSender } from './peers.js';
import { SnapshotReader } from './snapshot-reader.js';

const THREAD = new URL('./thread.js', import.meta.url);
const DEFAULT_TIMEOUT_MS = 5_000;

const OPTIONS: NamesOf<SystemOptions> = {
  module: 0,
  dataDir: 0,
  fsync: 0,
  network: 0,
  supervision: 0,
  limits: 0,
  server: 0,
  peers: 0,
  listen: 0,
  certs: 0,
  cluster: 0,
  onServer: 0,
  onEvent: 0,
  onSnapshot: 0,
  onEmit: 0,
  beforeStart: 0,
  redirectsOutput: 0,
  signal: 0,
};

type Readers = ReadonlyMap<string, SnapshotReader>;

export function start(options: SystemOptions): Promise<RunningSystem> {
  refuseMisspelt('startSystem', options, OPTIONS);
  return abortableStart('startSystem', signalOf(options), () => open(options));
}

async function open(options: SystemOptions): Promise<RunningSystem> {
  const {
    module,
    supervision = {},
    limits = {},
    onSnapshot,
    onEmit,
    beforeStart,
    redirectsOutput = false,
    ...rest
  } = options;
  const url = urlOf(module);
  const readers = new Map<string, SnapshotReader>();
  for (const [name, { machine, persist }] of Object.entries((await load(url)).actors)) {
    if (persist && options.dataDir === undefined) {
      throw usage(`the actor '${name}' has 'persist', so startSystem needs a dataDir`);
    }
    const reader = new SnapshotReader(name, machine, (event) => onEmit?.(name, event));
    if (onSnapshot !== undefined) reader.subscribe((snapshot) => onSnapshot(name, snapshot));
    readers.set(name, reader);
  }
  const eventObserver = (event: SystemEvent): void => {
    const reader = readers.get(event.actor);
    // The new thread is reachable only after this call has returned.
    if (event.type === 'spawned') queueMicrotask(() => reader?.open(system.channel(event.actor)));
    if (event.type !== 'exited' || event.death.cause !== 'failed') return;
    const cause = event.death.error;
    const message = `the actor '${event.actor}' crashed, and will not restart: ${messageOf(cause)}`;
    if (event.restartInMs === undefined) {
      reader?.end(new ConclaveError('ACTOR_FAILED', message, { cause }));
    }
  };
  const system = await ActorSystem.start({ ...rest, eventObserver, storesRequests: true });
  try {
    const running = runningSystem(system, readers);
    await beforeStart?.(system);
    const { signal } = options;
    await spawnAll(system, { module: url, redirectsOutput }, readers, {
      supervision,
      limits,
      ...(signal && { signal }),
    });
    return running;
  } catch (error) {
    await system.close();
    throw error;
  }
}

function urlOf(module: SystemOptions['module']): string {
  const example = "as in { module: new URL('./commit.ts', import.meta.url) }";
  if (typeof module !== 'string' && !(module instanceof URL)) {
    throw usage(`startSystem needs the file that each thread loads, ${example}`);
  }
  const url = moduleUrl(module);
  const path = localPath(url);
  if (path === undefined || !existsSync(path)) {
    throw usage(`there is no file '${path ?? url}'; give a path or a URL, ${example}`);
  }
  const [, program = ''] = process.argv;
  if (existsSync(program) && realpathSync(program) === realpathSync(path)) {
    throw usage('each thread runs the module, so call startSystem from another file');
  }
  return url;
}

async function load(url: string): Promise<SystemDefinition> {
  try {
    return requireSystem(await loadModule(url));
  } catch (cause) {
    const code = hasCode(cause, 'USAGE') ? 'USAGE' : 'APP';
    throw new ConclaveError(code, `cannot run '${localPath(url)}': ${messageOf(cause)}`, { cause });
  }
}

/** All names exist before the first actor boots, so that its first messages are not lost. */
async function spawnAll(
  system: ActorSystem,
  settings: Pick<ThreadInput, 'module' | 'redirectsOutput'>,
  readers: Readers,
  options: ThreadOptions,
): Promise<void> {
  const shared = {
    ...settings,
    compiled: compiledFiles,
    server: system.addressOf(''),
    loading: sharedCounter(readers.size),
  };
  const spawns = [...readers].map(([name, { subscribers, published }]) => {
    const input: ThreadInput = { ...shared, name, subscribers, published };
    return system.spawn({ ...options, name, module: THREAD, input });
  });
  await Promise.all(spawns);
}

function runningSystem(system: ActorSystem, readers: Readers): RunningSystem {
  const endpoint = system.endpoint(APPLICATION);
  const refs = [...readers].map(([name, reader]) => [name, machineRef(endpoint, name, reader)]);
  const close = async (): Promise<void> => {
    const closed = new ConclaveError('CLOSED', 'the system is closed');
    for (const reader of readers.values()) reader.end(closed);
    await system.close();
    await Promise.all([...readers.values()].map(({ drained }) => drained));
  };
  return {
    actors: Object.fromEntries(refs),
    actorSystem: system,
    network: system.network,
    get servers() {
      return system.servers;
    },
    remote: (address) => {
      if (system.addressOf('') !== '' && splitAddress(address)) return remoteRef(endpoint, address);
      throw usage("remote() needs NAME@SERVER, and a system with the 'server' option");
    },
    kill: (name, options) => system.kill(name, options),
    restart: (name, options) => system.restart(name, options),
    close,
    [Symbol.asyncDispose]: close,
  };
}

function machineRef(endpoint: Endpoint, name: string, reader: SnapshotReader): MachineRef {
  return {
    ...remoteRef(endpoint, name),
    getSnapshot: async (options) => reader.waitFor(() => true, checked('getSnapshot', options)),
    subscribe: (listener) => reader.subscribe(listener),
    waitFor: async (test, options) => reader.waitFor(test, checked('waitFor', options, Infinity)),
  };
}

function remoteRef(endpoint: Endpoint, to: string): RemoteRef {
  const call = async (method: 'send' | 'ask', event: AnyEventObject, options?: CallOptions) => {
    const payload = encodeMessage(method === 'ask' ? 'event' : 'awaited', event);
    const { timeoutMs, signal } = checked(method, options);
    const request = endpoint.request({ to, kind: 'custom', payload, timeoutMs, signal });
    const envelope = await request.catch((error: ConclaveError) => {
      // The endpoint knows only the router's kind of the message.
      const message = error.message.replace("'custom'", () => `'${event.type}'`);
      throw new ConclaveError(error.code, message, error.cause ? { cause: error.cause } : {});
    });
    const reply = decodeMessage(envelope.payload);
    if (reply === undefined) throw new ConclaveError('APP', `the reply of '${to}' is not an event`);
    if (reply.kind !== 'finished') return withSender(reply.event, envelope.from);
    throw new ConclaveError('FINISHED', `'${event.type}' reached '${to}' in its final state`);
  };
  return {
    name: to,
    send: async (event, options) => {
      await call('send', event, options);
    },
    ask: (event, options) => call('ask', event, options) as Promise<never>,
  };
}

function checked(
  method: string,
  options: CallOptions = {},
  defaultMs = DEFAULT_TIMEOUT_MS,
): Required<CallOptions> {
  warnOfUnknownOptions(method, options, { timeoutMs: 0, signal: 0 });
  const { timeoutMs = defaultMs } = options;
  if (typeof timeoutMs === 'number' && timeoutMs >= 0)
    return { timeoutMs, signal: signalOf(options) };
  throw usage(`timeoutMs of ${method} must be a number of milliseconds, not ${timeoutMs}`);
}
