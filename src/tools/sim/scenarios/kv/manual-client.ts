/**
 * The client and operator for manual actions on the replicated store. They act only on request, and
 * record each result in the trace.
 */
import type { ScenarioRequest } from '../../scenario.js';
import type { Simulation } from '../../simulation.js';
import type { RaftChecker } from '../raft/checker.js';
import { RaftVisitor, VISITOR } from '../raft/visitor.js';
import type { KvSimClient } from './clients.js';

const OPERATOR = 'operator';
const KEY = 'k0';

export interface ManualClientWorld {
  readonly sim: Simulation;
  readonly raft: RaftChecker;
  /** Called once, for the first request. */
  readonly makeClient: (name: string) => KvSimClient;
}

export class ManualKvClient {
  readonly #world: ManualClientWorld;
  #client: KvSimClient | undefined;
  #operator: RaftVisitor | undefined;

  constructor(world: ManualClientWorld) {
    this.#world = world;
  }

  /** `propose` appends to a key and `read` gets it. `transfer` and `change` go to Raft. */
  ask(request: ScenarioRequest): void {
    const { type } = request;
    if (type === 'propose') this.#operate('append');
    else if (type === 'read') this.#operate('get');
    else if (type === 'transfer' || type === 'change') {
      const { sim, raft } = this.#world;
      this.#operator ??= new RaftVisitor(sim, raft, OPERATOR);
      this.#operator.ask(request);
    } else throw new RangeError(`unknown request '${type}'`);
  }

  #operate(op: 'get' | 'append'): void {
    const { sim, makeClient } = this.#world;
    this.#client ??= makeClient(VISITOR);
    const report = (message: string, fields: Readonly<Record<string, unknown>>): void => {
      sim.kernel.record(VISITOR, { type: 'log', level: 'info', message, fields });
    };
    report(`asks: ${op} ${KEY}`, {});
    this.#client.perform(op, KEY, (result) => {
      const value = op === 'get' ? JSON.stringify(result?.value ?? null) : 'done';
      const outcome = result === null ? 'outcome unknown' : result.ok ? value : result.error;
      report(`${op} ${KEY}: ${outcome}`, { outcome });
    });
  }
}
