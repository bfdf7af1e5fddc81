/**
 * Runs the `mover` chart on a group's replica. On the leader, it follows the controller's
 * configurations in order, and fetches the shards assigned to this group.
 *
 * It has no durable state: it reads the group's state, queries other groups, and proposes
 * idempotent entries. A new leader can therefore resume from the log, and two movers that run at
 * once do no harm (J11).
 */
import type { GroupId, Shard } from '../../machines/shards/configuration.js';
import { type MoverEvent, moverMachine } from '../../machines/shards/mover.js';
import { createStepper, type Stepped } from '../../machines/step.js';
import type { Address, Input, Micros, RouterPort, TimersPort } from '../ports.js';
import type { LeaderWork } from '../rsm/leader-work.js';
import type { RequestKind } from '../rsm/requests.js';
import { encodeCommand } from '../rsm/wire.js';
import {
  decodeFound,
  decodeServers,
  encodeQuery,
  encodeServersQuery,
  encodeSettled,
  NEWEST,
} from '../shards/controller-commands.js';
import { encodeConfigure, encodeSeparateClocks } from '../shards/group-commands.js';
import type { GroupMachine } from '../shards/group-machine.js';
import { Pace } from '../shards/pace.js';
import { ShardMove } from '../shards/shard-move.js';
import type { LoadOptions } from './balancer.js';
import { MAIN_TIMER, type Peer, Peers } from './peers.js';

export interface MoverOptions extends LoadOptions {
  readonly controllers: readonly Address[];
  /** Identifies the group's generation to the controller; see `Follower`. */
  readonly generation?: string;
  /** The interval at which pending work is checked. */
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

/**
 * A new leader without moves waits this long before it contacts the controller. Those requests
 * would otherwise compete for the CPU and the disk with the clients that have waited for the
 * election.
 */
const START_DELAY_MICROS = 50_000;

const CONTROLLER = 0;
const CONTROLLER_NAME = 'controller';

const stepper = createStepper(moverMachine);

export class Mover implements LeaderWork {
  readonly #machine: GroupMachine;
  readonly #options: MoverOptions;
  readonly #peers: Peers;
  readonly #pace: Pace;
  #controllers: readonly Address[];
  #wake: () => void = () => {};
  #state: Stepped<typeof moverMachine>[0];
  /** The moves of the current configuration, by shard. */
  readonly #moves = new Map<Shard, ShardMove>();
  /** The latest addresses of the source groups, and when each was last looked up. */
  readonly #servers = new Map<GroupId, readonly Address[]>();
  readonly #askedAt = new Map<GroupId, Micros>();
  /** The latest settled configuration whose report to the controller is in flight or confirmed. */
  #reported = -1;
  /** The time before which `separateClocks` is not proposed again. */
  #separateAt: Micros = 0;
  /** When a new leader contacts the controller. Null until its first turn. */
  #startAt: Micros | null = null;
  #entries: Uint8Array[] = [];
  #now: Micros = 0;

