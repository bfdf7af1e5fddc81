/** Runs `conclave check`: reads a history, checks it for linearizability and prints the verdict. */

import { basename } from 'node:path';
import { formatCount, plural } from '../../runtime/support/counts.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { type Encoding, loadEncoding } from '../../runtime/text/text-encoding.js';
import { describeOperation } from '../checker/describe.js';
import { type Model, outcomeIn } from '../checker/model.js';
import { historyPage } from '../checker/page/history-page.js';
import {
  type CheckResult,
  checkLinearizable,
  type Failure,
  HistoryError,
  models,
  type Operation,
  parseHistory,
  withMissing,
} from '../checker/public.js';
import { examine, explainBudget } from '../checker/verify.js';
import { visibleJson, visibleText } from '../checker/visible-text.js';
import { printFailure } from './check-report.js';
import type { ExitCode } from './command.js';
import type { CheckInvocation, CheckValues } from './commands/check.js';
import { readInputText } from './input-text.js';
import { isSameFile } from './named-files.js';
import { formatDuration } from './quantities.js';

const EXIT_CODES = { linearizable: 0, violation: 1, unknown: 3 } as const;

export async function runCheck({ operands, values, output }: CheckInvocation): Promise<ExitCode> {
  const file = operands[0] as string;
  if (values.html !== undefined && isSameFile(values.html, file)) {
    throw usage(`--html would overwrite the history '${file}'; choose another file`);
  }
  output.reserve(values.html);
  const { missing } = values;
  const plain = models[values.model] as Model<never>;
  const model = missing === undefined ? plain : withMissing(plain, missing);
  const started = performance.now();
  let history: readonly Operation[];
  try {
    history = readHistory(file, model, await loadEncoding(values.encoding));
    assertCheckable(file, history, model);
  } catch (error) {
    // Exit with 2, because 1 means that the history is not linearizable.
    output.fail(error);
    return 2;
  }
  const parsed = performance.now();
  const limits = { timeoutMs: values.timeoutMs, now: () => performance.now() };
  const examination = examine(history, model, limits);
  const { result } = examination;
  const checked = performance.now();
  output.detail(`reading ${formatDuration(parsed - started)}`);
  output.detail(`checking ${formatDuration(checked - parsed)}`);
  const failure = result.verdict === 'violation' ? result.failure : undefined;
  const restsOn = failure === undefined ? [] : failedInDoubt(history, failure, model);
  const doubt = restsOn.length > 0 ? { restsOn } : {};
  output.report({ file, model: values.model, ...result, ...doubt });
  const hint = failure && missing === undefined ? missingHint(history, failure, model) : '';
  output.print(verdictOf(result, values) + hint);
  for (const line of adviceOnFailed(restsOn)) output.print(line);
  if (failure !== undefined) printFailure(failure, output);
  if (values.html !== undefined) {
    const title = `History ${basename(file)}`;
    const page = historyPage({ title, model, examination, budget: explainBudget(limits) });
    output.writeFile('HTML report', values.html, page);
    output.note(`wrote ${values.html}`);
  }
  return EXIT_CODES[result.verdict];
}

/** A history without a known result fits every model, so its verdict would mean nothing. */
function assertCheckable(file: string, history: readonly Operation[], model: Model<never>): void {
  if (history.some((it) => outcomeIn(model, it) === 'happened')) return;
  const problem = history.length === 0 ? 'it is empty' : 'every call failed or has no known result';
  const remedy = 'check that the clients reach the store, and that they record their calls';
  throw usage(`the history '${file}' has nothing to check, because ${problem}; ${remedy}`);
}

function readHistory(file: string, model: Model<never>, encoding?: Encoding): Operation[] {
  const text = readInputText('history', file, { encoding });
  try {
    return parseHistory(text, (operation) => model.refuse?.(operation));
  } catch (cause) {
    if (!(cause instanceof HistoryError)) throw cause;
    throw new ConclaveError('INPUT', `${file}: ${visibleText(cause.message)}`, { cause });
  }
}

