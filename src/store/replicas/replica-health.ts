/**
 * The health of this server's replicas, as seen from the main thread. It turns their events into
 * log events, exports their statistics, and decides whether the server is ready.
 */

import type { Status } from '../../../actors/raft/clients.js';
import type { Outcome, RequestKind } from '../../../actors/rsm/requests.js';
import { CONTROLLER_GROUP, groupTitle } from '../../../machines/topology/layout.js';
import type { GroupState } from '../../../machines/topology/lifecycle.js';
import type { LogLine } from '../../runtime/host/control-protocol.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { packageVersion } from '../../runtime/platform/package-version.js';
import { isRepaired } from '../../runtime/storage/corruption.js';
import { periodically } from '../../runtime/support/periodic.js';
import { performance, sleep } from '../../runtime/support/timers.js';
import type { CertificateExpiry, TlsFiles } from '../../runtime/tls/tls-files.js';
import { FAILURE_CODES } from '../clients/base-client.js';
import { CertificateWatch, CHECK_MS } from '../telemetry/certificate-watch.js';
import {
  describeForLog,
  durationText,
  EVENTS,
  type EventFields,
  type EventName,
  type LogEvent,
} from '../telemetry/events.js';
import type { AddSample, Collector } from '../telemetry/metrics.js';
import { ReplicaStats } from '../telemetry/replica-stats.js';
import type { ObservedStore, Telemetry } from '../telemetry/telemetry.js';
import type { CapacityMonitor } from './capacity.js';
import type { Lifecycle } from './lifecycle.js';

interface Group {
  /** Absent in a store without shards, whose only group counts as group 1. */
  readonly gid?: number;
  readonly state?: GroupState | undefined;
  readonly nodes: readonly string[];
}

/** The part of `Replicas` that the health checks need. */
export interface CheckedReplicas {
  readonly layout: {
    readonly groups: readonly Group[];
    readonly controllers?: readonly string[];
    readonly serverCount: number;
    readonly isHere: (node: string) => boolean;
  };
  readonly raft: { readonly heartbeatMicros: number };
  readonly capacity: CapacityMonitor | undefined;
  readonly lifecycle: Lifecycle;
  readonly isDead: (node: string) => boolean;
  status(node: string): Promise<Status>;
  survey(nodes: readonly string[]): Promise<{ readonly answers: ReadonlyMap<string, Status> }>;
}

interface LocalReplica {
  readonly stats: ReplicaStats;
  /** The highest commit index that any replica of the group has reported. */
  groupCommitIndex: number;
  /** The last status request timed out. */
  isStalled: boolean;
  /** For each event of the whole group, the last sequence number that this replica reported. */
  readonly reported: Map<string, number>;
}

/**
 * Every replica of a group reports these events, but a server logs each only once. The named field
 * increases from one event to the next.
 */
const GROUP_EVENTS: Readonly<Partial<Record<EventName, string>>> = {
  leader_elected: 'term',
  membership_changed: 'index',
  shard_move_started: 'configuration',
  shard_moved: 'configuration',
};

/**
 * A replica has caught up if it applies its leader's commit index within this time. A follower
 * always trails its leader a little, and may learn of a commit only from the next heartbeat.
 */
const CATCH_UP = { minMs: 1_000, heartbeats: 3, pollMs: 5 } as const;

