/** Runs `conclave check`: reads a history, checks it for linearizability and prints the verdict. */
import { basename } from 'node:path';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { requireEncoding } from '../../runtime/text/text-encoding.js';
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
import { printFailure } from './check-report.js';
import type { ExitCode } from './command.js';
import type { CheckInvocation, CheckValues } from './commands/check.js';
import { readInputText } from './input-text.js';
import { isSameFile } from './named-files.js';
import type { Output } from './output.js';
import { formatCount, formatDuration, plural } from './quantities.js';

const EXIT_CODES = { linearizable: 0, violation: 1, unknown: 3 } as const;

export function runCheck({ operands, values, output }: CheckInvocation): ExitCode {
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
    history = readHistory(file, model, values.encoding);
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
  const skipsHint = failure === undefined || values.missing !== undefined;
  const missingAs = skipsHint ? undefined : missingText(history, failure, model);
  output.report({ file, model: values.model, ...result, ...doubt });
  print(result, { values, restsOn, missingAs }, output);
  if (values.html !== undefined) {
    const title = `History ${basename(file)}`;
    const page = historyPage({ title, model, examination, budget: explainBudget(limits) });
    output.writeFile('HTML report', values.html, page);
    output.note(`wrote ${values.html}`);
  }
  return EXIT_CODES[result.verdict];
}

function readHistory(file: string, model: Model<never>, encoding?: string): Operation[] {
  const named = encoding === undefined ? undefined : requireEncoding(encoding);
  const text = readInputText('history', file, named);
  try {
    return parseHistory(text, (operation) => model.refuse?.(operation));
  } catch (cause) {
    if (!(cause instanceof HistoryError)) throw cause;
    throw new ConclaveError('INPUT', `${file}: ${cause.message}`, { cause });
  }
}

interface Context {
  readonly values: CheckValues;
  readonly restsOn: readonly Operation[];
  /** The placeholder that the store seems to return for a missing key. */
  readonly missingAs: string | undefined;
}

function print(result: CheckResult, { values, restsOn, missingAs }: Context, output: Output): void {
  const { model, timeoutMs } = values;
  const size = `${plural(result.operations, 'operation')} on ${plural(result.keys, 'key')}`;
  switch (result.verdict) {
    case 'linearizable':
      output.print(`linearizable: ${size}, model ${model}${nothingChecked(result)}`);
      return;
    case 'unknown': {
      const { undecidedKeys } = result;
      const limit = `within ${formatCount(timeoutMs)} ms`;
      const [first = ''] = undecidedKeys;
      const names = `${JSON.stringify(first)}${undecidedKeys.length > 1 ? ', …' : ''}`;
      output.print(
        `unknown: ${plural(undecidedKeys.length, 'key')} of ${size} not decided ${limit}: ${names}`,
      );
      output.print('raise --timeout, or record fewer concurrent operations');
      return;
    }
    case 'violation': {
      const failing = plural(result.failingKeys.length, 'key');
      const text = JSON.stringify(missingAs);
      const advice =
        missingAs === undefined
          ? ''
          : ` (if this store returns ${text} for a missing key, pass --missing ${text})`;
      output.print(`not linearizable: ${failing} of ${size}, model ${model}${advice}`);
      for (const line of adviceOnFailed(restsOn)) output.print(line);
      if (result.failure !== undefined) printFailure(result.failure, output);
      return;
    }
  }
}

/** Returns a warning if the history passed only because it had nothing to check. */
function nothingChecked({ operations, keys }: CheckResult): string {
  if (keys > 0) return '';
  const reason = operations === 0 ? 'the history is empty' : 'no operation in it succeeded';
  return ` (nothing was checked: ${reason})`;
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
    `the violation assumes that ${describeOperation(first)} of ${first.client}${more} had no ` +
      'effect, because it is recorded as failed',
    'if the outcome is unknown, as after a timeout, record "error": "maybe" (Jepsen: :info)',
  ];
}

/** Values that stores and recorders commonly use for a missing key. */
const NOTHING = /^(?:|0|false|null|nil|\(nil\)|none|undefined)$/i;

/**
 * Returns the placeholder that this store seems to return for a missing key, if that explains the
 * violation. A value qualifies under two conditions: no client ever writes it, and every read that
 * completed before the first write to its key returned this value.
 */
function missingText(
  history: readonly Operation[],
  { core, failing }: Failure,
  model: Model<never>,
): string | undefined {
  const text = failing.op === 'get' ? failing.result?.value : undefined;
  if (typeof text !== 'string' || !NOTHING.test(text)) return undefined;
  const writes = history.filter(({ op }) => op !== 'get');
  if (writes.some(({ value }) => [value].flat().includes(text))) return undefined;
  const firstWrites = new Map<string, number>();
  for (const { key, call } of writes) {
    firstWrites.set(key, Math.min(call, firstWrites.get(key) ?? call));
  }
  const early = history.filter(({ op, key, result, return: end }) => {
    const isAnswered = op === 'get' && result?.ok === true && end !== null;
    return isAnswered && end < (firstWrites.get(key) ?? Number.POSITIVE_INFINITY);
  });
  if (early.length === 0 || early.some(({ result }) => result?.value !== text)) return undefined;
  const { verdict } = checkLinearizable(core, withMissing(model, text), LIMITS);
  return verdict === 'linearizable' ? text : undefined;
}
