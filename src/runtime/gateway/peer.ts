/** The connections to one other server: an outgoing and an incoming one for each lane. */

import type { Address, Envelope } from '../../../actors/ports.js';
import { LANES, type Lane } from '../router/lanes.js';
import type { VersionStage } from './frames.js';
import type { Build } from './hello.js';
import type { IncomingConnection } from './incoming-connection.js';
import type { ClockSample } from './majority-clock.js';
import { ENDED, type LaneStats, OutgoingLane, type OutgoingLaneOptions } from './outgoing-lane.js';
import { RaftBackpressure } from './raft-backpressure.js';
import { SILENT_TICKS } from './watch.js';

export interface PeerOptions extends Omit<OutgoingLaneOptions, 'lane' | 'onChange' | 'onRefused'> {
  /**
   * Called when all connections from the peer have closed and it refuses a new one. Its process has
   * then most likely ended, but a firewall or a proxy can cause the same. The call may repeat.
   */
  readonly onDown: () => void;
  /**
   * Called when the peer becomes connected in both directions or stops being so, and when the
   * reason for being disconnected changes.
   */
  readonly onChange: (isConnected: boolean, reason: string | undefined) => void;
}

export interface PeerStats {
  readonly isConnected: boolean;
  /** Why the peer is disconnected. Undefined if it is connected or no attempt has failed yet. */
  readonly reason: string | undefined;
  readonly lanes: Readonly<Record<Lane, LaneStats>>;
  /** The software that the peer runs. Undefined while the peer has no connection to this server. */
  readonly build?: Build | undefined;
}

/** Long enough for the connections of a dead process to time out. */
const DUPLICATE_TICKS = 2 * (SILENT_TICKS + 1);

/** A peer pings at each of its ticks. One tick without a ping may be a matter of phase. */
const MISSED_PINGS = 2;

/** About 5 s. A peer that we have reached dials back within this time if it can. */
const ONE_WAY_TICKS = 15;
/**
 * About 60 s. A server that has just started may have a new IP address, as a replaced pod does. Its
 * peers dial the old address until their DNS caches expire, which takes 30 s in Kubernetes.
 */
const DNS_TICKS = 170;
const NOT_YET =
  'it answers but cannot connect back yet, which is normal for up to a minute after the IP ' +
  'address of this server has changed';
const ONE_WAY =
  'it answers but cannot connect back: check --peer-port, --advertise and the firewall';

export class Peer {
  readonly options: PeerOptions;
  readonly #lanes: Readonly<Record<Lane, OutgoingLane>>;
  readonly #incoming = new Map<Lane, IncomingConnection>();
  readonly #backpressure: RaftBackpressure;
  /**
   * Set when a second process claims the peer's name. `of` is the connection that the first process
   * had open at that time.
   */
  #suspect:
    | { readonly of: IncomingConnection; readonly onDuplicate: () => void; ticks: number }
    | undefined;
  /** `controlBytes` at the last tick, and the number of ticks for which it has not changed. */
  #inbound = { bytes: 0, silentTicks: 0 };
  #oneWayTicks = 0;
  #isConnected = false;
  #wasEverConnected = false;
  #reason: string | undefined;

