/** `npm run lab` and `npm run conformance`: `conclave lab` with the variants on worker threads. */
import { usage } from '../../../runtime/support/errors.js';
import { type CommandSpec, defineCommand } from '../command.js';
import { lab } from '../commands/lab.js';
import { toggle, type ValuesOf } from '../options.js';
import { runToExit } from '../run.js';
import { runLab } from './runner.js';
import type { RunnableTest } from './suite.js';

type NpmScript = 'lab' | 'conformance';
type Tests = readonly RunnableTest[];

const options = {
  ...lab.options,
  threads: toggle('--threads', 'run one seed in real time on worker threads, where supported'),
};

const NOTE =
  "With npm, options follow '--'. 'npm run conformance' runs 20 seeds of the selected tests, or " +
  'of all, without the search. More bugs are in src/tools/labs/raft/lab-bugs.ts.';

/** `--threads` selects from `tests`. */
export async function main(script: NpmScript, tests: Tests = []): Promise<void> {
  const words = process.argv.slice(2);
  if (script === 'lab' && words.length === 0) words.push('--help');
  await runToExit(['lab', ...words], [commandOf(script, tests)]);
}

export function commandOf(script: NpmScript, tests: Tests): CommandSpec {
  return defineCommand({
    ...lab,
    options,
    notes: [...lab.notes, NOTE],
    run: (invocation) => {
      refuseNpmOptions(script);
      const { values, caller } = settingsOf(script, invocation.values, tests);
      return runLab({ ...invocation, values }, caller);
    },
  });
}

export function settingsOf(script: NpmScript, given: ValuesOf<typeof options>, tests: Tests) {
  const showsStatistics = script === 'conformance';
  const threadTests = given.threads ? tests.filter((it) => it.runOnThreads) : undefined;
  const values = {
    ...given,
    seeds:
      given.seeds ??
      given.seed?.toString() ??
      (showsStatistics && !given.threads ? '1..20' : undefined),
    searches: given.searches && !showsStatistics,
  };
  return { values, caller: { command: `npm run ${script} --`, showsStatistics, threadTests } };
}

/**
 * Throws if npm has consumed an option because no `--` came before it. The tests would otherwise
 * pass without the requested seeds or bug. npm passes such options on as environment variables.
 */
function refuseNpmOptions(script: NpmScript): void {
  for (const name of [
    'seeds',
    'seed',
    'threads',
    'bug',
    'no-oracle',
    'no-search',
    'steps',
    'trace',
    'list',
  ]) {
    if (process.env[`npm_config_${name.replace('no-', '')}`] === undefined) continue;
    const advice = `Options follow '--'. See: npm run ${script} -- --help`;
    throw usage(`npm has taken --${name} as one of its own options\n${advice}`);
  }
}
