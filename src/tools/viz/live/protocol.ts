/**
 * The JSON messages that the visualizer and a running system exchange over a WebSocket. The browser
 * first sends the token from its URL. It then receives `hello`, followed by events as they happen.
 */
import type { Micros } from '../../../../actors/ports.js';
import { depthOf } from '../../../runtime/trace/json-depth.js';
import type { TraceEvent, TraceHeader } from '../../../runtime/trace/record.js';
import { isAction, type SimAction } from '../../sim/actions.js';
import type { HistoryOperation } from '../../sim/history.js';

export const LIVE_PATH = '/live';
/** The system sends an empty list of events at this interval, to show that it is running. */
export const HEARTBEAT_MS = 500;
/** Maximum size of a message from the browser. */
export const MESSAGE_BYTES_MAX = 64 * 1024;
const DEPTH_MAX = 8;
const TEXT_CHARS_MAX = 16_384;

/** Explains why link faults are unavailable in a multi-server cluster. */
export const REAL_LINKS =
  'Faults cannot be injected into the real network between servers. Kill or pause a replica ' +
  'instead.';

export interface Hello {
  readonly type: 'hello';
  readonly title: string;
  readonly header: TraceHeader;
  /** The reason why actions are disabled, or null if they are allowed. */
  readonly refusal: string | null;
  /** True if the user can start a demo MapReduce job. */
  readonly hasJob: boolean;
  /** Whether the system accepts Redis commands. */
  readonly hasCommands: boolean;
  /** True if the first events are the system's recent past, and not only its current state. */
  readonly hasHistory?: boolean;
  /** True if the user can send events to the actors, and look up the members of families. */
  readonly takesEvents?: boolean;
}

export type ToPage =
  | Hello
  /** New events. `now` is the system's current time. */
  | { readonly type: 'events'; readonly now: Micros; readonly events: readonly TraceEvent[] }
  /** Operations of the checked clients. Each is sent when it starts and again when it ends. */
  | {
      readonly type: 'operations';
      readonly operations: readonly HistoryOperation[];
      /** Whether those clients are running. The message is also sent when they start or stop. */
      readonly areRunning: boolean;
    }
  /** The result of the request with the same `id`. */
  | {
      readonly type: 'answer';
      readonly id: number;
      readonly isError: boolean;
      readonly text: string;
    };

/** A request from the browser: any simulator action, or a command line for the store. */
export type BrowserRequest = SimAction | { readonly type: 'command'; readonly line: string };

export type FromPage =
  | { readonly type: 'token'; readonly token: string }
  | { readonly type: 'do'; readonly id: number; readonly deed: BrowserRequest };

/** Parses a message from the browser. Returns undefined if it is malformed. */
export function readFromPage(text: string): FromPage | undefined {
  if (depthOf(text) > DEPTH_MAX) return undefined;
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (hasOnly(value, ['type', 'token'])) {
    const { type, token } = value;
    return type === 'token' && isText(token) ? { type, token } : undefined;
  }
  if (!hasOnly(value, ['type', 'id', 'deed'])) return undefined;
  const { type, id, deed } = value;
  const isNumbered = type === 'do' && Number.isSafeInteger(id);
  return isNumbered && isBrowserRequest(deed) ? { type, id: id as number, deed } : undefined;
}

function isBrowserRequest(value: unknown): value is BrowserRequest {
  if (!hasOnly(value, ['type', 'line'])) return isAction(value);
  return value['type'] === 'command' && isText(value['line']);
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= TEXT_CHARS_MAX;
}

/** Checks that the value is a plain object with exactly these fields. */
function hasOnly(
  value: unknown,
  names: readonly string[],
): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  return (
    Object.keys(value).length === names.length && names.every((it) => Object.hasOwn(value, it))
  );
}
