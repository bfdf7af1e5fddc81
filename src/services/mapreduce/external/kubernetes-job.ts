/**
 * Runs a whole job on Kubernetes through `kubectl`. The results on the shared volume decide when a
 * phase is done, because a Job does not become `Complete` while it has a pod on a lost node.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError, codeOf, messageOf } from '../../../runtime/support/errors.js';
import { performance } from '../../../runtime/support/timers.js';
import type { MapReduceReport } from '../options.js';
import { manifestOf, nameOf, type PodOptions, podOptionsOf, UNSUSPEND } from './kubernetes.js';
import type { PlannedJob } from './planned-job.js';
import {
  AccessDeniedError,
  runScheduledJob,
  type ScheduledJobOptions,
  type Scheduler,
} from './scheduled-job.js';
import { runSchedulerCommand } from './scheduler-command.js';
import { VISIBILITY_TIMEOUT_MS } from './visibility-wait.js';

/** The exit codes after SIGKILL and SIGTERM, with which Kubernetes evicts or preempts a pod. */
const EVICTION_EXIT_CODES = [137, 143];
/**
 * The limit for one run of `kubectl`. Its own `--request-timeout` does not cover a credential
 * plugin, and keeps it from using a pod's service account.
 */
const KUBECTL_TIMEOUT_MS = 60_000;
/** How `kubectl` reports a missing permission, and missing or expired credentials. */
const ACCESS_DENIED =
  /\((Forbidden|Unauthorized)\)|must be logged in|(getting|provide) credentials/;
/** A pod that still runs this long after its task has ended is not shutting down. */
const SIDECAR_TIMEOUT_MS = 60_000;

/** Runs `kubectl`, and resolves and rejects like `runSchedulerCommand`. */
export type Kubectl = (
  args: readonly string[],
  stdin: string,
  signal?: AbortSignal,
) => Promise<string>;

const runKubectl: Kubectl = (args, stdin, signal) => {
  const options = { stdin, signal, timeoutMs: KUBECTL_TIMEOUT_MS };
  return runSchedulerCommand('Kubernetes', 'kubectl', args, options);
};

interface ObjectMeta {
  readonly name: string;
  readonly uid: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly deletionTimestamp?: string;
}

interface JobObject {
  readonly metadata: ObjectMeta;
  readonly status: { readonly conditions?: readonly Record<'type' | 'message', string>[] };
}

type EventObject = Record<'reason' | 'message', string>;

interface Termination {
  readonly exitCode: number;
  readonly reason?: string;
  readonly message?: string;
}

interface PodObject {
  readonly metadata: ObjectMeta;
  readonly spec: { readonly nodeName?: string };
  readonly status: {
    readonly phase: string;
    readonly containerStatuses?: readonly { name: string; state: { terminated?: Termination } }[];
  };
}

/** Resolves and rejects like `runScheduledJob`. */
export async function runOnKubernetes(options: ScheduledJobOptions): Promise<MapReduceReport> {
  const pods = podOptionsOf(options.onOptions);
  // Check for kubectl first. After reattaching, this error would remove the running job's files.
  await runKubectl(['version', '--client'], '');
  // The options identify the job. `on` keeps this command from reattaching to a job on Slurm.
  const request = { ...options, on: 'kubernetes' } as const;
  return await runScheduledJob(request, (job) => new KubernetesScheduler(job, pods, options));
}

export class KubernetesScheduler implements Scheduler {
  readonly #job: PlannedJob;
  readonly #pods: PodOptions;
  readonly #options: ScheduledJobOptions;
  /**
   * `NAMESPACE/CONTEXT` of the Jobs, once they are submitted. It is stored with the plan, because
   * the user may switch to another context while the job runs. Inside a pod, the context is empty.
   */
  #location: string | undefined;
  #hasStartedReduces = false;
  /** When each phase's Job was first seen to be complete. */
  readonly #completeSinceMs: Partial<Record<TaskKind, number>> = {};
  readonly #reportedReasons = new Set<string>();
  /** By the pod's uid, when it was first seen to run although its task had ended. */
  readonly #heldSinceMs = new Map<string, number>();
  /** Whether the previous poll was denied access. */
  #wasDenied = false;
  readonly #run: Kubectl;

  constructor(job: PlannedJob, pods: PodOptions, options: ScheduledJobOptions, run = runKubectl) {
    this.#run = run;
    this.#job = job;
    this.#pods = pods;
    this.#options = options;
    this.#location = job.arrays.map;
  }

