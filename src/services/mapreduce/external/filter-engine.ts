/**
 * Reads from environment variables how Hadoop, Spark or GNU parallel runs a filter, and refuses the
 * setups in which the result would differ from that of a local job.
 */
import { usage } from '../../../runtime/support/errors.js';
import type { App } from '../app.js';

/** The file name that `map` receives if the engine passes none. */
export const UNNAMED = '-';
export const NAME_EACH_FILE =
  'run one map filter per whole file, with its name in the variable mapreduce_map_input_file';

/** Spark sets these in its own processes. `SPARK_HOME` is also set in ordinary shells. */
const SPARK_VARIABLES = ['SPARK_ENV_LOADED', 'SPARK_USER', 'SPARK_BUFFER_SIZE'];

/** Returns the name of the map filter's input. Throws `USAGE` if the app cannot map that input. */
export function mapInputName(app: App, warn: (message: string) => void): string {
  const { env } = process;
  const file = env['mapreduce_map_input_file'] || env['map_input_file'] || UNNAMED;
  const start = env['mapreduce_map_input_start'] ?? env['map_input_start'];
  const isSpark = SPARK_VARIABLES.some((name) => name in env);
  // Spark splits files without saying where a part starts.
  const mayBePart = start === undefined ? isSpark : Number(start) > 0;
  if (app.name === 'grep' || app.name === 'indexer') {
    const combinesFiles = env['mapred_input_format_class']?.includes('.Combine');
    if (combinesFiles || (file === UNNAMED && (isSpark || 'PARALLEL_SEQ' in env))) {
      throw usage(`${app.name} needs to know the file of each line: ${NAME_EACH_FILE}`);
    }
    if (file === UNNAMED) {
      warn(`${app.name} reads its input as one file, '-'; for several inputs, ${NAME_EACH_FILE}`);
    }
  }
  if (mayBePart && app.granularity !== 'lines') {
    const remedy = isSpark
      ? 'pass whole files, and set mapreduce_map_input_start=0'
      : "set mapreduce.input.fileinputformat.split.minsize above the largest file's size";
    const problem = `${app.name} needs whole files, but the engine may have split this one`;
    if (app.name === 'grep' || app.mapStream !== undefined) throw usage(`${problem}: ${remedy}`);
    // Many modules work on any run of lines without declaring it.
    warn(`${problem}: export splittable if map accepts any run of lines, or ${remedy}`);
  }
  return file;
}

/** Throws `USAGE` if Hadoop runs the reduce filter as a combiner. */
export function refuseCombiner(): void {
  const { env } = process;
  if (env['mapreduce_task_ismap'] !== 'true' || !env['stream_combine_streamprocessor']) return;
  throw usage(
    'the reduce filter writes final output, so it cannot be a combiner: remove -combiner; the ' +
      "map filter already runs the app's combine",
  );
}
