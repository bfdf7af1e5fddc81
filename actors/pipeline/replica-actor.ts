/**
 * The actor of a pipeline replica. It connects the machine to the log cache, which holds the
 * payloads, and to the state machine, which applies committed entries and produces the replies.
 */
import type { EventFromLogic } from 'xstate';
import { pipelineMachine } from '../../machines/pipeline/machine.js';
import type { EpochBase, Index, PipelineInput } from '../../machines/pipeline/messages.js';
import { decode, encode, encodeBehind } from '../codec/positional.js';
import { defineActor } from '../define-actor.js';
import { type LogCache, packEntries } from '../log-cache.js';
import type { ActorPorts, Address, Envelope, Input } from '../ports.js';

/** The client to reply to when an entry is applied. */
export interface Waiter {
  readonly client: Address;
  readonly correlation: number;
}

/** The state machine that the log replicates. */
interface StateMachinePort {
  /** Applies one committed entry and returns the reply for its client. */
  apply(index: Index, entry: Uint8Array): Uint8Array;
}

export interface ReplicaPorts extends ActorPorts {
  readonly log: LogCache;
  /** The waiting clients by log index. Empty on followers. */
  readonly waiters: Map<Index, Waiter>;
  readonly stateMachine: StateMachinePort;
}

/** The input passed at spawn. The other fields are recovered from disk. */
export type ReplicaInput = Omit<PipelineInput, 'lastIndex' | 'bases'>;

type Event = EventFromLogic<typeof pipelineMachine>;

export const replicaActor = defineActor<typeof pipelineMachine, ReplicaPorts, ReplicaInput>(
  pipelineMachine,
  {
    boot: ({ input, records }, { log }) => {
      const bases: EpochBase[] = [];
      for (const record of records) restore(log, bases, record);
      return { ...input, lastIndex: log.lastIndex, bases };
    },
    receive: gather,
    perform: {
      persist: ({ epoch, first, count, entries, token }, { log, storage }) => {
        log.cutAfter(first - 1);
        log.append(first, count, entries);
        storage.write([headerOf([epoch, first, count]), entries], token);
      },
      admit: ({ first, waiters }, ports) => {
        for (const [offset, waiter] of waiters.entries()) {
          ports.waiters.set(first + offset, waiter as Waiter);
        }
      },
      replicate: ({ to, epoch, cut, first, last, commitIndex }, { log, router }) => {
        const count = Math.max(0, last - first + 1);
        const [since, index] = cut === null ? [NO_CUT, 0] : [cut.since, cut.index];
        const header = headerOf([epoch, since, index, first - 1, count, commitIndex]);
        router.send({ to, kind: 'append', payload: [header, ...log.slice(first, last)] });
      },
      acknowledge: ({ to, epoch, matchIndex }, { router }) => {
        const payload = encode([epoch, matchIndex]);
        router.send({ to, kind: 'appendResult', payload, after: 'durable' });
      },
      apply: ({ first, last }, { log, waiters, stateMachine, router }) => {
        log.forEach(first, last, (index, entry) => {
          const payload = stateMachine.apply(index, entry);
          const waiter = waiters.get(index);
          if (waiter === undefined) return;
          waiters.delete(index);
          const { client: to, correlation } = waiter;
          router.send({ to, kind: 'proposeResult', payload, rpc: 'reply', correlation });
        });
      },
      setTimer: ({ timer, micros }, { timers }) => timers.set(timer, micros),
    },
  },
);

/**
 * Batches a turn's inputs: all proposals become one event, and only the latest acknowledgement of
 * each follower is kept.
 */
function gather(inputs: readonly Input[]): Event[] {
  const proposals: Envelope[] = [];
  const results = new Map<Address, Result>();
  const events: Event[] = [];
  for (const input of inputs) {
    if (input.type === 'timer') events.push({ type: 'heartbeat' });
    else if (input.type === 'persisted') events.push(input);
    else if (input.type === 'message') {
      const { envelope } = input;
      if (envelope.kind === 'propose') proposals.push(envelope);
      else if (envelope.kind === 'append') events.push(decodeAppend(envelope));
      else if (envelope.kind === 'appendResult') {
        const result = decodeResult(envelope);
        const before = results.get(envelope.from);
        if (before === undefined || isLater(result, before)) results.set(envelope.from, result);
      }
    }
  }
  return [...events, ...results.values(), ...proposed(proposals)];
}

type Result = Extract<Event, { type: 'appendResult' }>;

function decodeResult({ from, payload }: Envelope): Result {
  const [epoch, matchIndex] = decode(payload) as [number, Index];
  return { type: 'appendResult', from, epoch, matchIndex };
}

function isLater(a: Result, b: Result): boolean {
  return a.epoch === b.epoch ? a.matchIndex > b.matchIndex : a.epoch > b.epoch;
}

function proposed(proposals: readonly Envelope[]): Event[] {
  if (proposals.length === 0) return [];
  const entries = packEntries(proposals.map(({ payload }) => payload));
  const waiters = proposals.map(({ from, correlation }) => ({ client: from, correlation }));
  return [{ type: 'propose', count: proposals.length, entries, waiters }];
}

function decodeAppend({ from, payload }: Envelope): Event {
  const { fields, entries } = splitHeader(payload);
  const [epoch, since, index, prevIndex, count, commitIndex] = fields as AppendFields;
  const cut = since === NO_CUT ? null : { since, index };
  return { type: 'append', from, epoch, cut, prevIndex, count, commitIndex, entries };
}

/** The header of an `append`: epoch, cut epoch, cut index, prevIndex, count, commitIndex. */
type AppendFields = readonly [number, number, Index, Index, number, Index];

const NO_CUT = -1;

/** Replays one record into the log, and adds its epoch to `bases` if the epoch is new. */
function restore(log: LogCache, bases: EpochBase[], record: Uint8Array): void {
  const { epoch, first, count, entries } = decodeReplicaRecord(record);
  log.cutAfter(first - 1);
  log.append(first, count, entries);
  if (epoch > (bases.at(-1)?.[0] ?? 0)) bases.push([epoch, first - 1]);
}

/** Decodes a disk record, which holds `count` packed entries starting at index `first`. */
export function decodeReplicaRecord(record: Uint8Array) {
  const { fields, entries } = splitHeader(record);
  const [epoch, first, count] = fields as [number, Index, number];
  return { epoch, first, count, entries };
}

/** Encodes the header of a record or an `append` message: a length byte, then the fields. */
function headerOf(fields: readonly number[]): Uint8Array {
  const header = encodeBehind(1, fields);
  header[0] = header.length - 1;
  return header;
}

function splitHeader(bytes: Uint8Array): { fields: unknown; entries: Uint8Array } {
  const start = 1 + (bytes[0] as number);
  return { fields: decode(bytes.subarray(1, start)), entries: bytes.subarray(start) };
}
