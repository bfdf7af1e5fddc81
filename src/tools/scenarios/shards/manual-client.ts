/**
 * An interactive operator and client for a run of the sharded store. They act only on request, and
 * record each outcome in the trace.
 */

import type { Client } from '../../../../actors/client/client.js';
import { decodeChanged, encodeChange } from '../../../../actors/shards/controller-commands.js';
import type { Change } from '../../../../machines/shards/changes.js';
import type { GroupSpec, Shard } from '../../../../machines/shards/configuration.js';
import { listText } from '../../../runtime/support/list-of.js';
import type { ScenarioRequest } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { codeText } from '../code-text.js';
import type { KvSimClient } from '../kv/clients.js';
import type { ExampleStore } from './example.js';

/** The network addresses of the operator and the client. */
export const OPERATOR = 'operator';
export const VISITOR = 'you';

export interface ManualClientWorld {
  readonly sim: Simulation;
  readonly groups: readonly GroupSpec[];
  readonly shards: number;
  readonly shardOf: (key: string) => Shard;
  readonly operator: Client;
  /** Called once, for the first request. */
  readonly makeClient: () => KvSimClient;
  /** If present, reads and writes go to its carts. */
  readonly example: ExampleStore | undefined;
}

export class ManualShardClient {
  readonly #world: ManualClientWorld;
  #client: KvSimClient | undefined;
  #asked = 0;

  constructor(world: ManualClientWorld) {
    this.#world = world;
  }

  /**
   * `join {gids}`, `leave {gids}`, `move {shards, gid}`; `get {shard}`, `put {shard}` and
   * `append {shard}` of a key in that shard.
   */
  ask(request: ScenarioRequest): void {
    const { type } = request;
    switch (type) {
      case 'join': {
        const gids = this.#gids(request['gids']);
        const groups = this.#world.groups.filter(({ gid }) => gids.includes(gid));
        this.#change(groupsText(gids, 'join'), { type, groups });
        break;
      }
      case 'leave': {
        const gids = this.#gids(request['gids']);
        this.#change(groupsText(gids, 'leave'), { type, gids, isEmptyAllowed: false });
        break;
      }
      case 'move': {
        const shards = list(request['shards']).map((shard) => this.#shard(shard));
        const [gid = 0] = this.#gids([request['gid']]);
        this.#change(`shard ${shards} moves to group ${gid}`, { type, shards, gid });
        break;
      }
      case 'get':
      case 'put':
      case 'append':
        this.#operate(type, this.#shard(request['shard']));
        break;
      default:
        throw new RangeError(`unknown request '${type}'`);
    }
  }

  #change(what: string, change: Change): void {
    const report = this.#begin(OPERATOR, what);
    this.#world.operator.ask('once', encodeChange(change), (outcome) => {
      if (!outcome.ok) {
        report(codeText(outcome.error));
        return;
      }
      const result = decodeChanged(outcome.result);
      if (!result.ok) report(`refused: ${result.detail}`);
      else
        report(
          `${result.isNew ? 'configuration' : 'unchanged since configuration'} ${result.number}`,
        );
    });
  }

  #operate(op: 'get' | 'put' | 'append', shard: Shard): void {
    const { example } = this.#world;
    if (example !== undefined) {
      example.operate(op === 'get' ? op : 'append', shard);
      return;
    }
    this.#client ??= this.#world.makeClient();
    let at = 0;
    while (this.#world.shardOf(`k${at}`) !== shard) at++;
    const key = `k${at}`;
    const report = this.#begin(VISITOR, `${op} ${key}, in shard ${shard}`);
    this.#client.perform(op, key, (result) => {
      if (result === null) report('outcome unknown');
      else if (!result.ok) report(`refused (${codeText(result.error)})`);
      else report(op === 'get' ? JSON.stringify(result.value ?? null) : 'done');
    });
  }

  /** Records a request, and returns a function that records its outcome. */
  #begin(actor: string, what: string): (outcome: string) => void {
    const correlation = ++this.#asked;
    const note = (message: string, fields: Readonly<Record<string, unknown>>): void => {
      this.#world.sim.kernel.record(actor, { type: 'log', level: 'info', message, fields });
    };
    note(`asks: ${what}`, { correlation });
    return (outcome) => note(`${what}: ${outcome}`, { correlation, outcome });
  }

  #shard(value: unknown): Shard {
    const { shards } = this.#world;
    if (Number.isInteger(value) && Number(value) >= 0 && Number(value) < shards) {
      return value as Shard;
    }
    throw new RangeError(`there is no shard ${JSON.stringify(value)}`);
  }

  #gids(value: unknown): readonly number[] {
    const known = this.#world.groups.map(({ gid }) => gid);
    return list(value).map((gid) => {
      if (known.includes(gid as number)) return gid as number;
      throw new RangeError(`there is no group ${JSON.stringify(gid)}`);
    });
  }
}

function list(value: unknown): readonly unknown[] {
  if (Array.isArray(value) && value.length > 0) return value;
  throw new RangeError('a list of numbers is missing');
}

/** `group 1 joins`, `groups 1 and 2 join`. */
function groupsText(gids: readonly number[], verb: string): string {
  const names = listText(gids.map(String));
  return gids.length === 1 ? `group ${names} ${verb}s` : `groups ${names} ${verb}`;
}
