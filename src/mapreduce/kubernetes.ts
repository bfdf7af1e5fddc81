/**
 * A planned job as Kubernetes takes it: an indexed job for each phase, whose pods share a volume.
 * The reduces are suspended until somebody knows that the maps are done, so that no pod waits in
 * the place of one that has work.
 */
import { fileURLToPath } from 'node:url';
import type { TaskKind } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../errors.js';
import type { PlannedJob } from './planned-job.js';

const MAIN = fileURLToPath(new URL('../cli/main.js', import.meta.url));
/** Pods at once, where nobody says how many; the scheduler has the last word. */
const PODS = 100;
/** How often Kubernetes replaces the pod of one task before it fails the job. */
const POD_RETRIES_MAX = 6;

export interface PodOptions {
  /** The claim of the volume that all pods see. */
  readonly claim: string;
  /** Where it is mounted, here as in the pods. */
  readonly mount: string;
  /** An image with Node.js. */
  readonly image: string;
}

const NAMES = ['claim', 'mount', 'image'];

/** From `name=value` each. Throws `USAGE`. */
export function podOptionsOf(words: readonly string[]): PodOptions {
  const given: Record<string, string> = {};
  for (const word of words) {
    const [, name = '', value = ''] = /^(\w+)=(.+)$/.exec(word) ?? [];
    if (!NAMES.includes(name)) {
      const message = `--on-option must be claim=, mount= or image= for Kubernetes, not '${word}'`;
      throw new ConclaveError('USAGE', message);
    }
    given[name] = value;
  }
  const { claim, mount, image = `node:${process.versions.node.split('.')[0]}` } = given;
  if (claim !== undefined && mount !== undefined) return { claim, mount, image };
  const message =
    '--on kubernetes needs the volume that all pods see, and where it is mounted here';
  throw new ConclaveError('USAGE', `${message}: --on-option claim=<name> --on-option mount=<path>`);
}

export function nameOf(job: PlannedJob, kind: TaskKind): string {
  return `conclave-${job.plan.spec.jobId}-${kind}`;
}

/** Both jobs, as a list. Throws `USAGE` when a pod would not see what it needs. */
export function manifestOf(job: PlannedJob, pods: PodOptions, podsMax = PODS): object {
  requireOnVolume(job, pods.mount);
  const items = (['map', 'reduce'] as const).map((kind) => jobOf(job, kind, pods, podsMax));
  return { apiVersion: 'v1', kind: 'List', items };
}

function requireOnVolume({ out, plan }: PlannedJob, mount: string): void {
  const { app } = plan.spec;
  const paths = [
    ...[MAIN, out, process.cwd()],
    ...(app.type === 'module' ? [fileURLToPath(app.url)] : []),
    ...plan.tasks.flatMap(({ splits }) => splits.map(({ path }) => path)),
  ];
  const root = mount.endsWith('/') ? mount : `${mount}/`;
  const outside = paths.find((path) => !`${path}/`.startsWith(root));
  if (outside === undefined) return;
  throw new ConclaveError('USAGE', `no pod would see ${outside}: it is not below ${mount}`);
}

function jobOf(
  job: PlannedJob,
  kind: TaskKind,
  { claim, mount, image }: PodOptions,
  podsMax: number,
): object {
  const completions = job.countOf(kind);
  const container = {
    name: kind,
    image,
    command: ['node', MAIN, ...job.argumentsOf(kind)],
    // The host name is the pod's.
    env: [{ name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
    workingDir: process.cwd(),
    volumeMounts: [{ name: 'shared', mountPath: mount }],
  };
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: nameOf(job, kind) },
    spec: {
      completionMode: 'Indexed',
      completions,
      parallelism: Math.min(completions, podsMax),
      suspend: kind === 'reduce',
      // A pod on a lost node stays in Terminating and never reaches Failed. It must be replaced
      // anyway, which is safe because a task may run twice. Do not add a `podFailurePolicy`:
      // Kubernetes then replaces only pods that have reached Failed.
      podReplacementPolicy: 'TerminatingOrFailed',
      // Count failures per task. The pods of one lost node would exhaust a limit for the whole job.
      backoffLimitPerIndex: POD_RETRIES_MAX,
      maxFailedIndexes: 0,
      template: {
        spec: {
          restartPolicy: 'Never',
          // What pods write on the volume belongs to whoever planned the job.
          securityContext: {
            runAsUser: process.getuid?.() ?? 0,
            runAsGroup: process.getgid?.() ?? 0,
          },
          containers: [container],
          volumes: [{ name: 'shared', persistentVolumeClaim: { claimName: claim } }],
        },
      },
    },
  };
}
