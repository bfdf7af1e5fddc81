/** The output of `conclave instances`, as text and as JSON. */
import { inspect } from 'node:util';
import type { StateValue } from 'xstate';
import { ROLLBACK_LEASES } from '../../../actors/durable/deploy-order.js';
import { createsRecipient } from '../../../actors/durable/messages.js';
import {
  awaitsWorker,
  idOf,
  isBacklog,
  machineOf,
  type View,
} from '../../../actors/durable/protocol.js';
import type { HistoryStep } from '../../runtime/history/history-step.js';
import { ConclaveError, type ErrorCode, messageOf } from '../../runtime/support/errors.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import type { InstanceCounts } from '../../services/durable/api/counts.js';
import type { DelegatedCall } from '../../services/durable/api/delegation.js';
import type { DeployReport } from '../../services/durable/api/queries.js';
import {
  type InstanceTimes,
  isPlaceholder,
  type ListedView,
} from '../../services/durable/api/stored-instances.js';
import { describeRetry } from '../../services/durable/definition.js';
import {
  eventSetAside,
  lacksHandler,
  retryFailure,
} from '../../services/durable/instance-errors.js';
import {
  hasValidLock,
  headerOf,
  runnable,
  suspensionOf,
} from '../../services/durable/record/header.js';
import { readableJson } from '../../services/durable/record/history.js';
import { eventTypeOf } from '../../services/durable/xstate/actor-tree.js';
import {
  contentsOf,
  promiseRetriesOf,
  storedWorkOf,
} from '../../services/durable/xstate/record.js';
import { escapeControls } from './control-characters.js';
import type { Output } from './output.js';
import { formatDuration } from './quantities.js';
import { renderTable } from './table.js';

interface ShownJob {
  readonly actor: string;
  readonly status: 'running' | 'assigned' | 'queued' | 'unassigned';
  readonly worker: string | undefined;
}

const NO_WORKER = 'a message waits for a worker with this machine; start one, or delete --force';
const ERROR_CODES: Readonly<Record<string, ErrorCode>> = {
  failed: 'INSTANCE_FAILED',
  suspended: 'SUSPENDED',
  retrying: 'STEP_FAILED',
};

const MACHINE_COLUMNS = {
  machine: 'left',
  instances: 'right',
  failed: 'right',
  suspended: 'right',
  'retrying a step': 'right',
  'retrying a promise': 'right',
} as const;

export function printList(
  output: Output,
  found: readonly ListedView[],
  waiting: ReadonlyMap<string, number>,
  cursor?: string,
): void {
  const instances = found.map(({ view, createdAt, updatedAt }) => {
    const { id, status, value, error, promiseRetries } = instanceOf(view);
    return { id, status, value, error, promiseRetries, createdAt, updatedAt };
  });
  output.report({ instances, cursor, waiting: Object.fromEntries(waiting) });
  const rows = instances.map((instance) => {
    const { id, status, value, createdAt, updatedAt, promiseRetries: [retry] = [] } = instance;
    const error = instance.error ?? (retry ? describeRetry(retry) : '');
    const created = createdAt?.toISOString() ?? 'unknown';
    return [id, status, stateText(value), created, updatedAt.toISOString(), error];
  });
  output.print(
    tableOf(output, 'id status state created updated error', rows) ?? 'no instances match',
  );
  if (cursor !== undefined) output.note(`more instances follow; add --cursor ${cursor}`);
  noteWaiting(output, waiting);
}

export function printMachines(
  output: Output,
  found: readonly { readonly machine: string; readonly counts: InstanceCounts }[],
  waiting: ReadonlyMap<string, number>,
): void {
  const machines = found.map(({ machine, counts }) => {
    const { total, failed, suspended, retrying, retryingPromise } = counts;
    return { machine, total, failed, suspended, retrying, retryingPromise };
  });
  output.report({ machines, waiting: Object.fromEntries(waiting) });
  const rows = machines.map((it) =>
    Object.values(it).map((cell) => escapeControls(cell.toLocaleString('en-US'))),
  );
  const table = renderTable(MACHINE_COLUMNS, rows, output.colours);
  output.print(rows.length > 0 ? table : 'the store has no instances');
  noteWaiting(output, waiting);
}

function noteWaiting(output: Output, waiting: ReadonlyMap<string, number>): void {
  for (const [machine, count] of waiting) {
    output.note(
      escapeControls(`missing instances of '${machine}' that have messages waiting: ${count}`),
    );
  }
}

