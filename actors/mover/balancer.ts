/**
 * Balances the groups by load, as work of the controller's leader. It reads the counters of all
 * groups at the same time, so the counts cover the same interval. Measurements stay out of the log.
 * Only a decision enters it, as a `set` change, which fails if another change came first.
 *
 * It measures only while no shard is moving and every group reports its counters. A new leader of
 * any group starts the measurement again.
 */
import type { GroupId, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Input, Micros, RouterPort, TimersPort } from '../ports.js';
import type { LeaderWork } from '../rsm/leader-work.js';
import { encodeCommand } from '../rsm/wire.js';
import { Announcer } from '../shards/announcer.js';
import { encodeChange } from '../shards/controller-commands.js';
import type { ControllerMachine } from '../shards/controller-machine.js';
import { decodeGroupStatus, encodeUsageQuery, type GroupUsage } from '../shards/group-commands.js';
import { LoadWindows } from '../shards/load-windows.js';
import { Peers } from './peers.js';

export interface LoadOptions {
  /** The interval at which the load is measured. 0 turns off balancing by load. */
  readonly loadMicros: Micros;
  /** A store with fewer operations per second counts as idle, and is not balanced. */
  readonly idleRate: number;
}

const TIMER = 'balance';
/** A poll that takes longer is discarded, because its counts would cover different intervals. */
const POLL_TIMEOUT_MICROS = 2_000_000;

interface Poll {
  readonly at: Micros;
  /** The replies so far. Undefined is a reply without counters. */
  readonly replies: Map<GroupId, GroupUsage | undefined>;
}

/** All work of the controller's leader. */
export function controllerWork(machine: ControllerMachine, options: LoadOptions): LeaderWork {
  return options.loadMicros === 0 ? new Announcer(machine) : new Balancer(machine, options);
}

class Balancer implements LeaderWork {
  readonly #machine: ControllerMachine;
  readonly #intervalMicros: Micros;
  readonly #windows: LoadWindows;
  readonly #announcer: Announcer;
  readonly #peers: Peers;
  /** The number of the configuration that is being measured. Undefined while shards move. */
  #number: number | undefined;
  #pending: Poll | undefined;
  #previous: Poll | undefined;
  #dueAt: Micros = 0;
  /** The owners that this leader proposed last. */
  #proposed: readonly GroupId[] | undefined;

  constructor(machine: ControllerMachine, { loadMicros, idleRate }: LoadOptions) {
    this.#machine = machine;
    this.#intervalMicros = loadMicros;
    this.#windows = new LoadWindows(idleRate);
    // Both send requests from the same actor, so their correlation numbers must differ.
    const correlations = { last: 0 };
    this.#announcer = new Announcer(machine, undefined, correlations);
    this.#peers = new Peers(correlations);
  }

  begin(router: RouterPort, wake: () => void): void {
    this.#announcer.begin(router);
    this.#peers.begin(router, wake);
  }

  elected(): void {
    this.#announcer.elected();
  }

  resigned(): void {
    this.#proposed = undefined;
    this.#startOver(undefined);
  }

  take(input: Input, now: Micros): boolean {
    if (input.type === 'timer' && input.timer === TIMER) return true;
    return this.#announcer.take(input) || this.#peers.take(input, now);
  }

  needsDrive(): boolean {
    return this.#announcer.needsDrive() || this.#measurable !== this.#number;
  }

  drive(now: Micros, timers: TimersPort): readonly Uint8Array[] {
    this.#announcer.drive(now, timers);
    const { newest } = this.#machine;
    const isAnswered = this.#pending?.replies.size === newest.groups.length;
    const isLate = this.#pending !== undefined && !isAnswered && now >= this.#dueAt;
    if (isLate || this.#measurable !== this.#number) this.#startOver(this.#measurable);
    if (this.#number === undefined) return [];
    const owners = isAnswered ? this.#endPoll(newest) : undefined;
    if (this.#pending === undefined && now >= this.#dueAt) this.#poll(newest, now);
    this.#peers.flush(now, timers);
    timers.set(TIMER, this.#dueAt - now);
    if (owners === undefined) return [];
    this.#windows.clear();
    const configuration = { ...newest, number: newest.number + 1, owners };
    this.#proposed = owners;
    return [encodeCommand([encodeChange({ type: 'set', configuration })])];
  }

  get #measurable(): number | undefined {
    const { newest, complete } = this.#machine;
    return complete === newest.number && newest.groups.length > 1 ? complete : undefined;
  }

  #startOver(number: number | undefined): void {
    this.#number = number;
    this.#pending = undefined;
    this.#previous = undefined;
    this.#dueAt = 0;
    // Only the balancer's own result is corrected at the lower threshold, and not an operator's.
    const isOwn = `${this.#proposed}` === `${this.#machine.newest.owners}`;
    if (isOwn) this.#windows.clear();
    else this.#windows.reset();
    this.#peers.close();
  }

  #poll({ groups }: ShardConfiguration, now: Micros): void {
    const poll: Poll = { at: now, replies: new Map() };
    this.#pending = poll;
    this.#dueAt = now + POLL_TIMEOUT_MICROS;
    for (const { gid, servers } of groups) {
      this.#peers.of(String(gid), servers).ask('read', encodeUsageQuery(), (outcome) => {
        poll.replies.set(gid, outcome.ok ? decodeGroupStatus(outcome.result).usage : undefined);
      });
    }
  }

  /** Returns new owners if shards should move. */
  #endPoll(configuration: ShardConfiguration): readonly GroupId[] | undefined {
    const poll = this.#pending;
    const previous = this.#previous;
    if (poll === undefined) return undefined;
    this.#pending = undefined;
    this.#previous = poll;
    this.#dueAt = poll.at + this.#intervalMicros;
    if (previous === undefined) return undefined;
    const counts = configuration.owners.map(() => 0);
    for (const [gid, usage] of poll.replies) {
      const before = previous.replies.get(gid);
      if (usage === undefined || usage.epoch !== before?.epoch) {
        this.#windows.clear();
        return undefined;
      }
      // A group has the same shards in both replies, because the configuration is complete.
      for (const [at, { shard, operations }] of usage.shards.entries()) {
        counts[shard] = operations - (before.shards[at]?.operations ?? operations);
      }
    }
    return this.#windows.add(configuration, counts, poll.at - previous.at);
  }
}