  constructor(options: PeerOptions) {
    this.options = options;
    const lane = (name: Lane): OutgoingLane =>
      new OutgoingLane({
        ...options,
        lane: name,
        onChange: (_, reason) => this.#changed(reason),
        onRefused: () => {
          if (name === 'control' && this.#incoming.size === 0) options.onDown();
        },
      });
    this.#lanes = { control: lane('control'), log: lane('log'), bulk: lane('bulk') };
    this.#backpressure = new RaftBackpressure(this.#lanes, options.now);
  }

  /** `from` and `to` are names without a server part. */
  send(message: Envelope, from: Address, to: Address): void {
    this.#backpressure.send(message, from, to);
  }

  flush(): void {
    this.#lanes.control.flush();
    this.#lanes.log.flush();
    this.#lanes.bulk.flush();
  }

  keepAlive(): void {
    for (const lane of Object.values(this.#lanes)) lane.keepAlive();
  }

  stats(): PeerStats {
    const { control, log, bulk } = this.#lanes;
    const lanes = { control: control.stats(), log: log.stats(), bulk: bulk.stats() };
    const build = this.#incoming.get('control')?.hello?.build;
    return { isConnected: this.#isConnected, reason: this.#reason, lanes, build };
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  /** The newest cluster version for which the peer has announced this stage on every lane. */
  versionAt(stage: VersionStage): number {
    return Math.min(...Object.values(this.#lanes).map((lane) => lane.versionAt(stage)));
  }

  /** Whether a message on the control lane would be sent now instead of being queued. */
  get isReachable(): boolean {
    return this.#lanes.control.isUp;
  }

  /** Undefined if the peer is connected and answers. Otherwise the ticks of silence, possibly 0. */
  get silentTicks(): number | undefined {
    const { control, log } = this.#lanes;
    if (control.silentTicks > 0) return control.silentTicks;
    // Replies arrive on the peer's own connections, which can fail while this server's work.
    const isReceiving = this.#inbound.silentTicks < MISSED_PINGS;
    return this.#isConnected && log.silentTicks === 0 && isReceiving ? undefined : 0;
  }

  /** The bytes received on the peer's control connection, which show that the peer is alive. */
  get controlBytes(): number {
    return this.#incoming.get('control')?.receivedBytes ?? 0;
  }

  /** The peer's wall clock, or undefined while it is unknown. */
  get clock(): ClockSample | undefined {
    return this.#lanes.control.clock;
  }

  /** Whether a process other than `instance` is connected under this peer's name. */
  hasOther(instance: string): boolean {
    return [...this.#incoming.values()].some(({ hello }) => hello?.instance !== instance);
  }

  /**
   * Handles a second process that claims this peer's name. The peer may have crashed and restarted
   * before this server noticed. If the current connection stays alive, the second process is a
   * duplicate, and `onDuplicate` is called.
   */
  suspectDuplicate(onDuplicate: () => void): void {
    const of = this.#incoming.get('control');
    if (of !== undefined) this.#suspect ??= { of, onDuplicate, ticks: 0 };
  }

  /** Registers an incoming connection, replacing any earlier one on its lane. */
  addIncoming(incoming: IncomingConnection): void {
    const lane = incoming.hello?.lane as Lane;
    const before = this.#incoming.get(lane);
    this.#incoming.set(lane, incoming);
    before?.destroy();
    for (const outgoing of Object.values(this.#lanes)) outgoing.dialNow();
    this.#changed(undefined);
  }

  removeIncoming(incoming: IncomingConnection): void {
    const lane = incoming.hello?.lane as Lane;
    if (this.#incoming.get(lane) !== incoming) return;
    this.#incoming.delete(lane);
    this.#changed(ENDED);
  }

  tick(): void {
    const { control, log, bulk } = this.#lanes;
    control.tick();
    const { bytes, silentTicks } = this.#inbound;
    const isSilent = this.controlBytes === bytes && this.#isConnected;
    this.#inbound = { bytes: this.controlBytes, silentTicks: isSilent ? silentTicks + 1 : 0 };
    const isCovered = this.#isConnected && control.silentTicks === 0;
    log.tick(isCovered);
    bulk.tick(isCovered);
    this.#backpressure.tick();
    const isOneWay = control.isUp && this.#incoming.size === 0;
    this.#oneWayTicks = isOneWay ? this.#oneWayTicks + 1 : 0;
    const adviceTicks = this.#wasEverConnected ? ONE_WAY_TICKS : DNS_TICKS;
    if (this.#oneWayTicks === adviceTicks) this.#changed(ONE_WAY);
    else if (this.#oneWayTicks === ONE_WAY_TICKS) this.#changed(NOT_YET);
    const suspect = this.#suspect;
    if (suspect === undefined || ++suspect.ticks < DUPLICATE_TICKS) return;
    this.#suspect = undefined;
    if (this.#incoming.get('control') === suspect.of) suspect.onDuplicate();
  }

  /** Resolves when the queued messages have been sent or the connections have failed. */
  async close(): Promise<void> {
    for (const incoming of this.#incoming.values()) incoming.destroy();
    const lanes = Object.values(this.#lanes);
    await Promise.all(lanes.map((lane) => new Promise<void>((resolve) => lane.close(resolve))));
  }

  /** Closes the outgoing connections immediately. */
  destroy(): void {
    for (const lane of Object.values(this.#lanes)) lane.destroy();
  }

  #changed(reason: string | undefined): void {
    const isConnected =
      this.#incoming.size === LANES.length && Object.values(this.#lanes).every((lane) => lane.isUp);
    const hasChanged =
      isConnected !== this.#isConnected || (!isConnected && reason !== this.#reason);
    this.#isConnected = isConnected;
    this.#wasEverConnected ||= isConnected;
    if (isConnected) this.#reason = undefined;
    else if (reason !== undefined) this.#reason = reason;
    if (hasChanged && (isConnected || reason !== undefined)) {
      this.options.onChange(isConnected, this.#reason);
    }
  }
}
