/**
 * Builds the Kubernetes manifest for a planned job: one indexed Job per phase, with a shared
 * volume. The reduce Job is suspended until the user resumes it after the maps, so that waiting
 * reduce pods do not take capacity from map pods.
 */
import { fileURLToPath } from 'node:url';
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { PlannedJob } from './planned-job.js';

const MAIN = fileURLToPath(new URL('../../../cli/main.js', import.meta.url));
/** The default `parallelism`. The scheduler may run fewer pods. */
const PODS = 100;
/** The number of times that Kubernetes replaces the pod of one task before it fails the job. */
const POD_RETRIES_MAX = 6;

export interface PodOptions {
  /** The name of the PersistentVolumeClaim that all pods share. */
  readonly claim: string;
  /** The volume's mount path, which must be the same on this machine and in the pods. */
  readonly mount: string;
  /** A container image that has Node.js. */
  readonly image: string;
}

const NAMES = ['claim', 'mount', 'image'];

/** Parses options of the form `name=value`. Throws `USAGE`. */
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
  const message = '--on kubernetes needs a shared volume and its mount path on this machine';
  throw new ConclaveError('USAGE', `${message}: --on-option claim=<name> --on-option mount=<path>`);
}

export function nameOf(job: PlannedJob, kind: TaskKind): string {
  return `conclave-${job.plan.spec.jobId}-${kind}`;
}

/** Returns a List of both Jobs. Throws `USAGE` if a file that pods need is not on the volume. */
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
  throw new ConclaveError('USAGE', `pods cannot read ${outside}: it is outside ${mount}`);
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
    // Errors should name the node, but a pod's host name is the name of the pod.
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
      // Count failures per task. With one limit for the whole job, the pods of a single lost node
      // could exhaust that limit.
      backoffLimitPerIndex: POD_RETRIES_MAX,
      maxFailedIndexes: 0,
      template: {
        spec: {
          restartPolicy: 'Never',
          // Run as the user who planned the job, so that this user owns the files on the volume.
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
