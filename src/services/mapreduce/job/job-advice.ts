/** Advice for the user: options that a job ignores, and ways to make its module faster. */
import type { AppReference, JobSpec, MapTask } from '../../../../machines/mapreduce/job-spec.js';
import type { AppTraits } from '../app.js';
import type { MapReduceOptions, PhaseReport } from '../options.js';

/** A combiner is suggested from this many pairs on, if keys have this many values on average. */
const COMBINER_PAIRS_MIN = 100_000;
const COMBINER_VALUES_PER_KEY_MIN = 10;
/** `splittable` is suggested for a file above the largest default split. */
const WHOLE_FILE_BYTES_MAX = 64 << 20;

/** Returns a notice for each of the options that has no effect on this app. */
export function ignoredOptions(
  options: Pick<MapReduceOptions, 'pattern' | 'splitSizeBytes'>,
  app: AppReference,
  traits: AppTraits,
): readonly string[] {
  const notices: string[] = [];
  const isModule = app.type === 'module';
  if (options.pattern !== undefined && (isModule || app.name !== 'grep')) {
    const remedy = isModule ? '; a module reads its parameters from environment variables' : '';
    notices.push(`--pattern is ignored, because only grep uses it${remedy}`);
  }
  if (options.splitSizeBytes !== undefined && !traits.splittable) {
    const reason = traits.streamsFiles
      ? 'mapStream reads whole files'
      : 'the module does not export splittable';
    const why = isModule ? reason : `${app.name} maps whole files`;
    notices.push(`--split-size is ignored, because ${why}`);
  }
  return notices;
}

/** Suggests the exports that would have made a finished job faster. */
export function speedHints(
  { spec, tasks }: { readonly spec: JobSpec; readonly tasks: readonly MapTask[] },
  { pairsOut: pairs }: Pick<PhaseReport, 'pairsOut'>,
  reduce: Pick<PhaseReport, 'recordsIn' | 'pairsOut'>,
): readonly string[] {
  if (spec.app.type !== 'module') return [];
  const hints: string[] = [];
  const keys = reduce.recordsIn;
  // A reduce that writes more lines than it has keys, such as a join, needs all of its values.
  const aggregates = pairs >= keys * COMBINER_VALUES_PER_KEY_MIN && reduce.pairsOut <= keys;
  const needsCombiner = !spec.combine && pairs >= COMBINER_PAIRS_MIN && aggregates;
  if (needsCombiner) {
    hints.push(
      `reduce received about ${Math.round(pairs / keys)} values per key; to count or add ` +
        "integers faster, export const combine = 'sum'. reduce then receives only the total, so " +
        'it must return the sum of its values, not values.length or a mean; to count, emit 1',
    );
  }
  const hasLargeFile = tasks.some(({ bytes }) => bytes > WHOLE_FILE_BYTES_MAX);
  if (!spec.splittable && !spec.streamsFiles && (needsCombiner || hasLargeFile)) {
    const otherwise = hasLargeFile ? '; otherwise, mapStream needs less memory than map' : '';
    hints.push(
      'if map accepts any run of whole lines, export const splittable = true to run faster' +
        otherwise,
    );
  }
  return hints;
}
