/**
 * Parses a history file: JSON lines with one operation each, a JSON array of operations, or a
 * Jepsen history. The operations may be in any order.
 */
import { withLineFeeds } from '../../runtime/text/line-endings.js';
import { isJepsen, parseJepsen } from './jepsen.js';
import {
  HistoryError,
  malformation,
  type Operation,
  type RecordedOperation,
  sinceFirstCall,
} from './operation.js';

type Refuse = ((operation: Operation) => string | undefined) | undefined;

/**
 * Parses a history in JSON lines, as a JSON array, or in one of Jepsen's formats. Blank lines are
 * skipped. If any time exceeds 2^53, all times are made relative to the first call.
 *
 * Throws a `HistoryError` for the first line that is malformed or that `refuse` rejects. Pass a
 * model's `refuse` function to validate the operations against that model.
 *
 * @example
 * const history = parseHistory(readFileSync('history.jsonl', 'utf8'), models.kv.refuse);
 * console.log(checkLinearizable(history, models.kv).verdict);
 */
export function parseHistory(text: string, refuse?: Refuse): Operation[] {
  return parseAnyFormat(withLineFeeds(text), refuse);
}

function parseAnyFormat(text: string, refuse: Refuse): Operation[] {
  if (isJepsen(text)) {
    return parseJepsen(text).map(([operation, line]) => accepted(operation, refuse, line));
  }
  return sinceFirstCall(/^\s*\[/.test(text) ? parseArray(text, refuse) : parseLines(text, refuse));
}

function parseLines(text: string, refuse: Refuse): RecordedOperation[] {
  const operations: RecordedOperation[] = [];
  let line = 1;
  // Skip a byte order mark, which some editors add.
  for (let start = text.startsWith('\ufeff') ? 1 : 0; start < text.length; line++) {
    const first = text.slice(start, endOfLine(text, start));
    const content = first.length < 4 && first.trim() === '{' ? wholeObject(text, start) : first;
    start += content.length + 1;
    if (content.length < 2 && content.trim() === '') continue;
    const operation = parseLine(content, line);
    if (operation !== undefined) operations.push(accepted(operation, refuse, line));
    if (content !== first) line += content.split('\n').length - 1;
  }
  return operations;
}

function endOfLine(text: string, start: number): number {
  const found = text.indexOf('\n', start);
  return found < 0 ? text.length : found;
}

/** Returns a pretty-printed object that spans several lines. */
function wholeObject(text: string, start: number): string {
  const closing = text.indexOf('\n}', start);
  return text.slice(start, endOfLine(text, closing < 0 ? start : closing + 1));
}

function parseLine(content: string, line: number): RecordedOperation | undefined {
  try {
    return withExactTimes([JSON.parse(content)], content)[0];
  } catch (cause) {
    if (content.trim() === '') return undefined;
    throw new HistoryError(line, `not JSON${EXAMPLE}`, { cause });
  }
}

function parseArray(text: string, refuse: Refuse): RecordedOperation[] {
  let all: RecordedOperation[];
  try {
    const json = text.trim();
    all = withExactTimes(JSON.parse(json), json);
  } catch (cause) {
    const reason = `not JSON (read as an array): ${(cause as Error).message}`;
    throw new HistoryError(1, `${reason}${EXAMPLE}`, { cause });
  }
  return all.map((operation, at) => accepted(operation, refuse, at + 1, 'operation'));
}

/** Appended to error messages to show the expected format. */
const EXAMPLE =
  '; expected a line such as ' +
  '{"client":"a","op":"get","key":"k","result":{"ok":true,"value":"v"},"call":0,"return":1}';

function accepted<O extends RecordedOperation>(
  operation: O,
  refuse: Refuse,
  place: number,
  unit?: 'operation',
): O {
  const misshapen = malformation(operation);
  const problem =
    misshapen === undefined ? refuse?.(operation as Operation) : `${misshapen}${EXAMPLE}`;
  if (problem === undefined) return operation;
  throw new HistoryError(place, problem, unit && { unit });
}

/** Matches times of 16 digits or more, so that they can be quoted to keep every digit. */
const LONG_TIMES = /("(?:call|return)"\s*:\s*)(\d{16,})(?=\s*[,}])/g;

/** `JSON.parse` rounds integers above 2^53, so this parses such times again as bigints. */
function withExactTimes(parsed: RecordedOperation[], json: string): RecordedOperation[] {
  if (!parsed.some((it) => isRounded(it?.call) || isRounded(it?.return))) return parsed;
  const found: unknown = JSON.parse(json.replaceAll(LONG_TIMES, '$1"$2"'));
  const exact = (Array.isArray(found) ? found : [found]) as Record<'call' | 'return', unknown>[];
  return parsed.map((operation, at) => {
    const time = (name: 'call' | 'return') => {
      const digits = exact[at]?.[name];
      return isRounded(operation?.[name]) && typeof digits === 'string'
        ? BigInt(digits)
        : undefined;
    };
    const [call, end] = [time('call'), time('return')];
    if (call === undefined && end === undefined) return operation;
    return { ...operation, call: call ?? operation.call, return: end ?? operation.return };
  });
}

function isRounded(time: unknown): boolean {
  return typeof time === 'number' && time > Number.MAX_SAFE_INTEGER;
}
