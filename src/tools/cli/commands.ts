/**
 * All commands; `overview.ts` groups them for `--help`. An implementation is imported only when
 * its command runs, so that `--help` starts quickly.
 */
import { ConclaveError } from '../../runtime/support/errors.js';
import { type CommandSpec, defineCommand, type ExitCode } from './command.js';
import { admin } from './commands/admin.js';
import { bench } from './commands/bench.js';
import { cert } from './commands/cert.js';
import { charts } from './commands/charts.js';
import { check } from './commands/check.js';
import { demo } from './commands/demo.js';
import { init } from './commands/init.js';
import { instances } from './commands/instances.js';
import { kv } from './commands/kv.js';
import { lab } from './commands/lab.js';
import { type MapReduceInvocation, mapreduce } from './commands/mapreduce.js';
import { playground } from './commands/playground.js';
import { proof } from './commands/proof.js';
import { recover } from './commands/recover.js';
import { replay } from './commands/replay.js';
import { restore } from './commands/restore.js';
import { run } from './commands/run.js';
import { serve } from './commands/serve.js';
import { sim } from './commands/sim.js';
import { viz } from './commands/viz.js';

export const COMMANDS: readonly CommandSpec[] = [
  defineCommand({ ...demo, run: async (it) => (await import('./demo/run-demo.js')).runDemo(it) }),
  defineCommand({ ...mapreduce, run: runMapReduceMode }),
  defineCommand({ ...init, run: async (it) => (await import('./init-run.js')).runInit(it) }),
  defineCommand({ ...run, run: async (it) => (await import('./system-run.js')).runSystem(it) }),
  defineCommand({ ...serve, run: async (it) => (await import('./serve-run.js')).runServer(it) }),
  defineCommand({ ...admin, run: async (it) => (await import('./admin-run.js')).runAdmin(it) }),
  defineCommand({ ...kv, run: async (it) => (await import('./kv-run.js')).runKv(it) }),
  defineCommand({
    ...instances,
    run: async (it) => (await import('./instances-run.js')).runInstances(it),
  }),
  defineCommand({
    ...restore,
    run: async (it) => (await import('./restore-run.js')).runRestore(it),
  }),
  defineCommand({
    ...recover,
    run: async (it) => (await import('./recover-run.js')).runRecover(it),
  }),
  defineCommand({ ...cert, run: async (it) => (await import('./cert-run.js')).runCert(it) }),
  defineCommand({
    ...sim,
    run: async (it) => {
      const topic = it.values.explain;
      if (topic === undefined) return (await import('./sim-run.js')).runSim(it);
      return (await import('./sim-explain.js')).explain(topic, it.output);
    },
  }),
  defineCommand({
    ...proof,
    run: async (it) => (await import('./proof/run-proof.js')).runProof(it),
  }),
  defineCommand({ ...replay, run: async (it) => (await import('./replay-run.js')).runReplay(it) }),
  defineCommand({
    ...playground,
    run: async (it) => (await import('./viz/run-playground.js')).runPlayground(it),
  }),
  defineCommand({ ...lab, run: async (it) => (await import('./lab/runner.js')).runLab(it) }),
  defineCommand({ ...viz, run: async (it) => (await import('./viz/run-viz.js')).runViz(it) }),
  defineCommand({ ...check, run: async (it) => (await import('./check-run.js')).runCheck(it) }),
  defineCommand({ ...charts, run: async (it) => (await import('./draw-charts.js')).runCharts(it) }),
  bench,
];

/** Runs one task, a filter or a whole job, and loads only the code for that mode. */
async function runMapReduceMode(invocation: MapReduceInvocation): Promise<ExitCode> {
  const { operands, values } = invocation;
  if (values.task !== undefined) {
    return (await import('./mapreduce-task.js')).runMapReduceTask(invocation);
  }
  if (operands.length === 0) {
    const wrong = "missing required argument 'app'; usage: conclave mapreduce <app> <input…>";
    const help = "'conclave mapreduce --help' shows every option";
    throw new ConclaveError('USAGE', `${wrong} [options]\n${help}`);
  }
  // These words cannot clash with an app, which is built in or has a file suffix such as `.js`.
  if (operands[0] === 'map' || operands[0] === 'reduce') {
    return (await import('./mapreduce-filter.js')).runFilter(invocation);
  }
  return (await import('./mapreduce-job.js')).runMapReduce(invocation);
}
