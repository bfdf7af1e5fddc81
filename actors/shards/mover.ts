/**
 * Drives a group's shard moves. It runs on the group's leader, follows the controller's
 * configurations in order, and fetches the shards assigned to this group.
 *
 * It has no durable state: it reads the group's state, queries other groups, and proposes
 * idempotent entries. A new leader can therefore resume from the log, and two movers that run at
 * once do no harm (J11).
 */
import type { GroupId, Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Address, Input, Micros, RouterPort, TimersPort } from '../ports.js';
import type { LeaderWork } from '../rsm/leader-work.js';
import type { RequestKind } from '../rsm/requests.js';
import { encodeCommand } from '../rsm/wire.js';
import {
  decodeFound,
  decodeServers,
  encodeLoad,
  encodeQuery,
  encodeServersQuery,
  encodeSettled,
  NEWEST,
} from './controller-commands.js';
import { encodeConfigure } from './group-commands.js';
import type { GroupMachine } from './group-machine.js';
import { LoadMeter, type LoadOptions } from './load-meter.js';
import { Pace } from './pace.js';
import { MAIN_TIMER, type Peer, Peers } from './peers.js';
import { ShardMove } from './shard-move.js';

export interface MoverOptions extends LoadOptions {
  readonly controllers: readonly Address[];
  /** Identifies the group's generation to the controller; see `Follower`. */
  readonly generation?: string;
  /** The interval at which the controller is polled for a new configuration. */
  readonly pollMicros: Micros;
  /** A move that makes no progress for this long is retried. */
  readonly retryMicros: Micros;
  /** The maximum number of concurrent moves from one source group. */
  readonly movesMax: number;
  /** The maximum number of chunks in flight per shard. */
  readonly windowChunks: number;
  /** The rate limit for all incoming shards together, while clients are active; see `Pace`. */
  readonly bytesPerSecond: number;
}

export const DEFAULT_MOVER: Omit<MoverOptions, 'controllers'> = {
  pollMicros: 100_000,
  retryMicros: 1_000_000,
  movesMax: 1,
  windowChunks: 3,
  bytesPerSecond: 1.5 * 1024 * 1024,
  loadMicros: 0,
  idleRate: 100,
};

const CONTROLLER = 0;
const CONTROLLER_NAME = 'controller';
/** A group without a configuration polls faster, because the store's startup waits for it. */
const FIRST_POLL_MICROS = 10_000;

export class Mover implements LeaderWork {
  readonly #machine: GroupMachine;
  readonly #options: MoverOptions;
  readonly #peers: Peers;
  readonly #meter: LoadMeter;
  readonly #pace: Pace;
  #controllers: readonly Address[];
  #wake: () => void = () => {};
  #leads = false;
  /** The moves of the current configuration, by shard. */
  readonly #moves = new Map<Shard, ShardMove>();
  /** The next configuration, once it has been fetched from the controller. */
  #next: ShardConfiguration | undefined;
  /** The latest addresses of the source groups, and when each was last looked up. */
  readonly #servers = new Map<GroupId, readonly Address[]>();
  readonly #askedAt = new Map<GroupId, Micros>();
  #isAsking = false;
  #pollAt: Micros = 0;
  #proposeAt: Micros = 0;
  #reported = -1;
  #isReporting = false;
  #entries: Uint8Array[] = [];
  #now: Micros = 0;

  constructor(
    machine: GroupMachine,
    options: MoverOptions,
    meter = new LoadMeter(machine, options),
  ) {
    this.#machine = machine;
    this.#options = options;
    this.#controllers = options.controllers;
    this.#peers = new Peers();
    this.#meter = meter;
    this.#pace = new Pace(options.bytesPerSecond);
  }

  begin(incarnation: number, router: RouterPort, wake: () => void): void {
    this.#wake = wake;
    this.#peers.begin(incarnation, router, wake);
  }

