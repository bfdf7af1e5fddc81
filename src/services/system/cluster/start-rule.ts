/**
 * Decides when the start of a server ends. The old version keeps storing states until its handover,
 * so only a takeover proves that a new version fits. The start that gives a version its majority
 * therefore waits for that takeover. A rolling restart then stops while an old server still runs.
 */
import { failureError } from '../../../runtime/host/failure.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { ClusterServer, ServerPorts } from './server.js';
import { type ClusterView, isMajority, type ServerStatus } from './takeover-rule.js';

/** A server counts as down once it is disconnected, and has sent no status for this long. */
const DOWN_MS = 5_000;
const LOST_MAJORITY =
  'this version lost its majority before it took over, and the earlier version keeps serving; ' +
  'check the other servers, and then start this one again';

export type StartOutcome = 'waiting' | 'ready' | ConclaveError;
type StartingServer = Pick<ClusterServer, 'version' | 'activeVersion' | 'view'>;
type StartPorts = Pick<ServerPorts, 'loop' | 'isConnected'>;

export class StartRule {
  readonly #server: StartingServer;
  readonly #ports: StartPorts;
  readonly #beganMs: number;
  /** The last status of each server, even if that server has stopped since. */
  readonly #last = new Map<string, { readonly status: ServerStatus; readonly seenMs: number }>();
  #hadMajority = false;

  constructor(server: StartingServer, ports: StartPorts) {
    this.#server = server;
    this.#ports = ports;
    this.#beganMs = ports.loop.elapsedMs();
  }

  /** Poll this until the outcome is no longer `waiting`. */
  outcome(): StartOutcome {
    const { version, activeVersion } = this.#server;
    if (activeVersion === version) return 'ready';
    const view = this.#server.view();
    const { servers, statuses } = view;
    const seenMs = this.#ports.loop.elapsedMs();
    for (const [name, status] of statuses) this.#last.set(name, { status, seenMs });
    // The recorded version takes over without a majority.
    if (view.table.version === version) return 'waiting';
    const running = servers.filter((it) => statuses.get(it)?.version === version).length;
    if (isMajority(running, view)) {
      this.#hadMajority = true;
      return 'waiting';
    }
    const failures = this.#failures(view);
    if (isMajority(running + failures.length, view)) return failures[0] as ConclaveError;
    const unknown = servers.filter((it) => !statuses.has(it) && !this.#isDown(it)).length;
    if (activeVersion === undefined || isMajority(running + failures.length + unknown, view)) {
      return 'waiting';
    }
    return this.#hadMajority ? new ConclaveError('ACTOR_FAILED', LOST_MAJORITY) : 'ready';
  }

  /** Returns an error for each server that has failed to take over with this version. */
  #failures({ servers }: ClusterView): ConclaveError[] {
    return servers.flatMap((name) => {
      const { unfit } = this.#last.get(name)?.status ?? {};
      if (unfit?.version !== this.#server.version) return [];
      const error = failureError(unfit.failure);
      const problem = `server ${name} could not take over with this version, and needs a restart`;
      const cause = error.cause ?? error;
      return [new ConclaveError('ACTOR_FAILED', `${problem}: ${error.message}`, { cause })];
    });
  }

  #isDown(name: string): boolean {
    const { loop, isConnected } = this.#ports;
    const seenMs = this.#last.get(name)?.seenMs ?? this.#beganMs;
    return !isConnected(name) && loop.elapsedMs() - seenMs >= DOWN_MS;
  }
}