  constructor(machine: GroupMachine, options: MoverOptions) {
    [this.#state] = stepper.initial({ retryMicros: options.retryMicros });
    this.#machine = machine;
    this.#options = options;
    this.#controllers = options.controllers;
    this.#peers = new Peers();
    this.#pace = new Pace(options.bytesPerSecond);
  }

  begin(router: RouterPort, wake: () => void): void {
    this.#wake = wake;
    this.#peers.begin(router, wake);
  }

  /** Updates the addresses of the controller's replicas. */
  readdress(controllers: readonly Address[]): void {
    this.#controllers = controllers;
    // Redirect pending requests, whose replicas may all be gone.
    if (this.#leads) this.#peers.of(CONTROLLER_NAME, controllers);
  }

  elected(): void {
    this.#send({ type: 'elected' });
    this.#reported = -1;
    this.#separateAt = 0;
    this.#startAt = null;
  }

  resigned(): void {
    this.#send({ type: 'steppedDown' });
    this.#machine.dropCopies();
    this.#machine.meter.reset();
    this.#peers.close();
  }

  take(input: Input, now: Micros): boolean {
    this.#now = now;
    const isAnnouncement = input.type === 'message' && input.envelope.kind === 'announce';
    if (isAnnouncement) this.#send({ type: 'announced' });
    return isAnnouncement || this.#peers.take(input, now);
  }

  needsDrive(): boolean {
    const { isSettled, settled } = this.#machine;
    return !isSettled || settled > this.#reported;
  }

  drive(now: Micros, timers: TimersPort): readonly Uint8Array[] {
    this.#now = now;
    const { configuration, isSettled, meter } = this.#machine;
    meter.sample(now);
    const current = configuration.number;
    if (this.#machine.needsSeparateClocks && now >= this.#separateAt) {
      this.#separateAt = now + this.#options.retryMicros;
      this.#entries.unshift(encodeCommand([encodeSeparateClocks()]));
    }
    this.#startAt ??= isSettled && current > 0 ? now + START_DELAY_MICROS : now;
    if (now < this.#startAt) {
      timers.set(MAIN_TIMER, this.#startAt - now);
      return this.#entries.splice(0);
    }
    // The group handles one configuration at a time (J4).
    if (isSettled) this.#send({ type: 'groupSettled', now, current });
    else this.#send({ type: 'shardsMoving' });
    this.#report();
    this.#peers.flush(now, timers);
    if (!this.#isIdle) {
      const waitMicros = isSettled ? 0 : this.#pace.waitMicros(now);
      const { pollMicros } = this.#options;
      timers.set(MAIN_TIMER, waitMicros > 0 ? Math.min(waitMicros, pollMicros) : pollMicros);
    }
    return this.#entries.splice(0);
  }

  /** An idle mover needs no timer, because only an announcement can give it more work. */
  get #isIdle(): boolean {
    const { isSettled, needsSeparateClocks } = this.#machine;
    const isWaiting = this.#state.context.dueAt === null;
    return isWaiting && isSettled && !needsSeparateClocks;
  }

  get #leads(): boolean {
    return this.#state.value !== 'standby';
  }

  #send(event: MoverEvent): void {
    const [state, effects] = stepper.step(this.#state, event);
    this.#state = state;
    for (const effect of effects) {
      if (effect.type === 'query') this.#query(effect.current);
      else if (effect.type === 'propose') this.#propose([encodeConfigure(effect.next)]);
      else if (effect.type === 'advanceMoves') this.#advanceMoves();
      else this.#forgetMoves();
    }
  }

  // ---- the controller

  /**
   * Finds the configuration to adopt after `current`. A group with `isOutside` skips to the latest
   * complete configuration, because the controller may have dropped older ones.
   */
  #query(current: number, asked = this.#machine.isOutside ? NEWEST : current + 1): void {
    const { generation } = this.#options;
    const follower = generation === undefined ? undefined : { gid: this.#machine.gid, generation };
    this.#ask(CONTROLLER, 'read', encodeQuery(asked, follower), (result) => {
      const now = this.#now;
      const found = result === undefined ? undefined : decodeFound(result);
      if (found?.ok !== true || found.newest <= current) {
        this.#send({ type: 'nothingFound' });
        return;
      }
      const next = found.configuration;
      const wanted = asked === NEWEST ? Math.max(current + 1, found.complete) : asked;
      if (next.number === wanted) this.#send({ type: 'configurationFound', now, next });
      else this.#query(current, wanted);
    });
  }

  #report(): void {
    const { settled, gid } = this.#machine;
    if (settled <= this.#reported || settled < 1) return;
    this.#reported = settled;
    this.#ask(CONTROLLER, 'plain', encodeSettled(gid, settled), (result) => {
      if (result === undefined) this.#reported = -1;
    });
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

  #advanceMoves(): void {
    const { slots, configuration } = this.#machine;
    /** The number of moves in progress, by source group. */
    const busy = new Map<GroupId, number>();
    const waiting: ShardMove[] = [];
    for (const [shard, slot] of slots.entries()) {
      const { value } = slot.state;
      if (value !== 'pulling' && value !== 'installing' && value !== 'claiming') continue;
      const move = this.#moveOf(shard, configuration.number);
      this.#locate(slot.state.context.peer);
      if (value === 'claiming' || value === 'installing' || !move.isQueued) {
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
    const move = new ShardMove({ shard, number }, slot, limits, {
      now: () => this.#now,
      ask: (...args) => this.#ask(slot.state.context.peer, ...args),
      propose: (command) => this.#propose(command),
      took: (sizeBytes) => this.#pace.took(sizeBytes, this.#now, this.#machine.operationCount),
      waitMicros: () => this.#pace.waitMicros(this.#now),
    });
    this.#moves.set(shard, move);
    return move;
  }

  #propose(command: readonly Uint8Array[]): void {
    this.#entries.push(encodeCommand(command));
    this.#wake();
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
    if (nodes.length === 0) {
      done(undefined);
      return;
    }
    const peer: Peer = this.#peers.of(isController ? CONTROLLER_NAME : String(gid), nodes);
    peer.ask(kind, bytes, (outcome) => {
      if (this.#leads) done(outcome.ok ? outcome.result : undefined);
    });
  }
}