  /** Updates the addresses of the controller's replicas. */
  readdress(controllers: readonly Address[]): void {
    this.#controllers = controllers;
    // Redirect pending requests, whose replicas may all be gone.
    if (this.#leads) this.#peers.of(CONTROLLER_NAME, controllers);
  }

  elected(): void {
    this.#leads = true;
    this.#pollAt = 0;
    this.#reported = -1;
  }

  resigned(): void {
    this.#leads = false;
    this.#machine.dropCopies();
    this.#isAsking = false;
    this.#isReporting = false;
    this.#next = undefined;
    this.#meter.reset();
    this.#forgetMoves();
    this.#peers.close();
  }

  take(input: Input, now: Micros): boolean {
    this.#now = now;
    return this.#peers.take(input, now);
  }

  isPressing(): boolean {
    const { isSettled, settled } = this.#machine;
    return !isSettled || (settled > this.#reported && !this.#isReporting);
  }

  drive(now: Micros, timers: TimersPort): readonly Uint8Array[] {
    this.#now = now;
    const { configuration, isSettled } = this.#machine;
    if (this.mayFollow(isSettled)) this.#follow(configuration.number);
    if (!isSettled) this.#move();
    this.#report();
    this.#measure();
    this.#peers.flush(now, timers);
    const waitMicros = isSettled ? 0 : this.#pace.waitMicros(now);
    const pollMicros = this.#pollMicros();
    timers.set(MAIN_TIMER, waitMicros > 0 ? Math.min(waitMicros, pollMicros) : pollMicros);
    return this.#entries.splice(0);
  }

  #pollMicros(): Micros {
    const { pollMicros } = this.#options;
    const isNew = this.#machine.configuration.number === 0;
    return isNew ? Math.min(FIRST_POLL_MICROS, pollMicros) : pollMicros;
  }

  // ---- configurations

  #follow(number: number): void {
    if (this.#machine.isSettled) this.#forgetMoves();
    if (this.#next !== undefined && this.#next.number > number) {
      if (this.#now < this.#proposeAt) return;
      this.#proposeAt = this.#now + this.#options.retryMicros;
      this.#propose([encodeConfigure(this.#next)]);
      return;
    }
    if (this.#isAsking || this.#now < this.#pollAt) return;
    // A group with `isOutside` skips to the latest complete configuration, because the controller
    // may have dropped older ones.
    if (this.#machine.isOutside) this.#look(NEWEST, number);
    else this.#look(number + 1, number);
  }

  /** Queries configuration `asked`, in order to find the one to adopt after `number`. */
  #look(asked: number, number: number): void {
    this.#isAsking = true;
    const { generation } = this.#options;
    const follower = generation === undefined ? undefined : { gid: this.#machine.gid, generation };
    this.#ask(CONTROLLER, 'read', encodeQuery(asked, follower), (result) => {
      this.#isAsking = false;
      const found = result === undefined ? undefined : decodeFound(result);
      if (found?.ok !== true || found.newest <= number) {
        this.#pollAt = this.#now + this.#pollMicros();
        return;
      }
      const wanted = asked === NEWEST ? Math.max(number + 1, found.complete) : asked;
      if (found.configuration.number !== wanted) {
        this.#look(wanted, number);
        return;
      }
      this.#next = found.configuration;
      this.#proposeAt = 0;
      this.#wake();
    });
  }

  #report(): void {
    const { settled, gid } = this.#machine;
    if (settled <= this.#reported || settled < 1 || this.#isReporting) return;
    this.#isReporting = true;
    this.#ask(CONTROLLER, 'plain', encodeSettled(gid, settled), (result) => {
      this.#isReporting = false;
      if (result !== undefined) this.#reported = Math.max(this.#reported, settled);
    });
  }

  #measure(): void {
    const load = this.#meter.measure(this.#now);
    if (load === undefined) return;
    const report = encodeLoad(this.#machine.gid, load.number, load.rates);
    this.#ask(CONTROLLER, 'plain', report, () => {});
  }

