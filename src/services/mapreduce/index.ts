/**
 * `conclave/mapreduce`: the function that runs a job, and the types for writing an app.
 *
 * @example
 * const report = await mapReduce({ app: 'wc', inputs: ['books'], out: 'counts' });
 */
import '../../runtime/host/refuse-bundling.js';

export type {
  AsyncPairs,
  Combine,
  Counting,
  Emit,
  EmitBytes,
  MapBytesFunction,
  MapFunction,
  MapStreamFunction,
  Pairs,
  ReduceFunction,
  ReduceIteratorFunction,
  ReduceResult,
} from './app.js';
export { mapReduce } from './job/job.js';
export type {
  JobControl,
  JobEvent,
  JobProgress,
  MapReduceOptions,
  MapReduceReport,
  PhaseReport,
  SkippedRecord,
} from './options.js';
