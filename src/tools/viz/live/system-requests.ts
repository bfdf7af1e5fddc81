/**
 * The requests with which the visualizer acts on a user's system. They travel in `ask` actions, and
 * may come from a link or a socket, so each receiver validates them.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { depthOf } from '../../../runtime/trace/json-depth.js';
import { readableCopy } from '../../../runtime/trace/readable-copy.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import { FOR_CHILD } from '../../../services/system/child-table.js';
import { memberOf } from '../../../services/system/messaging/addresses.js';
import { assertEvent } from '../../../services/system/messaging/messages.js';
import type { ListedRequest } from '../../../services/system/requests.js';
import { decodeInput, encodeInput } from '../../../services/system/storage/member-input.js';
import { type ChildList, childrenByPath } from './child-states.js';

export type SystemRequest =
  /** `fields` is JSON text. `key` selects a family's member, and `child` is the path of a child. */
  | { type: 'send'; actor: string; key: string; child?: string; event: string; fields: string }
  /** Only on threads, like the next five. The answer is an `InstanceState` as JSON, or `null`. */
  | { type: 'member'; actor: string; key: string; child?: string }
  /** The answer is a `KeyPage`. */
  | ({ type: 'members' } & MemberQuery)
  /** The answer lists each `Example`. */
  | { type: 'requests' }
  /** The answer has a `Backlog` for each actor and family. */
  | { type: 'backlogs' }
  /** The answer lists the oldest dead letters that the actor stores, each as a `LetterSummary`. */
  | { type: 'letters'; actor: string }
  | { type: 'retry'; actor: string; letter: string }
  /** Only in the playground, like all that follow. Sends the event of `requests` with this type. */
  | { type: 'request'; actor: string; key: string; event: string }
  /** Fires the actor's next timer. */
  | { type: 'timeout'; actor: string }
  /** Picks the option at this position for a call of `choose` in the next step. */
  | { type: 'choose'; option: number }
  | { type: 'duplicate'; message: number };

/** The messages that an actor or a family has not handled. */
export interface Backlog {
  /** They wait for a restart, a resume or a link. */
  readonly held: number;
  readonly deadLetters: number;
}

export interface LetterSummary {
  readonly id: string;
  /** Names the event, its two ends and the reason. */
  readonly text: string;
}

export interface PendingTimer {
  /** The type of the event that the timer delivers. */
  readonly event: string;
  /** 0 if the timer is overdue. */
  readonly remainingMs: number;
  /** The path of the child whose timer it is. */
  readonly child?: string | undefined;
  /** For the backoff before a retry, the number and the error of the attempt that has failed. */
  readonly failed?: { readonly attempt: number; readonly error: string } | undefined;
}

/** The state of one actor, member or child. */
export interface InstanceState {
  /** Undefined if a crash has lost the state. */
  readonly value: StateValue | undefined;
  /** A result of `readableCopy`. */
  readonly context: unknown;
  readonly timers: readonly PendingTimer[];
  /** The exception that has stopped it. */
  readonly exception?: string | undefined;
  /** The descendants of an actor or a member. */
  readonly children?: ChildList | undefined;
}

export type MemberQuery = {
  /** The name of the family. */
  readonly actor: string;
  /** The path of a state. Without it, the query lists the failed members. */
  readonly state?: string;
  /** The last key of the previous page. */
  readonly after?: string;
};

export interface KeyPage {
  readonly keys: readonly string[];
  readonly hasMore: boolean;
}

export const KEYS_PER_PAGE = 20;

/** One event of a system's `requests`. */
export interface Example {
  readonly actor: string;
  /** Empty unless the actor is a family. */
  readonly keys: readonly string[];
  /** The type of the event. */
  readonly event: string;
  /** The other fields, as JSON data. */
  readonly fields: object;
}