  // ---- moves

  #forgetMoves(): void {
    this.#moves.clear();
    this.#servers.clear();
    this.#askedAt.clear();
  }

  /**
   * Asks the controller for a source group's addresses when a move is slow. Any or all of its
   * replicas may have been replaced since the current configuration.
   */
  #locate(gid: GroupId): void {
    const askedAt = this.#askedAt.get(gid);
    if (askedAt !== undefined && this.#now < askedAt + this.#options.retryMicros) return;
    this.#askedAt.set(gid, this.#now);
    if (askedAt === undefined) return;
    this.#ask(CONTROLLER, 'read', encodeServersQuery(gid), (result) => {
      const servers = result === undefined ? [] : decodeServers(result);
      if (servers.length === 0 || !this.#askedAt.has(gid)) return;
      this.#servers.set(gid, servers);
      // Redirect pending requests to the new addresses too.
      this.#peers.of(String(gid), servers);
    });
  }

  #move(): void {
    const { slots, configuration } = this.#machine;
    /** The number of moves in progress, by source group. */
    const busy = new Map<GroupId, number>();
    const waiting: ShardMove[] = [];
    for (const [shard, slot] of slots.entries()) {
      const { value } = slot.state;
      if (value !== 'pulling' && value !== 'installing' && value !== 'claiming') continue;
      const move = this.#moveOf(shard, configuration.number);
      this.#locate(slot.state.context.peer);
      if (value === 'claiming' || value === 'installing' || move.hasBegun) {
        const { peer } = slot.state.context;
        if (value !== 'claiming') busy.set(peer, (busy.get(peer) ?? 0) + 1);
        move.advance(this.#now);
      } else waiting.push(move);
    }
    for (const move of waiting) {
      const { peer } = move.slot.state.context;
      const count = busy.get(peer) ?? 0;
      if (count >= this.#options.movesMax) continue;
      busy.set(peer, count + 1);
      move.advance(this.#now);
    }
  }

  #moveOf(shard: Shard, number: number): ShardMove {
    const known = this.#moves.get(shard);
    if (known?.number === number) return known;
    const slot = this.#machine.slots[shard] as GroupMachine['slots'][number];
    const { retryMicros, windowChunks } = this.#options;
    const limits = { retryMicros, windowChunks };
    const move = this.makeMove({ shard, number }, slot, limits, {
      now: () => this.#now,
      ask: (...args) => this.#ask(slot.state.context.peer, ...args),
      propose: (command) => {
        this.#propose(command);
        this.#wake();
      },
      took: (sizeBytes) => this.#pace.took(sizeBytes, this.#now, this.#machine.operationCount),
      waitMicros: () => this.#pace.waitMicros(this.#now),
    });
    this.#moves.set(shard, move);
    return move;
  }

  // ---- methods that the simulator overrides to inject bugs

  /** Whether the group may adopt the next configuration. It handles one at a time (J4). */
  protected mayFollow(isSettled: boolean): boolean {
    return isSettled;
  }

  protected makeMove(...args: ConstructorParameters<typeof ShardMove>): ShardMove {
    return new ShardMove(...args);
  }

  #propose(command: readonly Uint8Array[]): void {
    this.#entries.push(encodeCommand(command));
  }

  /** `done` receives undefined if there was no reply. The request may still have been executed. */
  #ask(
    gid: GroupId,
    kind: RequestKind,
    bytes: Uint8Array,
    done: (result: Uint8Array | undefined) => void,
  ): void {
    const isController = gid === CONTROLLER;
    const known = this.#servers.get(gid) ?? this.#machine.serversOf(gid);
    const nodes = isController ? this.#controllers : known;
    if (nodes.length === 0) return;
    const peer: Peer = this.#peers.of(isController ? CONTROLLER_NAME : String(gid), nodes);
    peer.ask(kind, bytes, (outcome) => {
      if (this.#leads) done(outcome.ok ? outcome.result : undefined);
    });
  }
}
