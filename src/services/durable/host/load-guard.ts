/**
 * Upgrades instances for background work, which has no caller that could give up. A `migrate` may
 * hang or crash its process, so the store counts each attempt first. An instance that cannot be
 * loaded is suspended until a host loads it. The commits here change only the record's header.
 */
import {
  machineOf,
  PLAIN_COMMIT,
  shardOf,
  TRACKED_COMMIT,
  type View,
} from '../../../../actors/durable/protocol.js';
import { restartsMax } from '../../../../machines/durable/crash-count.js';
import type { Loading } from '../../../../machines/durable/header.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { Definition } from '../definition.js';
import type { Request, Result } from '../instance/calls.js';
import type { Commit } from '../instance/commit.js';
import { loadFailure, suspended } from '../instance-errors.js';
import { laterStampOf, type Standing } from '../link/own-deploys.js';
import type { LinkOwner } from '../link/shard-link.js';
import type { HostSettings } from '../ports.js';
import {
  ERROR_CHARS_MAX,
  hasValidLock,
  headerOf,
  indexedStateOf,
  recordOf,
  stateOf,
} from '../record/header.js';
import { Semaphore } from '../semaphore.js';
import { migrationOf } from '../xstate/fingerprint.js';
import { loadTree, outlineOf, upgradeBeforeFailure } from '../xstate/record.js';

interface GuardedHost extends LinkOwner {
  call(key: string, request: Request, done: (result: Result) => void): unknown;
  standingOf(key: string): Standing | undefined;
}

/** `busy` asks for another attempt later. An error says why the instance cannot be loaded. */
export type LoadOutcome = 'done' | 'busy' | ConclaveError;
type Done = (outcome: LoadOutcome) => void;

/** @internal */
export class LoadGuard {
  readonly #host: GuardedHost;
  readonly #settings: HostSettings;
  /** Repeated attempts run one at a time, so that a crash counts against only one instance. */
  readonly #repeats: Semaphore;

  constructor(host: GuardedHost, settings: HostSettings) {
    this.#host = host;
    this.#settings = settings;
    this.#repeats = new Semaphore(1, (run) => host.ports.loop.gather(run));
  }

  /** Loads the instance without `migrate`. It is `unfit` if it needs `migrate`, or is refused. */
  inspect({ key, record, committedMicros }: View): 'current' | 'outdated' | 'unfit' {
    if (stateOf(record) === '') return 'current';
    const given = this.#definitionOf(key);
    const definition = { ...given, migrate: given.migrate && (() => undefined) };
    try {
      const rolledBack = this.#host.standingOf(key)?.rolledBack;
      const options = { key, definition, post: () => {}, rolledBack: () => rolledBack };
      const tree = loadTree(options, stateOf(record), committedMicros).retime();
      const isOutdated = upgradeBeforeFailure(options, record) !== undefined || tree.isOutdated;
      return isOutdated || headerOf(record).loading ? 'outdated' : 'current';
    } catch {
      return 'unfit';
    }
  }

