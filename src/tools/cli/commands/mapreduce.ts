/** `conclave mapreduce`: runs a MapReduce job over files. */
import { OUTPUT_FORMATS } from '../../../../machines/mapreduce/job-spec.js';
import type { CommandHelp, Invocation } from '../command.js';
import {
  bytes,
  choiceOfTwo,
  integer,
  milliseconds,
  type OptionSpec,
  oneOf,
  text,
  texts,
  toggle,
  type ValuesOf,
} from '../options.js';

export const MAPREDUCE_OPTIONS = {
  out: text('--out <dir>', { text: 'output directory', initial: './mr-out' }),
  reduces: integer('--reduces <n>', {
    text: 'number of reduce tasks and of output files',
    min: 1,
    max: 10_000,
    initial: 10,
  }),
  workers: integer('--workers <n>', {
    text: 'number of workers, each on its own thread',
    min: 1,
    max: 64,
    shown: 'one per core',
  }),
  taskTimeoutMs: milliseconds('--task-timeout <ms>', {
    text: 'milliseconds without progress before a task also goes to a second worker',
    min: 10,
    max: 86_400_000,
    initial: 10_000,
  }),
  maxAttempts: integer('--max-attempts <n>', {
    text: 'fail the job after this many failed attempts at one task',
    min: 1,
    max: 1000,
    initial: 10,
  }),
  skipBadRecords: toggle(
    '--skip-bad-records',
    'skip and report a record on which map has failed 3 times',
  ),
  combine: choiceOfTwo('combine', {
    text: 'run the combiner on the output of each map task',
    shown: 'on if the app has a combiner',
  }),
  splitSizeBytes: bytes('--split-size <bytes>', {
    text: 'input bytes per map task',
    min: 1,
    max: 2 ** 40,
    shown: '4M to 64M, by input size',
  }),
  memoryBytes: bytes('--memory <bytes>', {
    text: 'total buffer memory of all workers, which spill to disk beyond it',
    min: 2 ** 20,
    max: 2 ** 40,
    shown: '64M per worker',
  }),
  format: oneOf('--format <format>', {
    text: 'text: \'key value\' lines; jsonl: ["key","value"] lines; values: the values alone',
    words: OUTPUT_FORMATS,
    initial: 'text',
  }),
  pattern: {
    ...texts('--pattern <expression>', {
      text: "repeatable; a JavaScript regular expression (flag u) that 'grep' searches for",
      shown: 'none; required for grep',
    }),
    initial: undefined,
  } as OptionSpec<readonly string[] | undefined>,
  encoding: text('--encoding <name>', {
    text: 'encoding of files without a byte order mark, such as windows-1252 or utf-16le',
    shown: 'UTF-8; invalid files are rejected',
  }),
  replicatedCoordinator: toggle(
    '--replicated-coordinator',
    'run the coordinator as three replicas, so that the job survives losing one',
  ),
  force: toggle('--force', 'replace the output of an earlier job'),
  on: oneOf('--on <where>', {
    text:
      'where tasks run: threads (this machine), slurm, kubernetes (prints a manifest, but see ' +
      '--submit) or elsewhere (prints the command for each task)',
    words: ['threads', 'slurm', 'kubernetes', 'elsewhere'],
    initial: 'threads',
  }),
  onOptions: texts('--on-option <option>', {
    text:
      'repeatable; for slurm, an sbatch option such as --partition=long; for kubernetes, ' +
      'claim=<volume>, mount=<path> and optionally image=<name>, cpu=<n> and memory=<size>',
    shown: 'none',
  }),
  env: texts('--env <name>', {
    text:
      'repeatable; an environment variable to pass to the tasks of a module. Pods get only ' +
      'these and the time zone; threads and slurm inherit all variables',
    shown: 'none',
  }),
  submit: toggle('--submit', 'with kubernetes: run the job through kubectl, and wait for its end'),
  resume: toggle(
    '--resume',
    'with slurm or --submit: resume a failed job, keeping its finished tasks',
  ),
  task: oneOf('--task <phase>', {
    text: 'run a single map or reduce task of the job that is planned in --out',
    words: ['map', 'reduce'],
  }),
  number: integer('--number <n>', {
    text: 'with --task: the number of the task',
    min: 0,
    max: 10_000_000,
    shown: 'the index in the array job',
  }),
  job: text('--job <id>', {
    text: "with --task: the job's id; waits for its plan to appear on a shared file system",
    shown: 'the job in --out',
  }),
};

export type MapReduceInvocation = Invocation<ValuesOf<typeof MAPREDUCE_OPTIONS>>;

export const mapreduce = {
  name: 'mapreduce',
  summary: 'run a MapReduce job over files on worker threads',
  first: "reduce receives strings: after emit(word, 1) it gets '1', not 1.",
  usage: '<app> <input…> [options]',
  operands: {
    // `--task` takes no app.
    '[app]': 'wc, indexer, grep, sort, or the path of a module (.js, .mjs, .cjs, .ts)',
    // Optional here, so that missing input is reported as an INPUT error instead of a usage error.
    '[input...]': 'files, directories (recursively, without dot-files) or globs',
  },
  options: MAPREDUCE_OPTIONS,
  refusesRepeats: true,
  notes: [
    'Sizes are in bytes, with an optional suffix: 64K is 65536, 16M is 16777216, 1G is ' +
      '1073741824.',
    'UTF-16 files with a byte order mark, and gzip or zstd files, are decoded automatically.',
    'A file with a NUL character is rejected, unless you give --encoding utf-8.',
    'A module exports map(file, contents, emit) or mapBytes(file, bytes, emit), and ' +
      'reduce(key, values). It may also export combine, partition and splittable.',
    'For files and keys that do not fit into memory, export mapStream(file, stream, emit) and ' +
      'reduceIterator(key, values) instead.',
    'reduce returns the value of one line, null for no line, or an array or a generator for ' +
      'several lines.',
    "'mapreduce map <app>' and 'mapreduce reduce <app>' are filters for Hadoop Streaming, " +
      'Spark and the shell. They use standard input and output, with one tab-separated pair ' +
      'per line.',
  ],
  examples: [
    { line: "mapreduce wc 'books/*.txt' --out counts", does: 'count the words of some books' },
    { line: "mapreduce grep --pattern 'err(or)?' logs", does: 'find lines in a directory' },
    { line: 'mapreduce ./my-app.mjs data --reduces 4', does: 'run your own map and reduce' },
    { line: 'mapreduce ./my-app.mjs data --on slurm', does: 'run a job on a cluster' },
    {
      line: 'mapreduce map wc <in | LC_ALL=C sort | conclave mapreduce reduce wc',
      does: 'count words with filters',
    },
  ],
} satisfies CommandHelp;
