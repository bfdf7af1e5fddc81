/**
 * Clients that append unique values and read them back, through any server. Every read must contain
 * all appends that were acknowledged before it began, in the same order as every other read (S81).
 */
import {
  decodeGot,
  decodeShortageResult,
  encodeAppend,
  encodeGet,
} from '../../../../actors/kv/commands.js';
import type { BaseClient } from '../../../store/clients/base-client.js';
import { type Cluster, controllerOf } from './cluster.js';
import type { Process, SimServer } from './server.js';

const MILLI = 1000;
const THINK_MICROS = 100 * MILLI;
const TIMEOUT_MS = 3_000;

/** Each append adds one byte pair that no other append to that key uses. */
const VALUE_BYTES = 2;

/** The only key of one shard. */
interface Key {
  /** When each append was sent. The append at position 0 has the value 1. */
  readonly sentAt: number[];
  /** When each append was acknowledged, by its value. */
  readonly acknowledged: Map<number, number>;
  /** The appends that were refused, which must have had no effect. */
  readonly refused: Set<number>;
  /** The longest value that has been read. */
  longest: readonly number[];
  /** A read that began after the faults has been checked. */
  isVerified: boolean;
}

export class Workload {
  readonly #cluster: Cluster<SimServer>;
  readonly #keys: readonly Key[];
  #isHealed = false;

  constructor(cluster: Cluster<SimServer>) {
    this.#cluster = cluster;
    this.#keys = Array.from({ length: cluster.shards }, () => {
      return {
        sentAt: [],
        acknowledged: new Map(),
        refused: new Set(),
        longest: [],
        isVerified: false,
      };
    });
    this.#think();
  }

  get acknowledgedCount(): number {
    return this.#keys.reduce((sum, { acknowledged }) => sum + acknowledged.size, 0);
  }

  /** The first shard that has not been read since `verify`, if there is one. */
  get unverified(): number | undefined {
    const shard = this.#keys.findIndex(({ isVerified }) => !isVerified);
    return shard < 0 ? undefined : shard;
  }

  /** Stops the writes, and reads every shard once more. */
  verify(): void {
    this.#isHealed = true;
  }

  /**
   * A backup is one point in time. It must have every append that was acknowledged before the
   * backup began, or before any append in the backup was sent.
   */
  checkBackup(restored: readonly Uint8Array[], startedAt: number): void {
    const shards = this.#keys.map((key, at) => ({
      ...key,
      values: valuesIn(restored[at] ?? new Uint8Array()),
    }));
    const sent = shards.flatMap(({ values, sentAt }) => values.map((it) => sentAt[it - 1] ?? 0));
    const cutAt = Math.max(startedAt, ...sent);
    for (const [shard, { values, acknowledged, longest }] of shards.entries()) {
      const required = [...acknowledged].filter(([, at]) => at < cutAt).map(([value]) => value);
      const problem = problemWith(values, required, longest);
      if (problem === undefined) continue;
      this.#cluster.sim.violate(
        'topology.S96',
        `in a backup of the store at ${cutAt} µs, shard ${shard} ${problem}`,
      );
    }
  }

  /** Appends to the shards in turn. Each append starts when the previous one is acknowledged. */
  appendChain(process: Process, left = 2 * this.#keys.length): void {
    if (left === 0 || this.#isHealed) return;
    const shard = left % this.#keys.length;
    this.#append(process, shard, () =>
      process.loop.after(1, () => this.appendChain(process, left - 1)),
    );
  }

  #think(): void {
    const { sim, random, servers, shards } = this.#cluster;
    sim.after(1 + random.exponential(THINK_MICROS), () => {
      const process = random.pick([...servers.values()]).process;
      const shard = this.#isHealed ? this.unverified : random.below(shards);
      const isRead = this.#isHealed || random.bernoulli(1, 3);
      if (shard !== undefined) {
        process?.loop.turn(() => {
          const text = `${isRead ? 'reads' : 'appends to'} shard ${shard}`;
          if (this.#isHealed) sim.kernel.choices.require('operation', 'client', text);
          else if (!sim.allowsOperation('call', 'client', text)) return;
          if (isRead) this.#read(process.client.shard(shard), shard);
          else this.#append(process, shard);
        });
      }
      this.#think();
    });
  }

  #append({ client, space }: Process, shard: number, then?: () => void): void {
    const key = this.#keys[shard] as Key;
    const { sim, hasShortages, settledAppends } = this.#cluster;
    if (space.fullDisks[shard] !== undefined) {
      sim.sometimes("topology: a server refused a write for another server's disk");
      return;
    }
    const value = key.sentAt.push(sim.now);
    const command = encodeAppend('key', Uint8Array.of(value >> 8, value & 0xff), false);
    const controller = hasShortages ? controllerOf(this.#cluster) : undefined;
    if (controller !== undefined && controller.complete === controller.newest.number) {
      settledAppends.set(`${shard} ${command.join()}`, controller.complete);
    }
    client.shard(shard).requestWithin('once', command, TIMEOUT_MS, (outcome) => {
      if (!outcome.ok) return;
      if (decodeShortageResult(outcome.result) !== undefined) {
        sim.sometimes('topology: a write was refused for lack of space');
        key.refused.add(value);
        return;
      }
      key.acknowledged.set(value, sim.now);
      then?.();
    });
  }

  #read(client: BaseClient, shard: number): void {
    const key = this.#keys[shard] as Key;
    const required = [...key.acknowledged.keys(), ...key.longest];
    const isFinal = this.#isHealed;
    client.requestWithin('read', encodeGet('key'), TIMEOUT_MS, (outcome) => {
      if (!outcome.ok) return;
      const values = valuesIn(decodeGot(outcome.result)?.value ?? new Uint8Array());
      const refused = values.find((value) => key.refused.has(value));
      const problem =
        refused === undefined
          ? problemWith(values, required, key.longest)
          : `holds append ${refused}, which was refused`;
      if (problem !== undefined)
        this.#cluster.sim.violate('topology.S81', `shard ${shard} ${problem}`);
      if (values.length > key.longest.length) key.longest = values;
      key.isVerified ||= isFinal;
    });
  }
}

function valuesIn(bytes: Uint8Array): readonly number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return Array.from({ length: bytes.length / VALUE_BYTES }, (_, at) =>
    view.getUint16(VALUE_BYTES * at),
  );
}

function problemWith(
  values: readonly number[],
  required: readonly number[],
  longest: readonly number[],
): string | undefined {
  const found = new Set(values);
  const missing = required.find((value) => !found.has(value));
  if (missing !== undefined)
    return `lacks append ${missing}, which a client had already seen succeed`;
  if (found.size < values.length) return `holds ${values.length} values from ${found.size} appends`;
  const isSameOrder = values.every((value, at) => value === (longest[at] ?? value));
  return isSameOrder ? undefined : `holds [${values}], but an earlier read got [${longest}]`;
}
