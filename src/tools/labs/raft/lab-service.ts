/**
 * The service of the Raft labs. It stores commands in apply order, snapshots them every
 * `snapshotEvery` commands, and reports to the harness (`raft-lab.ts`), which checks them.
 *
 * Raft's own entries, such as the no-op at the start of a term, use log indexes. The labs' indexes
 * count only commands, so this service keeps its own count.
 */
import { decode, encode } from '../../../../actors/codec/positional.js';
import type { RaftService } from '../../../../actors/raft/raft-actor.js';
import { foldEntry } from '../../scenarios/raft/state-hash.js';

const DECODER = new TextDecoder();

/** What the labs' tests propose. */
export type Command = number | string;

/** Commands are JSON, so that the visualizer can show them as text in the logs. */
export function encodeCommand(command: Command): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(command));
}

export function decodeCommand(bytes: Uint8Array): Command {
  return JSON.parse(DECODER.decode(bytes));
}

/** What a server's service did. `at` is an index of Raft's log. */
export type Report =
  | {
      readonly type: 'applied';
      readonly at: number;
      /** Undefined for an entry of Raft's own. */
      readonly command: Command | undefined;
    }
  | {
      readonly type: 'restored';
      readonly at: number;
      /** The index that the snapshot itself names. */
      readonly namedAt: number;
      readonly commands: readonly Command[];
    };

export interface LabServicePlan {
  /** 0: never. */
  readonly snapshotEvery: number;
  report(report: Report): void;
  /** Raft's `Snapshot(index, bytes)`, called within the apply loop. */
  snapshot(at: number, bytes: Uint8Array): void;
}

export class LabService implements RaftService {
  readonly #plan: LabServicePlan;
  #commands: Command[] = [];
  /** A hash of all entries, for the checker. */
  #state = 0;

  constructor(plan: LabServicePlan) {
    this.#plan = plan;
  }

  apply(at: number, _term: number, bytes: Uint8Array | null): void {
    const command = bytes === null ? undefined : decodeCommand(bytes);
    this.#state = foldEntry(this.#state, at, bytes);
    if (command !== undefined) this.#commands.push(command);
    this.#plan.report({ type: 'applied', at, command });
    const { snapshotEvery } = this.#plan;
    const index = this.#commands.length;
    if (command === undefined || snapshotEvery === 0 || (index + 1) % snapshotEvery !== 0) return;
    this.#plan.snapshot(at, encode([at, this.#state, this.#commands]));
  }

  restore(at: number, _term: number, bytes: Uint8Array): void {
    const { namedAt, state, commands } = readSnapshot(bytes);
    this.#state = state;
    this.#commands = [...commands];
    this.#plan.report({ type: 'restored', at, namedAt, commands });
  }
}

interface LabSnapshot {
  /** The index at which the snapshot was taken, as the service wrote it into the snapshot. */
  readonly namedAt: number;
  readonly state: number;
  readonly commands: readonly Command[];
}

export function readSnapshot(bytes: Uint8Array): LabSnapshot {
  const [namedAt, state, commands] = decode(bytes) as [number, number, Command[]];
  return { namedAt, state, commands };
}
