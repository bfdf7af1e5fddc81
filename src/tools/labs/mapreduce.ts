/**
 * The seven tests of the MapReduce lab, with the production coordinator and workers and simulated
 * files. Every test compares the output with a sequential run, and fails if a worker exits before
 * the output is final.
 */
import type { Address } from '../../../actors/ports.js';
import type { AttemptEvent } from '../../../machines/mapreduce/mr-worker.js';
import { type CalmJob, startCalmJob } from '../scenarios/mapreduce.js';
import { MAPREDUCE_BUGS } from '../scenarios/mapreduce-bugs.js';
import { simTasks } from '../scenarios/mapreduce-tasks.js';
import { type LabTest, labTest } from './lab-test.js';
import { type Script, sleep } from './script.js';
import type { SimWorld } from './sim-world.js';

const SECOND = 1_000_000;
const POLL_MILLIS = 100;
const JOB: CalmJob = { maps: 8, reduces: 10, meanMicros: SECOND, timeoutMicros: 10 * SECOND };

interface Attempt {
  readonly kind: 'map' | 'reduce';
  /** Whether another attempt of the same kind was running when this one started. */
  readonly isParallel: boolean;
}

interface Plan {
  readonly workers: number;
  readonly job?: Partial<CalmJob>;
  /** Runs whenever a worker starts an attempt. */
  disturb?(world: SimWorld, worker: Address): Script;
  /** Returns the failure of a job that has the right output, if any. */
  check?(attempts: readonly Attempt[]): string | undefined;
}

function mapReduceTest(name: string, plan: Plan): LabTest {
  const test = { lab: 'mr', part: 'all', name };
  return labTest(test, {
    servers: plan.workers + 1,
    bugs: MAPREDUCE_BUGS,
    start: (world, _, scenarioWorld) => {
      const attempts: Attempt[] = [];
      const tasks = observedTasks((worker, attempt) => {
        attempts.push(attempt);
        if (plan.disturb !== undefined) world.go(plan.disturb(world, worker));
      });
      const job = startCalmJob(scenarioWorld, { ...JOB, ...plan.job, tasks });
      function* script(): Script {
        while (!job.isDone()) yield* sleep(POLL_MILLIS);
        const failure = job.check?.() ?? plan.check?.(attempts);
        if (failure !== undefined) world.fail(failure);
      }
      return {
        script: script(),
        operations: () => attempts.length,
        data: () => job.data?.() ?? [],
      };
    },
  });
}

/** The attempts report no progress, like the course's tasks, which spend their time asleep. */
function observedTasks(onStart: (worker: Address, attempt: Attempt) => void): typeof simTasks {
  const kinds = new Map<string, Attempt['kind']>();
  return (context, taskWorld) => {
    const complete: typeof context.complete = (name, event) => {
      if ((event as AttemptEvent).type !== 'attemptProgress') context.complete(name, event);
    };
    const port = simTasks({ ...context, complete }, taskWorld);
    return {
      ...port,
      start: (attempt) => {
        const { kind } = attempt.task;
        const isParallel = [...kinds].some(([id, it]) => it === kind && !taskWorld.written.has(id));
        kinds.set(attempt.id, kind);
        onStart(context.name, { kind, isParallel });
        port.start(attempt);
      },
    };
  };
}

function parallelism(kind: Attempt['kind'], least: number): Plan {
  return {
    workers: 2,
    check: (attempts) => {
      const { length } = attempts.filter((it) => it.kind === kind && it.isParallel);
      return length >= least ? undefined : `the workers did not run ${kind} tasks in parallel`;
    },
  };
}

function checkMapCount(attempts: readonly Attempt[]): string | undefined {
  const { length } = attempts.filter(({ kind }) => kind === 'map');
  return length === JOB.maps ? undefined : `${JOB.maps} map tasks ran ${length} times`;
}

/** A third of the attempts crash their worker, and another third stall it for up to 10 s. */
function* crashOrStall(world: SimWorld, worker: Address): Script {
  // Let the worker finish its turn first.
  yield* sleep(1);
  const fault = world.random.pick(['crash', 'stall', 'none']);
  if (fault === 'crash') {
    world.kill(worker);
    yield* sleep(1000);
    world.start(worker);
  } else if (fault === 'stall') {
    world.recordFault('pause', worker);
    world.sim.pause(worker);
    yield* sleep(world.random.below(10_000));
    world.sim.resume(worker);
  }
}

export const MAPREDUCE: readonly LabTest[] = [
  mapReduceTest('WordCount', { workers: 3 }),
  mapReduceTest('Indexer', { workers: 2, job: { variant: 'indexer' } }),
  mapReduceTest('MapParallelism', parallelism('map', 1)),
  mapReduceTest('ReduceParallelism', parallelism('reduce', 2)),
  // Tasks take up to 5 s, which must not cause a second attempt.
  mapReduceTest('JobCount', { workers: 4, job: { meanMicros: 1_670_000 }, check: checkMapCount }),
  // Slow tasks leave some workers idle for seconds before the job ends.
  mapReduceTest('EarlyExit', { workers: 3, job: { meanMicros: 3 * SECOND } }),
  mapReduceTest('Crash', { workers: 4, disturb: crashOrStall }),
];
