/** The output of `conclave instances`, as text and as JSON. */
import { inspect } from 'node:util';
import type { StateValue } from 'xstate';
import { idOf, machineOf, PLACEHOLDER, type View } from '../../../actors/durable/protocol.js';
import { messageOf } from '../../runtime/support/errors.js';
import { leavesOf } from '../../services/durable/definition.js';
import { type HistoryStep, readableJson } from '../../services/durable/history.js';
import { progressOf, suspensionOf } from '../../services/durable/progress.js';
import type { InstanceTimes, ListedView } from '../../services/durable/stored-instances.js';
import { contentsOf } from '../../services/durable/xstate/record.js';
import { visibleText } from '../checker/visible-text.js';
import type { Output } from './output.js';
import { formatDuration } from './quantities.js';
import { renderTable } from './table.js';

const NO_WORKER = 'a message waits for a worker that has this machine; start one, or use delete';

export function printList(
  output: Output,
  found: readonly ListedView[],
  waiting: ReadonlyMap<string, number>,
  cursor?: string,
): void {
  const instances = found.map(({ view, createdAt, updatedAt }) => {
    const { id, status, value, error } = instanceOf(view);
    return { id, status, value, error, createdAt, updatedAt };
  });
  output.report({ instances, cursor, waiting: Object.fromEntries(waiting) });
  const rows = instances.map(({ id, status, value, updatedAt, error = '' }) => {
    return [id, status, stateText(value), updatedAt.toISOString(), error];
  });
  output.print(tableOf(output, 'id status state updated error', rows) ?? 'no instances match');
  if (cursor !== undefined) output.note(`more instances follow; add --cursor ${cursor}`);
  for (const [machine, count] of waiting) {
    output.note(escaped(`instances of '${machine}' that no worker has created yet: ${count}`));
  }
}

export function printSummary(output: Output, view: View): void {
  const instance = instanceOf(view);
  output.report(instance);
  output.print(headingOf(instance));
}

export function printDeleted(output: Output, key: string): void {
  output.report({ machine: machineOf(key), id: idOf(key), status: 'deleted' });
  output.print(escaped(`${key}: deleted`));
}

export function printInstance(
  output: Output,
  view: View,
  times: InstanceTimes,
  history: readonly HistoryStep[],
): void {
  const instance = instanceOf(view);
  output.report({ ...instance, ...times, history });
  const timers = instance.timers.map(({ event, remainingMs }) => [
    event.type,
    dueText(remainingMs),
  ]);
  const steps = history.map(({ time, source, sender, event: { type, ...data }, to, error }) => {
    const details = error ?? (Object.keys(data).length > 0 ? JSON.stringify(data) : '');
    return [
      time.toISOString(),
      sender ? `${source} ${sender}` : source,
      type,
      stateText(to),
      details,
    ];
  });
  const sections = {
    Context: jsonText(instance.context),
    Output: jsonText(instance.output),
    Timers: tableOf(output, 'event due', timers) ?? 'none',
    History:
      tableOf(output, 'time source event state details', steps) ??
      "none; the option 'history' records it",
  };
  output.print(headingOf(instance));
  const created = times.createdAt?.toISOString() ?? 'at an unknown time';
  output.print(`created ${created}, updated ${times.updatedAt.toISOString()}`);
  for (const [title, text] of Object.entries(sections)) {
    if (text) output.print(`\n${output.colours.bold(title)}\n${text.replace(/^/gm, '  ')}`);
  }
}

/** One corrupt record must not hide the other instances. */
function instanceOf(view: View): ReturnType<typeof decodeInstance> {
  try {
    const instance = decodeInstance(view);
    // This throws if the record decodes, but holds no state value.
    headingOf(instance);
    return instance;
  } catch (cause) {
    const error = `cannot decode the record (${messageOf(cause)}); restore or delete the instance`;
    return { ...decodeInstance({ ...view, record: '' }), status: 'unreadable', error };
  }
}

function decodeInstance(view: View) {
  const { status, value, context, output, error, timers } = contentsOf(view);
  const progress = progressOf(view.record);
  const problems = {
    waiting: view.record === PLACEHOLDER ? NO_WORKER : undefined,
    suspended: suspensionOf(progress),
    retrying: progress.hold?.type === 'backoff' ? progress.hold.error : undefined,
    failed: status !== 'error' ? undefined : typeof error === 'string' ? error : inspect(error),
  };
  const problem = Object.entries(problems).find(([, text]) => text !== undefined);
  return {
    ...{ machine: machineOf(view.key), id: idOf(view.key) },
    ...{ status: problem?.[0] ?? status, error: problem?.[1] },
    ...{ value, context: asJson(context), output: asJson(output) },
    timers: asJson(timers) as typeof timers,
  };
}

function headingOf({ machine, id, value, status, error }: ReturnType<typeof instanceOf>): string {
  const heading = escaped(`${machine}/${id}: ${stateText(value)} (${status})`);
  return error === undefined ? heading : `${heading}\n${escaped(error)}`;
}

/** Converts any stored value to JSON data. */
function asJson(root: unknown): unknown {
  const path: { readonly original: unknown; readonly shown: unknown }[] = [];
  function replace(this: Record<string, unknown>, key: string, value: unknown): unknown {
    path.length = path.findLastIndex(({ shown }) => shown === this) + 1;
    if (path.some(({ original }) => original === value)) return '[circular]';
    const shown = readableJson.call(this, key, value);
    path.push({ original: value, shown });
    return shown;
  }
  return JSON.parse(JSON.stringify({ root }, replace)).root;
}

function jsonText(value: unknown): string | undefined {
  return JSON.stringify(value, null, 2)?.split('\n').map(escaped).join('\n');
}

function dueText(remainingMs: number): string {
  if (remainingMs === 0) return 'overdue';
  const hours = remainingMs / 3_600_000;
  if (hours < 1) return `in ${formatDuration(remainingMs)}`;
  return hours < 48 ? `in ${hours.toFixed(1)} h` : `in ${(hours / 24).toFixed(1)} days`;
}

function stateText(value: StateValue): string {
  return leavesOf(value).join(', ') || '-';
}

function tableOf(output: Output, titles: string, rows: readonly string[][]): string | undefined {
  if (rows.length === 0) return undefined;
  const columns = Object.fromEntries(titles.split(' ').map((it) => [it, 'left' as const]));
  return renderTable(
    columns,
    rows.map((row) => row.map(escaped)),
    output.colours,
  );
}

/** Ids, events and errors come from users, and must not control the terminal. */
function escaped(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, visibleText);
}