/** @internal */
export class ReplicaHealth implements ObservedStore {
  /** The sources of metrics. Each entry point adds its own. */
  readonly collectors: Collector[] = [
    { refresh: () => this.#refresh(), collect: (add) => this.#collect(add) },
  ];
  /** The groups that no other server could serve either. They do not make this server unready. */
  unservedEverywhere: readonly number[] = [];
  readonly #replicas: CheckedReplicas;
  readonly #telemetry: Telemetry | undefined;
  readonly #local = new Map<string, LocalReplica>();
  /** The replicas, on any server, whose last status said that they are the leader. */
  readonly #leaders = new Set<string>();
  readonly #stopChecks: (() => void)[] = [];
  readonly #startedMs = performance.now();
  #loggedPhase: ObservedStore['phase'] = 'starting';
  readonly #requests = { read: 0, write: 0 };
  readonly #failures = { TIMEOUT: 0, CLOSED: 0, INPUT: 0, LIMIT: 0, MEMORY_FULL: 0, DISK_FULL: 0 };

  /** Throws `USAGE` if another store is using the telemetry. */
  constructor(replicas: CheckedReplicas, telemetry: Telemetry | undefined) {
    this.#replicas = replicas;
    this.#telemetry = telemetry;
    telemetry?.attach(this);
    const fields = { version: packageVersion(), pid: process.pid };
    this.#reportPhase('starting', `Conclave ${fields.version} is starting`, fields);
    replicas.lifecycle.onStateChange(() => this.#logPhase());
  }

  get phase(): ObservedStore['phase'] {
    const { state, hasServed } = this.#replicas.lifecycle;
    if (state === 'stopped') return state;
    if (state === 'draining') return 'stopping';
    return hasServed ? 'serving' : 'starting';
  }

  get isServing(): boolean {
    return this.#replicas.lifecycle.state === 'serving';
  }

  /** Counts and logs an event. Does nothing without the `telemetry` option. */
  report(event: LogEvent): void {
    // The initial groups join during the first start, which the event `started` reports.
    const isRoutine = event.event === 'group_changed' && this.phase === 'starting';
    this.#telemetry?.record(isRoutine ? { ...event, level: 'debug' } : event);
  }

  /** Exports the expiry of a port's certificates, and logs changes of their files. */
  watchCertificates(port: CertificateExpiry['port'], files: TlsFiles | undefined): void {
    if (files === undefined || this.#telemetry === undefined) return;
    const watch = new CertificateWatch(port, files, (event) => this.report(event));
    this.collectors.push(watch);
    this.#stopChecks.push(periodically(CHECK_MS, () => watch.check()));
  }

  /** Returns the statistics of a replica that is about to be spawned, for the first time or not. */
  add(node: string): SharedArrayBuffer {
    const stats = this.#local.get(node)?.stats ?? new ReplicaStats();
    this.#local.set(node, { stats, groupCommitIndex: 0, isStalled: false, reported: new Map() });
    return stats.buffer;
  }

  #logPhase(): void {
    const { phase } = this;
    if (phase === this.#loggedPhase) return;
    this.#loggedPhase = phase;
    if (phase === 'serving') {
      const durationMs = Math.round(performance.now() - this.#startedMs);
      this.#reportPhase('started', `started in ${durationText(durationMs)}`, { durationMs });
      return;
    }
    for (const stop of this.#stopChecks) stop();
    this.#reportPhase(phase, phase === 'stopping' ? 'shutting down' : phase);
  }

  /** Counts a request of one of the library's clients. */
  readonly requestEnded = (kind: RequestKind, outcome: Outcome): void => {
    if (kind === 'read') this.#requests.read++;
    else this.#requests.write++;
    if (!outcome.ok) this.#failures[FAILURE_CODES[outcome.error]]++;
  };

  /** Counts a call of the library that has failed although none of its requests has ended. */
  readonly callFailed = (code: 'TIMEOUT' | 'MEMORY_FULL' | 'DISK_FULL'): void => {
    this.#requests.write++;
    this.#failures[code]++;
  };

  handleEvent(event: SystemEvent): void {
    if (event.type === 'log') {
      this.#logged(event);
      return;
    }
    const { actor: source, incarnation } = event;
    if (event.type === 'spawned') {
      const [level, message] = incarnation === 1 ? FIRST_START : RESTART;
      this.report({ event: 'thread_started', level, source, message, fields: { incarnation } });
      return;
    }
    const { death, restartInMs } = event;
    // The next incarnation starts from its disk, so it has applied nothing yet.
    this.#local.get(source)?.stats.gauges.fill(0);
    if (death.cause === 'stopped' && !this.#groups().some(({ nodes }) => nodes.includes(source))) {
      this.#local.delete(source);
    }
    if (isRepaired(death.error) && restartInMs !== undefined) {
      const message = 'restarts from its new files';
      this.report({ event: 'thread_stopped', level: 'info', source, message });
    } else if (death.cause === 'failed') {
      const next = restartInMs === undefined ? 'will not restart' : `restarts in ${restartInMs} ms`;
      const message = `failed and ${next}: ${describeForLog(death.error)}`;
      this.report({ event: 'thread_failed', level: 'error', source, message });
    } else {
      const [level, message] = death.cause === 'killed' ? KILLED : STOPPED;
      this.report({ event: 'thread_stopped', level, source, message });
    }
  }

  /**
   * Resolves with the reason why this server should get no clients. Resolves with undefined if it
   * reaches the leader of every data group, and its own replicas have caught up. Never rejects.
   */
  async whyNotReady(): Promise<string | undefined> {
    if (this.phase !== 'serving') return `the server is ${this.phase}`;
    if (!this.isServing) return this.#replicas.lifecycle.conflict;
    // A new group has no shards yet. Its first election must not make every server unready.
    const joined = this.#groups()
      .filter(({ state }) => state !== 'starting' && state !== 'ready')
      .filter(({ gid }) => !this.unservedEverywhere.includes(gid));
    const surveys = joined.map(async (group) => {
      const answers = [...(await this.#replicas.survey(group.nodes)).answers.values()];
      const term = Math.max(...answers.map((it) => it.currentTerm));
      const leader = answers.find((it) => it.isLeader && it.currentTerm === term);
      return { ...group, answers, leader };
    });
    const groups = await Promise.all(surveys);
    // Clients need only the data groups.
    const unserved = groups.filter(({ gid, leader }) => gid !== CONTROLLER_GROUP && !leader);
    if (unserved.length > 0) {
      return `no leader of group ${unserved.map(({ gid }) => gid).join(', ')} is reachable`;
    }
    const targets = groups.flatMap(({ gid, nodes, answers, leader }) => {
      const index = Math.max(0, ...answers.map((it) => it.commitIndex));
      // A replica that is being removed gets no more entries.
      const members = nodes.filter((node) => leader === undefined || isMember(node, leader));
      return members.filter(this.#replicas.layout.isHere).map((node) => ({ gid, node, index }));
    });
    const waitMs = (CATCH_UP.heartbeats * this.#replicas.raft.heartbeatMicros) / 1000;
    const endMs = performance.now() + Math.max(CATCH_UP.minMs, waitMs);
    for (; this.phase === 'serving'; await sleep(CATCH_UP.pollMs)) {
      const reasons = targets.flatMap((it) => this.#whyBehind(it.gid, it.node, it.index) ?? []);
      if (reasons.length === 0) return undefined;
      if (performance.now() > endMs) return reasons.join('; ');
    }
    return `the server is ${this.phase}`;
  }

  #whyBehind(gid: number, node: string, index: number): string | undefined {
    const replica = `replica ${node} of ${groupTitle(gid)}`;
    if (this.#replicas.isDead(node)) {
      // A single server has no peer that could take its clients, and its other replicas serve.
      return this.#replicas.layout.serverCount > 1 ? `${replica} is down; see the log` : undefined;
    }
    const lag = index - (this.#local.get(node)?.stats.get('appliedIndex') ?? 0);
    if (lag <= 0) return undefined;
    return `${replica} is ${lag} ${lag === 1 ? 'entry' : 'entries'} behind`;
  }

  #groups(): readonly (Group & { readonly gid: number })[] {
    const { controllers, groups } = this.#replicas.layout;
    const controller = controllers ? [{ gid: CONTROLLER_GROUP, nodes: controllers }] : [];
    return [...controller, ...groups.map(({ gid = 1, nodes, state }) => ({ gid, nodes, state }))];
  }

  #reportPhase(event: EventName, message: string, fields?: EventFields): void {
    this.report({ event, level: 'info', source: 'server', message, fields });
  }

  #logged(line: LogLine): void {
    const { actor, level, message, event: name, fields: given } = line;
    const group = this.#groups().find(({ nodes }) => nodes.includes(actor));
    if (name === undefined) this.report(noticeOf(line));
    if (name === undefined || group === undefined) return;
    const event = name as EventName;
    const fields: EventFields = { group: group.gid, replica: actor, ...(given as EventFields) };
    const sequence = GROUP_EVENTS[event];
    if (sequence === undefined) {
      this.report({ event, level, source: actor, message, fields });
      return;
    }
    // Only the winner knows how long an election took, so prefer its report.
    const { leader } = fields;
    if (typeof leader === 'string' && leader !== actor && this.#local.has(leader)) return;
    const [kind, number] = [`${event} ${fields['shard']}`, Number(fields[sequence])];
    const known = group.nodes.map((node) => this.#local.get(node)?.reported.get(kind) ?? -1);
    if (number <= Math.max(...known)) return;
    this.#local.get(actor)?.reported.set(kind, number);
    const source = group.gid === CONTROLLER_GROUP ? 'controller' : `group ${group.gid}`;
    this.report({ event, level, source, message, fields });
  }

  /** Asks all replicas of the local groups for their commit index. */
  #refresh(): Promise<unknown> {
    const asked = this.#groups().flatMap(({ nodes }) => {
      const here = nodes.flatMap((node) => this.#local.get(node) ?? []);
      const alive = here.length === 0 ? [] : nodes.filter((node) => !this.#replicas.isDead(node));
      return alive.map(async (node) => {
        const status = await this.#replicas.status(node).catch(() => undefined);
        if (status?.isLeader) this.#leaders.add(node);
        else this.#leaders.delete(node);
        const local = this.#local.get(node);
        if (local !== undefined) local.isStalled = status === undefined;
        for (const it of here) {
          it.groupCommitIndex = Math.max(it.groupCommitIndex, status?.commitIndex ?? 0);
        }
      });
    });
    return Promise.all(asked);
  }

  #collect(add: AddSample): void {
    for (const { gid: group, nodes } of this.#groups()) {
      const here = nodes.filter((node) => this.#local.has(node));
      const up = here.filter((it) => !this.#replicas.isDead(it) && !this.#local.get(it)?.isStalled);
      for (const replica of here) {
        const [local, labels] = [this.#local.get(replica) as LocalReplica, { group, replica }];
        const isUp = up.includes(replica);
        add('replica_up', isUp, labels);
        add('replica_is_leader', isUp && local.stats.get('isLeader') === 1, labels);
        add('commit_duration_seconds', local.stats.commits, labels);
        add('fsync_duration_seconds', local.stats.fsyncs, labels);
        if (!this.#replicas.isDead(replica)) collectProgress(add, local, labels);
      }
      // If the local replicas are down, the group may still have a leader on another server.
      const hasLeader =
        up.length > 0
          ? up.some((node) => this.#local.get(node)?.stats.get('hasLeader') === 1)
          : nodes.some((node) => this.#leaders.has(node) && !this.#replicas.isDead(node));
      if (here.length > 0) add('has_leader', hasLeader, { group });
      collectKeys(add, this.#replicas.capacity, { group, nodes: up });
    }
    const { space, disk } = this.#replicas.capacity ?? {};
    add('memory_used_bytes', space?.usedBytes);
    add('memory_limit_bytes', space?.maxBytes);
    add('heap_used_bytes', space?.heapBytes);
    add('heap_limit_bytes', space?.heapMaxBytes);
    add('disk_free_bytes', disk?.freeBytes);
    add('disk_reserve_bytes', disk?.reserveBytes);
    const { read, write } = this.#requests;
    // A Redis server counts its commands by name instead.
    if (read + write === 0) return;
    add('commands_total', read, { command: 'read' });
    add('commands_total', write, { command: 'write' });
    for (const [code, count] of Object.entries(this.#failures)) {
      add('command_errors_total', count, { code });
    }
  }
}

/** The event for a plain log line. A line may name its event in the field `event`. */
export function noticeOf({ actor: source, level, message, fields }: LogLine): LogEvent {
  const named = String(fields?.['event']);
  const event = Object.hasOwn(EVENTS, named) ? (named as EventName) : 'notice';
  // The gateway logs under the server's address, such as `@a`.
  return { event, level, source: source.startsWith('@') ? 'server' : source, message };
}

const FIRST_START = ['debug', 'started'] as const;
const RESTART = ['info', 'restarted'] as const;
const STOPPED = ['debug', 'stopped'] as const;
const KILLED = ['warn', 'was killed'] as const;

function isMember(
  node: string,
  { configuration: { voters, outgoing, learners } }: Status,
): boolean {
  return voters.includes(node) || outgoing.includes(node) || learners.includes(node);
}

/** A dead replica has no term and no indexes, so it has none of these samples. */
function collectProgress(
  add: AddSample,
  { stats, groupCommitIndex }: LocalReplica,
  labels: { readonly group: number; readonly replica: string },
): void {
  const [commitIndex, appliedIndex] = [stats.get('commitIndex'), stats.get('appliedIndex')];
  const lag = Math.max(groupCommitIndex, commitIndex, appliedIndex) - appliedIndex;
  add('replica_term', stats.get('term'), labels);
  add('replica_commit_index', commitIndex, labels);
  add('replica_applied_index', appliedIndex, labels);
  add('replica_lag_entries', lag, labels);
  add('replica_log_bytes', stats.get('logBytes'), labels);
}

/** Only the replicas of a key/value store report watchers, and only those have these samples. */
function collectKeys(
  add: AddSample,
  capacity: CapacityMonitor | undefined,
  { group, nodes }: { readonly group: number; readonly nodes: readonly string[] },
): void {
  const counts = nodes.flatMap((node) => capacity?.memoryOf([node])?.watcherCount ?? []);
  if (counts.length === 0) return;
  add('keys', capacity?.memoryOf(nodes)?.keys, { group });
  add('watchers', Math.max(...counts), { group });
}
