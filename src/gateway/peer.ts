/** Another server: a lane out for each kind of haste, and the connections that it has begun. */

import type { Address, Envelope } from '../../actors/ports.js';
import { LANES, type Lane } from '../router/lanes.js';
import type { IncomingConnection } from './incoming-connection.js';
import type { ClockSample } from './majority-clock.js';
import { type LaneStats, OutgoingLane, type OutgoingLaneOptions } from './outgoing-lane.js';
import { RaftRelief } from './raft-relief.js';
import { SILENT_TICKS } from './watch.js';

export interface PeerOptions extends Omit<OutgoingLaneOptions, 'lane' | 'onChange'> {
  /**
   * Messages can pass both ways, or cannot any more; `reason` says why not. Called at each change,
   * and when the reason is another one.
   */
  readonly onChange: (isConnected: boolean, reason: string | undefined) => void;
}

export interface PeerStats {
  readonly isConnected: boolean;
  /** Why not; undefined while it is, and while nothing has failed yet. */
  readonly reason: string | undefined;
  readonly lanes: Readonly<Record<Lane, LaneStats>>;
}

/** The connections of a process that has died are over well before. */
const TWIN_TICKS = 2 * (SILENT_TICKS + 1);

/** A server that was reached has dialled back by then, if it can: 5 s. */
const ONE_WAY_TICKS = 15;
const ONE_WAY =
  'it answers, and does not reach this server: look at --peer-port, --advertise and the firewall';

export class Peer {
  readonly options: PeerOptions;
  readonly #lanes: Readonly<Record<Lane, OutgoingLane>>;
  readonly #incoming = new Map<Lane, IncomingConnection>();
  readonly #relief: RaftRelief;
  /** Another process has come in its name while it had this connection. */
  #rival:
    | { readonly of: IncomingConnection; readonly isTwin: () => void; ticks: number }
    | undefined;
  #oneWayTicks = 0;
  #isConnected = false;
  #reason: string | undefined;

  constructor(options: PeerOptions) {
    this.options = options;
    const lane = (name: Lane): OutgoingLane =>
      new OutgoingLane({
        ...options,
        lane: name,
        onChange: (_, reason) => this.#changed(reason),
      });
    this.#lanes = { control: lane('control'), log: lane('log'), bulk: lane('bulk') };
    this.#relief = new RaftRelief(this.#lanes, options.now);
  }

  /** Names are as their own servers know them. */
  send(message: Envelope, from: Address, to: Address): void {
    this.#relief.send(message, from, to);
  }

  stats(): PeerStats {
    const { control, log, bulk } = this.#lanes;
    const lanes = { control: control.stats(), log: log.stats(), bulk: bulk.stats() };
    return { isConnected: this.#isConnected, reason: this.#reason, lanes };
  }

  /** Its wall clock; undefined while that is unknown. */
  get clock(): ClockSample | undefined {
    return this.#lanes.control.clock;
  }

  /** Whether another process of that name is connected. */
  hasOther(instance: string): boolean {
    return [...this.#incoming.values()].some((incoming) => incoming.instance !== instance);
  }

  /**
   * Another process has come in its name. That may be its next life, after a death that nobody has
   * noticed yet; `isTwin` is called when this one turns out to live on.
   */
  doubt(isTwin: () => void): void {
    const of = this.#incoming.get('control');
    if (of !== undefined) this.#rival ??= { of, isTwin, ticks: 0 };
  }

  /** It has begun a connection, which takes the place of an earlier one. */
  came(incoming: IncomingConnection): void {
    const lane = incoming.lane as Lane;
    const before = this.#incoming.get(lane);
    this.#incoming.set(lane, incoming);
    before?.destroy();
    for (const outgoing of Object.values(this.#lanes)) outgoing.hurry();
    this.#changed(undefined);
  }

  went(incoming: IncomingConnection): void {
    const lane = incoming.lane as Lane;
    if (this.#incoming.get(lane) !== incoming) return;
    this.#incoming.delete(lane);
    this.#changed('it has ended the connection');
  }

  tick(): void {
    for (const lane of Object.values(this.#lanes)) lane.tick();
    const isOneWay = this.#lanes.control.isUp && this.#incoming.size === 0;
    this.#oneWayTicks = isOneWay ? this.#oneWayTicks + 1 : 0;
    if (this.#oneWayTicks === ONE_WAY_TICKS) this.#changed(ONE_WAY);
    const rival = this.#rival;
    if (rival === undefined || ++rival.ticks < TWIN_TICKS) return;
    this.#rival = undefined;
    if (this.#incoming.get('control') === rival.of) rival.isTwin();
  }

  /** Resolves when all that waited has been sent, or cannot be. */
  async close(): Promise<void> {
    for (const incoming of this.#incoming.values()) incoming.destroy();
    const lanes = Object.values(this.#lanes);
    await Promise.all(lanes.map((lane) => new Promise<void>((resolve) => lane.close(resolve))));
  }

  /** Ends at once. */
  destroy(): void {
    for (const lane of Object.values(this.#lanes)) lane.destroy();
  }

  #changed(reason: string | undefined): void {
    const isConnected =
      this.#incoming.size === LANES.length && Object.values(this.#lanes).every((lane) => lane.isUp);
    const isNews = isConnected !== this.#isConnected || (!isConnected && reason !== this.#reason);
    this.#isConnected = isConnected;
    if (isConnected) this.#reason = undefined;
    else if (reason !== undefined) this.#reason = reason;
    if (isNews && (isConnected || reason !== undefined)) {
      this.options.onChange(isConnected, this.#reason);
    }
  }
}
