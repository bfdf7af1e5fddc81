/**
 * Makes one server match the layout that the controller owns. The reconciler watches the layout,
 * and starts and retires the server's replicas. It asks the leaders on this server to change their
 * groups' voters to match the layout, and reports the results to the controller.
 *
 * It polls the controller only while it has work, or might miss the controller's announcements.
 *
 * The reconciler decides nothing irreversible and stores nothing but its copy of the layout. It can
 * therefore be killed, paused or out of date at any moment. The simulator runs this class
 * unchanged.
 */
import type { Outgoing } from '../../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeStatus,
} from '../../../actors/raft/clients.js';
import type { RequestKind } from '../../../actors/rsm/requests.js';
import {
  decodePlacement,
  decodeTopologyResult,
  encodePlacementQuery,
  encodeTopology,
  type TopologyCommand,
  type TopologyResult,
} from '../../../actors/shards/controller-commands.js';
import { decodeGroupStatus, encodeReset } from '../../../actors/shards/group-commands.js';
import { NO_GROUP } from '../../../machines/shards/configuration.js';
import {
  allGroups,
  type Damage,
  dataGroups,
  type GroupLayout,
  type GroupSizing,
  isChanging,
  isLost,
  isOn,
  LAYOUT_VERSION,
  replicaState,
  type StoreLayout,
  type StoreServer,
  serverIn,
  wantedVoters,
} from '../../../machines/topology/layout.js';
import { nextPlacement } from '../../../machines/topology/placement.js';
import { isRepairing, resetConfiguration } from '../../../machines/topology/repair.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import type { BaseClient } from '../clients/base-client.js';

/** Receives the reply, or undefined if none came in time. */
type OnReply = (reply: Uint8Array | undefined) => void;

export interface ReconcilerHost {
  readonly loop: EventLoop;
  /** This server. Undefined in a store on a single server. */
  readonly self: StoreServer | undefined;
  readonly controller: BaseClient;
  /** A client of one group. Only a repair needs it. */
  groupClient(group: GroupLayout): BaseClient;
  /** Sends a request to a replica on this server. */
  askReplica(node: string, request: AdminRequest, timeoutMs: number, done: OnReply): void;
  /** Asks the other servers for their layouts, and passes their answers to `learn`. */
  askPeers(): void;
  isReachable(server: string): boolean;
  /** Undefined unless this server runs a system at cluster version 8. `wake` follows a change. */
  sizing(): GroupSizing | undefined;
  /** Stores the layout durably. If it returns false, the reconciler keeps the previous layout. */
  save(layout: StoreLayout): boolean;
  /** Starts a replica, and calls `failed` if it cannot boot. */
  start(group: GroupLayout, node: string, failed: () => void): void;
  /** The cluster has removed this server. The reconciler does nothing after this call. */
  removed(): void;
  /** Stops a replica and leaves its files in place. */
  stop(node: string): void;
  /** Stops a replica if it runs, and moves its files aside. */
  retire(node: string): void;
}

/** The polling interval doubles from the minimum to the maximum while nothing changes. */
const POLL_MS_MIN = 10;
const POLL_MS_MAX = 500;
/** The maximum interval while a caller waits for the layout to change. */
const POLL_MS_WATCHED = 50;
/** An unanswered request is abandoned after this time, and made again if it is still needed. */
const REQUEST_MS = 2_000;
/**
 * The minimum time between two replica moves. It also limits how often a failing move is retried.
 */
const PLACEMENT_MS = 1_000;
/** The longest backoff between two attempts to replace a replica that has lost its log. */
const REPLACE_MS_MAX = 60_000;
/** A new replica is abandoned when its server has been unreachable for this long. */
const GIVE_UP_MS = 10_000;

/** @internal */
export class Reconciler {
  readonly #host: ReconcilerHost;
  #layout: StoreLayout;
  /** The replicas on this server that are not retired, and what has been done with each. */
  readonly #local = new Map<string, 'started' | 'failed' | 'logMissing' | 'stopped'>();
  /** The tasks that are waiting for a reply. Each task has at most one request in flight. */
  readonly #inFlight = new Set<string>();
  readonly #watchers = new Set<() => void>();
  /** When each unreachable server was first found to be unreachable. */
  readonly #downSinceMs = new Map<string, number>();
  /** When each replica without a log may be replaced next. Its new replica may fail to boot. */
  readonly #replacements = new Map<string, { atMs: number; backoffMs: number }>();
  #pollMs = POLL_MS_MIN;
  #nextPlacementMs = 0;
  /** Undefined while the reconciler is idle. */
  #timer: Timer | undefined;
  /** The controller may have a layout that no pending poll will return. */
  #isStale = true;
  #isRunning = false;
  #isClosed = false;

