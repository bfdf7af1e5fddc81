/**
 * `conclave/mapreduce`: the function that runs a job, and the types for writing an app.
 *
 * @example
 * const report = await mapReduce({ app: 'wc', inputs: ['books'], out: 'counts' });
 */
import '../../runtime/host/refuse-bundling.js';

export type {
  Combine,
  Emit,
  EmitBytes,
  MapBytesFunction,
  MapFunction,
  Pairs,
  ReduceFunction,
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
