/** Runs a history of deploys with real hosts, sweepers and shards, and checks the guarantees. */
import { isDeepStrictEqual } from 'node:util';
import type { StateValue } from 'xstate';
import { clientAddress } from '../../../../actors/client-address.js';
import { idOf, machineOf, type View } from '../../../../actors/durable/protocol.js';
import { readHistory } from '../../../../src/services/durable/api/stored-instances.js';
import type { Commit } from '../../../../src/services/durable/instance/commit.js';
import { headerOf } from '../../../../src/services/durable/record/header.js';
import { contentsOf } from '../../../../src/services/durable/xstate/record.js';
import { storedView, type Untyped } from '../fixtures.js';
import { TestCluster, type TestProcess } from '../test-cluster.js';
import {
  checkEvents,
  checkOverdue,
  checkTimers,
  type EventTrace,
  LONGEST_WAIT_MS,
  type Outcome,
  type Violation,
} from './checks.js';
import { type History, INSTANCES, LEASE_MS, type Step } from './history.js';
import { inboxOf, Operator } from './operator.js';
import {
  isAboutTimers,
  keyOfPart,
  type LogEntry,
  machineOfRelease,
  migrateOfRelease,
  outlineOf,
  type Release,
  SERVICE,
  type SentEvent,
  timersOf,
} from './releases.js';
import { isRenumbering } from './timer-edits.js';

interface Process {
  readonly handle: TestProcess;
  readonly release: number;
  readonly isWorker: boolean;
  isAlive: boolean;
  /** The instances to which it has sent an event or an operator's command. */
  readonly called: Set<string>;
  /** A process that was cut off may not have been able to object to a sweep. */
  wasPaused: boolean;
}

const SHARDS = 2;
const HISTORY = { maxSteps: 1_000, maxBytes: 1024 * 1024 };
const PING = { type: 'ping' };
/** The service may have been written for any release. */
const UNKNOWN_RELEASE = -1;

export async function runHistory(history: History): Promise<readonly Violation[]> {
  const run = new HistoryRun(history);
  await run.create();
  for (const step of history.steps) await run.take(step);
  await run.finish();
  return run.violations;
}

class HistoryRun {
  readonly violations: Violation[] = [];
  readonly #history: History;
  readonly #cluster = new TestCluster(SHARDS);
  readonly #operator = new Operator(this.#cluster);
  /** In the order of their starts. The processes of the run itself have negative numbers. */
  readonly #processes = new Map<number, Process>();
  /** By instance: the releases that have stepped it, or have sent it a message. */
  readonly #touched = new Map(INSTANCES.map((id) => [id, new Set([0])]));
  readonly #kept = new Map<number, { value: StateValue; by: Release }>();
  readonly #notified: EventTrace['notified'][number][] = [];
  #service: TestProcess | undefined;
  /** By instance: its last committed state. */
  readonly #views = new Map<string, View>();

  constructor(history: History) {
    this.#history = history;
    this.#cluster.sweeps = true;
    this.#cluster.onCommit = (commit) => this.#committed(commit);
    if (!history.storesShapes) this.#cluster.limits = { 'durable.shapeChars': 1 };
  }

  async create(): Promise<void> {
    const first = await this.#start(-1, 0, 'caller');
    for (const id of INSTANCES) {
      first.called.add(id);
      await first.handle.create(id);
    }
    await this.#stop(first);
  }

  async take(step: Step): Promise<void> {
    if (step.type === 'wait') return this.#cluster.advance(step.ms);
    if (step.type === 'rollback') return this.#operator.rollBack();
    if (step.type === 'notify') return this.#notify(step.sent);
    if (step.type === 'start') await this.#start(step.process, step.release, step.role);
    const process = this.#processes.get(step.process);
    if (!process?.isAlive || step.type === 'start') return;
    const { handle } = process;
    if (step.type === 'stop') await this.#stop(process);
    else if (step.type === 'crash') crashAfter(process, step.afterRequests);
    else if (step.type === 'pause') {
      process.wasPaused = true;
      handle.disconnect();
      handle.backend.host.ports.loop.after(step.ms, handle.reconnect);
    } else if (step.type === 'watch') handle.get(step.id).subscribe({ error: () => {} });
    else if (step.type === 'read') this.#call(process, step.id, handle.get(step.id).getSnapshot());
    else {
      const ref = handle.get(step.id);
      process.called.add(step.id);
      if (step.type === 'go' || step.type === 'emit') this.#call(process, step.id, ref.send(step));
      else void ref[step.type]().catch(() => {});
    }
    await this.#cluster.advance();
  }

