/**
 * What a page and a running system say to each other over a WebSocket, as JSON. The page's first
 * word is the token of its address; then it hears `hello`, and the events as they happen.
 */
import type { Micros } from '../../../actors/ports.js';
import { isAction, type SimAction } from '../../sim/actions.js';
import type { HistoryOperation } from '../../sim/history.js';
import { depthOf } from '../../trace/json-depth.js';
import type { TraceEvent, TraceHeader } from '../../trace/record.js';

export const LIVE_PATH = '/live';
/** The longest message that the page may send. */
export const WORD_BYTES_MAX = 64 * 1024;
const DEPTH_MAX = 8;
const TEXT_CHARS_MAX = 16_384;

/** Why nothing is done to links where there are several servers. */
export const REAL_LINKS =
  'Links between servers are those of the real network: kill or freeze a replica instead.';

export interface Hello {
  readonly type: 'hello';
  readonly title: string;
  readonly header: TraceHeader;
  /** Why nothing can be done here; null when it can. */
  readonly refusal: string | null;
  /** A MapReduce job can be run here, to be looked at. */
  readonly hasJob: boolean;
}

export type ToPage =
  | Hello
  /** `now` is the time of the system. */
  | { readonly type: 'events'; readonly now: Micros; readonly events: readonly TraceEvent[] }
  /** What the page's own clients do: each operation comes when it begins, and when it ends. */
  | { readonly type: 'operations'; readonly operations: readonly HistoryOperation[] }
  /** What came of what was asked for under that number. */
  | {
      readonly type: 'answer';
      readonly id: number;
      readonly isError: boolean;
      readonly text: string;
    };

/** What can be done to a simulated run can be done here, and the store takes command lines. */
export type Deed = SimAction | { readonly type: 'command'; readonly line: string };

export type FromPage =
  | { readonly type: 'token'; readonly token: string }
  | { readonly type: 'do'; readonly id: number; readonly deed: Deed };

/** Undefined when the text is nothing that a page of ours would say. */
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
  return isNumbered && isDeed(deed) ? { type, id: id as number, deed } : undefined;
}

function isDeed(value: unknown): value is Deed {
  if (!hasOnly(value, ['type', 'line'])) return isAction(value);
  return value['type'] === 'command' && isText(value['line']);
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.length <= TEXT_CHARS_MAX;
}

/** A plain object with just these fields. */
function hasOnly(
  value: unknown,
  names: readonly string[],
): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  return (
    Object.keys(value).length === names.length && names.every((it) => Object.hasOwn(value, it))
  );
}
