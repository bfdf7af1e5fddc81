/**
 * The test harness for the sharded store labs. Groups join, leave, stop and start, and clerks must
 * read back what they wrote.
 */

import { Client } from '../../../../actors/client/client.js';
import type { Address } from '../../../../actors/ports.js';
import type { ChangeResult } from '../../../../actors/shards/controller-commands.js';
import type { GroupId, Shard } from '../../../../machines/shards/configuration.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { checkHistories } from '../../scenarios/kv/kv.js';
import { SimShardedClient } from '../../scenarios/shards/client.js';
import { LabClerk, type LabHistories } from '../kv/clerk.js';
import type { LabCluster } from '../lab-cluster.js';
import type { LabNetwork } from '../lab-network.js';
import { LabFailure } from '../lab-world.js';
import { awaited, type Pending, type Script, sleep } from '../script.js';
import type { SimWorld } from '../sim-world.js';
import { ControllerClerk } from './controller-clerk.js';

export interface ShardLabParts {
  readonly world: SimWorld;
  readonly net: LabNetwork;
  readonly controller: LabCluster;
  readonly sessionTtlMicros: number;
  readonly shardOf: (key: string) => Shard;
  readonly startGroup: (gid: GroupId) => LabCluster;
  readonly startController: (names: readonly Address[]) => LabCluster;
  readonly snapshotBytes: (server: Address) => number;
}

const POLL_MILLIS = 50;

export class ShardLab {
  readonly world: SimWorld;
  readonly histories: LabHistories = { kv: [], 'versioned-kv': [] };
  readonly #parts: ShardLabParts;
  readonly #groups = new Map<GroupId, LabCluster>();
  readonly #clerks: (LabClerk | ControllerClerk)[] = [];
  readonly admin: ControllerClerk;

  constructor(parts: ShardLabParts) {
    this.world = parts.world;
    this.#parts = parts;
    this.admin = this.controllerClerk();
  }

  get random(): Prng {
    return this.world.random;
  }

  get operations(): number {
    return this.#clerks.reduce((sum, { operations }) => sum + operations, 0);
  }

  get gids(): readonly GroupId[] {
    return [...this.#groups.keys()];
  }

  // ---- what a tester says

  fail(reason: string): never {
    throw new LabFailure(reason);
  }

  expect(isTrue: boolean, reason: string): asserts isTrue {
    if (!isTrue) this.fail(reason);
  }

  equal<T>(found: T, wanted: T, what: string): void {
    if (found !== wanted) this.fail(`${what}: ${String(found)} instead of ${String(wanted)}`);
  }

  go<T>(script: Script<T>): Pending<T> {
    return this.world.go(script);
  }

  /** Whether it is over within that time. */
  *within(pending: Pending<unknown>, millis: number): Script<boolean> {
    const end = this.world.nowMillis() + millis;
    while (!pending.isSettled && this.world.nowMillis() < end) yield* sleep(POLL_MILLIS);
    return pending.isSettled;
  }

  /** As many letters and digits. */
  text(length: number): string {
    const letters = 'abcdefghijklmnopqrstuvwxyz0123456789';
    return Array.from({ length }, () => letters[this.random.below(letters.length)]).join('');
  }

  // ---- groups

  /** Starts the servers of a group that has not joined yet. */
  found(gid: GroupId): LabCluster {
    const group = this.#parts.startGroup(gid);
    this.#groups.set(gid, group);
    return group;
  }

  group(gid: GroupId): LabCluster {
    return this.#groups.get(gid) ?? this.fail(`there is no group ${gid}`);
  }

  *shutDown(gid: GroupId): Script {
    const group = this.group(gid);
    yield* group.crash(...group.all());
  }

  *startAgain(gid: GroupId): Script {
    const group = this.group(gid);
    yield* group.restart(...group.all());
  }

  *shutDownServer(gid: GroupId, server: number): Script {
    yield* this.group(gid).crash(server);
  }

  *startServer(gid: GroupId, server: number): Script {
    yield* this.group(gid).restart(server);
  }

  *join(...gids: readonly GroupId[]): Script<ChangeResult> {
    return yield* this.admin.join(
      Object.fromEntries(gids.map((gid) => [gid, this.group(gid).names])),
    );
  }

  *leave(...gids: readonly GroupId[]): Script<ChangeResult> {
    return yield* this.admin.leave(...gids);
  }

  // ---- clerks

  clerk(controllers: LabCluster = this.#parts.controller): LabClerk {
    const { world, net, sessionTtlMicros, shardOf } = this.#parts;
    const name = `clerk-${this.#clerks.length + 1}`;
    const makeClient: ConstructorParameters<typeof LabClerk>[1]['makeClient'] = (...args) => {
      return new SimShardedClient(...args, shardOf);
    };
    const parts = { world, names: controllers.names, sessionTtlMicros, makeClient };
    const clerk = new LabClerk(name, parts, this.histories);
    this.#clerks.push(clerk);
    net.add(name);
    return clerk;
  }

  controllerClerk(controllers: LabCluster = this.#parts.controller): ControllerClerk {
    const { world, net, sessionTtlMicros } = this.#parts;
    const name = `admin-${this.#clerks.length + 1}`;
    const makeClient: ConstructorParameters<typeof LabClerk>[1]['makeClient'] = (...args) => {
      return new Client(...args);
    };
    const clerk = new ControllerClerk(name, {
      world,
      names: controllers.names,
      sessionTtlMicros,
      makeClient,
    });
    this.#clerks.push(clerk);
    net.add(name);
    return clerk;
  }

  /** Another controller, which the groups do not know. */
  secondController(): LabCluster {
    return this.#parts.startController(['other0', 'other1', 'other2']);
  }

  /** Cuts a clerk off the controller, or brings it back. */
  linkToController({ name }: { readonly name: Address }, isUp: boolean): void {
    for (const server of this.#parts.controller.names) {
      this.#parts.net.enable(name, server, isUp);
      this.#parts.net.enable(server, name, isUp);
    }
  }

  reliable(): void {
    this.#parts.net.switch({ unreliable: false });
  }

  // ---- what must be true

  /** The labs' `checklogs`: `8 · maxRaftState`; without snapshots there must be none. */
  *checkLogs(maxRaftState: number): Script {
    for (const group of this.#groups.values()) {
      if (maxRaftState < 0) {
        const bytes = Math.max(...group.names.map((name) => this.#parts.snapshotBytes(name)));
        this.equal(bytes, 0, 'the snapshot size when snapshots are disabled');
        continue;
      }
      const bytes = yield* group.logSize();
      this.expect(bytes <= 8 * maxRaftState, `a log of ${bytes} bytes`);
    }
  }

  /** Bytes of all logs and snapshots of those groups. */
  *storedBytes(gids: readonly GroupId[] = this.gids): Script<number> {
    let sum = 0;
    for (const gid of gids) {
      const group = this.group(gid);
      for (const server of group.all()) {
        sum += (yield* group.status(server))?.persistBytes ?? 0;
        sum += this.#parts.snapshotBytes(group.name(server));
      }
    }
    return sum;
  }

  snapshotBytesMax(gid: GroupId): number {
    return Math.max(...this.group(gid).names.map((name) => this.#parts.snapshotBytes(name)));
  }

  *awaitAll(pending: readonly Pending<unknown>[]): Script {
    for (const it of pending) yield* awaited(it);
  }

  checkHistories(): void {
    const wrong = checkHistories(this.histories);
    if (wrong !== undefined) this.fail(wrong);
  }
}
