/**
 * Measures the exhaustive search of `conclave sim` on the Paxos example. The goal for bound 2 is
 * 60 s and 500 MB. Each run has its own process, so that the peak memory belongs to that run.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import type { PaxosSearchResult } from './peers/paxos-search.js';

const SEARCH = fileURLToPath(new URL('./peers/paxos-search.js', import.meta.url));

async function measure({ option, signal }: RunContext): Promise<readonly Row[]> {
  const bound = String(option('bound'));
  const { stdout } = await promisify(execFile)(process.execPath, [SEARCH, bound], { signal });
  const { seconds, states, peakMB }: PaxosSearchResult = JSON.parse(stdout);
  const name = `Paxos, bound ${bound}`;
  return [
    cellRow(name, 'elapsed', 's', seconds),
    cellRow(name, 'visited', 'states', states),
    cellRow(name, 'peak memory', 'MB', peakMB),
  ];
}

export const exhaustiveBenchmark: Benchmark = {
  name: 'exhaustive',
  description: 'time and memory of the exhaustive search of the Paxos example',
  options: [
    {
      name: 'bound',
      unit: 'faults',
      description: 'the highest number of timeouts and crashes in a run',
      value: 2,
      quick: 1,
      choices: [0, 1, 2],
    },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  run: measure,
};