/** Returns true, and prints the reason, if the call would have no effect on this instance. */
export function printIfIgnored(output: Output, verb: DelegatedCall['type'], view: View): boolean {
  const instance = instanceOf(view);
  const statuses = verb === 'send' ? ['done'] : ['done', 'active'];
  if (!statuses.includes(instance.status)) return false;
  const { hold, loading } = headerOf(view.record);
  // An expired lock or a failed load needs a worker, although the status does not show it yet.
  if (loading || (hold && !hasValidLock(view))) return false;
  const reason =
    verb === 'send'
      ? 'a finished instance ignores events'
      : `the instance has no failed work to ${verb}`;
  printIgnored(output, view, reason);
  return true;
}

export function printIgnored(output: Output, view: View, reason: string): void {
  const instance = instanceOf(view);
  output.report({ ...instance, ignored: true });
  output.print(`nothing happened: ${reason}\n${headingOf(instance)}`);
}

/** Prints the instance after a call. Throws if the instance has failed again after a retry. */
export function printOutcome(output: Output, verb: DelegatedCall['type'], view: View): void {
  const instance = instanceOf(view);
  if (verb === 'retry') checkRetried(view);
  output.report(instance);
  output.print(headingOf(instance));
}

/** Throws if the instance has further failed work after a skip. */
export function checkSkipped(view: View): void {
  const instance = instanceOf(view);
  const code = ERROR_CODES[instance.status];
  if (code !== undefined) throw new ConclaveError(code, headingOf(instance).replace('\n', ': '));
}

/** Throws if the instance has failed again after a retry. */
export function checkRetried(view: View): void {
  const instance = instanceOf(view);
  const code = ERROR_CODES[instance.status];
  if (code === undefined) return;
  throw retryFailure(view.key, { code, message: headingOf(instance).replace('\n', ': ') });
}

/** Whether the next `skip` would drop an event that a deploy has left without a handler. */
export function hasEventWithoutHandler(view: View): boolean {
  const { status, error = '' } = instanceOf(view);
  return ['retrying', 'set-aside'].includes(status) && lacksHandler(error);
}

/** `errors` has a message for the key of each instance whose retry or skip has failed. */
export function printRetries(
  output: Output,
  { continued, untried }: { readonly continued: number; readonly untried: number },
  errors: ReadonlyMap<string, string>,
): void {
  const failures = [...errors].map(([key, error]) => ({ id: idOf(key), error }));
  output.report({ continued, untried, failures });
  for (const { error } of failures) output.print(escapeControls(error));
  output.print(`${continued} continued, ${failures.length} failed, ${untried} not tried`);
}

export function printDeployReport(output: Output, report: DeployReport): void {
  const { total, upgraded, broken } = report;
  const examples = report.examples.map(({ machine, id, message }) => ({ machine, id, message }));
  output.report({ ...report, examples });
  for (const { message } of examples) output.print(escapeControls(message));
  for (const machine of report.rollbacks ?? []) {
    const notice =
      `'${machine}' returns to an earlier deploy, so this is a rollback. Instances that a ` +
      `later deploy has written may reject calls for ${ROLLBACK_LEASES} leases (35 s by ` +
      'default) after its last process stops, or until you run ' +
      `'conclave instances deploys ${machine} --rollback'.`;
    output.print(escapeControls(output.pasteable(notice)));
  }
  output.print(`${total} checked: the deploy would upgrade ${upgraded} and break ${broken}`);
}

export function printDeleted(output: Output, key: string): void {
  output.report({ machine: machineOf(key), id: idOf(key), status: 'deleted' });
  output.print(escapeControls(`${key}: deleted`));
}

/** `owner` is the owner of the instance's promises and callbacks, if it has any. */
export function printInstance(
  output: Output,
  view: View,
  times: InstanceTimes,
  history: readonly HistoryStep[],
  owner?: string,
): void {
  const instance = instanceOf(view);
  const jobs =
    owner === undefined || instance.status === 'unreadable' ? undefined : jobsOf(view, owner);
  output.report({ ...instance, jobs, ...times, history });
  const timers = instance.timers.map(({ event, remainingMs }) => [
    event.type,
    dueText(remainingMs),
  ]);
  const sections = {
    'Promises and callbacks': jobs?.map((it) => escapeControls(describeJob(it))).join('\n'),
    'Retrying promises': instance.promiseRetries
      ?.map((it) => escapeControls(describeRetry(it)))
      .join('\n'),
    Context: jsonText(instance.context),
    Output: jsonText(instance.output),
    Timers: tableOf(output, 'event due', timers) ?? 'none',
    'Set aside': jsonText(instance.setAside),
    History: historyText(output, history),
  };
  output.print(headingOf(instance));
  const created = times.createdAt?.toISOString() ?? 'at an unknown time';
  output.print(`created ${created}, updated ${times.updatedAt.toISOString()}`);
  for (const [title, text] of Object.entries(sections)) {
    if (text) output.print(`\n${output.colours.bold(title)}\n${text.replace(/^/gm, '  ')}`);
  }
}