  async submit(): Promise<void> {
    if (this.#location !== undefined) return;
    const job = this.#job;
    const manifest = JSON.stringify(manifestOf(job, this.#pods, this.#options.workers));
    const create = ['create', '--filename=-', '--output=jsonpath={.metadata.namespace} '];
    const [namespace] = (await this.#kubectl([...create, '--dry-run=server'], manifest)).split(' ');
    const context = await this.#kubectl(['config', 'current-context']).catch(() => '');
    // Store the location first, so that `cancel` also removes a partly created manifest.
    this.#location = `${namespace}/${context.trim()}`;
    job.arrays = { map: this.#location, reduce: this.#location };
    await this.#kubectl(create, manifest);
    const message = `created ${this.#names.join(' and ')} in the namespace ${namespace}`;
    this.#options.onEvent?.({ level: 'info', message });
  }

  async poll(phase: TaskKind): Promise<void> {
    try {
      await this.#pollJob(phase);
      this.#wasDenied = false;
    } catch (error) {
      this.#options.signal.throwIfAborted();
      if (this.#job.isOver) return;
      if (codeOf(error) !== 'REFUSED') throw error;
      // One denial is retried, because a starting API server may not have loaded its roles yet.
      const isDenied = ACCESS_DENIED.test(messageOf(error));
      if (isDenied && this.#wasDenied) throw new AccessDeniedError(error);
      this.#wasDenied = isDenied;
      if (isDenied) return;
      // The API server may be restarting, and the pods do not need it.
      this.#warnOnce(`${phase} query`, `${messageOf(error)}; retrying`);
    }
  }

  async cancel(): Promise<void> {
    if (this.#location === undefined) return;
    // Do not wait, because a pod on a lost node remains until that node returns.
    const args = ['delete', 'jobs', ...this.#names, '--ignore-not-found', '--wait=false'];
    // A kuberc file can change both defaults. An unanswered prompt silently deletes nothing.
    await this.#kubectl([...args, '--cascade=background', '--interactive=false']).catch((error) => {
      // A kubectl that is too old for these flags reads no kuberc.
      if (!/unknown flag|invalid argument/.test(messageOf(error))) throw error;
      return this.#kubectl(args);
    });
  }

  cleanUp(): Promise<void> {
    return this.cancel();
  }

  get #names(): readonly string[] {
    return [nameOf(this.#job, 'map'), nameOf(this.#job, 'reduce')];
  }

  async #pollJob(phase: TaskKind): Promise<void> {
    const name = nameOf(this.#job, phase);
    const [found] = await this.#list<JobObject>('jobs', `metadata.name=${name}`);
    if (found === undefined) throw new ConclaveError('JOB_FAILED', `the Job ${name} was deleted`);
    if (phase === 'reduce' && !this.#hasStartedReduces) {
      await this.#query(['patch', 'job', name, '--patch', UNSUSPEND]);
      this.#hasStartedReduces = true;
      return;
    }
    // Select by uid, because the Job that `--resume` has replaced had the same name.
    const owner = `--selector=batch.kubernetes.io/controller-uid=${found.metadata.uid}`;
    const pods = await this.#list<PodObject>('pods', 'status.phase!=Succeeded', owner);
    for (const pod of pods) await this.#checkPod(phase, pod);
    this.#checkConditions(phase, found);
    const live = pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    if (live.some(({ status }) => status.phase === 'Running')) return;
    await this.#reportWarnings(phase, live.find((it) => it.status.phase === 'Pending') ?? found);
  }

  /**
   * Throws if the pod's task has failed. The task has already used all of its attempts, and
   * Kubernetes would repeat it for about ten minutes before it fails the Job.
   */
  async #checkPod(phase: TaskKind, pod: PodObject): Promise<void> {
    const { metadata, spec, status } = pod;
    // An injected sidecar can come first in this list.
    const end = status.containerStatuses?.find(({ name }) => name === phase)?.state.terminated;
    if (end === undefined || metadata.deletionTimestamp !== undefined) return;
    const sidecar = this.#sidecarHolding(pod);
    const held = `the sidecar ${sidecar} keeps the pod ${metadata.name} running`;
    const index = Number(metadata.annotations['batch.kubernetes.io/job-completion-index']);
    if (end.exitCode === 0 || this.#job.resultOf(phase, index) !== undefined) {
      const remedy = 'so later tasks may never start; use native sidecars, or none';
      if (sidecar !== undefined) this.#warnOnce('sidecar', `${held} after its task, ${remedy}`);
      return;
    }
    const failed = `${phase} task ${index} has failed on ${spec.nodeName}`;
    if (end.reason === 'OOMKilled') {
      throw new ConclaveError('JOB_FAILED', `${failed}: OOMKilled; raise --on-option memory=`);
    }
    // The reason is `Unknown` after a reboot of the node.
    if (EVICTION_EXIT_CODES.includes(end.exitCode) || end.reason === 'Unknown') {
      if (sidecar === undefined) return;
      const why = `exit code ${end.exitCode}; ${held}, so Kubernetes does not replace it`;
      throw new ConclaveError('JOB_FAILED', `${failed}: ${why}`);
    }
    const logs = ['logs', metadata.name, `--container=${phase}`, '--tail=100'];
    const log = await this.#query(logs).catch(() => '');
    const last = (pattern: RegExp) => [...log.matchAll(pattern)].at(-1)?.[1];
    const why = last(/^([\w ]*Error\b.+)$/gim) ?? end.message ?? `exit code ${end.exitCode}`;
    throw new ConclaveError('JOB_FAILED', last(/^error: (node .+)$/gm) ?? `${failed}: ${why}`);
  }

  /** Returns the name of a container that has outlived the pod's task for too long, if any. */
  #sidecarHolding({ metadata, status }: PodObject): string | undefined {
    if (status.phase !== 'Running') return undefined;
    const sinceMs = getOrAdd(this.#heldSinceMs, metadata.uid, () => performance.now());
    if (performance.now() - sinceMs < SIDECAR_TIMEOUT_MS) return undefined;
    return status.containerStatuses?.find(({ state }) => state.terminated === undefined)?.name;
  }

  /** Throws if Kubernetes has given up on the Job, or has completed it without results. */
  #checkConditions(phase: TaskKind, { metadata, status }: JobObject): void {
    for (const { type, message } of status.conditions ?? []) {
      if (type === 'FailureTarget' || type === 'Failed') {
        throw new ConclaveError('JOB_FAILED', `the Job ${metadata.name} has failed: ${message}`);
      }
      if (type !== 'Complete') continue;
      this.#completeSinceMs[phase] ??= performance.now();
      if (performance.now() - this.#completeSinceMs[phase] < VISIBILITY_TIMEOUT_MS) continue;
      const missing = `results are missing from ${this.#job.directory}`;
      throw new ConclaveError('JOB_FAILED', `the Job ${metadata.name} is complete, but ${missing}`);
    }
  }

  /** Explains why no pod is running, for example because of a quota or a missing volume. */
  async #reportWarnings(phase: TaskKind, { metadata }: JobObject | PodObject): Promise<void> {
    const fields = `type=Warning,involvedObject.uid=${metadata.uid}`;
    const events = await this.#list<EventObject>('events', fields).catch((error) => {
      // The job can finish without the permission to read events.
      if (!ACCESS_DENIED.test(messageOf(error))) throw error;
      this.#warnOnce('events', `cannot show why pods are waiting: ${messageOf(error)}`);
      return [];
    });
    for (const { reason, message } of events) {
      this.#warnOnce(reason, `the ${phase}s are waiting for Kubernetes: ${message}`);
    }
  }

  #warnOnce(reason: string, message: string): void {
    if (this.#reportedReasons.has(reason)) return;
    this.#reportedReasons.add(reason);
    this.#options.onEvent?.({ level: 'warn', message });
  }

  async #list<T>(resource: string, fields: string, ...flags: string[]): Promise<readonly T[]> {
    const args = ['get', resource, `--field-selector=${fields}`, '--output=json', ...flags];
    return (JSON.parse(await this.#query(args)) as { readonly items: readonly T[] }).items;
  }

  /** Runs a call of `poll`. Unlike creating or deleting the Jobs, it ends at an interruption. */
  #query(args: readonly string[]): Promise<string> {
    return this.#kubectl(args, '', this.#options.signal);
  }

  #kubectl(args: readonly string[], stdin = '', signal?: AbortSignal): Promise<string> {
    const [, namespace, context] = /^(.*?)\/(.*)$/.exec(this.#location ?? '') ?? [];
    const flags = [
      ...(namespace ? [`--namespace=${namespace}`] : []),
      ...(context ? [`--context=${context}`] : []),
    ];
    return this.#run([...args, ...flags], stdin, signal);
  }
}
