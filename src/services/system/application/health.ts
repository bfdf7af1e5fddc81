/**
 * The health of a system's actors. It asks no actor, so it also works while one is blocked or down.
 *
 * The network counts the messages that it accepts for an actor, and the actor counts those that it
 * has finished. The difference is either waiting, or was lost in a crash. The frames of reliable
 * links are left out of those counts, because each sender counts its own waiting messages.
 */
import type { Address } from '../../../../actors/ports.js';
import { STEP_FAILED_EVENT } from '../../../runtime/host/control-protocol.js';
import { describeFailure, type Failure } from '../../../runtime/host/failure.js';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import type { LinkCounters } from '../../../runtime/router/link-table.js';
import { ACTOR_COUNTERS } from '../host.js';
import { type LinkMemory, OWN_CELLS } from '../links/link-host.js';
import { ownerOf } from '../messaging/addresses.js';
import { reportedError } from './inspection.js';

/** A family has the first status that any of its partitions has. */
const STATUSES = ['failed', 'stopped', 'restarting', 'running'] as const;

/**
 * The health of an actor or a family. The counts begin at the start of the system.
 *
 * @example
 * const isBehind = ({ waiting }: ActorHealth) => waiting > 10_000;
 */
export interface ActorHealth {
  /** `stopped` follows `kill` or `close`. `failed` means that the supervisor has given up. */
  readonly status: 'running' | 'restarting' | 'stopped' | 'failed';
  /** The messages that were sent to the actor, and whose steps are not stored yet. */
  readonly waiting: number;
  /** The messages that it has sent on reliable links, and that have no acknowledgment yet. */
  readonly outgoing: number;
  /** The dead letters that it stores now. */
  readonly deadLetters: number;
  /** The messages that a crash, a downtime, a limit or a network fault has dropped. */
  readonly dropped: number;
  /** The messages that it has ignored, because it or their member was in a final state. */
  readonly ignored: number;
  /** The promises that have failed and are retried now, in a backoff or in a later attempt. */
  readonly retryingPromises: number;
  /** The promises that wait for `concurrency`, or for space in the backlog. */
  readonly waitingPromises: number;
  /** The crashes, and the exceptions that the actor has survived. */
  readonly exceptions: number;
  /** The last exception that was reported. */
  readonly lastError: Error | undefined;
}

/**
 * The result of `RunningSystem.health`.
 *
 * @example
 * const statusOf = ({ isRunning }: SystemHealth) => (isRunning ? 200 : 503);
 */
export interface SystemHealth<Actor extends string = string, Family extends string = string> {
  /** Whether every actor and family has the status `running`. */
  readonly isRunning: boolean;
  readonly actors: { readonly [Name in Actor]: ActorHealth };
  readonly families: { readonly [Name in Family]: ActorHealth };
  /** Only with `join`. */
  readonly cluster?: {
    /** The name of this server, and the version of its module. */
    readonly server: string;
    readonly version: string;
    /** False while this server has not loaded its version, as after an edit of the files. */
    readonly canRunActors: boolean;
    /** The name and version of the server that runs the actors. Undefined during a failover. */
    readonly active: { readonly server: string; readonly version: string } | undefined;
  };
}

/** One actor of the router. */
interface MonitoredDriver {
  readonly name: Address;
  /** See `ACTOR_COUNTERS`. */
  readonly counters: Float64Array;
  readonly links: LinkMemory;
  readonly isReliable: boolean;
}

interface Account extends MonitoredDriver {
  status: ActorHealth['status'];
  crashes: number;
  /** The messages that the network has accepted, and that the actor will never finish. */
  lost: number;
}

type Counts = Pick<LinkCounters, 'sent' | 'duplicated' | 'dropped' | 'refused' | 'delivered'>;

/** The part of a `Network` that counts messages. */
export interface Traffic {
  counters(from: Address, to: Address): Counts;
  totalsExcept(senders: ReadonlySet<Address>, to: Address): Counts;
}

export class HealthMonitor {
  readonly #network: Traffic;
  readonly #accounts = new Map<Address, Account>();
  /** By the name of the actor or the family. */
  readonly #lastErrors = new Map<string, Error>();
  readonly #reliable = new Set<Address>();

  /** `drivers` are the named actors and partitions, in the order of `place`. */
  constructor(network: Traffic, drivers: readonly MonitoredDriver[]) {
    this.#network = network;
    for (const driver of drivers) {
      this.#accounts.set(driver.name, { ...driver, status: 'running', crashes: 0, lost: 0 });
      if (driver.isReliable) this.#reliable.add(driver.name);
    }
  }

