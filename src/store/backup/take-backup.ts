/**
 * Takes a backup of a running store, through any of its servers. It captures all groups at one
 * consistent cut, and then fetches each shard in chunks from its group's leader. One chunk is in
 * flight at a time, so the consumer's speed sets the pace. See docs/inside/storage.md.
 */

import { randomUUID } from 'node:crypto';
import { ByteReader } from '../../../actors/codec/bytes.js';
import {
  type BackupQuery,
  type BackupReply,
  decodeBackupReply,
  encodeBackupQuery,
  highestWatermarks,
} from '../../../actors/rsm/backup-protocol.js';
import { CAPTURES_MAX, isLastChunk, PAUSE_MICROS_MAX } from '../../../actors/rsm/backup-source.js';
import { type Abortable, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import { performance, sleep, unixMs } from '../../runtime/support/timers.js';
import type { BaseClient } from '../clients/base-client.js';
import type { LogEvent } from '../telemetry/events.js';
import {
  BackupEncoder,
  type BackupHeader,
  type BackupInfo,
  type BackupStream,
} from './backup-file.js';
import { withLog } from './backup-log.js';
import { type Cut, type CutPorts, captureCut } from './consistent-cut.js';
import { type BackupDestination, saveBackup } from './save-backup.js';

/** The timeout of one query. The query is then sent again, to the group's current replicas. */
const QUERY_MS = 2_000;
/** A backup fails when the controller or a group has not answered for this long. */
const UNAVAILABLE_MS = 30_000;
/** A backup fails sooner if most replicas of a group are known to be down for this long. */
const NO_MAJORITY_MS = 3_000;
/** The captures that are not being read are renewed at this interval. */
const KEEP_ALIVE_MS = 10_000;
/** A backup starts again when a leader changes. It fails after this many attempts. */
const ATTEMPTS_MAX = 10;
const BACKOFF_MS = 100;

/** The groups of a store, as a backup needs them. */
export interface BackupSubject {
  readonly description: Pick<
    BackupHeader,
    'content' | 'shards' | 'isSharded' | 'cluster' | 'store'
  >;
  /** The newest cluster version whose formats a capture can have. */
  clusterVersion(): number;
  isClosed(): boolean;
  /** Names a group that has too few running and reachable replicas to elect a leader. */
  whyNoMajority(): string | undefined;
  report(event: LogEvent): void;
  /** The groups that may hold shards. Undefined if the controller did not answer in time. */
  groups(): Promise<readonly SubjectGroup[] | undefined>;
}

export interface SubjectGroup {
  readonly gid: number;
  /** Differs between all generations of all groups. */
  readonly generation: string;
  /** A client of the group's current replicas. Undefined once the group is retired. */
  client(): Pick<BaseClient, 'ask'> | undefined;
}

/** The attempt has failed, but another one may succeed. The message is the reason. */
class AttemptFailed extends Error {}

/** The `backup` method of every kind of store. */
export async function backUp(
  subject: BackupSubject,
  destination: BackupDestination,
  options: Abortable | undefined,
): Promise<BackupInfo> {
  checkOptions('backup', options, { signal: 0 });
  const signal = signalOf(options);
  return saveBackup(takeBackup(subject, signal), destination, signal);
}

/** Throws `TIMEOUT`, `BUSY`, `REFUSED`, `APP`, `CLOSED` or `INTERRUPTED`. */
export function takeBackup(subject: BackupSubject, signal?: AbortSignal): BackupStream {
  return withLog(withRetries(subject, signal), subject.report);
}

async function* withRetries(subject: BackupSubject, signal?: AbortSignal): BackupStream {
  const encoder = new BackupEncoder();
  for (let count = 1; ; count++) {
    const attempt = new Attempt(subject, signal);
    try {
      yield* attempt.run(encoder);
      break;
    } catch (error) {
      if (!(error instanceof AttemptFailed)) throw error;
      if (count === ATTEMPTS_MAX) {
        const message = `the backup failed ${count} times, the last time because ${error.message}`;
        throw new ConclaveError('BUSY', `${message}: try again when the store is stable`);
      }
    } finally {
      attempt.release();
    }
    await sleep(count * BACKOFF_MS, { signal });
  }
  return yield* encoder.end();
}

/** Awaits a promise inside a generator, whose driver passes the result back. */
function* awaited<T>(promise: Promise<T>): Generator<Promise<unknown>, T> {
  return yield promise;
}

class Attempt {
  readonly #id = randomUUID();
  readonly #subject: BackupSubject;
  readonly #signal: AbortSignal | undefined;
  /** The groups that may have a pause or a capture of this attempt. */
  #groups: readonly SubjectGroup[] = [];
  #renewedMs = 0;

  constructor(subject: BackupSubject, signal: AbortSignal | undefined) {
    this.#subject = subject;
    this.#signal = signal;
  }

  async *run(encoder: BackupEncoder): AsyncGenerator<Uint8Array> {
    const { captures, sources } = await this.#capture();
    const { description } = this.#subject;
    const header = { ...description, createdMs: unixMs(), ...highestWatermarks(captures) };
    yield encoder.begin(header, this.#subject.clusterVersion());
    for (let shard = 0; shard < header.shards; shard++) {
      const group = sources.get(shard)?.group as SubjectGroup;
      yield encoder.shard();
      for (let number = 0, isLast = false; !isLast; number++) {
        this.#keepAlive();
        const chunk = await this.#fetch(group, { operation: 'chunk', shard, number });
        isLast = isLastChunk(chunk);
        yield* encoder.data(chunk);
      }
    }
  }

  /** Ends the pauses and frees the captures. If a query is lost, they expire. */
  release(): void {
    this.#notify('release');
    this.#groups = [];
  }

  async #capture(): Promise<Cut<SubjectGroup>> {
    const ports: CutPorts<SubjectGroup, Promise<unknown>> = {
      groups: () => awaited(this.#currentGroups()),
      askAll: (groups, operation, tokens = []) => {
        this.#groups = groups;
        this.#renewedMs = performance.now();
        const replies = groups.map(async (group, at) => {
          if (operation === 'keepAlive') return (await this.#ask(group, { operation })).body;
          if (operation === 'pause') return this.#pause(group);
          return this.#fetch(group, { operation, number: tokens[at] ?? 0 });
        });
        return awaited(Promise.all(replies));
      },
    };
    const steps = captureCut(ports, this.#subject.description.shards);
    let step = steps.next();
    while (step.done !== true) step = steps.next(await step.value);
    if (step.value === undefined) throw new AttemptFailed('a group joined');
    return step.value;
  }

  async #pause(group: SubjectGroup): Promise<Uint8Array> {
    const query = encodeBackupQuery({ operation: 'pause', id: this.#id });
    const outcome = await group.client()?.ask('read', query, PAUSE_MICROS_MAX / 1000, this.#signal);
    const reply = outcome?.ok ? decodeBackupReply(outcome.result) : undefined;
    if (reply?.status === 'ok') return reply.body;
    throw new AttemptFailed(`the leader of group ${group.gid} did not answer in time`);
  }

  #currentGroups(): Promise<readonly SubjectGroup[]> {
    return this.#untilAnswered('the controller', () => this.#subject.groups());
  }

  #keepAlive(): void {
    if (performance.now() < this.#renewedMs + KEEP_ALIVE_MS) return;
    this.#renewedMs = performance.now();
    this.#notify('keepAlive');
  }

  #notify(operation: BackupQuery['operation']): void {
    if (this.#subject.isClosed()) return;
    const query = encodeBackupQuery({ operation, id: this.#id });
    for (const group of this.#groups) void group.client()?.ask('read', query, QUERY_MS);
  }

  /** Resolves with the body of a successful reply. */
  async #fetch(group: SubjectGroup, query: Omit<BackupQuery, 'id'>): Promise<Uint8Array> {
    const { status, body } = await this.#ask(group, query);
    if (status === 'ok') return body;
    if (status === 'gone') {
      throw new AttemptFailed(`group ${group.gid} changed its leader, or the reader was too slow`);
    }
    if (status === 'busy') throw tooManyBackups();
    throw new ConclaveError('APP', `the state has no snapshot: ${new ByteReader(body).text()}`);
  }

  #ask(group: SubjectGroup, query: Omit<BackupQuery, 'id'>): Promise<BackupReply> {
    const bytes = encodeBackupQuery({ ...query, id: this.#id });
    return this.#untilAnswered(`group ${group.gid}`, async () => {
      const client = this.#groups.includes(group) ? group.client() : undefined;
      if (client === undefined) throw new AttemptFailed(`group ${group.gid} left`);
      const outcome = await client.ask('read', bytes, QUERY_MS, this.#signal);
      return outcome.ok ? decodeBackupReply(outcome.result) : undefined;
    });
  }

  async #untilAnswered<T>(title: string, ask: () => Promise<T | undefined>): Promise<T> {
    const startedMs = performance.now();
    for (;;) {
      this.#signal?.throwIfAborted();
      if (this.#subject.isClosed()) {
        throw new ConclaveError('CLOSED', 'the store was closed before the backup was complete');
      }
      const problem = this.#subject.whyNoMajority();
      const limitMs = problem === undefined ? UNAVAILABLE_MS : NO_MAJORITY_MS;
      if (performance.now() > startedMs + limitMs) {
        throw unavailable(problem ?? `${title} has had no leader for ${UNAVAILABLE_MS / 1000} s`);
      }
      const answer = problem === undefined ? await ask() : undefined;
      if (answer !== undefined) return answer;
      await sleep(BACKOFF_MS, { signal: this.#signal });
    }
  }
}

function unavailable(reason: string): ConclaveError {
  const remedy =
    "start its servers or, if they are lost, run 'conclave recover' on a surviving server";
  return new ConclaveError('TIMEOUT', `cannot take a backup, because ${reason}: ${remedy}`);
}

export function tooManyBackups(): ConclaveError {
  const message = `${CAPTURES_MAX()} backups are in progress: try again in a minute`;
  return new ConclaveError('BUSY', message);
}
