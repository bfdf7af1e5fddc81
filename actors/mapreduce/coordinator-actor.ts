/**
 * The coordinator actor, which runs the `job` chart. It stores nothing: if it dies, the job fails.
 */
import type { Answer, JobEffect } from '../../machines/mapreduce/effects.js';
import { jobMachine } from '../../machines/mapreduce/job.js';
import type { JobSpec, MapTask } from '../../machines/mapreduce/job-spec.js';
import type { JobEvent } from '../../machines/mapreduce/job-state.js';
import type { ClientNews } from '../../machines/mapreduce/messages.js';
import { defineActor } from '../define-actor.js';
import type { MessageKind } from '../message-kinds.js';
import type { ActorPorts, Envelope, Input, LoggerPort } from '../ports.js';
import {
  decodeClientNews,
  decodeNextTask,
  decodeTaskProgress,
  decodeWorkerId,
  encodeJobStatusResult,
  encodeNextTaskResult,
  encodeTaskProgressResult,
  encodeWorkerConfigResult,
  eventsOfMessage,
} from './wire.js';

/** The input for spawning a coordinator. */
export interface CoordinatorInput {
  readonly spec: JobSpec;
  readonly plan: readonly MapTask[];
}

export const coordinatorActor = defineActor<typeof jobMachine, ActorPorts, CoordinatorInput>(
  jobMachine,
  {
    boot: ({ input, now }) => ({ spec: input.spec, plan: input.plan, now }),
    receive: (inputs, { now }, { logger }) =>
      inputs.flatMap((input) => eventsOf(input, now, logger)),
    perform: {
      reply: (effect, { router }) => router.send({ ...replyOf(effect), rpc: 'reply' }),
      setTimer: ({ timer, delayMicros }, { timers }) => timers.set(timer, delayMicros),
      cancelTimer: ({ timer }, { timers }) => timers.cancel(timer),
    },
  },
);

function eventsOf(input: Input, now: number, logger: LoggerPort): readonly JobEvent[] {
  if (input.type === 'timer') return [{ type: 'sweepDue', now }];
  if (input.type !== 'message') return [];
  return eventsOfMessage(input.envelope, logger, (message) => eventsOfRequest(message, now));
}

/** Decodes a message to the coordinator into events. Throws `MalformedMessage`. */
export function eventsOfRequest(envelope: Envelope, now: number): readonly JobEvent[] {
  const { rpc, kind, payload, from, correlation } = envelope;
  // This is the only one-way message, which gets no reply.
  if (rpc === 'none' && kind === 'workerLost') {
    return [{ type: 'workerLost', now, worker: decodeWorkerId(payload) }];
  }
  if (rpc !== 'request') return [];
  const asked = { now, replyTo: { address: from, correlation } };
  switch (kind) {
    case 'workerConfig':
      return [{ type: 'configAsked', ...asked, call: decodeWorkerId(payload) }];
    case 'nextTask':
      return [{ type: 'taskAsked', ...asked, call: decodeNextTask(payload) }];
    case 'taskProgress':
      return [{ type: 'progressReported', ...asked, call: decodeTaskProgress(payload) }];
    case 'jobStatus':
      return [...newsOf(decodeClientNews(payload), now), { type: 'statusAsked', ...asked }];
    default:
      return [];
  }
}

/**
 * The client repeats its update in every request until it gets a reply. The chart handles the first
 * copy and ignores the others.
 */
function newsOf(news: ClientNews, now: number): readonly JobEvent[] {
  switch (news.type) {
    case 'none':
      return [];
    case 'committed':
      return [{ type: 'outputCommitted', now }];
    case 'commitFailed':
      return [{ type: 'commitFailed', now, message: news.message }];
    case 'cancel':
      return [{ type: 'jobCancelled', now }];
  }
}

/** A reply that a step sends. */
export interface JobReply {
  readonly to: string;
  readonly correlation: number;
  readonly kind: MessageKind;
  readonly payload: Uint8Array;
}

export function replyOf({ replyTo, answer }: Extract<JobEffect, { type: 'reply' }>): JobReply {
  const { address: to, correlation } = replyTo;
  return { to, correlation, kind: answer.kind, payload: encodeAnswer(answer) };
}

function encodeAnswer(answer: Answer): Uint8Array {
  switch (answer.kind) {
    case 'workerConfigResult':
      return encodeWorkerConfigResult(answer.body);
    case 'nextTaskResult':
      return encodeNextTaskResult(answer.body);
    case 'taskProgressResult':
      return encodeTaskProgressResult(answer.body);
    case 'jobStatusResult':
      return encodeJobStatusResult(answer.body);
  }
}
