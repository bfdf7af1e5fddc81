/** Prints the results of lab tests, with a command and a playground link for each failure. */
import { hanging } from '../../src/tools/cli/hanging.js';
import type { Output } from '../../src/tools/cli/output.js';
import {
  formatBytes,
  formatCount,
  formatDuration,
  plural,
} from '../../src/tools/cli/quantities.js';
import { type CourseLab, labOf } from '../../src/tools/labs/course.js';
import { pathOf } from '../../src/tools/labs/lab-test.js';
import type { Plan } from './plan.js';
import type { Outcome, RunnableTest } from './suite.js';

export class Report {
  /** The number of failed runs. */
  failed = 0;
  readonly #plan: Plan;
  readonly #output: Output;
  #lab: CourseLab | undefined;
  #firstLink: string | undefined;

  constructor(plan: Plan, output: Output) {
    this.#plan = plan;
    this.#output = output;
    for (const note of plan.notes) this.#remark(note);
  }

  /** Prints a test's outcomes, which are in the order of the plan's seeds. */
  add(test: RunnableTest, outcomes: readonly Outcome[]): void {
    const { script, seeds } = this.#plan;
    const output = this.#output;
    const failed = outcomes.filter(({ failure }) => failure !== undefined).length;
    this.failed += failed;
    this.#firstLink ??= outcomes[0]?.link;
    if (script === 'lab') {
      this.#introduce(labOf(test));
      const verdict = failed === 0 ? output.colours.green('passed') : output.colours.red('FAILED');
      output.print(`  ${verdict}  ${test.name}`);
    } else output.print(statistics(test, outcomes, failed));
    for (const [at, { failure, millis, link }] of outcomes.entries()) {
      if (failure === undefined) continue;
      const options = `--seed ${seeds[at]}${optionsOf(this.#plan)}`;
      output.print(`    SEED=${seeds[at]} after ${(millis / 1000).toFixed(3)} s: ${failure}`);
      output.print(`    Repeat: npm run ${script} -- ${pathOf(test)} ${options}`);
      if (link !== undefined) output.print(`    Watch:  ${link}`);
    }
  }

  finish(elapsedMs: number): void {
    const { script, tests, seeds } = this.#plan;
    const runs = plural(tests.length * seeds.length, 'run');
    const summary = `${plural(tests.length, 'test')}, ${runs}, ${this.failed} failed`;
    this.#output.print(
      script === 'lab' ? `\n${summary}, in ${formatDuration(elapsedMs)}` : summary,
    );
    if (script !== 'lab' || this.failed > 0) return;
    if (this.#firstLink !== undefined) this.#output.print(`Watch: ${this.#firstLink}`);
    if (seeds.length === 1)
      this.#remark('One seed can miss a rare bug. For more, add: -- --seeds 1..20');
  }

  #introduce(lab: CourseLab): void {
    if (lab === this.#lab) return;
    this.#lab = lab;
    this.#output.print(this.#output.colours.bold(`Lab ${lab.id}: ${lab.title}`));
    if (lab.caveat !== undefined) this.#remark(lab.caveat);
  }

  #remark(text: string): void {
    this.#output.print(this.#output.colours.dim(hanging('', text, this.#output.columns)));
  }
}

function optionsOf({ onThreads, bug, checksInvariants }: Plan): string {
  const injected = bug === undefined ? '' : ` --bug ${bug}`;
  return `${onThreads ? ' --threads' : ''}${injected}${checksInvariants ? '' : ' --no-oracle'}`;
}

/** The means of what the labs print: seconds, servers, calls, bytes, commands. */
function statistics(test: RunnableTest, outcomes: readonly Outcome[], failed: number): string {
  const { length } = outcomes;
  const mean = (of: (outcome: Outcome) => number | undefined): number => {
    return outcomes.reduce((sum, outcome) => sum + (of(outcome) ?? 0), 0) / length;
  };
  const isCounted = outcomes[0]?.calls !== undefined;
  const traffic = [
    `${formatCount(Math.round(mean((it) => it.calls)))} calls`.padStart(13),
    formatBytes(Math.round(mean((it) => it.bytes))).padStart(11),
  ];
  const longest = Math.max(...outcomes.map((outcome) => outcome.millis));
  return [
    pathOf(test).padEnd(34),
    `${length - failed}/${length} ${failed === 0 ? 'passed' : 'FAILED'}`.padEnd(15),
    `${test.servers} servers`,
    `${(mean((it) => it.millis) / 1000).toFixed(1)} s`.padStart(8),
    `(at most ${(longest / 1000).toFixed(1)})`.padStart(17),
    ...(isCounted ? traffic : []),
    `${formatCount(Math.round(mean((it) => it.operations)))} commands`.padStart(15),
  ].join(' ');
}
