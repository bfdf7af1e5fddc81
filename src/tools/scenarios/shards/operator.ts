/** The operator of the simulated store: groups join and leave, shards are moved by hand. */
import type { Client } from '../../../../actors/client/client.js';
import {
  decodeChanged,
  decodeFound,
  encodeChange,
  encodeQuery,
  NEWEST,
} from '../../../../actors/shards/controller-commands.js';
import type { Change } from '../../../../machines/shards/changes.js';
import type { GroupSpec } from '../../../../machines/shards/configuration.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import { CLIENT_PAUSES } from '../kv/clients.js';
import { connectClient } from '../sim-client.js';

const MILLI = 1000;
const REQUEST_MICROS = 500 * MILLI;
/** The limit on pending configurations. More would only make the run longer. */
const BACKLOG_MAX = 4;

export interface OperatorPlan {
  readonly groups: readonly GroupSpec[];
  readonly shards: number;
  readonly paceMicros: number;
  readonly controllers: readonly string[];
  readonly sessionTtlMicros: number;
  /** The number of configurations that are not complete yet. */
  readonly backlog: () => number;
}

/** A client of the controller, behind an endpoint of that name. */
export function controllerClient(
  name: string,
  sim: Simulation,
  { controllers: nodes, sessionTtlMicros }: Pick<OperatorPlan, 'controllers' | 'sessionTtlMicros'>,
): Client {
  const settings = { nodes, ...CLIENT_PAUSES, sessionTtlMicros };
  return connectClient(sim, name, { settings, requestMicros: REQUEST_MICROS }).client;
}

export class ShardOperator {
  readonly #sim: Simulation;
  readonly #plan: OperatorPlan;
  readonly #random: Prng;
  readonly #client: Client;
  #open = 0;
  #isOver = false;

  constructor(name: string, sim: Simulation, plan: OperatorPlan) {
    this.#sim = sim;
    this.#plan = plan;
    this.#random = sim.stream(`operator.${name}`);
    this.#client = controllerClient(name, sim, plan);
  }

  /** Changes that were not answered. */
  get pendingCount(): number {
    return this.#open;
  }

  begin(): void {
    this.joinSome();
    this.#scheduleNext();
  }

  joinSome(): void {
    const some = this.#random.shuffle(this.#plan.groups).slice(0, this.#random.uniform(1, 2));
    this.#change({ type: 'join', groups: some }, true);
  }

  /** Creates configurations that do not include a group, and later lets that group join again. */
  rejoinLater(gid: number, member: number | undefined, delayMicros: number): void {
    const groups = this.#plan.groups.filter((it) => it.gid === gid);
    const other = this.#plan.groups.filter((it) => it.gid !== gid && it.gid !== member).slice(0, 1);
    const leave: Change = { type: 'leave', gids: other.map((it) => it.gid), isEmptyAllowed: false };
    const join: Change = { type: 'join', groups: other };
    for (const [at, change] of [join, leave, join, leave, { ...join, groups }].entries()) {
      this.#sim.after((at * delayMicros) / 4, () => this.#change(change));
    }
  }

  stop(): void {
    this.#isOver = true;
  }

  #scheduleNext(): void {
    this.#sim.after(1 + this.#random.exponential(this.#plan.paceMicros), () => {
      if (this.#isOver) return;
      if (this.#plan.backlog() < BACKLOG_MAX) this.#act();
      this.#scheduleNext();
    });
  }

  /** Often several changes in quick succession. */
  #act(): void {
    if (this.#random.bernoulli(1, 4)) this.#swap();
    else this.#change(this.#randomChange());
    if (this.#random.bernoulli(1, 3)) this.#change(this.#randomChange());
  }

  #randomChange(): Change {
    const random = this.#random;
    const { groups, shards } = this.#plan;
    const some = random.shuffle(groups).slice(0, random.bernoulli(1, 4) ? 2 : 1);
    const roll = random.below(10);
    if (roll < 3) return { type: 'join', groups: some };
    if (roll < 5) return { type: 'leave', gids: some.map(({ gid }) => gid), isEmptyAllowed: false };
    const count = random.uniform(1, 3);
    const moved = random.shuffle(Array.from({ length: shards }, (_, shard) => shard));
    return { type: 'move', shards: moved.slice(0, count), gid: random.pick(groups).gid };
  }

  /** Groups exchange shards: a change that rebalancing never makes (J12). */
  #swap(): void {
    if (!this.#sim.allowsOperation('query', 'operator', 'reads the configuration')) return;
    this.#ask('read', encodeQuery(NEWEST), (result) => {
      const found = decodeFound(result);
      if (!found.ok || found.configuration.groups.length === 0) return;
      const { number, owners, groups } = found.configuration;
      const shuffled = this.#random.shuffle(owners);
      this.#change({
        type: 'set',
        configuration: { number: number + 1, owners: shuffled, groups },
      });
    });
  }

  /** `isRequired` marks a join without which no client would get a reply. */
  #change(change: Change, isRequired = false): void {
    const text = `requests ${JSON.stringify(change, ['type', 'groups', 'gid', 'gids', 'shards'])}`;
    if (isRequired) this.#sim.kernel.choices.require('operation', 'operator', text);
    else if (!this.#sim.allowsOperation('reconfigure', 'operator', text)) return;
    const bytes = encodeChange(change);
    this.#ask('once', bytes, (answer) => {
      const result = decodeChanged(answer);
      this.#sim.sometimes(`shards: change ${result.ok ? change.type : result.error}`);
    });
  }

  #ask(kind: 'read' | 'once', bytes: Uint8Array, then?: (result: Uint8Array) => void): void {
    this.#open++;
    this.#client.ask(kind, bytes, (outcome) => {
      this.#open--;
      if (outcome.ok) then?.(outcome.result);
      // Retry after a session expiry, because the clients may be waiting for this join.
      else if (this.#isOver) this.#ask(kind, bytes, then);
    });
  }
}