  /** Replaces all processes with the last release, and checks what becomes of each instance. */
  async finish(): Promise<void> {
    const { releases, last } = this.#history;
    for (const process of this.#processes.values()) kill(process);
    await this.#cluster.advance();
    const check = await this.#operator.check(this.#optionsOf(last));
    const checked = await Promise.all(INSTANCES.map((id) => this.#outcomeOf(id)));
    const waiting = INSTANCES.flatMap((id) => inboxOf(storedView(this.#cluster, id)));
    const worker = await this.#start(-2, last, 'worker');
    for (const id of INSTANCES) {
      const error = await this.#errorOf(worker.handle.get(id).getSnapshot());
      if (!error?.includes('a later deploy') || /rollback/.test(check.text)) continue;
      this.#fail(4, 'the check has not announced a rollback', `${check.text}${error}`);
    }
    await this.#cluster.advance(12 * LEASE_MS + LONGEST_WAIT_MS);
    const outcomes = await Promise.all(INSTANCES.map((id) => this.#outcomeOf(id)));
    const stuck = await this.#checkStuck(worker);
    if (!this.#isPredicted(check.broken, stuck, { checked, waiting, outcomes })) {
      this.#fail(4, 'the check has mispredicted', `${check.text}but stuck are: ${stuck}`);
    }
    const started = [...this.#processes.values()].map((it) => releases[it.release] as Release);
    const trace = { started, kept: this.#kept, notified: this.#notified };
    this.violations.push(...checkEvents(this.#history, outcomes, trace));
    for (const outcome of outcomes) {
      this.violations.push(...checkTimers(releases, outcome));
      if (stuck.includes(outcome.id)) continue;
      this.violations.push(...checkOverdue(this.#history, outcome, this.#cluster.nowMs));
    }
  }

  /** `checked` has the instances at the time of the check, and `waiting` their inboxes' events. */
  #isPredicted(
    broken: number,
    stuck: readonly string[],
    { checked, waiting, outcomes }: { checked: Outcome[]; waiting: number[]; outcomes: Outcome[] },
  ): boolean {
    const delayed = checked.flatMap(({ pending }) => pending);
    // The check cannot know the state in which a delayed message will find its recipient.
    const moved = INSTANCES.filter((_, at) => {
      const steps = outcomes[at]?.steps.slice(checked[at]?.steps.length) ?? [];
      return steps.some((it) => it.source !== 'migration' && !isDeepStrictEqual(it.from, it.to));
    });
    const foreseeable = stuck.filter((id) => {
      const view = storedView(this.#cluster, id);
      const [message = -1] = inboxOf(view);
      return (
        headerOf(view.record).loading || (moved.includes(id) ? waiting : delayed).includes(message)
      );
    });
    // A sender that is stuck itself has not sent its delayed messages yet.
    const awaiting = outcomes.flatMap(({ log, pending }) => {
      return log.flatMap((it) => (it.type === 'sent' && pending.includes(it.id) ? it.to : []));
    });
    const possible = INSTANCES.filter((id) => [...stuck, ...moved, ...awaiting].includes(id));
    return foreseeable.length <= broken && broken <= possible.length;
  }

  /** Returns the ids of the instances that reject an event. */
  async #checkStuck({ handle }: Process): Promise<readonly string[]> {
    const metrics = await this.#operator.metrics();
    const listed = await this.#operator.list();
    const stuck: string[] = [];
    for (const { id, status, error: remedy = '' } of listed) {
      const error = await this.#errorOf(handle.get(id).send(PING));
      if (error === undefined) continue;
      stuck.push(id);
      if (error.includes('timer') && changesOnlyNumbers(this.#history)) {
        this.#fail(4, 'a change of numbers was refused', error);
      }
      if (!/migrate|skip\(\)/.test(remedy)) {
        this.#fail(4, 'the list has no remedy', `${status} ${remedy}, but: ${error}`);
      }
    }
    const { durable_suspended_instances: suspended, durable_retrying_instances: blocked } = metrics;
    if (
      Number(suspended) + Number(blocked) !== stuck.length ||
      metrics['durable_overdue_seconds']
    ) {
      this.#fail(4, 'the metrics are wrong', `${JSON.stringify(metrics)}, but stuck: ${stuck}`);
    }
    return stuck;
  }

  async #outcomeOf(id: string): Promise<Outcome> {
    const view = storedView(this.#cluster, id);
    const { value, context, timers } = contentsOf(view) as Untyped;
    const { steps } = await readHistory(this.#operator.reader, view.key);
    const pending = [...timers.map((it: Untyped) => it.event.id), ...inboxOf(view)];
    return { id, value, log: context.log, steps, pending };
  }

  #optionsOf(position: number) {
    const { releases, hasPlainActions } = this.#history;
    const release = releases[position] as Release;
    const build = { release, position, hasPlainActions, nowMs: () => this.#cluster.nowMs };
    const migrate = migrateOfRelease(build);
    const options = { leaseMs: LEASE_MS, repeatActions: true, history: HISTORY };
    return {
      ...options,
      machines: { m: machineOfRelease(build) },
      migrate: { m: migrate },
    };
  }

  async #start(number: number, release: number, role: 'worker' | 'caller'): Promise<Process> {
    const options = this.#optionsOf(release) as Untyped;
    const address = clientAddress(role, `p${number}`);
    const handle = this.#cluster.start(options.machines.m, options, address);
    const flags = { isAlive: true, called: new Set<string>(), wasPaused: false };
    const process = { handle, release, isWorker: role === 'worker', ...flags };
    this.#processes.set(number, process);
    await this.#cluster.advance();
    return process;
  }

  async #notify(sent: SentEvent): Promise<void> {
    this.#service ??= this.#cluster.start(SERVICE, { machines: { service: SERVICE } }, 'service');
    this.#notified.push({ ...sent, starts: this.#processes.size });
    this.#touched.get(sent.to)?.add(UNKNOWN_RELEASE);
    const ref = await this.#service.create(`${sent.id}`, undefined, 'service');
    await ref.send({ type: 'notify', sent });
    await this.#cluster.advance();
  }

  async #stop(process: Process): Promise<void> {
    void process.handle.close();
    await this.#cluster.advance();
    kill(process);
  }

  /** Only another release's work may make an instance refuse a process. */
  #call({ release }: Process, id: string, call: Promise<unknown>): void {
    call.catch(({ code, message }) => {
      if (code === 'CLOSED' || code === 'TIMEOUT') return;
      if ([...(this.#touched.get(id) ?? [])].some((it) => it !== release)) return;
      this.#fail(3, 'a call was refused without a step of another release', message);
    });
  }

  /** The message of the call's error, after the time that an expired lock may need. */
  async #errorOf(call: Promise<unknown>): Promise<string | undefined> {
    let outcome: { readonly message?: string } | undefined;
    const end = (it: typeof outcome): void => {
      outcome = it;
    };
    call.then(() => end({}), end);
    await this.#cluster.advance();
    if (outcome === undefined) await this.#cluster.advance(3 * LEASE_MS);
    return outcome === undefined ? 'the call hangs' : outcome.message;
  }

  #committed({ key, host, consumed }: Pick<Commit, 'key' | 'host' | 'consumed'>): void {
    if (machineOf(key) !== 'm') return;
    const id = idOf(key);
    const all = [...this.#processes.values()];
    const process = all.find((it) => it.handle.backend.host.name === host) as Process;
    const before = this.#views.get(id);
    const view = storedView(this.#cluster, id);
    const { value, context, setAside } = contentsOf(view) as Untyped;
    this.#views.set(id, view);
    const keeping = { value, by: this.#history.releases[process.release] as Release };
    for (const event of setAside) if (!this.#kept.has(event.id)) this.#kept.set(event.id, keeping);
    const { hold } = headerOf(view.record);
    const [message] = inboxOf(view);
    const isBlocked = hold?.type === 'backoff' && hold.error.includes('skip()');
    if (isBlocked && message !== undefined && !this.#kept.has(message))
      this.#kept.set(message, keeping);
    for (const entry of context.log as LogEntry[]) {
      if (entry.type === 'sent') this.#touched.get(entry.to)?.add(entry.release);
    }
    const hasMessages = consumed > 0 || message !== undefined;
    const hasWork = hasMessages || before === undefined || this.#hasDueWork(before, process);
    const isOld = (it: Process): boolean =>
      it.isAlive && !it.wasPaused && this.#differ(it, process);
    if (process.called.has(id) || hasWork || !all.slice(0, all.indexOf(process)).some(isOld)) {
      this.#touched.get(id)?.add(process.release);
    } else this.#fail(3, 'a process that only reads has changed an instance', `${key} by ${host}`);
  }

  /** Callbacks may need a worker at any time, and so may an instance that others cannot load. */
  #hasDueWork(stored: View, { isWorker }: Process): boolean {
    const view = { ...stored, nowMicros: 1000 * this.#cluster.nowMs };
    const hasDueTimer = contentsOf(view).timers.some(({ remainingMs }) => remainingMs === 0);
    const { pending, loading } = headerOf(view.record);
    const needsWorker = /price|stock/.test(view.record) || loading !== undefined;
    return (isWorker && needsWorker) || hasDueTimer || pending.length > 0;
  }

  #differ(a: Process, b: Process): boolean {
    const { releases } = this.#history;
    return outlineOf(releases[a.release] as Release) !== outlineOf(releases[b.release] as Release);
  }

  #fail(guarantee: Violation['guarantee'], kind: string, detail: string): void {
    this.violations.push({ guarantee, kind, detail });
  }
}

function changesOnlyNumbers({ releases, focus }: History): boolean {
  const timers = releases.map(timersOf);
  if (isAboutTimers(focus)) return timers.every((a) => timers.every((b) => isRenumbering(a, b)));
  return new Set(timers.map((it) => String(it.map(keyOfPart)))).size === 1;
}

function kill(process: Process): void {
  process.isAlive = false;
  process.handle.kill();
}

/** The process dies when the store has executed this many more of its requests. */
function crashAfter(process: Process, requests: number): void {
  const { ports } = process.handle.backend.host;
  const { request } = ports;
  let left = requests;
  if (left === 0) kill(process);
  ports.request = (...given) => {
    request(...given);
    if (--left === 0) kill(process);
  };
}
