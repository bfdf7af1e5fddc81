/**
 * Scenario `mapreduce`: one coordinator, several workers and a client that commits the output.
 * Workers crash, stall and get partitioned. Attempts throw, hang and leave torn files, and map
 * output gets lost. The output must equal that of a sequential run byte for byte, and partial
 * output must never be visible.
 */

import type { Observation } from '../../../actors/actor.js';
import type { TasksPort } from '../../../actors/mapreduce/tasks-port.js';
import {
  decodeJobStatusResult,
  encodeClientNews,
  encodeWorkerId,
} from '../../../actors/mapreduce/wire.js';
import type { Input } from '../../../actors/ports.js';
import {
  checkDelta,
  checkState,
  type JobSnapshot,
} from '../../../machines/mapreduce/invariants.js';
import type { JobSpec, ResultFile } from '../../../machines/mapreduce/job-spec.js';
import { phaseOf } from '../../../machines/mapreduce/job-state.js';
import type { ClientNews, JobStatusResult, Tally } from '../../../machines/mapreduce/messages.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import type { Prng } from '../../runtime/random/prng.js';
import { millis } from '../sim/choices.js';
import type { PicturedRun } from '../sim/pictures.js';
import { FAULT_CLASSES, type Scenario, type ScenarioRun, type World } from '../sim/scenario.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import type { Endpoint } from '../sim/simulation.js';
import { jobFacts } from '../sim/story/mapreduce-step.js';
import { injectedBugs } from './injected-bugs.js';
import { drawJob, plainJob, type SimJob, wordCountOf } from './mapreduce-app.js';
import { coordinatorIn, MAPREDUCE_BUGS, tasksIn, workerIn } from './mapreduce-bugs.js';
import { CoordinatorChecker } from './mapreduce-checks.js';
import { ExampleJob, SENTENCES } from './mapreduce-example.js';
import { SimFiles } from './mapreduce-files.js';
import { startOutages } from './mapreduce-outages.js';
import { checkJobRestores, REPLICAS, spawnReplicas } from './mapreduce-replicas.js';
import { type SimTaskWorld, simTasks } from './mapreduce-tasks.js';
import { checkJob, checkOutput } from './mapreduce-verdict.js';
import { JobWords } from './mapreduce-words.js';
import { WATCHABLE } from './watchable.js';

const COORDINATOR = 'coordinator';
const CLIENT = 'client';
const SECOND = 1_000_000;
const POLL_MICROS = 200_000;
/** High enough that random faults alone never fail a job. */
const MAX_ATTEMPTS = 30;

export const mapReduceScenario: Scenario = {
  name: 'mapreduce',
  description: 'A MapReduce job with failing workers, network, attempts and map output.',
  defaultNodes: 5,
  hasSmallLimits: true,
  ...injectedBugs(MAPREDUCE_BUGS),
  start: (world) => new MapReduceRun(world, 'single').run(),
};

export const replicatedMapReduceScenario: Scenario = {
  ...mapReduceScenario,
  name: 'mapreduce-replicated',
  hasSmallLimits: false,
  description: 'The MapReduce job with a coordinator of three replicas that also fail.',
  start: (world) => new MapReduceRun(world, 'replicated').run(),
};

/** A job in which the scenario itself causes no failures and adds no workers. */
export interface CalmJob {
  readonly maps: number;
  readonly reduces: number;
  readonly meanMicros: number;
  readonly timeoutMicros: number;
  readonly variant?: 'indexer';
  /** The maps read `SENTENCES` instead of random text, and the run has a picture. */
  readonly isExample?: boolean;
  /** Replaces the workers' port, so that a test can observe or disturb attempts. */
  readonly tasks?: typeof simTasks;
}

export function startCalmJob(world: World, job: CalmJob): ScenarioRun {
  return new MapReduceRun(world, job).run();
}

/** The job of `mapreduce-lab`. Its tasks last seconds, so that a user can interrupt one. */
const LAB = { maps: 8, reduces: 2, meanMicros: 3 * SECOND, timeoutMicros: 4 * SECOND } as const;

export const mapReduceLab: Scenario = {
  ...mapReduceScenario,
  name: 'mapreduce-lab',
  hasSmallLimits: false,
  description: 'A MapReduce job without faults, slow enough to kill or stall a worker by hand.',
  defaultNodes: 4,
  network: WATCHABLE,
  settings: { example: false },
  start: (world) => startCalmJob(world, { ...LAB, isExample: world.setting<boolean>('example') }),
};