  constructor(host: ReconcilerHost, layout: StoreLayout) {
    this.#host = host;
    this.#layout = layout;
  }

  /** This server's copy of the layout. The controller may have a newer one. */
  get current(): StoreLayout {
    return this.#layout;
  }

  /** The cluster has removed this server, or has given its name to another data directory. */
  get isRemoved(): boolean {
    const { self } = this.#host;
    if (self === undefined || this.#layout.servers === undefined) return false;
    const disk = serverIn(this.#layout, self.name)?.disk;
    return disk !== null && disk !== self.disk;
  }

  get isInCluster(): boolean {
    return this.#host.self !== undefined;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get unreachable(): readonly string[] {
    const names = this.#layout.servers?.map(({ name }) => name) ?? [];
    return names.filter((name) => !this.#host.isReachable(name));
  }

  /** Starts this server's replicas, and begins to follow the controller. */
  start(): void {
    if (this.#isClosed) return;
    this.#isRunning = true;
    this.#syncReplicas();
    if (this.isRemoved) this.#host.removed();
    this.#tick();
  }

  close(): void {
    this.#isRunning = false;
    this.#isClosed = true;
    this.#host.loop.cancel(this.#timer);
    for (const watcher of [...this.#watchers]) watcher();
  }

  /** Adopts a layout that the controller has committed, unless this server has a newer one. */
  learn(layout: StoreLayout): void {
    if (!this.#isRunning || this.isRemoved) return;
    if ((layout.number ?? 0) <= (this.#layout.number ?? 0)) return;
    if (!this.#host.save(layout)) {
      this.#isStale = true;
      if (this.#timer === undefined) this.#schedule(this.#pollMs);
      return;
    }
    this.#layout = layout;
    this.#syncReplicas();
    this.#hurry();
    for (const watcher of [...this.#watchers]) watcher();
    if (this.isRemoved) this.#host.removed();
  }

  /** Handles an announcement of the controller's `Announcer`, and returns the reply. */
  announced(): Pick<Outgoing, 'kind' | 'payload'> {
    this.wake();
    return { kind: 'announceResult', payload: new Uint8Array() };
  }

  /** Fetches the layout now. The host calls this when a server has become unreachable. */
  wake(): void {
    this.#isStale = true;
    if (this.#isRunning) this.#hurry();
  }

  /** Reports a local replica that is down because its files are corrupt or missing. */
  logMissing(node: string): void {
    if ((this.#local.get(node) ?? 'stopped') === 'stopped') return;
    this.#local.set(node, 'logMissing');
    this.wake();
  }

  /** Calls `watcher` when the layout changes and on `close`. Returns a function to stop that. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  /**
   * Fetches the newest layout. `done` receives false if the controller did not answer in time.
   * `newest` is ahead of `current` if this server could not store it.
   */
  refresh(done: (isFresh: boolean, newest: StoreLayout) => void): void {
    const query = encodePlacementQuery(this.#layout.number ?? 0);
    ask(this.#host.controller, 'read', query, (reply) => {
      const text = reply === undefined ? '' : decodePlacement(reply).text;
      const newer = text === '' ? undefined : (JSON.parse(text) as StoreLayout);
      if (newer !== undefined) this.learn(newer);
      done(reply !== undefined, newer ?? this.#layout);
    });
  }

  /** Submits a command. `done` receives undefined if the outcome is unknown. */
  submit(command: TopologyCommand, done: (result: TopologyResult | undefined) => void): void {
    // Operator commands use a session. Without one, a duplicated message could apply a command
    // again after a later command has undone it. Other commands need no session, because they name
    // the state that they apply to.
    const kind = 'unreachable' in command || command.type === 'admitServer' ? 'once' : 'plain';
    ask(this.#host.controller, kind, encodeTopology(command), (reply) => {
      const result = reply && decodeTopologyResult(reply);
      if (result?.ok === true) this.learn(result.layout);
      done(result);
    });
  }

  #hurry(): void {
    this.#pollMs = POLL_MS_MIN;
    this.#schedule(0);
  }

  #schedule(delayMs: number): void {
    const { loop } = this.#host;
    loop.cancel(this.#timer);
    this.#timer = loop.after(delayMs, () => this.#tick());
  }

  #tick(): void {
    this.#timer = undefined;
    if (!this.#isRunning || this.isRemoved || this.#isIdle) return;
    this.#schedule(this.#pollMs);
    const limitMs = this.#watchers.size > 0 ? POLL_MS_WATCHED : POLL_MS_MAX;
    this.#pollMs = Math.min(2 * this.#pollMs, limitMs);
    this.#task('poll', (finished) => {
      this.#isStale = false;
      this.refresh((isFresh) => {
        finished();
        this.#isStale ||= !isFresh;
        // All controller replicas that this server knows may have been replaced in the meantime.
        if (!isFresh && this.#isRunning) this.#host.askPeers();
      });
    });
    const layout = this.#layout;
    if (layout.version < LAYOUT_VERSION) {
      this.#report({ type: 'adopt', layout });
      return;
    }
    const aboutSelf = this.#reportAboutSelf();
    if (aboutSelf !== undefined) this.#report(aboutSelf);
    for (const group of allGroups(layout)) if (isChanging(group)) this.#changeMembers(group);
    if (layout.damage !== undefined && isRepairing(layout)) this.#repair(layout.damage);
    else {
      this.#replaceMissing();
      this.#place();
    }
  }

  /** Whether nothing is left to do until the next announcement or `wake`. */
  get #isIdle(): boolean {
    const layout = this.#layout;
    if (this.#isStale || this.#inFlight.size > 0) return false;
    // The controller announces nothing to a server that it has removed. To that server, the others
    // are unreachable.
    if (this.unreachable.length + this.#downSinceMs.size > 0) return false;
    if (layout.version < LAYOUT_VERSION || isRepairing(layout)) return false;
    if ([...this.#local.values()].includes('logMissing')) return false;
    if (allGroups(layout).some(isChanging) || this.#reportAboutSelf() !== undefined) return false;
    return layout.servers === undefined || !nextPlacement(layout, { unreachable: [], givenUp: [] });
  }

  /** Runs `begin` unless the task with this name is still waiting for a reply. */
  #task(name: string, begin: (finished: () => void) => void): void {
    if (this.#inFlight.has(name) || !this.#isRunning) return;
    this.#inFlight.add(name);
    begin(() => this.#inFlight.delete(name));
  }

  /** Submits an observation. If it is lost, a later tick makes the same observation again. */
  #report(command: TopologyCommand): void {
    const name = `${command.type} ${'gid' in command ? command.gid : ''}`;
    this.#task(name, (finished) => this.submit(command, finished));
  }

  // ---- this server's replicas

  #syncReplicas(): void {
    const layout = this.#layout;
    const isHere = (node: string) => isOn(layout, node, this.#host.self?.name);
    const listed = new Set<string>();
    for (const group of allGroups(layout)) {
      for (const node of group.nodes.filter(isHere)) {
        listed.add(node);
        // A replica that has lost its disk must not start empty: it would vote a second time.
        if (isLost(layout, node) || this.isRemoved) this.#stop(node);
        else if (!this.#local.has(node)) this.#start(group, node);
      }
    }
    for (const node of [...this.#local.keys()].filter((it) => !listed.has(it))) {
      this.#local.delete(node);
      this.#host.retire(node);
    }
  }

  #start(group: GroupLayout, node: string): void {
    this.#local.set(node, 'started');
    this.#host.start(group, node, () => {
      if (this.#local.get(node) === 'started') this.#local.set(node, 'failed');
    });
  }

  #stop(node: string): void {
    if (this.#local.get(node) === 'started') this.#host.stop(node);
    this.#local.set(node, 'stopped');
  }

  /** The command that corrects the layout's entry for this server, if it needs correcting. */
  #reportAboutSelf(): TopologyCommand | undefined {
    const { self } = this.#host;
    if (self === undefined || self.disk === null) return undefined;
    if (this.#layout.servers === undefined) return { type: 'formCluster', server: self };
    const { name: server, disk, place } = self;
    const listed = serverIn(this.#layout, server);
    if (listed?.disk === null) return { type: 'claimDisk', server, disk };
    if (listed?.place !== place) return { type: 'moveServer', server, disk, place };
    const sizing = this.#host.sizing();
    if (sizing === undefined || sizing === listed.sizing) return undefined;
    return { type: 'reportSizing', server, sizing };
  }

  // ---- membership

  /**
   * Each server sends the membership change only to its own replicas. The replica that leads the
   * group makes the change.
   */
  #changeMembers(group: GroupLayout): void {
    const { gid, epoch = 0, founders } = group;
    const membership = { voters: wantedVoters(this.#layout, group), learners: [], epoch };
    for (const node of group.nodes) {
      const state = this.#local.get(node);
      const isNew = group.state === 'starting' || replicaState(group, node) === 'adding';
      const hasFailed = state === 'failed' || state === 'logMissing';
      if (hasFailed && isNew) this.#report({ type: 'startFailed', gid, node });
      if (state !== 'started') continue;
      this.#task(`members ${node} ${epoch}`, (finished) => {
        this.#host.askReplica(node, { type: 'change', membership }, REQUEST_MS, (reply) => {
          finished();
          if (reply === undefined || !decodeAdminResult(reply).ok) return;
          this.#report({ type: 'membersCommitted', gid, generation: founders[0] ?? '', epoch });
        });
      });
    }
  }

  // ---- placement

  /**
   * Replaces a voter that has lost its log with a new replica on this server. The old replica stays
   * in the layout until a majority has committed the change, so its files can still be put back.
   */
  #replaceMissing(): void {
    const layout = this.#layout;
    const server = this.#host.self?.name;
    const nowMs = this.#host.loop.elapsedMs();
    if (server === undefined || layout.moving !== undefined) return;
    for (const group of allGroups(layout)) {
      const from = group.nodes.find((node) => {
        return this.#local.get(node) === 'logMissing' && replicaState(group, node) === 'voting';
      });
      if (from === undefined || group.state === 'starting') continue;
      const { atMs = 0, backoffMs = PLACEMENT_MS } = this.#replacements.get(from) ?? {};
      if (nowMs < atMs) continue;
      const next = { atMs: nowMs + backoffMs, backoffMs: Math.min(2 * backoffMs, REPLACE_MS_MAX) };
      this.#replacements.set(from, next);
      const { gid } = group;
      this.#report({ type: 'moveReplica', number: layout.number ?? 0, gid, from, server });
      return;
    }
  }

  /**
   * Moves, adds and drops replicas. Only the server that runs the controller's leader does this, so
   * all changes are based on one server's view of which servers are down.
   */
  #place(): void {
    if (this.#layout.servers === undefined) return;
    const nowMs = this.#host.loop.elapsedMs();
    const { unreachable } = this;
    const downSince = this.#downSinceMs;
    for (const name of downSince.keys()) if (!unreachable.includes(name)) downSince.delete(name);
    for (const name of unreachable) if (!downSince.has(name)) downSince.set(name, nowMs);
    if (nowMs < this.#nextPlacementMs) return;
    const givenUp = unreachable.filter((it) => nowMs >= (downSince.get(it) ?? 0) + GIVE_UP_MS);
    const command = nextPlacement(this.#layout, { unreachable, givenUp });
    if (command === undefined) return;
    this.#nextPlacementMs = nowMs + PLACEMENT_MS;
    for (const node of this.#layout.controllers) {
      if (this.#local.get(node) !== 'started') continue;
      this.#host.askReplica(node, { type: 'status' }, REQUEST_MS, (reply) => {
        if (reply !== undefined && decodeStatus(reply).isLeader) this.#report(command);
      });
    }
  }

  // ---- repair

  /**
   * Runs the current phase of the repair on all groups. Several servers may do so at the same time.
   */
  #repair(damage: Damage): void {
    const layout = this.#layout;
    const configuration = resetConfiguration(layout, damage);
    const groups = dataGroups(layout);
    const holders = Array.from({ length: layout.shards }, () => NO_GROUP);
    this.#task('repair', (finished) => {
      const next = (at: number): void => {
        const group = groups[at];
        if (group === undefined) {
          const isHalting = damage.phase === 'halting';
          this.submit(
            isHalting ? { type: 'groupsHalted', holders } : { type: 'groupsReset' },
            finished,
          );
          return;
        }
        ask(this.#host.groupClient(group), 'plain', encodeReset(configuration), (reply) => {
          if (reply === undefined || !this.#isRunning) return finished();
          for (const [shard, state] of decodeGroupStatus(reply).shards) {
            // A copy that is being served is newer than the frozen copy that it came from.
            if (state === 'serving' || holders[shard] === NO_GROUP) holders[shard] = group.gid;
          }
          next(at + 1);
        });
      };
      next(0);
    });
  }
}

function ask(client: BaseClient, kind: RequestKind, bytes: Uint8Array, done: OnReply): void {
  client.requestWithin(kind, bytes, REQUEST_MS, (outcome) => {
    done(outcome.ok ? outcome.result : undefined);
  });
}
