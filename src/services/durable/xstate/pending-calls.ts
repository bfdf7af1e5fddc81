/** Converts the calls that wait in a record's header to their stored form and back. */
import type { AnyEventObject } from 'xstate';
import type { PendingCall, PendingStep } from '../../../../machines/durable/header.js';
import type { Signal } from '../definition.js';
import type { Creation } from '../record/address.js';
import { decode, encode } from '../record/values.js';
import type { ActorTree } from './actor-tree.js';
import { isRejection, rejectionOf } from './jobs.js';

/** A request that makes the machine take a step. */
export type StepRequest =
  | { readonly type: 'create'; readonly input: unknown; readonly idempotencyKey?: string }
  | {
      readonly type: 'send';
      readonly event: AnyEventObject;
      readonly idempotencyKey?: string | undefined;
      readonly create?: Creation | undefined;
      readonly isStrict?: true;
    }
  | { readonly type: 'signal'; readonly signal: Signal };

/** Undefined unless the request creates a missing instance. */
export function creationOf(request: StepRequest): Creation | undefined {
  if (request.type === 'create') return request;
  return request.type === 'send' ? request.create : request.signal.create;
}

/** The request without its event. Undefined if the request creates no instance. */
export function createCallOf(request: StepRequest): StepRequest | undefined {
  if (request.type === 'create') return request;
  const creation = creationOf(request);
  const idempotencyKey = callerOfRequest(request)?.idempotencyKey;
  const key = idempotencyKey !== undefined && { idempotencyKey };
  return creation && { type: 'create', input: creation.input, ...key };
}

export function callerOfRequest(request: StepRequest): PendingCall['caller'] {
  return request.type === 'signal' ? undefined : { idempotencyKey: request.idempotencyKey };
}

export function encodeCall(tree: ActorTree, request: StepRequest, bytesMax: number): PendingCall {
  const result = request.type === 'signal' && request.signal.isResult ? request.signal : undefined;
  try {
    const encoded = encode(tree.flattener()(withoutBurst(request)));
    const job = result && tree.accepts(result) && { job: result.to };
    if (encoded.length <= bytesMax) return { type: 'call', encoded, ...job };
  } catch {
    // An event may hold any value, as long as the machine does not keep that value.
  }
  return {
    type: 'call',
    encoded: '',
    isRepeatable: result !== undefined,
    caller: callerOfRequest(request),
  };
}

function withoutBurst(request: StepRequest): StepRequest {
  if (request.type !== 'signal') return request;
  const { burst: _, ...signal } = request.signal;
  return { ...request, signal };
}

/** The call that makes a job fail. */
export function encodeRejection(tree: ActorTree, job: number, reason: string): PendingCall {
  const signal = rejectionOf(job, new Error(reason));
  return encodeCall(tree, { type: 'signal', signal }, Infinity);
}

/** Returns undefined if the call was not stored, or needs a constant that a deploy has removed. */
export function decodeCall(tree: ActorTree, { encoded }: PendingCall): StepRequest | undefined {
  try {
    return encoded === '' ? undefined : (tree.reviver()(decode(encoded)) as StepRequest);
  } catch {
    return undefined;
  }
}

/** The idempotency key of a stored call. The answer needs none of the user's code. */
export function storedKeyOf(step: PendingStep): string | undefined {
  if (step.type !== 'call' || step.job !== undefined) return undefined;
  try {
    const caller = step.encoded === '' ? step.caller : (decode(step.encoded) as typeof step.caller);
    return typeof caller?.idempotencyKey === 'string' ? caller.idempotencyKey : undefined;
  } catch {
    // The step reports a call that cannot be decoded.
    return undefined;
  }
}

/** Whether the step applies the output of a job. The answer needs none of the user's code. */
export function isSuccessfulResult(step: PendingStep | undefined): boolean {
  if (step?.type !== 'call' || step.job === undefined) return false;
  const request = decode(step.encoded) as StepRequest;
  return request.type === 'signal' && !isRejection(request.signal);
}
