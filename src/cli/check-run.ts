/** Runs `conclave check`: reads a history, checks it for linearizability and prints the verdict. */
import { writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import type { Model } from '../checker/model.js';
import { historyPage } from '../checker/page/history-page.js';
import {
  type CheckResult,
  HistoryError,
  models,
  type Operation,
  parseHistory,
  withMissing,
} from '../checker/public.js';
import { examine, explainBudget } from '../checker/verify.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { requireEncoding } from '../text/text-encoding.js';
import { adviceOnFailed, failedInDoubt, missingText } from './check-advice.js';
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
    throw new ConclaveError(
      'USAGE',
      `--html would overwrite the history '${file}'; choose another file`,
    );
  }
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
    writePage(values.html, page);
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

function writePage(file: string, page: string): void {
  try {
    writeFileSync(file, page);
  } catch (cause) {
    const message = `cannot write the HTML report '${file}': ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', message, { cause });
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
