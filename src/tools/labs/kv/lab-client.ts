/**
 * Adapts the production client for lab scripts. It sends one request at a time and retries until it
 * gets a reply.
 */

import type { Client } from '../../../../actors/client/client.js';
import type { Address } from '../../../../actors/ports.js';
import type { RequestKind } from '../../../../actors/rsm/requests.js';
import { connectClient, type MakeClient } from '../../scenarios/sim-client.js';
import { awaited, Pending, type Script } from '../script.js';
import type { SimWorld } from '../sim-world.js';

const MILLI = 1000;
/** A server that takes longer is asked once more, or another one. */
const REQUEST_MICROS = 2_000 * MILLI;
/** The labs' clerks wait 100 ms between rounds. */
const PAUSES = { pauseMicrosMin: 50 * MILLI, pauseMicrosMax: 100 * MILLI };

export type { MakeClient };

export interface LabClientParts {
  readonly names: readonly Address[];
  readonly world: SimWorld;
  readonly sessionTtlMicros: number;
  /** Creates the underlying client. */
  readonly makeClient: MakeClient;
}

export interface Answer {
  readonly result: Uint8Array;
  readonly isRepeated: boolean;
}

export class LabClient {
  readonly name: Address;
  protected readonly world: SimWorld;
  readonly #client: Client;
  /** The number of requests started. Some may still be in flight when the test ends. */
  operations = 0;

  constructor(name: Address, { names, world, sessionTtlMicros, makeClient }: LabClientParts) {
    this.name = name;
    this.world = world;
    const settings = { nodes: world.random.shuffle(names), ...PAUSES, sessionTtlMicros };
    const options = { settings, requestMicros: REQUEST_MICROS, makeClient };
    this.#client = connectClient(world.sim, name, options).client;
  }

  *ask(kind: RequestKind, bytes: Uint8Array): Script<Answer> {
    const answer = new Pending<Answer | undefined>();
    this.operations++;
    this.#client.ask(kind, bytes, (outcome) => answer.settle(outcome.ok ? outcome : undefined));
    const found = yield* awaited(answer);
    if (found === undefined) throw new Error(`${this.name} was told nothing definite`);
    return found;
  }
}