export function examplesOf(requests: readonly ListedRequest[]): Example[] {
  const examples = new Map<string, Example & { keys: string[] }>();
  for (const request of requests) {
    const { name: actor, key } = request;
    const { type: event, ...rest } = shownEventOf(request);
    const fields = Object(readableCopy(rest));
    const id = JSON.stringify([actor, event, fields]);
    const { keys } = getOrAdd(examples, id, () => ({ actor, keys: [], event, fields }));
    if (key !== undefined && !keys.includes(key)) keys.push(key);
  }
  return [...examples.values()];
}

/** The visualizer offers a listed `create` call as an event of this type, with an `input`. */
export const CREATE_TYPE = 'conclave.create';

export function shownEventOf({ as, event, input }: ListedRequest): AnyEventObject {
  return as === 'create' ? { type: CREATE_TYPE, ...(input !== undefined && { input }) } : event;
}

/** An input that `requests` lists for a family. It is encoded, to pass between processes. */
export interface ListedInput {
  readonly family: string;
  readonly type: string;
  readonly bytes: Uint8Array;
}

export function inputsOf(requests: readonly ListedRequest[]): ListedInput[] {
  return requests.flatMap((it) => {
    const bytes = encodeInput(it.input);
    return bytes === undefined ? [] : { family: it.name, type: shownEventOf(it).type, bytes };
  });
}

/** The input of a member that the user's event creates: the event's own, or the family's first. */
export function inputFor(
  inputs: readonly ListedInput[],
  family: string,
  event: AnyEventObject,
): unknown {
  if (event.type === CREATE_TYPE) return event['input'];
  const listed = inputs.filter((it) => it.family === family);
  return decodeInput((listed.find(({ type }) => type === event.type) ?? listed[0])?.bytes);
}

/** Even if each character needs an escape, the request stays below `MESSAGE_BYTES_MAX`. */
const FIELDS_CHARS_MAX = 8_000;
const FIELDS_DEPTH_MAX = 32;

/** Returns the event of a `send` request. Throws an error that says how to correct the request. */
export function eventOf(request: Readonly<Record<string, unknown>>): AnyEventObject {
  const event = {
    type: request['event'],
    ...fieldsOf(String(request['fields'])),
  } as AnyEventObject;
  assertEvent(event);
  if (!/(^|\.)\*$/.test(event.type)) return event;
  const example = JSON.stringify({ type: event.type.replace('*', 'name') });
  throw new RangeError(`“${event.type}” is a wildcard. Add the exact type, as in ${example}.`);
}

/** The notice for an event whose receiver has finished. */
export function finishedText(address: string): string {
  const advice = memberOf(address) ? ' Click “new key” to start another member.' : '';
  return `${address} is in a final state, so it ignores all events.${advice}`;
}

/** Returns the message that passes the event on to a child. Throws unless that child is running. */
export function forChild(
  root: AnyMachineSnapshot | undefined,
  path: unknown,
  event: AnyEventObject,
): AnyEventObject {
  const child = childrenByPath(root).get(String(path));
  if (child?.phase === 'running') return { type: FOR_CHILD, to: child.ref, event };
  throw new RangeError(`The event was not sent, because the child “${path}” is not running.`);
}

function fieldsOf(text: string): object {
  if (text.length > FIELDS_CHARS_MAX) {
    const limit = `the limit is ${FIELDS_CHARS_MAX}`;
    throw new RangeError(`The JSON has ${text.length} characters, and ${limit}. Shorten it.`);
  }
  if (depthOf(text) > FIELDS_DEPTH_MAX) {
    throw new RangeError(`The JSON is nested deeper than ${FIELDS_DEPTH_MAX} levels. Flatten it.`);
  }
  const advice = 'Write them as in {"amount": 5}.';
  let fields: unknown;
  try {
    fields = JSON.parse(text.trim() || '{}');
  } catch (error) {
    throw new RangeError(`The fields are not valid JSON: ${messageOf(error)}. ${advice}`);
  }
  if (typeof fields === 'object' && fields !== null && !Array.isArray(fields)) return fields;
  throw new RangeError(`The fields must be a JSON object. ${advice}`);
}
