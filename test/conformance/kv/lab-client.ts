/**
 * Adapts the production client for lab scripts. It sends one request at a time and retries until it
 * gets a reply.
 */
import type { Address, Input } from '../../../actors/ports.js';
import type { RsmClientHost, RsmClientSettings } from '../../../actors/rsm/client.js';
import type { RequestKind } from '../../../actors/rsm/requests.js';
import type { Endpoint } from '../../../src/sim/index.js';
import type { StoreClient } from '../../../src/sim/scenarios/kv/clients.js';
import { awaited, Pending, type Script } from '../script.js';
import type { SimWorld } from '../sim-world.js';

const MILLI = 1000;
/** A server that takes longer is asked once more, or another one. */
const REQUEST_MICROS = 2_000 * MILLI;
/** The labs' clerks wait 100 ms between rounds. */
const PAUSES = { pauseMicrosMin: 50 * MILLI, pauseMicrosMax: 100 * MILLI };

export type MakeClient = (settings: RsmClientSettings, host: RsmClientHost) => StoreClient;

export interface LabClientParts {
  readonly names: readonly Address[];
  readonly world: SimWorld;
  readonly sessionTtlMicros: number;
  /** What is behind it. */
  readonly makeClient: MakeClient;
}

export interface Answer {
  readonly result: Uint8Array;
  readonly isRepeated: boolean;
}

export class LabClient {
  readonly name: Address;
  protected readonly world: SimWorld;
  readonly #endpoint: Endpoint;
  readonly #client: StoreClient;
  #pauses = 0;
  /** Requests begun: they may be under way still when the test ends. */
  operations = 0;

  constructor(name: Address, { names, world, sessionTtlMicros, makeClient }: LabClientParts) {
    this.name = name;
    this.world = world;
    const { sim } = world;
    this.#endpoint = sim.endpoint(name, (input) => this.#hear(input));
    const nodes = world.random.shuffle(names);
    this.#client = makeClient(
      { nodes, ...PAUSES, sessionTtlMicros },
      {
        now: () => sim.now,
        request: (to, kind, correlation, payload) => {
          const timeoutMicros = REQUEST_MICROS;
          this.#endpoint.send({ to, kind, rpc: 'request', correlation, payload, timeoutMicros });
        },
        pause: (delayMicros) => {
          const pause = ++this.#pauses;
          sim.after(delayMicros, () => {
            if (pause === this.#pauses) this.#client.pauseOver();
          });
        },
        wantFlush: () => sim.after(0, () => this.#client.flush()),
      },
    );
  }

  *ask(kind: RequestKind, bytes: Uint8Array): Script<Answer> {
    const answer = new Pending<Answer | undefined>();
    this.operations++;
    this.#client.ask(kind, bytes, (outcome) => answer.settle(outcome.ok ? outcome : undefined));
    const found = yield* awaited(answer);
    if (found === undefined) throw new Error(`${this.name} was told nothing definite`);
    return found;
  }

  #hear(input: Input): void {
    if (input.type === 'noReply') this.#client.noReply(input.correlation);
    if (input.type !== 'message') return;
    const { correlation, from, payload } = input.envelope;
    this.#client.answered(correlation, from, payload);
  }
}
