/** Detects violations that may come from how a history was recorded, not from the store. */
import { describeOperation } from '../checker/describe.js';
import { type Model, outcomeIn } from '../checker/model.js';
import { checkLinearizable, type Failure, type Operation, withMissing } from '../checker/public.js';

const LIMITS = { timeoutMs: 1000, explain: false } as const;

/**
 * Finds operations that were recorded as failed, and so count as having no effect, but would
 * explain the violation if they had taken effect. A timeout is the typical case. Returns one
 * operation if that is enough to explain the violation, otherwise all the candidates.
 */
export function failedInDoubt(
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
export function adviceOnFailed(failed: readonly Operation[]): readonly string[] {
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
export function missingText(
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