  onEvent(event: SystemEvent): void {
    const account = this.#accounts.get(event.actor);
    if (account === undefined) return;
    if (event.type === 'spawned' && account.status !== 'running') this.#restarted(account);
    else if (event.type === 'exited' && event.death.cause !== 'failed') account.status = 'stopped';
    else if (event.type === 'exited') {
      account.status = event.restartInMs === undefined ? 'failed' : 'restarting';
      account.crashes++;
      this.#lastErrors.set(
        ownerOf(account.name),
        reportedError(describeFailure(event.death.error)),
      );
    } else if (event.type === 'log' && event.event === STEP_FAILED_EVENT) {
      const { error } = event.fields as { readonly error: Failure };
      this.#lastErrors.set(ownerOf(account.name), reportedError(error));
    }
  }

  /** Called after `kill` and `close`. They cancel a pending restart, which causes no event. */
  restartsCancelled(names: Iterable<Address>): void {
    for (const name of names) {
      const account = this.#accounts.get(name);
      if (account?.status === 'restarting') account.status = 'stopped';
    }
  }

  /** `repeats` counts the calls that the application has sent again, instead of losing them. */
  health(families: ReadonlySet<string>, repeats: ReadonlyMap<Address, number>): SystemHealth {
    const byOwner = new Map<string, ActorHealth>();
    const accounts = [...this.#accounts.values()];
    const senders = accounts.filter(({ links }) => links.own[OWN_CELLS.outgoing]);
    for (const [index, account] of accounts.entries()) {
      const owner = ownerOf(account.name);
      const atSenders = senders.reduce((sum, it) => sum + (it.links.outgoingTo[index] ?? 0), 0);
      const own = this.#healthOf(account, atSenders, repeats.get(account.name) ?? 0);
      const others = byOwner.get(owner);
      byOwner.set(owner, others === undefined ? own : combined(own, others));
    }
    const entries = [...byOwner];
    return {
      isRunning: entries.every(([, { status }]) => status === 'running'),
      actors: Object.fromEntries(entries.filter(([name]) => !families.has(name))),
      families: Object.fromEntries(entries.filter(([name]) => families.has(name))),
    };
  }

  #restarted(account: Account): void {
    account.status = 'running';
    account.lost = this.#traffic(account).unfinished;
    // The network has also counted the messages that the earlier incarnation had yet to pass on.
    for (const receiver of this.#accounts.values()) {
      if (receiver === account || (account.isReliable && receiver.isReliable)) continue;
      const link = this.#network.counters(account.name, receiver.name);
      receiver.lost += Math.max(0, link.sent + link.duplicated - droppedOn(link) - link.delivered);
    }
  }

  #healthOf(account: Account, waitingAtSenders: number, repeats: number): ActorHealth {
    const { name, counters, status } = account;
    const { own } = account.links;
    const { unfinished, dropped } = this.#traffic(account);
    // Some messages that were counted as lost may have arrived after all.
    account.lost = status === 'running' ? Math.min(account.lost, unfinished) : unfinished;
    const ifRunning = (counter: number) => (status === 'running' && counters[counter]) || 0;
    return {
      status,
      waiting: unfinished - account.lost + waitingAtSenders + (own[OWN_CELLS.held] as number),
      outgoing: own[OWN_CELLS.outgoing] as number,
      deadLetters: own[OWN_CELLS.deadLetters] as number,
      dropped:
        Math.max(0, dropped + account.lost - repeats) +
        (counters[ACTOR_COUNTERS.dropped] as number),
      ignored: counters[ACTOR_COUNTERS.ignored] as number,
      retryingPromises: ifRunning(ACTOR_COUNTERS.retryingPromises),
      waitingPromises: ifRunning(ACTOR_COUNTERS.waitingPromises),
      exceptions: account.crashes + (counters[ACTOR_COUNTERS.exceptions] as number),
      lastError: this.#lastErrors.get(ownerOf(name)),
    };
  }

  /** Other threads count meanwhile. In this order of reads, `unfinished` is never too low. */
  #traffic({ name, counters, isReliable }: Account): { unfinished: number; dropped: number } {
    const finished = counters[ACTOR_COUNTERS.finished] as number;
    const linked = isReliable ? this.#reliable : new Set<Address>();
    const dropped = droppedOn(this.#network.totalsExcept(linked, name));
    const { sent, duplicated } = this.#network.totalsExcept(linked, name);
    return { unfinished: Math.max(0, sent + duplicated - dropped - finished), dropped };
  }
}

function droppedOn({ dropped, refused }: Counts): number {
  return dropped + refused;
}

function combined(a: ActorHealth, b: ActorHealth): ActorHealth {
  return {
    status: STATUSES.find((it) => it === a.status || it === b.status) ?? a.status,
    waiting: a.waiting + b.waiting,
    outgoing: a.outgoing + b.outgoing,
    deadLetters: a.deadLetters + b.deadLetters,
    dropped: a.dropped + b.dropped,
    ignored: a.ignored + b.ignored,
    retryingPromises: a.retryingPromises + b.retryingPromises,
    waitingPromises: a.waitingPromises + b.waitingPromises,
    exceptions: a.exceptions + b.exceptions,
    lastError: a.lastError,
  };
}
