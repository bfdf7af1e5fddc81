/**
 * Opens a store that other processes may use: through the peer port of a cluster member, or with
 * the option `attach`. The lock of the data directory decides which process runs the replicas.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ClientRole } from '../../../actors/client-address.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import { VERSION_FILE } from '../../runtime/storage/directory/data-directory.js';
import { signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import { performance } from '../../runtime/support/timers.js';
import { type Content, nodeNames, REPLICAS, rsmOptions } from '../replicas/options.js';
import { type OpenStoreOptions, openStore, type Store } from '../store.js';
import { localAccess, type StoreAccess } from '../store-access.js';
import { readStoredLayout } from '../stored-layout.js';
import { SingleGroupLayout } from '../topology/group-layout.js';
import { ShardedLayout } from '../topology/sharded-layout.js';
import { directoryIdOf, openAttachPort, readAttachPort } from './attach-port.js';
import { ClientRelay } from './client-relay.js';
import { CONNECT_TIMEOUT_MS } from './first-connection.js';
import { backOff, NODE_PORTS } from './node-ports.js';
import { type RemoteOptions, RemoteStore } from './remote-store.js';
import type { OperationCheck } from './request-check.js';

/** A content that remote clients can use. */
export interface SharedContent extends Content {
  readonly check: OperationCheck;
}

type SharedOptions = OpenStoreOptions & { readonly attach?: boolean };

/** Starts the replicas in this process, and serves clients. Rejects like `openStore`. */
export function ownStore(content: SharedContent, options: SharedOptions): Promise<StoreAccess> {
  return openStore(content, options, async (store) => {
    const isMember = options.join !== undefined;
    if (!isMember && !options.attach) return localAccess(store, await store.started);
    const relay = new ClientRelay(store, content.check, NODE_PORTS);
    // An attached process has no other server to try, so it may connect during the start.
    const isShared = options.attach
      ? await openAttachPort(store, relay, resolve(options.dataDir as string))
      : undefined;
    const access = localAccess(store, await store.started);
    if (isMember) store.replicas.system.servers.acceptClient = (it) => relay.accept(it);
    const listen: StoreAccess['listen'] = (name, listener, rerouted) => {
      relay.onWork = listener;
      return access.listen(name, listener, rerouted);
    };
    return { ...access, listen, isOnlyProcess: () => !isMember && !isShared?.() };
  });
}

/** Like `ownStore`. With `attach`, a locked directory makes this process a client of its owner. */
export async function ownOrAttach(
  content: SharedContent,
  role: ClientRole,
  given: SharedOptions,
): Promise<StoreAccess> {
  const { attach = false } = given;
  if (typeof attach !== 'boolean') throw usage(`attach must be a boolean, not ${typeof attach}`);
  const advise = (error: unknown): never => withSharingAdvice(error, content, given);
  if (!attach) return ownStore(content, given).catch(advise);
  if (typeof given.dataDir !== 'string')
    throw usage('attach needs the dataDir to share: set dataDir');
  const dataDir = resolve(given.dataDir);
  const options = { ...given, dataDir };
  let directoryId: string | undefined;
  const remoteOptions: RemoteOptions = {
    content: content.name,
    role,
    transport: new SocketTransport(undefined),
    candidates: () => {
      if (directoryId !== undefined) assertSameDirectory(dataDir, directoryId);
      return [readAttachPort(dataDir) ?? []].flat();
    },
    takeOver: (signal) => takeOver(content, { ...options, signal }),
  };
  const remote = new RemoteStore(remoteOptions, NODE_PORTS);
  const signal = signalOf(options);
  const endMs = performance.now() + CONNECT_TIMEOUT_MS;
  for (let round = 0; ; round++) {
    const failure = await remote.connect(signal);
    if (failure === undefined) break;
    signal?.throwIfAborted();
    try {
      return await ownStore(content, options);
    } catch (error) {
      // The owner may be about to open its attach port, or to release the directory.
      if (!hasCode(error, 'DATA_LOCKED') || performance.now() > endMs) advise(error);
    }
    if (failure.code === 'REFUSED') throw failure;
    await backOff(round, signal);
  }
  try {
    assertCanTakeOver(content, options, remote.sessionTtlMicros);
  } catch (error) {
    await remote.close();
    throw error;
  }
  directoryId = directoryIdOf(dataDir);
  return remote;
}

/** Throws `USAGE` now for options that would otherwise fail only when the owner exits. */
function assertCanTakeOver(
  { name }: Content,
  options: SharedOptions & { readonly dataDir: string },
  sessionTtlMicros: number,
): void {
  const { dataDir, replicas, groups, shards } = options;
  const { isSharded, cluster } = readStoredLayout(dataDir, () => name).description;
  const differs = (option: string): ConclaveError =>
    usage(`the owner of ${dataDir} uses ${option}; pass the same options in every start`);
  // A takeover replays the log. With another TTL, it would skip or add commands.
  if (rsmOptions(options).sessionTtlMicros !== sessionTtlMicros) {
    throw differs(`sessionTtlMs: ${sessionTtlMicros / 1000}`);
  }
  if (!cluster !== !options.join) throw differs(cluster ? 'join' : 'no join');
  // The layout file exists, so these constructors only compare it with the options.
  if (isSharded && typeof replicas === 'object') throw differs('a number of replicas');
  if (isSharded)
    new ShardedLayout(dataDir, { content: name, groups, shards, replicas: replicas as number });
  else if ((groups ?? shards) !== undefined) throw differs('neither groups nor shards');
  else new SingleGroupLayout(dataDir, nodeNames(replicas ?? REPLICAS), name);
}

/** The advice never names another directory, which would split the data. */
function withSharingAdvice(cause: unknown, { name }: Content, options: SharedOptions): never {
  const { dataDir = '', attach } = options;
  if (!hasCode(cause, 'DATA_LOCKED')) throw cause;
  const { content, cluster } = readStoredLayout(dataDir, () => name).description;
  if (content !== name) throw cause;
  const remedy = cluster
    ? `use its peer port with ${name === 'durable' ? 'connectDurable' : 'connectStore'}`
    : attach
      ? 'restart it with attach: true, as this OS user and in this network namespace'
      : 'share the store: pass attach: true both here and in the start that owns the directory';
  throw new ConclaveError('DATA_LOCKED', `${messageOf(cause)}, or ${remedy}`, { cause });
}

async function takeOver(
  content: SharedContent,
  options: SharedOptions,
): Promise<Store | undefined> {
  try {
    return (await ownStore(content, options)).local();
  } catch (error) {
    if (hasCode(error, 'DATA_LOCKED')) return undefined;
    throw error;
  }
}

/** A takeover must not continue with a new, empty store. */
function assertSameDirectory(dataDir: string, id: string): void {
  if (directoryIdOf(dataDir) === id && existsSync(join(dataDir, VERSION_FILE))) return;
  const message = `${dataDir} was deleted or replaced while in use: restart this process`;
  throw new ConclaveError('DATA_MISSING', message);
}
