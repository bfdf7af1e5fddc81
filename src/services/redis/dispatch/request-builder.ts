/**
 * Builds the store request for a command, a transaction or a `WATCH`. A request targets one shard,
 * all shards atomically, or several shards independently (see `requests/run.ts`).
 *
 * `fallback` callbacks run after later commands of the same pipeline have been parsed. They must
 * use the connection state that was captured with the command, never the client's current state.
 */

import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { isShort } from '../../../store/replicas/shortage.js';
import type { ClientState } from '../clients/client-state.js';
import type { ClientServices } from '../port/port-services.js';
import { scanShards } from '../requests/scan-shards.js';
import { isValidForSplit, spreadOverAll, spreadOverKeys } from '../requests/spread.js';
import { type AnyRequest, type Step, StoreRequest } from '../requests/store-request.js';
import { type CommandSpec, commandOf, keysOf, SESSION_WORDS } from '../store/commands.js';
import { commandTooLong, discardedBecause, LIMITS, WIDE_LIMITS } from '../store/errors.js';
import { tooLong } from '../store/execute.js';
import { isGrowing } from '../store/growth.js';
import { isPublishing, type Reply } from '../store/reply.js';
import {
  type Argv,
  type Command,
  encodeTransaction,
  encodeUnderShortage,
  encodeVersions,
  type Transaction,
  type Watched,
} from '../store/request.js';
import { effectOnLibraries } from '../store/scripts/function-command.js';
import { isOfAllKeys, isSplit } from '../store/splitting.js';
import { runScriptOnFullDisk } from './full-disk-script.js';
import { usageReads, usageReply } from './memory-usage.js';
import { ALL_SHARDS, CROSS_SLOT, Placement, SEVERAL } from './placement.js';
import { exhaustedResource, fitsTrial, fullDiskError, refuses } from './resource-checks.js';
import type { SlowScripts } from './slow-scripts.js';
import { isLong, plainBytes, uploadAndExecute } from './upload.js';

/** Commands whose result can be larger than their arguments. They use `WIDE_LIMITS`. */
const WIDE = new Set(['append', 'setrange', 'restore']);

function mayHaveScript({ group, name }: CommandSpec): boolean {
  return group === 'scripting' || name === 'conclave.session';
}

export class RequestBuilder {
  readonly #services: ClientServices;
  readonly #placement: Placement;
  readonly #slow: SlowScripts;
  readonly #loop: EventLoop;

  constructor(services: ClientServices, slow: SlowScripts, loop: EventLoop) {
    this.#services = services;
    this.#placement = new Placement(services);
    this.#slow = slow;
    this.#loop = loop;
  }

