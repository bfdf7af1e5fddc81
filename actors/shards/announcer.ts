/**
 * The leader work of the controller. It announces each new configuration or layout to the groups
 * and the servers, so that an idle store does not have to poll the controller.
 *
 * An announcement only prompts its receiver to query the controller. It is repeated with backoff
 * until the group has settled the configuration, or the server has replied. A new leader does not
 * know which servers have replied, so it starts with an announcement to all of them.
 */
import type { Address, Input, Micros, RouterPort, TimersPort } from '../ports.js';
import type { LeaderWork } from '../rsm/leader-work.js';
import type { ControllerMachine } from './controller-machine.js';

const TIMER = 'announce';
const BACKOFF_MICROS_MIN = 20_000;
const BACKOFF_MICROS_MAX = 500_000;
const ANNOUNCEMENT = { kind: 'announce', payload: new Uint8Array() } as const;
const REQUEST = { ...ANNOUNCEMENT, rpc: 'request', timeoutMicros: 5_000_000 } as const;

export class Announcer implements LeaderWork {
  readonly #machine: ControllerMachine;
  readonly #endpoint: string;
  #router: RouterPort | undefined;
  /** The `#version` that this leader announced last. */
  #announced = 0;
  /** The servers that have not replied since the latest change. */
  #servers = new Set<Address>();
  /** The receivers of the pending requests since the latest change, by correlation. */
  readonly #requests = new Map<number, Address>();
  /** The number of the actor's latest request. Other work of the same actor may share it. */
  readonly #correlations: { last: number };
  #backoffMicros = BACKOFF_MICROS_MIN;
  #dueAt: Micros = Number.POSITIVE_INFINITY;

  /** `endpoint` is the name of the endpoint that receives the announcements on each server. */
  constructor(machine: ControllerMachine, endpoint = 'operator', correlations = { last: 0 }) {
    this.#machine = machine;
    this.#endpoint = endpoint;
    this.#correlations = correlations;
  }

  begin(router: RouterPort): void {
    this.#router = router;
  }

  elected(): void {
    this.#announced = 0;
  }

  resigned(): void {}

  take(input: Input): boolean {
    if (input.type === 'timer') return input.timer === TIMER;
    if (input.type === 'noReply' && input.kind === 'announce') {
      this.#requests.delete(input.correlation);
    } else if (input.type === 'message' && input.envelope.kind === 'announceResult') {
      const { correlation } = input.envelope;
      this.#servers.delete(this.#requests.get(correlation) ?? '');
      this.#requests.delete(correlation);
    } else return false;
    return true;
  }

  needsDrive(): boolean {
    return this.#version !== this.#announced;
  }

  drive(now: Micros, timers: TimersPort): readonly Uint8Array[] {
    if (this.needsDrive()) this.#startOver();
    if (now < this.#dueAt) return [];
    const replicas = this.#machine.unsettledReplicas;
    for (const to of replicas) this.#router?.send({ ...ANNOUNCEMENT, to });
    for (const to of this.#servers) {
      const correlation = ++this.#correlations.last;
      this.#requests.set(correlation, to);
      this.#router?.send({ ...REQUEST, to, correlation });
    }
    if (replicas.length + this.#servers.size === 0) this.#dueAt = Number.POSITIVE_INFINITY;
    else {
      this.#dueAt = now + this.#backoffMicros;
      timers.set(TIMER, this.#backoffMicros);
      this.#backoffMicros = Math.min(2 * this.#backoffMicros, BACKOFF_MICROS_MAX);
    }
    return [];
  }

  /** Increases with every new configuration and every new layout. */
  get #version(): number {
    const { newest, layout } = this.#machine;
    return newest.number + (layout?.number ?? 0);
  }

  #startOver(): void {
    const { layout } = this.#machine;
    const remote = layout?.servers?.map(({ name }) => `${this.#endpoint}@${name}`);
    // Servers poll until the controller has adopted their layout.
    this.#servers = new Set(layout === undefined ? [] : (remote ?? [this.#endpoint]));
    this.#requests.clear();
    this.#announced = this.#version;
    this.#backoffMicros = BACKOFF_MICROS_MIN;
    this.#dueAt = 0;
  }
}
