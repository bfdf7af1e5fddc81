/** Stands in for the kubelets of three nodes, and for cluster DNS. */
import { appendFileSync, existsSync } from 'node:fs';
import { KUBELET_PORT, list, type Metadata, NODE_ADDRESS, type Pod, request } from './api.js';
import { Container } from './container.js';
import { imageFolder } from './image.js';

const NODES = ['node-a', 'node-b', 'node-c'];

/**
 * - `node-lost`: the node's containers die, and the node reports nothing more.
 * - `pod-down`: the container of the pod with this uid dies, and does not restart.
 * - `pod-oom`: the same, but the kubelet reports that the container exceeded its memory limit.
 * - `pod-lingers`: the container keeps running after the pod's deletion.
 * - `controllers-paused`: the controller manager does not run.
 */
export type ClusterFault =
  `${'node-lost' | 'pod-down' | 'pod-oom' | 'pod-lingers'} ${string}` | 'controllers-paused';

interface EndpointSlice {
  readonly metadata: Metadata;
  readonly endpoints:
    | { addresses: [string]; hostname?: string; conditions: { ready: boolean } }[]
    | null;
}

export class Kubelet {
  fault: ClusterFault | undefined;
  /** The keys of these three collections are the uids of pods. */
  readonly #containers = new Map<string, Container>();
  readonly #reportedStatus = new Map<string, string>();
  readonly #stopping = new Set<string>();

  async register(): Promise<void> {
    for (const name of NODES) {
      await request('POST', '/api/v1/nodes', {
        metadata: { name, labels: { 'kubernetes.io/hostname': name } },
        status: {
          capacity: { cpu: '8', memory: '16Gi', pods: '100' },
          addresses: [{ type: 'InternalIP', address: NODE_ADDRESS }],
          daemonEndpoints: { kubeletEndpoint: { Port: KUBELET_PORT } },
        },
      });
    }
  }

  async sendHeartbeats(): Promise<void> {
    const conditions = [{ type: 'Ready', status: 'True', lastHeartbeatTime: new Date() }];
    for (const name of NODES.filter((it) => this.fault !== `node-lost ${it}`)) {
      await request('PATCH', `/api/v1/nodes/${name}/status`, { status: { conditions } });
    }
  }

  containerOf(podName: string): Container | undefined {
    return [...this.#containers.values()].findLast(({ pod }) => pod.metadata.name === podName);
  }

  /** Starts and stops containers to match the pods, and reports their status. */
  async syncPods(): Promise<void> {
    const hosts = await serviceHosts();
    for (const pod of await list<Pod>('/api/v1/pods')) {
      const { metadata, spec } = pod;
      if (spec.nodeName === undefined) continue;
      if (this.fault === `node-lost ${spec.nodeName}`) {
        this.#containers.get(metadata.uid)?.signal('SIGKILL');
        continue;
      }
      const image = imageFolder(process.cwd(), spec.containers[0].image);
      if (!this.#containers.has(metadata.uid) && existsSync(image)) {
        this.#containers.set(metadata.uid, new Container(pod, image));
      }
      const container = this.#containers.get(metadata.uid);
      container?.setHosts(hosts);
      await this.#startOrStop(pod, container);
      await this.#report(pod, container);
    }
  }

  async #startOrStop({ metadata, spec }: Pod, container: Container | undefined): Promise<void> {
    const { uid, deletionTimestamp } = metadata;
    if (this.fault === `pod-lingers ${uid}`) return;
    if (deletionTimestamp !== undefined) {
      if (!this.#stopping.has(uid)) await this.#recordStop(metadata);
      container?.signal(Date.now() < Date.parse(deletionTimestamp) ? 'SIGTERM' : 'SIGKILL');
    } else if (this.fault === `pod-down ${uid}` || this.fault === `pod-oom ${uid}`) {
      container?.signal('SIGKILL');
    } else if (container?.isRunning === false) {
      if (spec.restartPolicy === 'Always' || !container.terminated) await container.start();
    }
  }

  /** Appends the pod to the file `stops`, with the number of other containers that are ready. */
  async #recordStop({ uid, name }: Metadata): Promise<void> {
    this.#stopping.add(uid);
    let ready = 0;
    for (const [other, container] of this.#containers) {
      if (!this.#stopping.has(other) && (await container.isReady())) ready++;
    }
    appendFileSync('stops', `${name} with ${ready} others ready\n`);
  }

  async #report({ metadata, spec }: Pod, container: Container | undefined): Promise<void> {
    const { uid, namespace, deletionTimestamp } = metadata;
    const ready = (await container?.isReady()) ?? false;
    const isFinal = deletionTimestamp !== undefined || spec.restartPolicy === 'Never';
    const hasEnded = isFinal && container?.isRunning !== true;
    const terminated = hasEnded ? container?.terminated : undefined;
    let phase = container === undefined ? 'Pending' : 'Running';
    let state: object = container === undefined ? { waiting: {} } : { running: {} };
    if (terminated !== undefined) {
      phase = terminated.exitCode === 0 ? 'Succeeded' : 'Failed';
      const reason = this.fault === `pod-oom ${uid}` ? 'OOMKilled' : undefined;
      state = { terminated: { ...terminated, reason } };
    }
    const [{ name, image }] = spec.containers;
    // Further containers are sidecars. They run no program, and end only with the pod's deletion.
    const sidecars = deletionTimestamp === undefined ? spec.containers.slice(1) : [];
    const others = sidecars.map((it) => ({ name: it.name, image, ready, state: { running: {} } }));
    const status = {
      phase: sidecars.length > 0 ? 'Running' : phase,
      podIP: container?.address,
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      containerStatuses: [...others, { name, image, ready, state }],
    };
    const path = `/api/v1/namespaces/${namespace}/pods/${metadata.name}`;
    if (this.#reportedStatus.get(uid) !== JSON.stringify(status)) {
      this.#reportedStatus.set(uid, JSON.stringify(status));
      await request('PATCH', `${path}/status`, { status });
    }
    if (hasEnded && deletionTimestamp !== undefined) {
      await request('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } });
    }
  }
}

/** Returns lines for `/etc/hosts` with the addresses that the Services publish. */
async function serviceHosts(): Promise<string> {
  const slices = await list<EndpointSlice>('/apis/discovery.k8s.io/v1/endpointslices');
  let lines = '';
  for (const { metadata, endpoints } of slices) {
    const service = metadata.labels?.['kubernetes.io/service-name'];
    for (const { addresses, hostname, conditions } of endpoints ?? []) {
      const name = hostname === undefined ? service : `${hostname}.${service}`;
      if (conditions.ready) lines += `${addresses[0]} ${name}\n`;
    }
  }
  return lines;
}