  command(client: ClientState, spec: CommandSpec, argv: Argv): Step {
    const step = this.#command(client, spec, argv);
    if (!(step instanceof StoreRequest)) return step;
    const disk = this.#services.fullDisks?.[step.shard];
    if (disk !== undefined && isGrowing(argv, spec) && refuses(disk, spec, argv)) {
      return fullDiskError(disk);
    }
    const isFull = disk !== undefined || isShort(this.#services.space);
    if (isFull && fitsTrial(spec, argv)) {
      const { store } = this.#services;
      const upload = isLong(argv) ? uploadAndExecute(store, client, step, this.#loop) : undefined;
      return runScriptOnFullDisk(store, step, disk, upload);
    }
    if (isLong(argv)) {
      return step.isRead ? step : uploadAndExecute(this.#services.store, client, step, this.#loop);
    }
    // A script that carries a low-memory flag skips the trial run.
    const isTried = this.#slow.tries(spec) && !(step.request instanceof Uint8Array);
    return isTried ? this.#slow.execute(spec, step) : step;
  }

  #command(client: ClientState, spec: CommandSpec, given: Argv): Step {
    const isRead = spec.kind === 'read';
    const hasScript = mayHaveScript(spec);
    const argv = hasScript ? this.#services.scripts.withText(given) : given;
    const placement = this.#placement;
    const sizeBytes = plainBytes(argv);
    if (sizeBytes > WIDE_LIMITS.commandBytes) return commandTooLong(WIDE_LIMITS);
    const isWide = hasScript || WIDE.has(spec.name) || sizeBytes > LIMITS.commandBytes;
    // Random numbers travel in the request, so that all replicas compute the same result.
    const random = hasScript || spec.name === 'randomkey' ? this.#loop.random() : 0;
    const command = { argv, random, database: client.database, isWide, isMetered: hasScript };
    const mayRunUnderShortage = spec.group === 'scripting' && !isRead && !isLong(argv);
    const shortage = mayRunUnderShortage
      ? exhaustedResource(this.#services, client.lastUsedMs)
      : undefined;
    const request = shortage === undefined ? command : encodeUnderShortage(command, shortage);
    const hasSideEffects = hasScript && !isRead;
    const finish = hasSideEffects ? this.#sendOn : undefined;
    if (placement.isTrivial)
      return new StoreRequest({ request, isRead, shard: 0, finish, hasSideEffects });
    const keyed = spec.name === 'conclave.session' ? commandOf(argv.slice(SESSION_WORDS)) : spec;
    if (keyed !== undefined && isOfAllKeys(keyed)) return this.#ofAllKeys(client, keyed, command);
    const keys = keysOf(argv, spec);
    const shard = placement.of(client, keys);
    if (typeof shard !== 'number') return shard;
    const isAlone = shard !== SEVERAL;
    if (isAlone && !this.#mayReachAll(keyed)) {
      return new StoreRequest({ request, isRead, shard, finish, hasSideEffects });
    }
    const options = { request, isRead, finish, hasSideEffects };
    const home = isAlone ? shard : placement.shardOf(keys[0] as Uint8Array);
    const fallback = (): AnyRequest | Reply => {
      if (isAlone || !isValidForSplit(argv)) return new StoreRequest({ ...options, shard: home });
      return spreadOverKeys(argv, command.database, placement.shardOf) ?? CROSS_SLOT;
    };
    const isWhole = !isAlone && !isSplit(keyed);
    return new StoreRequest({ ...options, shard: home, fallback, isWhole });
  }

  /** Builds a `FUNCTION` request. Every shard stores all libraries, so writes go to all shards. */
  libraries(spec: CommandSpec, argv: Argv): Step {
    const refused = tooLong(argv);
    if (refused !== undefined) return refused;
    const isRead = effectOnLibraries(argv, spec) === 'reads';
    const options = { request: { argv, random: 0 }, isRead, shard: 0 };
    if (isRead || this.#placement.isTrivial) return new StoreRequest(options);
    const fallback = (): AnyRequest | Reply => {
      const shards = Array.from({ length: this.#services.shards }, (_, shard) => shard);
      const scope = { shards, random: 0, isDirect: true, database: 0 };
      return spreadOverAll(spec, argv, scope) ?? ALL_SHARDS;
    };
    if (this.#services.cluster !== undefined) return fallback();
    return new StoreRequest({ ...options, fallback });
  }

  /** Builds the request for `EXEC`. `all` turns the store's replies into the client's reply. */
  transaction(
    client: ClientState,
    transaction: Transaction,
    all: (stored: readonly Reply[]) => Reply,
    hasSideEffects: boolean,
  ): Step {
    const { multi, watch } = transaction;
    const place = this.#placement.ofAll(multi, watch);
    const isSeveral = typeof place !== 'number';
    if (isSeveral && this.#services.cluster !== undefined) return place;
    const shard = isSeveral ? 0 : place;
    const disk = this.#services.fullDisks?.[shard];
    if (disk !== undefined && multi.some((argv) => isGrowing(argv))) {
      return discardedBecause(fullDiskError(disk));
    }
    const finish = (given: Reply): Reply => {
      const reply = this.#sendOn(given);
      return Array.isArray(reply) ? all(reply) : reply;
    };
    const metered = { multi, watch, isMetered: true };
    const request = encodeTransaction(metered, this.#loop.random(), client.database, true);
    const options = { request, isRead: false, shard, finish, hasSideEffects, isTransaction: true };
    const hasScripts = multi.some((argv) => this.#mayReachAll(commandOf(argv)));
    if (this.#placement.isTrivial || (!isSeveral && !hasScripts)) return new StoreRequest(options);
    const fallback = (): AnyRequest | Reply => (isSeveral ? place : new StoreRequest(options));
    return new StoreRequest({ ...options, fallback, isWhole: isSeveral });
  }

  memoryUsage(client: ClientState, argv: Argv): Step {
    const shard = this.#placement.of(client, keysOf(argv));
    if (typeof shard !== 'number') return shard;
    if (isLong(argv)) return tooLong(argv) ?? null;
    const request = encodeTransaction({ multi: usageReads(argv), watch: [] }, 0, client.database);
    const finish = (reply: Reply): Reply =>
      Array.isArray(reply) ? usageReply(argv, reply) : reply;
    return new StoreRequest({ request, isRead: true, shard, finish });
  }

  watch(client: ClientState, argv: Argv): Step {
    const keys = argv.slice(1).map((key) => key.slice());
    const { database } = client;
    const place = this.#placement.isTrivial ? 0 : this.#placement.of(client, keys);
    if (typeof place !== 'number') return place;
    const finish = (reply: Reply): Reply => {
      if (!Array.isArray(reply)) return reply;
      const isOfThis = ([, , of]: Watched): boolean => of === database;
      const known = new Set(client.watched.filter(isOfThis).map(([key]) => stringOf(key)));
      for (const [at, key] of keys.entries()) {
        const name = stringOf(key);
        if (!known.has(name)) client.watched.push([key, Number(reply[at]), database]);
        known.add(name);
      }
      return 'OK';
    };
    const options = { request: encodeVersions(keys, database), isRead: true, finish };
    if (place !== SEVERAL) return new StoreRequest({ ...options, shard: place });
    const shard = this.#placement.shardOf(keys[0] as Uint8Array);
    return new StoreRequest({ ...options, shard, fallback: () => CROSS_SLOT, isWhole: true });
  }

  /** A script can access undeclared keys, so outside cluster mode it may reach any shard. */
  #mayReachAll(spec: CommandSpec | undefined): boolean {
    return spec?.group === 'scripting' && this.#services.cluster === undefined;
  }

  /**
   * Builds a whole-keyspace command such as `KEYS`. In cluster mode it covers this node's shards.
   */
  #ofAllKeys(client: ClientState, spec: CommandSpec, request: Command): Step {
    const { argv, random, database = 0 } = request;
    const { store, shards: count, cluster } = this.#services;
    const isDirect = commandOf(argv) === spec;
    if (spec.name === 'scan' && isDirect) {
      const shards = this.#placement.shardsOf(client);
      return scanShards(store, { argv, shards, count, database });
    }
    const fallback = (): AnyRequest | Reply => {
      const shards = this.#placement.shardsOf(client);
      return spreadOverAll(spec, argv, { shards, random, isDirect, database }) ?? ALL_SHARDS;
    };
    if (cluster !== undefined) return fallback();
    const isRead = spec.kind === 'read' && isDirect;
    return new StoreRequest({ request, isRead, shard: 0, fallback, isWhole: !isSplit(spec) });
  }

  /** Delivers the messages that a script published, and returns the script's own reply. */
  readonly #sendOn = (given: Reply): Reply => {
    if (!isPublishing(given)) return given;
    for (const publication of given.published) this.#services.publish(publication);
    return given.reply;
  };
}
