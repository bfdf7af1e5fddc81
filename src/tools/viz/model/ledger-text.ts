/** Describes the totals and the messages of the `exactly-once` scenario. */
import { decode } from '../../../../actors/codec/positional.js';
import {
  amountOf,
  type ClientContext,
  clientBinding,
  type ServerContext,
  serverBinding,
} from '../../scenarios/ledger.js';
import type { Flight } from './flights.js';

interface Snapshot {
  readonly machine?: unknown;
  readonly context?: unknown;
}

/** Returns the server's total, or undefined for the snapshot of any other actor. */
export function totalOf(snapshot: unknown): number | undefined {
  const { machine, context } = (snapshot ?? {}) as Snapshot;
  return machine === serverBinding.definition.machine
    ? (context as ServerContext).total
    : undefined;
}

/** Returns the sum of a client's acknowledged additions, or undefined for any other actor. */
export function addedBy(snapshot: unknown): number | undefined {
  const { machine, context } = (snapshot ?? {}) as Snapshot;
  if (machine !== clientBinding.definition.machine) return undefined;
  let sum = 0;
  for (let seq = (context as ClientContext).acknowledged; seq > 0; seq--) sum += amountOf(seq);
  return sum;
}

/** Returns the label below an actor, or undefined for an actor of another scenario. */
export function ledgerLabel(snapshot: unknown): string | undefined {
  const total = totalOf(snapshot);
  if (total !== undefined) return `total ${total}`;
  const added = addedBy(snapshot);
  return added === undefined ? undefined : `added ${added}`;
}

/** The title includes the addition's sequence number, which a retry repeats. */
export function ledgerTitle({ rpc }: Flight, payload: Uint8Array): string {
  const [seq, number] = decode(payload) as [number, number];
  return rpc === 'request' ? `#${seq}: add ${number}` : `#${seq}: the total is ${number}`;
}
