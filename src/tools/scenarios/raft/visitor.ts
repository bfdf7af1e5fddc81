/**
 * The client and operator for manual actions on Raft. It acts only on request. Its requests go over
 * the simulated network, and it records each result in the trace.
 */

import type { Input } from '../../../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeProposeResult,
  decodeReadResult,
  encodeAdminRequest,
} from '../../../../actors/raft/clients.js';
import type { ScenarioRequest } from '../../sim/scenario.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import { codeText } from '../code-text.js';
import type { RaftChecker } from './checker.js';

/** Its name on the network. */
export const VISITOR = 'you';

const TIMEOUT_MICROS = 2_000_000;
/** A change of members waits for its learners. */
const ADMIN_TIMEOUT_MICROS = 20_000_000;
const COMMAND_CHARS = 1000;

type Kind = 'raftPropose' | 'raftRead' | 'raftAdmin';

export class RaftVisitor {
  readonly #sim: Simulation;
  readonly #checker: RaftChecker;
  readonly #name: string;
  readonly #endpoint: Endpoint;
  readonly #open = new Map<number, string>();
  #correlation = 0;

  constructor(sim: Simulation, checker: RaftChecker, name = VISITOR) {
    this.#sim = sim;
    this.#checker = checker;
    this.#name = name;
    this.#endpoint = sim.endpoint(name, (input) => this.#receive(input));
  }

  /**
   * `propose {to, command}`, `read {to}`, `transfer {to, target}`, `change {to, voters, learners}`.
   */
  ask(request: ScenarioRequest): void {
    const to = this.#node(request['to']);
    switch (request.type) {
      case 'propose': {
        const command = textOf(request['command']);
        const payload = bytesOf(command);
        this.#send(to, 'raftPropose', `propose "${command}"`, payload);
        break;
      }
      case 'read':
        this.#checker.readAsked(this.#name, this.#correlation + 1);
        this.#send(to, 'raftRead', 'read', new Uint8Array());
        break;
      case 'transfer': {
        const target = this.#node(request['target']);
        this.#admin(to, `transfer to ${target}`, { type: 'transfer', target });
        break;
      }
      case 'change': {
        const voters = this.#nodes(request['voters']);
        const learners = this.#nodes(request['learners'] ?? []);
        const membership = { voters, learners };
        this.#admin(to, `change members to ${voters}`, { type: 'change', membership });
        break;
      }
      default:
        throw new RangeError(`unknown request '${request.type}'`);
    }
  }

  #admin(to: string, what: string, request: AdminRequest): void {
    this.#send(to, 'raftAdmin', what, encodeAdminRequest(request));
  }

  #send(to: string, kind: Kind, what: string, payload: Uint8Array): void {
    const correlation = ++this.#correlation;
    this.#open.set(correlation, what);
    this.#report(`asks ${to}: ${what}`, { correlation });
    const timeoutMicros = kind === 'raftAdmin' ? ADMIN_TIMEOUT_MICROS : TIMEOUT_MICROS;
    this.#endpoint.send({ to, kind, rpc: 'request', correlation, payload, timeoutMicros });
  }

  #receive(input: Input): void {
    if (input.type !== 'message' && input.type !== 'noReply') return;
    const { correlation } = input.type === 'message' ? input.envelope : input;
    const what = this.#open.get(correlation);
    if (what === undefined) return;
    this.#open.delete(correlation);
    const outcome = input.type === 'noReply' ? 'no answer' : outcomeOf(input);
    this.#report(`${what}: ${outcome}`, { correlation, outcome });
  }

  #report(message: string, fields: Readonly<Record<string, unknown>>): void {
    this.#sim.kernel.record(this.#name, { type: 'log', level: 'info', message, fields });
  }

  #node(value: unknown): string {
    if (typeof value === 'string' && this.#checker.nodes.has(value)) return value;
    throw new RangeError(`no node has the name ${JSON.stringify(value)}`);
  }

  #nodes(value: unknown): readonly string[] {
    if (!Array.isArray(value)) throw new RangeError('the members must be a list');
    return value.map((name) => this.#node(name));
  }
}

function outcomeOf({ envelope: { kind, payload } }: Extract<Input, { type: 'message' }>): string {
  if (kind === 'raftProposeResult') {
    const result = decodeProposeResult(payload);
    if (result.isLeader) return `taken at index ${result.index} of term ${result.term}`;
    return `refused (${codeText(result.error)}); the leader is ${result.leader ?? 'unknown'}`;
  }
  if (kind === 'raftReadResult') {
    const result = decodeReadResult(payload);
    if (result.ok) return `answered with the state after index ${result.index}`;
    return `refused (${codeText(result.error)}); the leader is ${result.leader ?? 'unknown'}`;
  }
  const outcome = decodeAdminResult(payload);
  return outcome.ok ? 'done' : `refused: ${outcome.detail}`;
}

function textOf(value: unknown): string {
  if (typeof value === 'string' && value.length <= COMMAND_CHARS) return value;
  throw new RangeError(`a command is a text of at most ${COMMAND_CHARS} characters`);
}

/** Encodes text as printable ASCII. Other characters become question marks. */
function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => {
    const code = char.charCodeAt(0);
    return code < 0x20 || code > 0x7e ? 0x3f : code;
  });
}
