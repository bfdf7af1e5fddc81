/** `conclave instances`: inspects and repairs the durable statecharts of a running service. */
import { clientOptions } from '../client-options.js';
import type { CommandHelp, Invocation } from '../command.js';
import { integer, milliseconds, oneOf, parsed, text, toggle, type ValuesOf } from '../options.js';

const ISO_TIME = /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d))?$/;

function time(flag: string, condition: string) {
  const help = { text: `list, retry, skip: only if ${condition}` };
  const wanted = 'a UTC date or a time with a zone, such as 2026-01-31 or 2026-01-31T09:00Z';
  return parsed<number, undefined>(`${flag} <date>`, help, wanted, (given) => {
    const [day, ms] = [ISO_TIME.exec(given)?.[1], Date.parse(given)];
    if (day === undefined || Number.isNaN(ms)) return undefined;
    // `Date` reads February 30 as a day in March.
    return new Date(day).toISOString().startsWith(day) ? ms : undefined;
  });
}

const options = {
  ...clientOptions,
  state: text('--state <path>', {
    text: 'list, retry, skip: only this state, such as shipping.packed',
  }),
  status: oneOf('--status <status>', {
    text: 'list, retry, skip: only the instances with this status',
    words: ['failed', 'suspended', 'retrying', 'set-aside'],
  }),
  retryingPromise: toggle('--retrying-promise', 'list: only instances that retry a promise'),
  createdBefore: time('--created-before', 'created before this ISO 8601 time'),
  createdSince: time('--created-since', 'created at this time or later'),
  updatedBefore: time('--updated-before', 'last updated before this time'),
  updatedSince: time('--updated-since', 'last updated at this time or later'),
  limit: integer('--limit <n>', {
    text: 'the most instances to list, or steps to show',
    min: 1,
    max: 10_000,
    initial: 100,
  }),
  all: toggle('--all', 'retry, skip: every instance whose work has failed or was set aside'),
  rollback: toggle('--rollback', 'deploys: roll back the latest deploys that have no process'),
  force: toggle('--force', "skip: drop a promise's result; delete: drop waiting messages"),
  cursor: text('--cursor <cursor>', { text: 'list: continue an earlier list' }),
  idempotencyKey: text('--idempotency-key <key>', { text: 'send: makes it safe to repeat' }),
  strict: toggle('--strict', 'send: fail if the event takes no transition'),
  timeoutMs: milliseconds('--timeout <ms>', {
    text: 'how long to wait for the store, and for a worker',
    min: 1,
    max: 3_600_000,
    initial: 10_000,
  }),
};

export type InstancesInvocation = Invocation<ValuesOf<typeof options>>;

export const instances = {
  name: 'instances',
  summary: 'inspect or repair the durable statecharts of a running service',
  usage: '[options] <verb> [machine] [id] [event]',
  operands: {
    '<verb>': 'list, show, send, retry, skip, delete, check or deploys',
    '[machine]': "the machine's name in the option 'machines'; for check, a module",
    '[id]': "the instance's id; list takes none, and retry and skip also take filters",
    '[event]': "for send: the event's type, or the event as JSON",
  },
  options,
  notes: [
    'A running process that has the machine executes send, retry and skip. The other verbs need ' +
      'only the store.',
    "'check <module> [machine]' tries the module's 'machines' and 'migrate' on the stored " +
      'instances. It writes nothing, and exits with 1 if the deploy would break an instance.',
    "'deploys [machine]' lists the deploys of each machine, with their running processes.",
  ],
  examples: [
    { line: 'instances list --data orders', does: 'name the machines, and count their instances' },
    { line: 'instances list order --status suspended --data orders', does: 'find stuck orders' },
    { line: 'instances show order 42', does: 'print the state, context, timers and history' },
    { line: 'instances send order 42 cancel', does: 'send an event without data' },
    { line: 'instances retry order --all', does: 'continue all stuck orders after a fix' },
    { line: 'instances check ./order.js', does: 'test a deploy from CI' },
    { line: 'instances deploys --rollback', does: 'return all instances to the earlier code' },
  ],
} satisfies CommandHelp;
