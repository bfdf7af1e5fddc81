/** `conclave lab`: the tests of the MIT labs, on Conclave's code or on the user's own Raft. */
import { COURSE } from '../../labs/course.js';
import type { CommandHelp, Invocation } from '../command.js';
import { integer, text, toggle, type ValuesOf } from '../options.js';

const options = {
  seeds: text('--seeds <a..b>', { text: 'the seeds of each selected test', shown: '1' }),
  seed: integer('--seed <n>', {
    text: 'run this one seed',
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    shown: '1',
  }),
  jobs: integer('--jobs <n>', {
    text: 'number of threads',
    min: 0,
    max: 1024,
    shown: 'one per core, up to 8',
  }),
  searches: { ...toggle('--no-search', "run only the course's tests of lab 3"), initial: true },
  checksInvariants: {
    ...toggle(
      '--no-oracle',
      "disable Raft's invariants and the search, leaving the course's checks",
    ),
    initial: true,
  },
  steps: toggle('--steps', 'print every step and all output of one Raft test and seed'),
  bug: text('--bug <name>', {
    text: "inject a bug from 'conclave sim --list' into Conclave's code",
  }),
  trace: text('--trace <file>', {
    text: "write a trace of one test and seed, for 'conclave replay'",
  }),
  list: toggle('--list', 'list the tests'),
};

export type LabInvocation = Invocation<ValuesOf<typeof options>>;

export const lab = {
  name: 'lab',
  summary: 'run the tests of the MIT 6.5840 labs, also on your own Raft',
  usage: '<tests…> [file] [options] | init [file]',
  operands: {
    '[tests...]':
      "a lab (3 or 3B), a test (3B/Backup) or a search (3B/Search), and your Raft's .ts or .js " +
      "file or Go folder; 'init' writes a skeleton in TypeScript",
  },
  options,
  notes: [
    `Labs:\n${COURSE.map(({ id, title }) => `  ${id.padEnd(10)}${title}`).join('\n')}`,
    'The numbers are those of 2025. In 2020, Raft was lab 2: 2A to 2D also work.',
    "After the course's tests of a Raft part pass, a stricter search tries more faults. " +
      'A failure in either exits with 1. The guides are docs/start/go-raft.md for Go, and ' +
      'docs/start/own-raft.md for TypeScript.',
  ],
  examples: [
    { line: 'lab 3 ./src/raft', does: "test your Raft in Go, in the course's folder" },
    { line: 'lab init', does: 'write raft.ts, the skeleton of your own Raft' },
    { line: 'lab 3A ./raft.ts', does: 'test its leader election' },
    { line: 'lab 3C/Search ./raft.ts --seeds 1..5000', does: 'search for longer' },
    { line: 'lab 4B', does: "test Conclave's key/value store" },
  ],
} satisfies CommandHelp;