/** The rare state that each counter of the coordinator stands for. */
const SOMETIMES: Readonly<Partial<Record<keyof Tally, string>>> = {
  reissues: 'task given again after the timeout',
  backups: 'backup task given',
  backupsWon: 'second attempt won',
  backupsLost: 'second attempt lost',
  timeouts: 'attempt hung for twice the timeout',
  lostWorkers: 'worker crash reported',
  silences: 'worker silent for the timeout',
  revocations: 'attempt taken back',
  rejectedReports: 'late or duplicate completion',
  repeatedCalls: 'repeated call',
  staleCalls: 'overtaken call',
  mapsLost: 'map output lost',
  reducesReset: 'reduce restarted for a new generation of a map',
};

class MapReduceRun {
  readonly #world: World;
  readonly #random: Prng;
  readonly #job: SimJob;
  readonly #spec: JobSpec;
  readonly #files = new SimFiles();
  readonly #tasks: SimTaskWorld;
  readonly #workers: string[] = [];
  readonly #client: Endpoint;
  /** For each worker, the last incarnation whose crash was reported to the coordinator. */
  readonly #reported = new Map<string, number>();
  #correlation = 0;
  #news: ClientNews = { type: 'none' };
  /** In a few seeds, the user cancels the job or fails to commit its output. */
  #userAction: 'none' | 'cancel' | 'commitFailed' = 'none';
  #status: JobStatusResult | undefined;
  /** The contents of the committed output files. */
  #committed: readonly string[] | undefined;
  #last: JobSnapshot | undefined;
  #narrated: JobSnapshot | undefined;
  #isHealed = false;
  /** The permanently paused or unreachable workers, which the coordinator cannot dismiss. */
  #lost: ReadonlySet<string> = new Set();
  /** The names of the coordinator's replicas, if it is replicated. */
  readonly #replicas: readonly string[];
  readonly #calm: CalmJob | undefined;
  readonly #example: ExampleJob | undefined;