function verdictOf(result: CheckResult, { model, timeoutMs }: CheckValues): string {
  const size = `${plural(result.operations, 'operation')} on ${plural(result.keys, 'key')}`;
  if (result.verdict === 'linearizable') {
    return `linearizable: ${size}, model ${model}`;
  }
  if (result.verdict === 'violation') {
    const failing = plural(result.failingKeys.length, 'key');
    return `not linearizable: ${failing} of ${size}, model ${model}`;
  }
  const keys = result.undecidedKeys;
  const limit = `within ${formatCount(timeoutMs)} ms`;
  const names = `${visibleJson(keys[0])}${keys.length > 1 ? ', …' : ''}`;
  return (
    `unknown: ${plural(keys.length, 'key')} of ${size} not decided ${limit}: ${names}\n` +
    'raise --timeout, or record fewer concurrent operations'
  );
}

// ---- Detects violations that may come from how a history was recorded, not from the store.

const LIMITS = { timeoutMs: 1000, explain: false } as const;

/**
 * Finds operations that were recorded as failed, and so count as having no effect, but would
 * explain the violation if they had taken effect. A timeout is the typical case. Returns one
 * operation if that is enough to explain the violation, otherwise all the candidates.
 */
function failedInDoubt(
  history: readonly Operation[],
  { key, core, failing }: Failure,
  model: Model<never>,
): readonly Operation[] {
  const end = failing.return ?? Number.POSITIVE_INFINITY;
  const failed = history.filter((it) => {
    const isOfKey = it.key === key && it.op !== 'get' && it.call <= end;
    return isOfKey && it.result?.ok === false && outcomeIn(model, it) === 'nothing';
  });
  const wouldExplain = (some: readonly Operation[]): boolean => {
    const open = some.map((it): Operation => ({ ...it, result: null, return: null }));
    return checkLinearizable([...core, ...open], model, LIMITS).verdict === 'linearizable';
  };
  if (failed.length === 0 || !wouldExplain(failed)) return [];
  const alone = failed.find((it) => wouldExplain([it]));
  return alone === undefined ? failed : [alone];
}

/** Formats the result of `failedInDoubt` as advice for the user. */
function adviceOnFailed(failed: readonly Operation[]): readonly string[] {
  const [first] = failed;
  if (first === undefined) return [];
  const more = failed.length > 1 ? ` and ${failed.length - 1} more` : '';
  return [
    `the violation assumes that ${describeOperation(first)} of ${visibleText(first.client)}` +
      `${more} had no effect, because it is recorded as failed`,
    'if the outcome is unknown, as after a timeout, record "error": "maybe" (Jepsen: :info)',
  ];
}

/** Values that stores and recorders commonly use for a missing key. */
const NOTHING = /^(?:|0|false|null|nil|\(nil\)|none|undefined)$/i;

/**
 * Returns advice to pass `--missing`, if a placeholder value for missing keys would explain the
 * violation. A value qualifies under two conditions: no client ever writes it, and every read that
 * completed before the first write to its key returned this value.
 */
function missingHint(
  history: readonly Operation[],
  { core, failing }: Failure,
  model: Model<never>,
): string {
  const text = failing.op === 'get' ? failing.result?.value : undefined;
  if (typeof text !== 'string' || !NOTHING.test(text)) return '';
  const writes = history.filter(({ op }) => op !== 'get');
  if (writes.some(({ value }) => [value].flat().includes(text))) return '';
  const firstWrites = new Map<string, number>();
  for (const { key, call } of writes) {
    firstWrites.set(key, Math.min(call, firstWrites.get(key) ?? call));
  }
  const early = history.filter(({ op, key, result, return: end }) => {
    const isAnswered = op === 'get' && result?.ok === true && end !== null;
    return isAnswered && end < (firstWrites.get(key) ?? Number.POSITIVE_INFINITY);
  });
  if (early.length === 0 || early.some(({ result }) => result?.value !== text)) return '';
  const { verdict } = checkLinearizable(core, withMissing(model, text), LIMITS);
  if (verdict !== 'linearizable') return '';
  const shown = JSON.stringify(text);
  return ` (if this store returns ${shown} for a missing key, pass --missing ${shown})`;
}
