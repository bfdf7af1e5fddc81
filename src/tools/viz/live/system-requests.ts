/**
 * The requests with which the visualizer acts on a user's system. They travel in `ask` actions, and
 * may come from a link or a socket, so each receiver validates them.
 */
import type { AnyEventObject } from 'xstate';
import { messageOf } from '../../../runtime/support/errors.js';
import { depthOf } from '../../../runtime/trace/json-depth.js';
import { assertEvent } from '../../../services/system/messages.js';

export type SystemRequest =
  /** `fields` is JSON text. `key` selects the member if the actor is a family. */
  | { type: 'send'; actor: string; key: string; event: string; fields: string }
  /** Only on threads. The answer is the member's `value` and `context` as JSON, or `null`. */
  | { type: 'member'; actor: string; key: string }
  /** Only in the playground, like `duplicate`. Fires the actor's next timer. */
  | { type: 'timeout'; actor: string }
  | { type: 'duplicate'; message: number };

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
