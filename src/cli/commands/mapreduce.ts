/** `conclave mapreduce`: runs a MapReduce job over files. */
import { ConclaveError } from '../../errors.js';
import { defineCommand, type Invocation } from '../command.js';
import {
  bytes,
  choiceOfTwo,
  integer,
  oneOf,
  text,
  texts,
  toggle,
  type ValuesOf,
} from '../options.js';

const options = {
  out: text('--out <dir>', { text: 'output directory', initial: './mr-out' }),
  reduces: integer('--reduces <n>', {
    text: 'reduce tasks, and so output files, 1 to 10000',
    min: 1,
    max: 10_000,
    initial: 10,
  }),
  workers: integer('--workers <n>', {
    text: 'workers, each on a thread of its own, 1 to 64',
    min: 1,
    max: 64,
    initial: undefined,
    shown: 'one per core',
  }),
  taskTimeoutMs: integer('--task-timeout <ms>', {
    text: 'milliseconds without progress after which a task goes to another worker too',
    min: 10,
    max: 86_400_000,
    initial: 10_000,
  }),
  maxAttempts: integer('--max-attempts <n>', {
    text: 'failed attempts at a task that fail the job, 1 to 1000',
    min: 1,
    max: 1000,
    initial: 10,
  }),
  skipBadRecords: toggle(
    '--skip-bad-records',
    'leave out records that killed 3 attempts, and report them',
  ),
  combine: choiceOfTwo('combine', {
    text: 'combine values before they are written',
    shown: 'if the app has a combiner',
  }),
  splitSizeBytes: bytes('--split-size <bytes>', {
    text: 'bytes of input for a map task',
    min: 1,
    max: 2 ** 40,
    initial: undefined,
    shown: 'by the size of the input',
  }),
  memoryBytes: bytes('--memory <bytes>', {
    text: 'bytes of buffers of all workers together, beyond which they spill to disk',
    min: 2 ** 20,
    max: 2 ** 40,
    initial: undefined,
    shown: '64M a worker',
  }),
  format: oneOf('--format <format>', {
    text: 'text: \'key value\' lines; jsonl: ["key","value"] lines',
    words: ['text', 'jsonl'],
    initial: 'text',
  }),
  pattern: text('--pattern <expression>', {
    text: "what 'grep' looks for: a JavaScript regular expression, flag u",
    initial: undefined,
    shown: 'none; grep needs it',
    // An expression that matches every line.
    mayBeEmpty: true,
  }),
  encoding: text('--encoding <name>', {
    text: 'encoding of files that do not say it, such as windows-1252, shift_jis or utf-16le',
    initial: undefined,
    shown: 'UTF-8; other files are refused',
  }),
  replicatedCoordinator: toggle(
    '--replicated-coordinator',
    'replicate the coordinator, on three threads: the job outlives the death of one',
  ),
  force: toggle('--force', 'replace the output of an earlier job'),
  on: oneOf('--on <where>', {
    text:
      'where tasks run: threads, here; slurm; kubernetes: plans them and prints the manifest; ' +
      'elsewhere: plans them and says how to start each',
    words: ['threads', 'slurm', 'kubernetes', 'elsewhere'],
    initial: 'threads',
  }),
  onOptions: texts('--on-option <option>', {
    text:
      'as often as needed, with slurm: an option for sbatch, such as --partition=long; with ' +
      'kubernetes: claim=<volume>, mount=<path> and, if need be, image=<name>',
    shown: 'none',
  }),
  resume: toggle(
    '--resume',
    'with slurm: go on with the finished tasks of the job that has failed',
  ),
  task: oneOf('--task <phase>', {
    text: 'run one task, map or reduce, of the job that is planned in --out, instead of a job',
    words: ['map', 'reduce'],
    initial: undefined,
    shown: 'none',
  }),
  number: integer('--number <n>', {
    text: 'with --task: which one, from 0 on',
    min: 0,
    max: 10_000_000,
    initial: undefined,
    shown: 'that of the array job that it is part of',
  }),
  job: text('--job <id>', {
    text: 'with --task: of this job only, whose plan it waits for if the folder shows it late',
    initial: undefined,
    shown: 'the one in --out',
  }),
};

export type MapReduceInvocation = Invocation<ValuesOf<typeof options>>;

export const mapreduce = defineCommand({
  name: 'mapreduce',
  summary: 'run a MapReduce job over files on worker threads',
  first: "All that reduce is given is text: for emit(word, 1) it gets '1', not 1.",
  usage: '<app> <input…> [options]',
  operands: [
    {
      name: 'app',
      text: 'wc, indexer, grep, sort, or the path of a module (.js, .mjs, .cjs, .ts)',
      // With --task there is none.
      isRequired: false,
      isVariadic: false,
    },
    // Not required here: a job without input is a job that failed, not wrong usage.
    {
      name: 'input',
      text: 'files, directories (recursively, without dot-files) or globs',
      isRequired: false,
      isVariadic: true,
    },
  ],
  options,
  notes: [
    'Sizes are bytes, or have a suffix: 64K is 65536, 16M is 16777216, 1G is 1073741824.',
    'Files in UTF-16 with a mark of the byte order, and files that gzip or zstd has compressed, ' +
      'are read as the text in them.',
    'A module exports map(file, contents, emit) or mapBytes(file, bytes, emit), and ' +
      'reduce(key, values); and if it likes combine, partition and splittable.',
    "'mapreduce map <app>' and 'mapreduce reduce <app>' are filters for Hadoop Streaming, Spark " +
      'and the shell: from standard input to standard output, pairs as lines with a tab.',
  ],
  examples: [
    { line: "mapreduce wc 'books/*.txt' --out counts", does: 'count the words of some books' },
    { line: "mapreduce grep --pattern 'err(or)?' logs", does: 'find lines in a directory' },
    { line: 'mapreduce ./my-app.mjs data --reduces 4', does: 'run your own map and reduce' },
    { line: 'mapreduce ./my-app.mjs data --on slurm', does: 'the same on a cluster' },
    {
      line: 'mapreduce map wc <in | LC_ALL=C sort | conclave mapreduce reduce wc',
      does: 'the same as filters',
    },
  ],
  run: async (invocation) => {
    const { operands, values } = invocation;
    if (values.task !== undefined) {
      const { runMapReduceTask } = await import('../mapreduce-task.js');
      return runMapReduceTask(invocation);
    }
    if (operands.length === 0) {
      const wrong = "missing required argument 'app'; usage: conclave mapreduce <app> <input…>";
      const help = "'conclave mapreduce --help' shows every option";
      throw new ConclaveError('USAGE', `${wrong} [options]\n${help}`);
    }
    const { isFilter, runFilter } = await import('../mapreduce-filter.js');
    if (isFilter(operands)) return runFilter(invocation);
    const { runMapReduce } = await import('../mapreduce-job.js');
    return runMapReduce(invocation);
  },
});
