/** An application that appends and reads through a remote store, with several clerks at once. */

import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import {
  decodeGot,
  decodeWrite,
  encodeAppend,
  encodeGet,
  NOT_A_COMMAND,
} from '../../../../actors/kv/commands.js';
import type { Done, Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { type KeyRouter, shardRouter } from '../../../services/kv/key-router.js';
import { failure } from '../../../store/clients/base-client.js';
import type { AppendChecker, AppendOutcome } from './append-checker.js';
import type { ClientMachine } from './client-machine.js';
import type { RemoteCluster } from './cluster.js';
import { MILLI } from './plan.js';
import { FULL_PEER } from './relay-host.js';

const KEYS = ['a', 'b', 'c', 'd'];
/** With the longest pause, only pings keep the connection open. */
const THINK_MILLIS = [300, 300, 1_000, 20_000];
const TIMEOUTS_MS = [undefined, undefined, 10, 500, 5_000];

export class Application {
  readonly name: string;
  readonly machine: ClientMachine;
  state: 'connecting' | 'running' | 'ended' = 'connecting';
  pendingCount = 0;
  isNotified = false;
  readonly #cluster: RemoteCluster;
  readonly #checker: AppendChecker;
  readonly #random: Prng;
  readonly #clerks: KeyRouter[] = [];
  #address = '';
  #appendCount = 0;

  constructor(name: string, cluster: RemoteCluster, checker: AppendChecker) {
    this.name = name;
    this.#cluster = cluster;
    this.#checker = checker;
    this.#random = cluster.sim.stream(`application.${name}`);
    this.machine = cluster.addClient(name, () => this.#start());
    this.machine.holdsLease = cluster.sim.stream(`lease.${name}`).bernoulli(1, 3);
  }

  /** Appends to every key, or reads every key, without a timeout. */
  sendFinalRequests(op: 'append' | 'get'): void {
    this.machine.process.turn(() => {
      for (const key of KEYS) this.#perform('last-call', op, key, undefined);
    });
  }

  /** Plays a leader on the first server, whose notification must find this client at any relay. */
  sendNotification(): void {
    this.#cluster.relays[0]?.notify('leader', bytesOf(`${this.#address} ${this.name}`));
  }

  /** The shards whose writes a clerk would refuse because of another server's disk. */
  refusedShards(): readonly number[] {
    const { store } = this.machine;
    return [...Array(store.shards).keys()].filter((shard) => {
      try {
        store.assertCapacity(() => shard);
        return false;
      } catch (error) {
        return messageOf(error) === FULL_PEER.message;
      }
    });
  }

  close(): void {
    const { process, store } = this.machine;
    this.state = 'ended';
    this.machine.expectClose();
    process.turn(() => store.disconnect());
    if (this.pendingCount > 0) this.#fail('S51', 'has pending requests after closing');
    if (process.timeouts.size > 0) this.#fail('L12', 'has a timer after closing');
  }

  losePower(): void {
    this.state = 'ended';
    this.machine.losePower();
  }

  #start(): void {
    const { store } = this.machine;
    this.state = 'running';
    this.#address = store.listen('', (ticket) => {
      if (ticket === this.name) this.isNotified = true;
      else this.#fail('S110', `received the notification for ${ticket}`);
    });
    for (let left = this.#random.uniform(1, 3); left > 0; left--) {
      this.#clerks.push(shardRouter(store.client(), store.shards));
    }
    this.#scheduleBurst(this.#random.pick(THINK_MILLIS) * MILLI);
  }

  #scheduleBurst(thinkMicros: number): void {
    const random = this.#random;
    this.machine.process.later(1 + random.exponential(thinkMicros), () => {
      if (this.state === 'ended' || this.#cluster.faults.isOver) return;
      for (const shard of this.refusedShards()) {
        this.#cluster.sim.sometimes("remote: a client learned of another server's full disk");
        if (!FULL_PEER.shards.includes(shard))
          this.#fail('S51', `refuses shard ${shard} without cause`);
      }
      for (let left = random.pick([1, 1, 2, 5]); left > 0; left--) {
        const op = random.bernoulli(1, 3) ? 'get' : 'append';
        this.#perform(this.name, op, random.pick(KEYS), random.pick(TIMEOUTS_MS));
      }
      this.#scheduleBurst(thinkMicros);
    });
  }

  #perform(source: string, op: 'append' | 'get', key: string, timeoutMs: number | undefined): void {
    const { sim, parts } = this.#cluster;
    const client = this.#random.pick(this.#clerks).of(key);
    const value = op === 'append' ? `${this.name}.${++this.#appendCount};` : '';
    const text = `${op} ${key} ${value}`.trim();
    if (!sim.allowsOperation(source, this.name, `calls ${text}`)) return;
    const dueAt = sim.now + MILLI * (timeoutMs ?? Infinity);
    const request = (kind: RequestKind, bytes: Uint8Array, done: Done): void => {
      this.pendingCount++;
      parts.client(client).requestWithin(kind, bytes, timeoutMs, (outcome) => {
        this.pendingCount--;
        sim.narrate(this.name, `ends ${text}: ${outcome.ok ? 'ok' : outcome.error}`);
        this.#checkEnd(outcome, dueAt);
        done(outcome);
      });
    };
    if (op === 'append') {
      const end = this.#checker.beginAppend(this.name, key, value);
      request('once', encodeAppend(key, bytesOf(value), false), (it) => end(this.#outcomeOf(it)));
      return;
    }
    const end = this.#checker.beginRead(this.name, key);
    request('read', encodeGet(key), (outcome) => {
      if (!outcome.ok) return;
      const got = decodeGot(outcome.result);
      end(got && stringOf(got.value));
    });
  }

  /** A request must end by its timeout, and fail only for a true reason. Timers are rounded. */
  #checkEnd(outcome: Outcome, dueAt: number): void {
    const { now } = this.#cluster.sim;
    if (now > dueAt + 2 * MILLI) this.#fail('L8', `waited ${now - dueAt} µs beyond a timeout`);
    if (outcome.ok || outcome.error === 'expired') return;
    if (outcome.error === 'timeout' && now >= dueAt - MILLI) return;
    if (outcome.error === 'closed' && this.state === 'ended') return;
    this.#fail('S51', `got the error '${outcome.error}' without cause`);
  }

  #outcomeOf(outcome: Outcome): AppendOutcome {
    if (!outcome.ok) {
      return failure(outcome, 'once').message.includes('no effect') ? 'denied' : 'unknown';
    }
    if (outcome.result[0] === NOT_A_COMMAND) {
      this.#cluster.sim.sometimes('remote: a full relay rejected a write');
      return 'denied';
    }
    return decodeWrite(outcome.result).ok ? 'acknowledged' : 'denied';
  }

  #fail(invariant: string, detail: string): void {
    this.#cluster.sim.violate(`remote.${invariant}`, `${this.name} ${detail}`);
  }
}
