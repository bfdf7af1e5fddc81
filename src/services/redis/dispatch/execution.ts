/**
 * Dispatches a command: either the server answers it locally, or it becomes a request to the store.
 * This module enforces Redis's rules on command names, arity, authentication and subscriber mode.
 * It also queues transactions, which go to the store as one request.
 */

import { type EventLoop, THREAD_LOOP } from '../../../runtime/support/event-loop.js';
import type { ClientState, Collected } from '../clients/client-state.js';
import { DeferredReply, OrderedReply } from '../clients/deferred-reply.js';
import type { ClientServices, PortServices } from '../port/port-services.js';
import { numberAt, refusal, wordAt } from '../protocol/arguments.js';
import { LONG_TRANSACTION_BYTES, TRANSACTION_BYTES_MAX } from '../protocol/limits.js';
import { normalized } from '../requests/normalize.js';
import { isLoad } from '../requests/script-texts.js';
import { isRequest, type Step, StoreRequest } from '../requests/store-request.js';
import {
  type CommandSpec,
  commandOf,
  keysOf,
  refusalOfWords,
  SESSION_WORDS,
  SLOTS,
  shardOf,
} from '../store/commands.js';
import {
  commandTooLong,
  discardedBecause,
  EXEC_ABORTED,
  NO_ROOM,
  NOT_IN_A_SESSION,
} from '../store/errors.js';
import { isGrowing } from '../store/growth.js';
import type { ErrorReply, Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';
import { effectOnLibraries } from '../store/scripts/function-command.js';
import { noteCommand, noteReads, noteUntrackedReads } from './command-observers.js';
import { helpOf, isHelp } from './help.js';
import type { LocalCall, PortCommands } from './local-command.js';
import { isMemoryUsage, usageReads, usageReply } from './memory-usage.js';
import { unknownWithHint } from './missing-types.js';
import { refusalInCluster, refusalWithoutCluster } from './not-in-cluster.js';
import { Placement } from './placement.js';
import { RequestBuilder } from './request-builder.js';
import {
  exhaustedResource,
  fullPeerRefusal,
  mayRunScriptUnderShortage,
} from './resource-checks.js';
import { isKill, SlowScripts } from './slow-scripts.js';
import { isLong, uploadAndExecute } from './upload.js';

/** Commands that execute immediately, even after `MULTI`. */
const NOT_COLLECTED = new Set(['multi', 'exec', 'discard', 'watch', 'quit', 'reset']);

/** Commands that are never batched: they depend on earlier commands or affect later ones. */
const ALONE = new Set([
  'hello',
  'reset',
  'quit',
  'watch',
  'wait',
  'info',
  'cluster',
  'config',
  'monitor',
  'slowlog',
  'sync',
  'conclave.status',
  'conclave.admin',
  'subscribe',
  'psubscribe',
  'ssubscribe',
  'unsubscribe',
  'punsubscribe',
  'sunsubscribe',
]);

/**
 * `CLIENT` subcommands that are never batched, because they would change the replies to earlier
 * commands in the pipeline.
 */
const CLIENT_ALONE = new Set(['reply', 'tracking', 'kill']);

/**
 * Commands that are rejected after `MULTI`, because they reply asynchronously. The reply to `EXEC`
 * is built synchronously, after the store has executed the rest of the transaction.
 */
const NEVER_COLLECTED = new Set(['info', 'wait', 'conclave.status', 'conclave.admin']);
const CLUSTER_NEVER_COLLECTED = new Set(['info', 'countkeysinslot', 'getkeysinslot']);
/** Redis uses the same text for the commands that it forbids in a transaction. */
const NOT_IN_TRANSACTION = refusal('ERR Command not allowed inside a transaction');

function isNeverCollected({ name, flags }: CommandSpec, argv: Argv): boolean {
  if (name !== 'cluster') return NEVER_COLLECTED.has(name) || flags.includes('no_multi');
  return CLUSTER_NEVER_COLLECTED.has(wordAt(argv, 1).toLowerCase());
}

/**
 * The commands that a RESP2 subscriber may send. It could not distinguish the replies to other
 * commands from published messages.
 */
const WHILE_SUBSCRIBED = new Set([
  ...['subscribe', 'psubscribe', 'ssubscribe', 'unsubscribe', 'punsubscribe', 'sunsubscribe'],
  ...['ping', 'quit', 'reset'],
]);

/** The name including the subcommand, such as `client|list`. */
function wholeName({ name, subcommands }: CommandSpec, argv: Argv): string {
  return subcommands.size === 0 ? name : `${name}|${wordAt(argv, 1).toLowerCase()}`;
}

function notWhileSubscribed(spec: CommandSpec, argv: Argv): ErrorReply {
  const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET';
  const name = wholeName(spec, argv);
  return refusal(`ERR Can't execute '${name}': only ${allowed} are allowed in this context`);
}

/**
 * Validates the command inside `CONCLAVE.SESSION`. Nested sessions are rejected early, because
 * unwrapping them would take quadratic memory.
 */
function refusalInSession(spec: CommandSpec, argv: Argv): ErrorReply | undefined {
  if (spec.name !== 'conclave.session') return undefined;
  const inner = argv.slice(SESSION_WORDS);
  const innerSpec = commandOf(inner);
  if (innerSpec === undefined) return unknownWithHint(inner);
  return innerSpec === spec ? NOT_IN_A_SESSION : undefined;
}

const NO_AUTH = refusal('NOAUTH Authentication required.');

/** As in Redis, a rejected `EXEC` discards the transaction. */
function abandon(client: ClientState, reason: ErrorReply): ErrorReply {
  client.collected = undefined;
  client.watched = [];
  return discardedBecause(reason);
}

export class Execution<D extends ClientServices = PortServices> {
  readonly #services: D;
  readonly #placement: Placement;
  /** The commands that the server answers without the store. */
  readonly #commands: PortCommands<D>;
  readonly #loop: EventLoop;
  readonly #requests: RequestBuilder;
  readonly #slow: SlowScripts;

  constructor(services: D, commands: PortCommands<D>, loop = THREAD_LOOP) {
    this.#services = services;
    this.#commands = commands;
    this.#loop = loop;
    this.#placement = new Placement(services);
    this.#slow = new SlowScripts(services, loop);
    this.#requests = new RequestBuilder(services, this.#slow, loop);
  }

  /** Returns true if the command must run alone, with no other command of the client in flight. */
  isAlone({ collected }: ClientState, spec: CommandSpec | undefined, argv: Argv): boolean {
    if (spec === undefined) return false;
    if (isLong(argv) || this.#slow.tries(spec)) return true;
    if (spec.name === 'client') return CLIENT_ALONE.has(wordAt(argv, 1).toLowerCase());
    // Connection commands in a transaction take effect when the store has answered.
    if (spec.name === 'exec' && collected !== undefined) {
      return collected.hasSideEffects || collected.usesConnection || isLongTransaction(collected);
    }
    return ALONE.has(spec.name) || (spec.name === 'scan' && this.#services.shards > 1);
  }

  execute(client: ClientState, spec: CommandSpec | undefined, argv: Argv): Step {
    const step = this.#execute(client, spec, argv);
    // `CLIENT CACHING` applies to the next command, or to the whole of the next transaction.
    if (client.tracked !== undefined && client.collected === undefined && spec?.name !== 'client') {
      client.tracked.caching = undefined;
    }
    return step;
  }

  #execute(client: ClientState, spec: CommandSpec | undefined, argv: Argv): Step {
    const refused = this.#refusalOf(client, spec, argv);
    if (refused !== undefined || spec === undefined) {
      if (spec?.name === 'exec') return abandon(client, refused as ErrorReply);
      if (client.collected !== undefined) client.collected.isAborted = true;
      return refused as ErrorReply;
    }
    client.lastCommand = wholeName(spec, argv);
    noteCommand(this.#services, client, spec, argv);
    return this.#dispatch(client, spec, normalized(argv, spec));
  }

  #dispatch(client: ClientState, spec: CommandSpec, argv: Argv): Step {
    if (client.collected !== undefined && !NOT_COLLECTED.has(spec.name)) {
      return this.#collect(client, client.collected, argv);
    }
    if (spec.kind === 'read' || spec.kind === 'write')
      return this.#requests.command(client, spec, argv);
    if (spec.kind === 'transaction') return this.#transaction(client, spec.name, argv);
    return this.#local(client, spec, argv);
  }

  #refusalOf(
    client: ClientState,
    spec: CommandSpec | undefined,
    argv: Argv,
  ): ErrorReply | undefined {
    if (spec === undefined) return unknownWithHint(argv);
    const wrong = refusalOfWords(argv, spec) ?? refusalInSession(spec, argv);
    if (wrong !== undefined) return wrong;
    if (!client.isAuthenticated && !spec.flags.includes('no_auth')) return NO_AUTH;
    if (client.isSubscribed && client.version === 2 && !WHILE_SUBSCRIBED.has(spec.name)) {
      return notWhileSubscribed(spec, argv);
    }
    if (client.collected !== undefined && isNeverCollected(spec, argv)) return NOT_IN_TRANSACTION;
    const busy = this.#slow.refusalOf(spec, argv);
    if (busy !== undefined) return busy;
    const { cluster, conflict } = this.#services;
    if (conflict !== undefined && (spec.kind === 'read' || spec.kind === 'write')) {
      return refusal(`CLUSTERDOWN Not serving: ${conflict}`);
    }
    const notInCluster = cluster === undefined ? undefined : refusalInCluster(spec, argv);
    if (notInCluster !== undefined || !isGrowing(argv, spec)) return notInCluster;
    const ofPeer = fullPeerRefusal(this.#services, spec, argv);
    if (ofPeer !== undefined) return ofPeer;
    const shortage = this.#shortage(client);
    if (shortage === undefined) this.#services.growth.add(spec, argv, this.#services.memory);
    else if (
      client.collected === undefined &&
      mayRunScriptUnderShortage(this.#services, spec, argv)
    ) {
      return undefined;
    }
    return shortage;
  }

  /** Returns the `OOM` or `DISKFULL` error if the store has no capacity for new data. */
  #shortage({ lastUsedMs }: ClientState): ErrorReply | undefined {
    const shortage = exhaustedResource(this.#services, lastUsedMs);
    return shortage && NO_ROOM[shortage];
  }

  /** Handles commands that are not plain reads or writes. A few of them still need the store. */
  #local(client: ClientState, spec: CommandSpec, argv: Argv): Step {
    const refused = refusalWithoutCluster(this.#services, spec, argv);
    if (refused !== undefined) return refused;
    if (isHelp(spec, wordAt(argv, 1))) return helpOf(spec);
    if (isKill(spec, argv)) return this.#slow.kill(spec);
    if (isMemoryUsage(argv, spec)) return this.#requests.memoryUsage(client, argv);
    if (spec.name === 'script') return this.#services.scripts.execute(argv);
    if (spec.name === 'function') {
      return this.#slow.withRunning(spec, argv, this.#requests.libraries(spec, argv));
    }
    if (isOfSlot(spec, argv)) {
      // An invalid slot goes to shard 0, which returns the error.
      const slot = numberAt(argv, 2) ?? 0;
      const isSlot = slot >= 0 && slot < SLOTS;
      const shard = isSlot ? shardOf(slot, this.#services.shards) : 0;
      return new StoreRequest({
        request: { argv, random: 0, database: client.database },
        isRead: true,
        shard,
      });
    }
    const command = this.#commands.get(spec.name) as (call: LocalCall<D>) => Reply | DeferredReply;
    const call = { argv, client, services: this.#services, loop: this.#loop };
    if (spec.group !== 'pubsub' || spec.name === 'pubsub') return command(call);
    const place = this.#services.cluster && this.#placement.of(client, keysOf(argv, spec));
    return typeof place === 'object' ? place : new OrderedReply(() => command(call) as Reply);
  }

  // ---- transactions

  /** Queues a command. In cluster mode, keys of another node abort the transaction immediately. */
  #collect(client: ClientState, collected: Collected, argv: Argv): Reply {
    if (this.#services.cluster !== undefined) {
      const place = this.#placement.of(client, keysOf(argv));
      if (typeof place !== 'number') {
        collected.isAborted = true;
        return place;
      }
    }
    return collect(collected, this.#services.scripts.withText(argv));
  }

  #transaction(client: ClientState, name: string, argv: Argv): Step {
    const { collected } = client;
    switch (name) {
      case 'multi':
        if (collected !== undefined) return refusal('ERR MULTI calls can not be nested');
        client.collected = {
          commands: [],
          sizeBytes: 0,
          isAborted: false,
          hasSideEffects: false,
          usesConnection: false,
        };
        return 'OK';
      case 'discard':
        if (collected === undefined) return refusal('ERR DISCARD without MULTI');
        client.collected = undefined;
        client.watched = [];
        return 'OK';
      case 'watch':
        if (collected !== undefined) return refusal('ERR WATCH inside MULTI is not allowed');
        return this.#requests.watch(client, argv);
      case 'unwatch':
        client.watched = [];
        return 'OK';
      default:
        if (collected === undefined) return refusal('ERR EXEC without MULTI');
        return this.#exec(client, collected);
    }
  }

  #exec(client: ClientState, collected: Collected): Step {
    const { commands, isAborted, hasSideEffects } = collected;
    const { watched } = client;
    client.collected = undefined;
    client.watched = [];
    if (isAborted) return EXEC_ABORTED;
    noteReads(this.#services, client, commands);
    // Count the growth again: the estimate made at queueing time may have expired.
    for (const argv of commands) {
      this.#services.growth.add(commandOf(argv), argv, this.#services.memory);
    }
    const shortage = this.#shortage(client);
    if (shortage !== undefined && commands.some((argv) => isGrowing(argv))) {
      return abandon(client, shortage);
    }
    const multi = commands.flatMap(storeCommandsOf);
    const all = (stored: readonly Reply[] = []): Reply => this.#all(client, commands, stored);
    if (multi.length === 0 && watched.length === 0) {
      return hasSideEffects ? new OrderedReply(all) : all();
    }
    const step = this.#requests.transaction(client, { multi, watch: watched }, all, hasSideEffects);
    if (!isLongTransaction(collected) || !(step instanceof StoreRequest)) return step;
    return uploadAndExecute(this.#services.store, client, step, this.#loop);
  }

  /** Merges the store's replies with those of local commands, in transaction order. */
  #all(client: ClientState, commands: readonly Argv[], stored: readonly Reply[]): Reply {
    const hasHello = commands.some((argv) => commandOf(argv)?.name === 'hello');
    const replies = stored.values();
    const all = commands.map((argv): Reply => {
      const reply = this.#replyWithin(client, argv, replies);
      return hasHello ? { protocol: client.version, reply } : reply;
    });
    noteUntrackedReads(this.#services, client, commands);
    return all;
  }

  /** The reply to one command of a transaction. `stored` yields the store's replies in order. */
  #replyWithin(client: ClientState, argv: Argv, stored: Iterator<Reply, undefined>): Reply {
    const spec = commandOf(argv) as CommandSpec;
    if (isMemoryUsage(argv, spec)) {
      return usageReply(
        argv,
        usageReads(argv).map(() => stored.next().value ?? null),
      );
    }
    if (isOfStore(argv)) {
      const reply = stored.next().value ?? null;
      if (spec.name === 'select' && reply === 'OK') client.database = numberAt(argv, 1) ?? 0;
      return reply;
    }
    const step =
      spec.kind === 'transaction'
        ? this.#transaction(client, spec.name, argv)
        : this.#local(client, spec, argv);
    if (step instanceof OrderedReply) return step.make();
    if (step instanceof DeferredReply || isRequest(step)) {
      return refusal(`ERR '${spec.name}' cannot be part of a transaction`);
    }
    return step;
  }
}

function isLongTransaction({ sizeBytes }: Collected): boolean {
  return sizeBytes > LONG_TRANSACTION_BYTES;
}

function collect(collected: Collected, argv: Argv): Reply {
  let sizeBytes = 64;
  for (const word of argv) sizeBytes += 16 + word.byteLength;
  collected.sizeBytes += sizeBytes;
  if (collected.sizeBytes > TRANSACTION_BYTES_MAX) {
    collected.isAborted = true;
    collected.commands.length = 0;
    return commandTooLong({ commandBytes: TRANSACTION_BYTES_MAX });
  }
  const { group, kind } = commandOf(argv) as CommandSpec;
  if (group === 'pubsub' || group === 'scripting') collected.hasSideEffects = true;
  if (kind !== 'read' && kind !== 'write') collected.usesConnection = true;
  // Copy the arguments, because a view would keep the whole input chunk in memory.
  collected.commands.push(argv.map((word) => word.slice()));
  return 'QUEUED';
}

/** Returns the commands that the store executes for one command of a transaction. */
function storeCommandsOf(argv: Argv): readonly Argv[] {
  if (isOfStore(argv)) return [argv];
  return isMemoryUsage(argv) ? usageReads(argv) : [];
}

function isOfStore(argv: Argv): boolean {
  const spec = commandOf(argv);
  if (spec?.kind === 'read' || spec?.kind === 'write' || spec?.name === 'select') return true;
  return isLoad(argv) || effectOnLibraries(argv, spec) !== undefined;
}

const OF_SLOT = new Set(['countkeysinslot', 'getkeysinslot']);

function isOfSlot({ name }: CommandSpec, argv: Argv): boolean {
  return name === 'cluster' && OF_SLOT.has(wordAt(argv, 1).toLowerCase());
}