export function hasWorker(owner: string): boolean {
  return owner !== '' && !awaitsWorker(owner);
}

/** All jobs of an instance have one owner: a worker, a backlog, or none. */
function jobsOf(view: View, owner: string): readonly ShownJob[] {
  const jobs = runnable(storedWorkOf(view).jobs, headerOf(view.record));
  // Only the worker knows whether one of several jobs waits there for a slot.
  const inWorker = jobs.length === 1 ? 'running' : 'assigned';
  const status = hasWorker(owner) ? inWorker : isBacklog(owner) ? 'queued' : 'unassigned';
  const worker = hasWorker(owner) ? owner.slice(0, owner.lastIndexOf(' ')) : undefined;
  return jobs.map(({ name }) => ({ actor: name, status, worker }));
}

function describeJob({ actor, status, worker }: ShownJob): string {
  if (status === 'running') return `'${actor}' runs in the worker ${worker}`;
  if (status === 'assigned')
    return `'${actor}' runs in the worker ${worker}, or waits there for a slot`;
  return `'${actor}' waits for ${status === 'queued' ? 'a worker with a free slot' : 'a worker'}`;
}

function historyText(output: Output, history: readonly HistoryStep[]): string {
  const rows = history.map(({ number, time, source, sender, event, to, error }) => {
    const { type, ...data } = event;
    const hasEvent = type !== source || ['send', 'timer', 'actor', 'message'].includes(source);
    return [
      String(number),
      time.toISOString(),
      sender ? `${source} ${sender}` : source,
      hasEvent ? type : '-',
      stateText(to),
      error ?? (Object.keys(data).length > 0 ? JSON.stringify(data) : ''),
    ];
  });
  const table = tableOf(output, 'step time source event state details', rows);
  if (table === undefined) return "none; the option 'history' records it";
  const total = history.at(-1)?.number;
  if (total === history.length) return table;
  const reason = "the others exceed --limit, or the option 'history' did not keep them";
  return `${table}\nincomplete: ${history.length} of ${total} steps; ${reason}`;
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
    return { ...decodeInstance({ ...view, record: '', inbox: [] }), status: 'unreadable', error };
  }
}

function decodeInstance(view: View) {
  const { status, value, context, output, error, timers, setAside } = contentsOf(view);
  const progress = headerOf(view.record);
  const problems = {
    suspended: suspensionOf(progress),
    retrying: progress.hold?.type === 'backoff' ? progress.hold.error : undefined,
    waiting: isPlaceholder(view) ? reasonForWaiting(view) : undefined,
    failed: status !== 'error' ? undefined : typeof error === 'string' ? error : inspect(error),
    'set-aside': setAside[0] && eventSetAside(view.key, setAside[0].type).message,
  };
  const retries = promiseRetriesOf(view.record);
  const problem = Object.entries(problems).find(([, text]) => text !== undefined);
  return {
    ...{ machine: machineOf(view.key), id: idOf(view.key) },
    ...{ status: problem?.[0] ?? status, error: problem?.[1] },
    ...{ value, context: asJson(context), output: asJson(output) },
    timers: asJson(timers) as typeof timers,
    promiseRetries: retries.length > 0 ? retries : undefined,
    setAside: setAside.length > 0 ? asJson(setAside) : undefined,
  };
}

function reasonForWaiting({ inbox }: View): string {
  const [first] = inbox;
  if (first === undefined || inbox.some(createsRecipient)) return NO_WORKER;
  return `a message ('${eventTypeOf(first)}') waits; create this instance, or delete --force`;
}

function headingOf({ machine, id, value, status, error }: ReturnType<typeof instanceOf>): string {
  const heading = escapeControls(`${machine}/${id}: ${stateText(value)} (${status})`);
  return error === undefined ? heading : `${heading}\n${escapeControls(error)}`;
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
  return JSON.stringify(value, null, 2)?.split('\n').map(escapeControls).join('\n');
}

function dueText(remainingMs: number): string {
  return remainingMs === 0 ? 'overdue' : `in ${longDuration(remainingMs)}`;
}

export function longDuration(ms: number): string {
  const hours = ms / 3_600_000;
  if (hours < 1) return formatDuration(ms);
  return hours < 48 ? `${hours.toFixed(1)} h` : `${(hours / 24).toFixed(1)} days`;
}

function stateText(value: StateValue): string {
  return leavesOf(value).join(', ') || '-';
}

export function tableOf(
  output: Output,
  titles: string,
  rows: readonly string[][],
): string | undefined {
  if (rows.length === 0) return undefined;
  const columns = Object.fromEntries(titles.split(' ').map((it) => [it, 'left' as const]));
  return renderTable(
    columns,
    rows.map((row) => row.map(escapeControls)),
    output.colours,
  );
}
