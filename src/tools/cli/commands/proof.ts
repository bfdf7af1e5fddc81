/** `conclave proof`: writes a report on what the simulator has and has not tested. */
import type { CommandHelp, Invocation } from '../command.js';
import { text, toggle, type ValuesOf } from '../options.js';
import { seedJobs, seedRange } from './sim.js';

const options = {
  scenario: text('--scenario <name>', {
    text: "the scenario to run; 'swarm' picks one at random for each seed",
    initial: 'swarm',
  }),
  seeds: seedRange('--seeds <a..b>', {
    text: 'the seeds to run; the first 1,000 run again to measure coverage',
    initial: { first: 1, last: 1000 },
    shown: '1..1000',
  }),
  quick: toggle('--quick', 'run only 12 seeds and every tenth injected bug'),
  out: text('--out <file>', {
    text: 'write the Markdown report to this file',
    shown: 'standard output',
  }),
  jobs: seedJobs,
};

type ProofValues = ValuesOf<typeof options>;
export type ProofInvocation = Invocation<ProofValues>;

export const proof = {
  name: 'proof',
  summary: 'run the simulator and write a report of results and coverage',
  usage: '[file…] [options]',
  operands: {
    '[file...]':
      'results of earlier runs: the output of sim --json or of npm run mutants -- --json',
  },
  options,
  notes: [
    'The report lists the seeds that ran and their speed, every injected ' +
      'bug with the invariant that caught it, and the code that no seed ' +
      'reached. A full run takes about an hour. The exit code is 1 if a seed failed or an ' +
      'injected bug was not caught.',
    'To split the work into shorter runs, pass their results as files: seeds (sim --json), ' +
      'coverage (sim --coverage --json), injected bugs (sim --bug all --json) or mutants. ' +
      'Parts that the files contain are not measured again.',
  ],
  examples: [
    { line: 'proof --quick', does: 'print a short report in about a minute' },
    { line: 'proof --seeds 1..20000 --jobs 2 --out proof.md', does: 'write a full report' },
    { line: 'proof seeds.json bugs.json --quick', does: 'reuse earlier results' },
  ],
} satisfies CommandHelp;
