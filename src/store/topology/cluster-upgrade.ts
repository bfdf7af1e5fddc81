/**
 * Decides when a cluster with an older cluster version moves to this release's version.
 * Any server may decide that. The other servers follow when it announces the new version to them;
 * see `docs/inside/storage.md`.
 */

import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { requireServer } from '../../../machines/topology/commands.js';
import type { PeerStats } from '../../runtime/gateway/peer.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { sleep } from '../../runtime/support/timers.js';
import type { Replicas } from '../replicas/replicas.js';
import type { ClusterMember } from './cluster-member.js';
import type { Reconciler } from './reconciler.js';

const CHECK_MS = 500;

/** A member that is not known to support the new version. */
interface Blocker {
  readonly server: string;
  /** Undefined if the server is unreachable. */
  readonly release: string | undefined;
  /** The newest version that the server supports, or 0 if the server is unreachable. */
  readonly versionMax: number;
}

interface UpgradedStore {
  readonly replicas: Replicas;
  readonly placement: Reconciler;
}

/** @internal */
export class ClusterUpgrade {
  readonly #store: UpgradedStore;
  readonly #member: ClusterMember;
  /** The result of the latest check. Empty if only the controller's answer was missing. */
  #blockers: readonly Blocker[] = [];
  #reported = '';

  constructor(store: UpgradedStore, member: ClusterMember) {
    this.#store = store;
    this.#member = member;
  }

  /** The reason why the version has not risen yet, or undefined once it has. */
  get whyUnfinished(): string | undefined {
    const { isUpgraded, clusterVersion } = this.#store.replicas.system;
    if (isUpgraded) return undefined;
    const state = `the cluster is still at version ${clusterVersion}`;
    if (this.#blockers.length === 0) return `${state}: the controller did not answer; try again`;
    const names = this.#blockers.map(({ server, release }) => {
      return `${server} (${release === undefined ? 'unreachable' : `release ${release}`})`;
    });
    const down = this.#blockers.filter(({ release }) => release === undefined);
    const command = `conclave admin finish-upgrade ${down.map(({ server }) => server).join(' ')}`;
    const remedy = down.length === 0 ? '' : `; if a server is lost for good, run '${command}'`;
    return `${state}: finish the upgrade of ${names.join(', ')}${remedy}`;
  }

  /** Checks the members periodically, until the cluster is upgraded or the store closes. */
  async watch(): Promise<void> {
    const { replicas, placement } = this.#store;
    if (replicas.system.isUpgraded) return;
    while (!placement.isClosed && !replicas.system.isUpgraded) {
      const failure = await this.check().then(() => undefined, messageOf);
      if (failure !== undefined) this.#report(`cannot finish the upgrade: ${failure}`, 'warn');
      else if (this.#blockers.length > 0) this.#report(this.whyUnfinished, 'info');
      await sleep(CHECK_MS, { ref: false });
    }
  }

  /**
   * Raises the cluster version to the newest one that every member supports. Unreachable members in
   * `without` do not count. Rejects with `STORAGE` if the new version cannot be stored.
   */
  async check(without: readonly string[] = []): Promise<void> {
    const { replicas, placement } = this.#store;
    const { system } = replicas;
    if (system.isUpgraded) return;
    // A member may have joined while this server was down, so the local layout is not enough.
    const isFresh = await new Promise<boolean>((resolve) => placement.refresh(resolve));
    const { servers: peers } = await system.servers.stats();
    const members = placement.current.servers ?? this.#member.members;
    this.#blockers = members
      .filter(({ name }) => name !== this.#member.name)
      .flatMap(({ name }) => blockerOf(name, peers[name]) ?? []);
    const isExcused = (it: Blocker) => it.release === undefined && without.includes(it.server);
    const limits = this.#blockers.filter((it) => !isExcused(it)).map((it) => it.versionMax);
    if (isFresh) await system.servers.raiseVersion(Math.min(CLUSTER_VERSION, ...limits));
    else if (limits.length === 0) this.#blockers = [];
  }

  /** See `ShardAdmin.finishUpgrade`. */
  async finish(without: readonly string[]): Promise<void> {
    await this.check(without.map((name) => this.#checkedMember(name)));
    const problem = this.whyUnfinished;
    if (problem !== undefined) throw new ConclaveError('REFUSED', problem);
  }

  #checkedMember(name: string): string {
    try {
      return requireServer(this.#store.placement.current, name).name;
    } catch (error) {
      throw usage(messageOf(error));
    }
  }

  #report(message: string | undefined, level: 'info' | 'warn'): void {
    const { replicas, placement } = this.#store;
    if (message === undefined || message === this.#reported || placement.isClosed) return;
    this.#reported = message;
    replicas.warn('server', message, level);
  }
}

function blockerOf(server: string, peer: PeerStats | undefined): Blocker | undefined {
  const build = peer?.isConnected === true ? peer.build : undefined;
  if (build === undefined) return { server, release: undefined, versionMax: 0 };
  const { release, clusterVersionMax: versionMax } = build;
  return versionMax < CLUSTER_VERSION ? { server, release, versionMax } : undefined;
}
