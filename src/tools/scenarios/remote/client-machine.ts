/** A machine that runs one production `RemoteStore`, with checked connections to the relays. */
import type { Micros } from '../../../../actors/ports.js';
import { parsePlace } from '../../../runtime/gateway/place.js';
import type { Transport } from '../../../runtime/gateway/transport.js';
import { RemoteStore } from '../../../store/remote/remote-store.js';
import { backoffMs, clusterCandidates } from '../../../store/remote/server-connector.js';
import { millis } from '../../sim/choices.js';
import type { Simulation } from '../../sim/simulation.js';
import type { RemoteParts } from './bugs.js';
import { CheckedConnection } from './checked-connection.js';
import type { RemoteFaults } from './faults.js';
import { SECOND } from './plan.js';
import { RemoteProcess } from './process.js';
import type { RelayHost } from './relay-host.js';

/** A client without a connection must dial again within this time. */
const REDIAL_MICROS = SECOND;

interface MachineWorld {
  readonly sim: Simulation;
  readonly relays: readonly RelayHost[];
  readonly faults: RemoteFaults;
  readonly parts: RemoteParts;
}

export class ClientMachine {
  readonly process: RemoteProcess;
  readonly store: RemoteStore;
  dialCount = 0;
  /** Once this is set, the client may keep a spare connection. */
  holdsLease = false;
  readonly #world: MachineWorld;
  #connections: readonly CheckedConnection[] = [];
  /** When the client last had a connection, or an attempt at one. */
  #activeAt: Micros;

  constructor(name: string, world: MachineWorld, connected: () => void) {
    const { sim, relays, parts } = world;
    const random = sim.stream(`process.${name}`);
    const process = new RemoteProcess(sim, name, random, { deafUntil: 0, muteUntil: 0 });
    this.process = process;
    this.#world = world;
    this.#activeAt = sim.now;
    // The client learns of the other relays from a status.
    const given = [parsePlace(random.pick(relays).name)];
    const candidates = clusterCandidates(given, process, () => true);
    const transport = { dial: parts.dial(this.#dial, process) };
    const options = { content: 'kv', role: 'caller', transport, candidates } as const;
    this.store = new RemoteStore(options, process.ports);
    this.store.addLeaseHolder(() => this.holdsLease);
    const connect = (round: number): void => {
      if (round === 1) given.splice(0, 1, ...relays.map((it) => parsePlace(it.name)));
      this.store.tryServers((failure) => {
        if (failure === undefined) process.gather(connected);
        else process.after(backoffMs(round, process), () => connect(round + 1));
      });
    };
    process.later(0, () => connect(0));
  }

  /** The oldest open connection that is in use. */
  get connection(): CheckedConnection | undefined {
    return this.#welcomed.find(({ client, isSpare }) => !client.isClosed && !isSpare);
  }

  get spareCount(): number {
    return this.#welcomed.filter(({ client, isSpare }) => !client.isClosed && isSpare).length;
  }

  get #welcomed(): readonly CheckedConnection[] {
    return this.#connections.filter((it) => it.client.isHeld && it.handshake === 'welcome');
  }

  /** Call this before closing the store. */
  expectClose(): void {
    this.process.mayDisconnect = true;
  }

  /** The machine disappears, and its relays receive neither bytes nor a reset. */
  losePower(): void {
    this.process.die();
    Object.assign(this.process.silence, { deafUntil: Infinity, muteUntil: Infinity });
  }

  get leftover(): string | undefined {
    const { name, isOver, timeouts, intervals } = this.process;
    if (this.#connections.some(isHeld)) return `a connection of ${name} is still open`;
    return isOver || timeouts.size + intervals.size === 0 ? undefined : `${name} still has a timer`;
  }

  /** Call this periodically. */
  check(): void {
    const { sim } = this.#world;
    const { name, isOver, mayDisconnect } = this.process;
    this.#connections = this.#connections.filter(isHeld);
    for (const connection of this.#connections) connection.checkTimeouts();
    if (isOver) return;
    const own = this.#connections.filter(({ client }) => !client.isClosed);
    if (own.length > 0) this.#activeAt = sim.now;
    const idleMicros = sim.now - this.#activeAt;
    if (!mayDisconnect && idleMicros > REDIAL_MICROS) {
      sim.violate('remote.L20', `${name} has dialled no relay for ${millis(idleMicros)}`);
    }
    if (this.spareCount > (this.holdsLease ? 1 : 0)) {
      sim.violate('remote.L12', `${name} keeps a spare connection that it does not need`);
    }
    const welcomed = own.filter(({ handshake, isSpare }) => handshake === 'welcome' && !isSpare);
    if (welcomed.length < 2) return;
    sim.sometimes('remote: a client used several relays at once');
    // If its server and its spare are both silent, a client waits for either.
    const haveStalled = welcomed.every(
      ({ client, server }) => client.hasStalled || server.hasStalled,
    );
    if (this.holdsLease && haveStalled) return;
    if (welcomed.some(({ servesAll }) => servesAll)) {
      sim.violate('remote.L12', `${name} keeps ${welcomed.length} connections, but needs only one`);
    }
  }

  readonly #dial: Transport['dial'] = ({ host }, handler) => {
    const { sim, relays, faults } = this.#world;
    const { process } = this;
    const id = `${process.name}.${++this.dialCount}`;
    const faultRandom = sim.stream(`faults.${id}`);
    const connection: CheckedConnection = new CheckedConnection(sim, {
      random: sim.stream(`connection.${id}`),
      process,
      relay: relays.find(({ name }) => name === host) as RelayHost,
      handler,
      others: () => this.#welcomed.filter((it) => it !== connection),
      beforeWrite: (end) => faults.beforeWrite(end, connection.stage, faultRandom),
    });
    this.#connections = [...this.#connections, connection];
    this.#activeAt = sim.now;
    return connection.client;
  };
}

function isHeld({ client, server }: CheckedConnection): boolean {
  return client.isHeld || server.isHeld;
}