  constructor(world: World, variant: 'single' | 'replicated' | CalmJob) {
    this.#world = world;
    this.#replicas = variant === 'replicated' ? REPLICAS : [];
    const calm = typeof variant === 'string' ? undefined : variant;
    this.#calm = calm;
    this.#random = world.random;
    const { random } = world;
    this.#job = calm ? calmJobOf(random, calm) : drawJob(random);
    this.#example = calm?.isExample ? new ExampleJob(this.#job, this.#files) : undefined;
    this.#spec = this.#drawSpec();
    this.#tasks = {
      job: this.#job,
      files: this.#files,
      faultRates: {
        failPpm: random.bernoulli(1, 2) ? 0 : random.uniform(0, 500_000),
        hangPpm: random.bernoulli(1, 2) ? 0 : random.uniform(0, 100_000),
        slowPpm: random.bernoulli(1, 2) ? 0 : random.uniform(0, 200_000),
      },
      meanMicros: random.uniform(SECOND / 10, 3 * SECOND),
      badRecordHangs: random.bernoulli(1, 3),
      readsUnchecked: world.hasBug('reads-unchecked'),
      reportsEarly: world.hasBug('reports-before-rename'),
      unreported: new Map(),
      written: new Set(),
      violate: (invariant, detail) => world.sim.violate(invariant, detail),
      sometimes: (what) => world.sim.sometimes(what),
      ...(calm && {
        faultRates: { failPpm: 0, hangPpm: 0, slowPpm: 0 },
        meanMicros: calm.meanMicros,
        isSteady: calm.isExample === true,
      }),
    };
    this.#client = world.sim.endpoint(CLIENT, (input) => this.#receive(input));
  }

  run(): ScenarioRun {
    const { sim, nodes } = this.#world;
    const input = { spec: this.#spec, plan: this.#job.plan };
    if (this.#replicas.length > 0) {
      spawnReplicas(this.#world, COORDINATOR, input, (before, after) => {
        this.#narrateReplicas(after);
        this.#checkStep(before, after);
      });
    } else {
      const checker = new CoordinatorChecker(sim, this.#tasks.written);
      const observe = (observation: Observation): void => {
        this.#followJob(observation);
        checker.observe(observation);
        this.#checkStep(observation.before, observation.after);
      };
      sim.spawn(COORDINATOR, { definition: coordinatorIn(this.#world) }, { input, observe });
      if (!this.#calm) checkJobRestores(sim, COORDINATOR, input);
    }
    const workers = Array.from({ length: Math.max(2, nodes - 1) }, (_, i) => `mr-worker-${i + 1}`);
    const endOutages = this.#calm ? undefined : startOutages(this.#world, COORDINATOR, workers);
    for (const name of workers) this.#spawnWorker(name);
    const size = `maps: ${input.plan.length}, reduces: ${input.spec.reduces}`;
    const timeout = `task timeout: ${millis(input.spec.taskTimeoutMicros)}`;
    sim.kernel.choices.require('operation', CLIENT, `submits a job (${size}, ${timeout})`);
    sim.invariant('mapreduce.early-exit', () => this.#checkExits());
    if (this.#calm) {
      this.#poll();
      this.#watchWorkers(POLL_MICROS);
    } else this.#startWithRandomEvents();
    return {
      faults: {
        actors: [...workers, ...this.#replicas],
        network: [COORDINATOR, CLIENT, ...workers, ...this.#replicas],
        expendable: workers.slice(1),
        // The replicas of a job share one process's clock, so their clocks cannot differ.
        ...(this.#replicas.length > 0 && {
          classes: FAULT_CLASSES.filter((it) => it !== 'clock'),
        }),
      },
      heal: (lost) => {
        endOutages?.();
        this.#heal(lost);
      },
      livenessMicros: 900 * SECOND,
      isDone: () => this.#isDone(),
      describe: () => this.#describe(),
      check: () => this.#check(),
      ...this.#shown(),
      counters: () => ({ 'mapreduce.attempts': this.#last?.context.tally.attempts ?? 0 }),
    };
  }

  /** The coordinator stores nothing, so it begins the job again if the user restarts it. */
  #followJob({ before, after }: Observation): void {
    const { context } = after as JobSnapshot;
    if (before === undefined) this.#last = undefined;
    this.#example?.noteJob(context);
    // The client has stopped polling if the earlier job has ended.
    if (this.#status?.report && context.ended === null && phaseOf(context) === 'commit') {
      this.#status = undefined;
      this.#world.sim.after(POLL_MICROS, () => this.#poll());
    }
  }

  /** Returns the hooks through which the visualizer reads the job's data. */
  #shown(): Partial<PicturedRun> {
    const words = new JobWords(this.#job, this.#files);
    const example = this.#example;
    if (example === undefined) return { data: () => words.rowsOf(this.#last?.context) };
    this.#world.sim.invariant('mapreduce.inputs', () => example.noteInputs());
    return {
      picture: () => example.picture,
      ask: (request) => example.ask(request),
    };
  }

  /** Starts the client, and schedules cancellation, lost output and a late worker at random. */
  #startWithRandomEvents(): void {
    const { sim } = this.#world;
    this.#chooseUserAction();
    this.#poll();
    this.#loseOutput();
    // A separate random stream, so that crash reports do not change the seed's other choices.
    const deaths = sim.stream('mapreduce.deaths');
    if (deaths.bernoulli(2, 3)) this.#watchWorkers(deaths.uniform(1, SECOND));
    sim.after(this.#random.uniform(SECOND, 20 * SECOND), () => {
      this.#spawnWorker('mr-worker-late');
      sim.sometimes('mapreduce: worker joined late');
    });
  }

  #chooseUserAction(): void {
    const random = this.#world.sim.stream('mapreduce.user');
    this.#userAction = random.bernoulli(1, 6) ? random.pick(['cancel', 'commitFailed']) : 'none';
    if (this.#userAction !== 'cancel') return;
    this.#world.sim.after(random.uniform(1, 20 * SECOND), () => {
      if (this.#news.type === 'none') this.#news = { type: 'cancel' };
    });
  }

  #drawSpec(): JobSpec {
    const { variant, reduces } = this.#job;
    return {
      jobId: 'sim',
      app: { type: 'builtin', name: 'wc' },
      options: {},
      reduces,
      partitioning: { type: 'hash' },
      format: 'text',
      combine: false,
      splittable: true,
      skipBadRecords: variant === 'badRecords',
      maxAttempts: variant === 'poison' ? this.#random.uniform(1, 10) : MAX_ATTEMPTS,
      taskTimeoutMicros: this.#calm?.timeoutMicros ?? this.#random.uniform(SECOND, 10 * SECOND),
      memoryBytes: 1 << 20,
      directory: 'job',
    };
  }

  #spawnWorker(name: string): void {
    this.#workers.push(name);
    this.#world.sim.spawn(
      name,
      { definition: workerIn(this.#world) },
      {
        input: { coordinator: COORDINATOR },
        ports: (context) => ({ tasks: this.#portOf(context) }),
      },
    );
  }

  #portOf(context: SimPortContext): TasksPort {
    const port = (this.#calm?.tasks ?? simTasks)(context, this.#tasks);
    return tasksIn(this.#world, this.#example?.watch(context.name, port) ?? port, this.#files);
  }

  /** Reports crashed workers to the coordinator over the network. It misses a fast restart. */
  #watchWorkers(periodMicros: number): void {
    const { sim } = this.#world;
    for (const worker of this.#workers) {
      const { isAlive, incarnation } = sim.actor(worker);
      if (isAlive || this.#reported.get(worker) === incarnation) continue;
      this.#reported.set(worker, incarnation);
      const payload = encodeWorkerId({ worker, incarnation });
      this.#client.send({ to: COORDINATOR, kind: 'workerLost', payload });
    }
    sim.after(periodMicros, () => this.#watchWorkers(periodMicros));
  }

  /** Polls the job's status until the job has ended. */
  #poll(): void {
    this.#client.send({
      to: COORDINATOR,
      kind: 'jobStatus',
      rpc: 'request',
      correlation: ++this.#correlation,
      timeoutMicros: SECOND,
      payload: encodeClientNews(this.#news),
    });
    this.#world.sim.after(POLL_MICROS, () => {
      if (this.#status?.report === null || this.#status === undefined) this.#poll();
    });
  }

  #receive(input: Input): void {
    if (input.type !== 'message') return;
    const status = decodeJobStatusResult(input.envelope.payload);
    const wasEnded = (this.#status?.report ?? null) !== null;
    if (wasEnded) return;
    this.#status = status;
    const isEarly = this.#world.hasBug('commits-early') && status.phase === 'reduce';
    if ((status.phase === 'commit' || isEarly) && this.#news.type === 'none') {
      this.#commit(isEarly ? this.#resultsSoFar() : status.results);
    }
  }

  #resultsSoFar(): readonly ResultFile[] {
    const reduces = this.#last?.context.reduces ?? [];
    return reduces.flatMap((task) => task.context.winner?.files ?? []);
  }

  /** Commits the output files, which must all be complete (S25). */
  #commit(results: readonly ResultFile[]): void {
    if (this.#userAction === 'commitFailed') {
      this.#news = { type: 'commitFailed', message: 'the output directory is full' };
      return;
    }
    const { sim } = this.#world;
    const paths = results.map(({ path }) => path).join(', ');
    sim.narrate(CLIENT, `commits the output files [${paths}] in the ${this.#status?.phase} phase`);
    const contents = results.map((file) => this.#files.read(file));
    const missing = contents.indexOf(undefined);
    if (missing >= 0) {
      const { path, bytes } = results[missing] as ResultFile;
      sim.violate(
        'mapreduce.S25',
        `the client committed ${path} with less than its ${bytes} bytes`,
      );
    }
    this.#committed = contents.map((text) => text ?? '');
    this.#news = { type: 'committed' };
    // An interactive run never reaches the final check.
    const wrong = this.#example && checkOutput({ job: this.#job, committed: this.#committed });
    if (wrong !== undefined) sim.violate('mapreduce.S24', wrong.replace('S24:', 'the output'));
  }

  /** In half of the seeds, repeatedly deletes or truncates a map's output file. */
  #loseOutput(): void {
    const { sim } = this.#world;
    if (this.#random.bernoulli(1, 2)) return;
    const mean = this.#random.uniform(SECOND, 10 * SECOND);
    const inject = () => {
      if (this.#isHealed) return;
      const maps = this.#last?.context.maps ?? [];
      const files = maps.flatMap((task) => task.context.winner?.files ?? []);
      const path = files.length > 0 ? this.#random.pick(files).path : undefined;
      if (path && sim.allowsFault('lost-output', '', `the map output ${path} is lost`)) {
        if (this.#random.bernoulli(1, 2)) this.#files.remove(path);
        else this.#files.damage(path);
        sim.mark(`lost: ${path}`);
      }
      sim.after(1 + this.#random.exponential(mean), inject);
    };
    sim.after(1 + this.#random.exponential(mean), inject);
  }

  #heal(lost: readonly string[]): void {
    this.#isHealed = true;
    this.#lost = new Set(lost);
    Object.assign(this.#tasks.faultRates, { failPpm: 0, hangPpm: 0, slowPpm: 0 });
    this.#restartOrphans();
  }

  /** Restarts workers that gave up. A worker's last retry can time out after the faults stop. */
  #restartOrphans(): void {
    const { sim } = this.#world;
    for (const name of this.#workers) {
      if (this.#lost.has(name) || !this.#hasGivenUp(name)) continue;
      sim.sometimes('mapreduce: worker gave the coordinator up');
      sim.restart(name);
    }
    sim.after(SECOND, () => this.#restartOrphans());
  }

  #worker(name: string): { value: unknown } | undefined {
    return this.#world.sim.state(name);
  }

  #hasGivenUp(name: string): boolean {
    return this.#worker(name)?.value === 'orphaned';
  }

  /** The replicas repeat each other's steps, so a story follows the most advanced one. */
  #narrateReplicas(state: JobSnapshot): void {
    const { narrator } = this.#world.sim.kernel;
    const rank = (it: JobSnapshot) => progressOf(it) + it.context.mapsDone + it.context.reducesDone;
    this.#narrated ??= state;
    if (narrator === undefined || rank(state) <= rank(this.#narrated)) return;
    const facts = [...jobFacts(this.#narrated.context, state.context)];
    this.#narrated = state;
    if (facts.length > 0) narrator.say(COORDINATOR, facts.map(([, text]) => text).join(', '));
  }

  /** Runs after every step, because the next step of the same turn could hide a violation. */
  #checkStep(before: unknown, after: unknown): void {
    if (before === after && after === this.#last) return;
    const state = after as JobSnapshot;
    // Keep the state of the most advanced replica.
    if (progressOf(state) >= progressOf(this.#last)) this.#last = state;
    const delta = before === undefined ? undefined : checkDelta(before as JobSnapshot, state);
    const wrong = checkState(state) ?? delta;
    if (wrong !== undefined) this.#world.sim.violate('mapreduce.coordinator', wrong);
  }

  /** No worker may exit before the output is committed, unless the job failed or was cancelled. */
  #checkExits(): string | undefined {
    const ended = this.#last?.context.ended;
    if (this.#committed !== undefined || ended === 'failed' || ended === 'cancelled') return;
    const gone = this.#workers.find((name) => this.#worker(name)?.value === 'dismissed');
    return gone === undefined ? undefined : `${gone} exited before the output was committed`;
  }

  #isDone(): boolean {
    if ((this.#status?.report ?? null) === null) return false;
    const stateOf = (name: string) => this.#worker(name)?.value ?? 'dismissed';
    return this.#workers.every((name) => this.#lost.has(name) || stateOf(name) === 'dismissed');
  }

  #describe(): string {
    const workers = this.#workers.map((it) => `${it} ${JSON.stringify(this.#worker(it)?.value)}`);
    const { maps, reduces, phase } = this.#status ?? {};
    const tasks = `maps ${maps?.done}/${maps?.total}, reduces ${reduces?.done}/${reduces?.total}`;
    const replicas = this.#replicas.map((it) => {
      const raft = this.#world.sim.state<RaftSnapshot>(it)?.context;
      const at = `${raft?.log.lastIndex}/${raft?.commitIndex}`;
      return `${it} ${at} of term ${raft?.currentTerm}, leader ${raft?.leaderId}`;
    });
    return [`the client knows of phase ${phase}`, tasks, ...replicas, ...workers].join(', ');
  }

  #check(): string | undefined {
    const status = this.#status as JobStatusResult;
    this.#countRareStates(status);
    const committed = this.#committed ?? [];
    const sometimes = (what: string) => this.#world.sim.sometimes(what);
    return checkJob(status, { job: this.#job, news: this.#news, committed, sometimes });
  }

  #countRareStates({ tally }: JobStatusResult): void {
    const { sim } = this.#world;
    const now = this.#last?.context.tally ?? tally;
    for (const [name, what] of Object.entries(SOMETIMES)) {
      if (now[name as keyof Tally] > 0) sim.sometimes(`mapreduce: ${what}`);
    }
    const running = this.#workers.filter((name) => this.#worker(name) !== undefined).length;
    if (now.terminations > running) sim.sometimes('mapreduce: terminate repeated');
  }
}

function calmJobOf(random: Prng, { maps, reduces, variant, isExample }: CalmJob): SimJob {
  if (isExample) return wordCountOf(SENTENCES, reduces);
  return { ...plainJob(random, maps, reduces), variant: variant ?? 'none' };
}

/** Returns a number that grows as a job advances, and is highest once the job has ended. */
function progressOf(state: JobSnapshot | undefined): number {
  if (state === undefined) return -1;
  const { tally, ended } = state.context;
  const events = Object.values(tally).reduce((sum, count) => sum + count, 0);
  return ended === null ? events : Number.MAX_SAFE_INTEGER;
}
