/** Replicas and relays under faults, to which a workload adds its remote clients. */
import type { FaultTargets, World } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { CORRECT_PARTS, type RemoteParts } from './bugs.js';
import { ClientMachine } from './client-machine.js';
import { RemoteFaults } from './faults.js';
import { MILLI, type RemotePlan } from './plan.js';
import { RelayHost } from './relay-host.js';
import { type RelayedReplicas, startReplicas } from './replicas.js';

const CHECK_MICROS = 250 * MILLI;

export class RemoteCluster {
  readonly sim: Simulation;
  readonly parts: RemoteParts;
  readonly replicas: RelayedReplicas;
  readonly relays: RelayHost[] = [];
  readonly faults: RemoteFaults;
  readonly targets: FaultTargets;
  readonly #clients: ClientMachine[] = [];

  constructor(
    { sim, durationMicros }: World,
    plan: RemotePlan,
    parts = CORRECT_PARTS,
    start = startReplicas,
  ) {
    sim.mark(JSON.stringify(plan));
    this.sim = sim;
    this.parts = parts;
    this.replicas = start(sim, plan);
    for (let at = 1; at <= plan.relays; at++) this.relays.push(new RelayHost(`relay${at}`, this));
    this.faults = new RemoteFaults(sim, plan);
    this.faults.disturbRelays(this.relays, this.replicas.groups, durationMicros);
    const actors = this.replicas.groups.flat();
    this.targets = { actors, network: [...actors, ...this.relays.map(({ name }) => name)] };
    this.#checkPeriodically();
  }

  /** Starts a client, and calls `connected` once it has its first connection. */
  addClient(name: string, connected: (client: ClientMachine) => void): ClientMachine {
    const client: ClientMachine = new ClientMachine(name, this, () => connected(client));
    this.#clients.push(client);
    return client;
  }

  heal(): void {
    this.faults.stop();
    this.replicas.stopMoves?.();
  }

  /** Describes a resource that is still held. None may remain after all clients have ended. */
  get leftover(): string | undefined {
    return this.#clients.find(({ leftover }) => leftover !== undefined)?.leftover;
  }

  check(): void {
    for (const client of this.#clients) client.check();
    for (const relay of this.relays) relay.checkLeaks();
  }

  #checkPeriodically(): void {
    this.check();
    this.sim.after(CHECK_MICROS, () => this.#checkPeriodically());
  }
}