  /** `isAgreed` says that all hosts have this machine, so one refusal suspends the instance. */
  upgrade(view: View, isAgreed: boolean, done: Done): void {
    const { loading } = headerOf(view.record);
    const isRecent = view.nowMicros < view.committedMicros + 1000 * this.#host.leaseMs;
    if (stateOf(view.record) === '') done('done');
    else if (loading?.error !== undefined) {
      const isKnown = loading.migration === migrationOf(this.#definitionOf(view.key));
      if (isKnown) this.#load(view, (it) => done(it === 'busy' ? it : 'done'));
      else this.#attempt(view, 1, true, done);
    } else if (hasValidLock(view) || (loading && isRecent)) done('busy');
    else if (loading === undefined) this.#attempt(view, 1, isAgreed, done);
    else {
      const release = this.#repeats.acquire(() => {
        this.#attempt(view, loading.attempts + 1, isAgreed, (outcome) => {
          release();
          done(outcome);
        });
      });
    }
  }

  #attempt(view: View, attempts: number, isAgreed: boolean, done: Done): void {
    const { key } = view;
    const loading = { attempts, migration: migrationOf(this.#definitionOf(key)) };
    const attemptsMax = restartsMax(this.#settings.maxAttempts) + 1;
    if (attempts > attemptsMax) {
      const error = `${attemptsMax} processes stopped or hung during its migration; fix 'migrate'`;
      const fatal = { ...(headerOf(view.record).loading as Loading), error, isFatal: true };
      this.#release(view, fatal, suspended(key, error, false), done);
      return;
    }
    this.#store(view, loading, 'kept', done, (counted) => {
      this.#load(counted, (outcome) => {
        const isLast = isAgreed || attempts === attemptsMax;
        if (typeof outcome === 'string' || !(isLast || counted.isOwner)) return done(outcome);
        const suspension = isLast && { error: outcome.message.slice(0, ERROR_CHARS_MAX) };
        this.#release(counted, { ...loading, ...suspension }, outcome, done);
      });
    });
  }

  #load(view: View, done: Done): void {
    this.#host.call(view.key, { type: 'upgrade' }, (result) => {
      if (!(result instanceof ConclaveError)) return done('done');
      if (this.#isOfLaterDeploy(view)) return done('busy');
      const isTooLarge = result.code === 'LIMIT' && result.cause !== undefined;
      const isRefused = ['INCOMPATIBLE', 'STEP_FAILED', 'SUSPENDED'].includes(result.code);
      done(isTooLarge || isRefused ? result : 'busy');
    });
  }

  /** Leaves the jobs without an owner, so that the next host to load the instance runs them. */
  #release(view: View, loading: Loading, error: ConclaveError, done: Done): void {
    this.#store(view, loading, 'none', done, (stored) => {
      // The shard sends no notice of a host's own commit, but this host must stop its callbacks.
      this.#host.update({ view: stored, term: 0, cause: 'notice', events: [] });
      done(error);
    });
  }

  #store(
    view: View,
    loading: Loading,
    jobs: Commit['jobs'],
    failed: Done,
    next: (stored: View) => void,
  ): void {
    if (this.#host.isClosed || this.#isOfLaterDeploy(view)) {
      failed('busy');
      return;
    }
    let commit: Commit;
    try {
      commit = this.#commitOf(view, loading, jobs);
    } catch (error) {
      failed(loadFailure(view.key, error));
      return;
    }
    const link = this.#host.link(shardOf(view.key, this.#host.ports.shards));
    link.request(TRACKED_COMMIT, commit, (reply) => {
      if (reply instanceof ConclaveError || reply.status !== 'done') return failed('busy');
      const { version, isOwner, nowMicros } = reply;
      const { record } = commit;
      next({ ...view, record, version, isOwner, nowMicros, committedMicros: nowMicros });
    });
  }

  /** Unless it is suspended, the instance becomes due after a lease, for the next attempt. */
  #commitOf(
    { key, record, version, committedMicros }: View,
    loading: Loading,
    jobs: Commit['jobs'],
  ): Commit {
    const outline = outlineOf(record, committedMicros);
    const { snapshot, hasJobs, state } = outline;
    const header = { ...headerOf(record), loading };
    // A lock counts from the last commit, and this commit must not renew an expired lock.
    if (header.hold?.type === 'locked') header.hold = { ...header.hold, forMicros: 0 };
    const isFinished = snapshot.status !== 'active';
    const isIdle = isFinished || loading.error !== undefined;
    const leaseMicros = 1000 * this.#host.leaseMs;
    return {
      ...PLAIN_COMMIT,
      ...{ host: this.#host.name, leaseMicros, key, expected: version, isFinished },
      record: recordOf(header, state),
      state: indexedStateOf(snapshot, header, outline),
      jobs: hasJobs && !isFinished ? jobs : 'none',
      timerInMicros: isIdle ? Infinity : leaseMicros,
    };
  }

  /** The processes of the newer deploy upgrade the instance instead. */
  #isOfLaterDeploy(view: View): boolean {
    return laterStampOf(this.#host.standingOf(view.key), view) !== undefined;
  }

  #definitionOf(key: string): Definition {
    return this.#settings.definitions.get(machineOf(key)) as Definition;
  }
}
