/**
 * The coordinator as a replicated state machine: log entries drive the `job` chart. Every request
 * from a worker or the client is a command, and so is every sweep for overdue attempts.
 *
 * A command's result contains all replies that the step sends, because one worker's command can
 * answer another worker that is parked. The chart uses the log's time, so all replicas reach the
 * same state.
 */

import type { SnapshotFrom } from 'xstate';
import { jobMachine } from '../../machines/mapreduce/job.js';
import type { JobContext, JobEvent } from '../../machines/mapreduce/job-state.js';
import { createStepper } from '../../machines/step.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import {
  count,
  decode,
  encode,
  remaining,
  type Schema,
  struct,
  text,
  view,
} from '../codec/schema.js';
import { codeOfKind, kindOfCode, type MessageKind } from '../message-kinds.js';
import type { Envelope } from '../ports.js';
import type { ApplyContext, StateMachine } from '../rsm/state-machine.js';
import {
  type CoordinatorInput,
  eventsOfRequest,
  type JobReply,
  replyOf,
} from './coordinator-actor.js';

/** The input for spawning a replica of the coordinator. */
export interface ReplicatedJobInput extends CoordinatorInput {
  /** The job's start in Unix time. It is the same for all replicas and across restarts. */
  readonly startedMicros: number;
}

type JobSnapshot = SnapshotFrom<typeof jobMachine>;

/** Observes each step of the job. The simulator checks its invariants here. */
export type ObserveJob = (before: JobSnapshot | undefined, after: JobSnapshot) => void;

const CALL = 1;
const SWEEP = 2;

const KIND: Schema<MessageKind> = {
  write: (writer, kind) => writer.u8(codeOfKind(kind)),
  read: (reader) => kindOfCode(reader.u8()),
};

const REPLIES = remaining(struct({ to: text, correlation: count, kind: KIND, payload: view }));

/** All replicas can share one stepper, because it keeps no state (`machines/step.ts`). */
const STEPPER = createStepper(jobMachine);

export class ReplicatedJob implements StateMachine {
  #state: JobSnapshot;
  readonly #observe: ObserveJob;

  constructor(input: ReplicatedJobInput, observe: ObserveJob = () => {}) {
    const { spec, plan, startedMicros: now } = input;
    [this.#state] = STEPPER.initial({ spec, plan, now });
    this.#observe = observe;
    observe(undefined, this.#state);
  }

  get state(): JobSnapshot {
    return this.#state;
  }

  /** A malformed command, such as one from another version, produces no replies. */
  apply(command: Uint8Array, { timeMicros }: ApplyContext): Uint8Array {
    const replies: JobReply[] = [];
    for (const event of eventsOf(command, timeMicros)) {
      const before = this.#state;
      const [after, effects] = STEPPER.step(before, event);
      this.#state = after;
      for (const effect of effects) if (effect.type === 'reply') replies.push(replyOf(effect));
      this.#observe(before, after);
    }
    return encode(REPLIES, replies);
  }

  /** Reads are unused. The client requests the status with a command, so it is never stale. */
  read(): Uint8Array {
    return encode(REPLIES, []);
  }

  /** The state is plain data, so JSON can store it. */
  snapshot(): Uint8Array {
    const { value, context } = this.#state;
    return new TextEncoder().encode(JSON.stringify({ value, context }));
  }

  restore(bytes: Uint8Array): void {
    const kept = JSON.parse(new TextDecoder().decode(bytes)) as {
      readonly value: JobSnapshot['value'];
      readonly context: JobContext;
    };
    this.#state = jobMachine.resolveState(kept);
    this.#observe(undefined, this.#state);
  }
}

function eventsOf(command: Uint8Array, now: number): readonly JobEvent[] {
  try {
    const reader = new ByteReader(command);
    if (reader.u8() === SWEEP) return [{ type: 'sweepDue', now }];
    return eventsOfRequest(readCall(reader), now);
  } catch (error) {
    if (error instanceof MalformedMessage || error instanceof RangeError) return [];
    throw error;
  }
}

function readCall(reader: ByteReader): Envelope {
  const kind = kindOfCode(reader.u8());
  const rpc = reader.u8() === 1 ? 'request' : 'none';
  const correlation = reader.count();
  const from = reader.text();
  // The payload can be a view, because the state keeps only decoded strings and numbers.
  return { from, to: '', kind, rpc, correlation, incarnation: 0, payload: reader.rest() };
}

/** Encodes a message to the coordinator as a command. */
export function encodeJobCall({ kind, rpc, correlation, from, payload }: Envelope): Uint8Array {
  return new ByteWriter(64 + payload.byteLength)
    .u8(CALL)
    .u8(codeOfKind(kind))
    .u8(rpc === 'request' ? 1 : 0)
    .number(correlation)
    .text(from)
    .raw(payload)
    .finish();
}

/** Encodes the command that ends overdue attempts. */
export function encodeJobSweep(): Uint8Array {
  return Uint8Array.of(SWEEP);
}

/** Decodes the result of a command. The payloads are views of `result`. */
export function decodeJobReplies(result: Uint8Array): readonly JobReply[] {
  return decode(REPLIES, result);
}
