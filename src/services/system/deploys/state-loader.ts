/**
 * Loads stored states into the running code, which may have been edited since. `startSystem`, the
 * simulator and `checkDeploy` all decide here whether a record fits. Nothing here writes.
 */
import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { transitionsOf } from '../../../runtime/chart-model/extract.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import { activeStatesOf, snapshotOf } from '../../../runtime/xstate/snapshots.js';
import type { SystemActor } from '../define.js';
import { memberOf } from '../messaging/addresses.js';
import { peer } from '../messaging/peers.js';
import { DeclaredWork } from '../storage/declared-work.js';
import {
  type ActorRecord,
  type ActorState,
  encodeRecord,
  hasSameWork,
  readRecord,
  stateMismatchOf,
  stateOf,
  versionOf,
  workMismatchOf,
} from '../storage/records.js';
import { type ChangedIds, changedIdsOf, withPresentIds } from './changed-ids.js';
import {
  hasExclusiveStates,
  type Migrated,
  type Misfit,
  migrated,
  type SystemMigrate,
  versionText,
} from './migration.js';
import { ambiguousStateOf, editedTimers, isOfAfter } from './timer-edits.js';

const NO_WORK = new DeclaredWork('');

export interface LoadOptions {
  /** Only a deploy calls `migrate`. A restart has not checked the states of the other actors. */
  readonly isDeploy: boolean;
  /** The time from which new timers count. */
  unixMs(): number;
}

export interface LoadedState {
  readonly state: ActorState;
  /** Set if the load has changed the state. This record must then replace the stored one. */
  readonly record?: Uint8Array;
}

/** One stored state. `headerBytes` is the size of the header with which the log stores it. */
interface Stored {
  readonly name: Address;
  readonly record: ActorRecord;
  readonly headerBytes: number;
}

/** Loads the states of one named actor or family. */
export class StateLoader {
  /** The fields of the initial context that a loaded state lacks, with their positions in it. */
  readonly missingFields = new Map<string, number>();
  readonly spec: SystemActor;
  readonly #options: LoadOptions;
  /** Many records have the same list. */
  readonly #work = new Map<string, DeclaredWork>();
  /** The stored state values that the machine lacks, as JSON. XState is slow to refuse one. */
  readonly #removed = new Set<string>();
  /** By the id of the machine that has written a record. */
  readonly #changedIds = new Map<string, ChangedIds>();
  #initialFields: readonly string[] | undefined;

  constructor(spec: SystemActor, options: LoadOptions) {
    this.spec = spec;
    this.#options = options;
  }

  /** Throws `DATA_VERSION` if the bytes are not a record of this release. */
  load(name: Address, bytes: Uint8Array, headerBytes = 0): LoadedState | Misfit {
    const loaded = this.#load({ name, record: readRecord(bytes), headerBytes });
    if ('state' in loaded && this.#options.isDeploy) this.#compareFields(name, loaded.state);
    return loaded;
  }

  /** Returns the record from which a named actor continues. Throws `INCOMPATIBLE`. */
  loadActor(name: Address, bytes: Uint8Array): Uint8Array {
    const loaded = this.load(name, bytes);
    if ('problem' in loaded) throw incompatibleError('cannot load the stored state', loaded);
    return loaded.record ?? bytes;
  }

  #load(stored: Stored): LoadedState | Misfit {
    const { machine, migrate } = this.spec;
    const { record } = stored;
    const snapshot = this.#snapshotOf(record);
    const isOutdated =
      record.version !== machine.version && (migrate !== undefined || record.isBinding);
    const changed = stateMismatchOf(record, machine, snapshot);
    let misfit: Misfit | undefined;
    if (changed !== undefined) misfit = needsMigrate(changed, renaming(record, snapshot));
    else if (snapshot !== undefined) {
      const state = stateOf(record, snapshot);
      const isUnchanged = hasSameWork(record, snapshot);
      if (!isUnchanged) misfit = this.#misfitOfWork(record, snapshot);
      if (misfit === undefined && !isOutdated) {
        const edited = isUnchanged
          ? { state }
          : this.#rewritten(stored, state, versionOf(this.spec, state));
        if ('state' in edited) return edited;
        misfit = edited;
      }
    }
    if (migrate === undefined) return isOutdated ? otherVersion(record) : (misfit as Misfit);
    if (!this.#options.isDeploy) {
      const { problem } = misfit ?? otherVersion(record);
      return { problem, remedy: 'A restart does not migrate, so call startSystem again' };
    }
    return this.#migrate(stored, migrate, misfit?.problem);
  }

  #migrate(stored: Stored, migrate: SystemMigrate, problem?: string): LoadedState | Misfit {
    const { machine } = this.spec;
    const { record: old } = stored;
    const ids = getOrAdd(this.#changedIds, old.machine, () => changedIdsOf(machine, old.machine));
    const record = withSeparateData(withPresentIds(old, this.#workOf(old), ids));
    const id = memberOf(stored.name)?.key ?? stored.name;
    const result = migrated({ machine, migrate, record, work: this.#workOf(record), id, problem });
    if ('problem' in result) return result;
    return this.#rewritten({ ...stored, record }, result, versionOf(this.spec));
  }

  /** Returns undefined if `editedTimers` can adapt the record to the snapshot's states. */
  #misfitOfWork(record: ActorRecord, snapshot: AnyMachineSnapshot): Misfit | undefined {
    const work = this.#workOf(record);
    if (!work.differsOnlyInDelays(snapshot)) {
      return invokeMisfit(record, work, snapshot);
    }
    const state = ambiguousStateOf(snapshot, { work, timers: record.timers });
    if (state === undefined) return undefined;
    const problem = `'${state.id}' has lost and gained keys in 'after', but a timer has fired`;
    return needsMigrate(`${problem}. A migration starts all its timers afresh`, 'value, context');
  }

  /** Adapts the timers, and makes the new record. */
  #rewritten(
    { name, record, headerBytes }: Stored,
    { snapshot, invokes }: Migrated,
    version: ActorState['version'],
  ): LoadedState | Misfit {
    const { keepDeadlines } = this.spec;
    let timers: ActorState['timers'] = [];
    try {
      // A machine that finishes cancels all its timers, so none of them has fired.
      const work = record.status === 'done' ? NO_WORK : this.#workOf(record);
      const nowMs = keepDeadlines ? this.#options.unixMs() : undefined;
      const edit = { snapshot, work, timers: record.timers, self: selfOf(name), nowMs };
      if (snapshot.status === 'active') timers = editedTimers(edit);
    } catch (cause) {
      const remedy = "Compute the delay from the context, and fill in that with 'migrate'";
      return { problem: `a new timer cannot start: ${messageOf(cause)}`, remedy, cause };
    }
    timers = timers.filter((it) => !it.invoke || invokes.some(({ id }) => id === it.invoke));
    try {
      const finishedMs = snapshot.status === 'done' ? record.finishedMs : undefined;
      const bytes = encodeRecord({ snapshot, timers, invokes, finishedMs, version }, headerBytes);
      // The decoded copy shares no object with other members, or with the module.
      const copy = readRecord(bytes);
      return {
        state: stateOf(copy, Object.assign(snapshot, { context: copy.context })),
        record: bytes,
      };
    } catch (cause) {
      return { problem: messageOf(cause), remedy: 'Change the result of migrate', cause };
    }
  }

  #snapshotOf(record: ActorRecord): AnyMachineSnapshot | undefined {
    const removed = this.#removed;
    if (removed.size > 0 && removed.has(JSON.stringify(record.value))) return undefined;
    const { machine } = this.spec;
    const snapshot = snapshotOf(machine, { ...record, children: {} });
    if (snapshot !== undefined && !hasFormerRegions(record, machine)) return snapshot;
    removed.add(JSON.stringify(record.value));
    return undefined;
  }

  #workOf({ declared }: ActorRecord): DeclaredWork {
    return getOrAdd(this.#work, declared, () => new DeclaredWork(declared));
  }

  #compareFields(name: Address, { snapshot: { context } }: ActorState): void {
    this.#initialFields ??= initialFieldsOf(this.spec, name);
    if (typeof context !== 'object' || context === null) return;
    this.#initialFields.forEach((field, at) => {
      if (!(field in context)) this.missingFields.set(field, at);
    });
  }
}

/** `subject` names the actor or the members. */
export function incompatibleError(subject: string, misfit: Misfit): ConclaveError {
  const { problem, remedy, cause } = misfit;
  const message = `${subject}: ${problem}. It is kept. ${remedy}`;
  return new ConclaveError('INCOMPATIBLE', message, cause === undefined ? {} : { cause });
}

export function missingFieldsWarning(name: string, fields: readonly string[]): string {
  const listed = fields.map((it) => `'${it}'`).join(', ');
  const added = fields.map((it) => `${it}: VALUE`).join(', ');
  return (
    `stored states of '${name}' lack ${listed} of the initial context, which will read as ` +
    "undefined. Give the machine a new 'version', and add " +
    `migrate: ({ value, context }) => ({ value, context: { ${added}, ...context } })`
  );
}

/**
 * Whether the record is in several regions of a state that is no longer parallel. XState itself can
 * activate two children of such a state, through a history state or a transition with several
 * targets. For a machine with either, the record does not prove an edit.
 */
function hasFormerRegions({ value }: ActorRecord, machine: AnyStateMachine): boolean {
  if (!hasExclusiveStates(machine.root, value)) return false;
  const states = [...nodesOf(machine).values()];
  const hasHistory = states.some(({ type }) => type === 'history');
  return !hasHistory && states.flatMap(transitionsOf).every(({ target = [] }) => target.length < 2);
}

/**
 * The context may share an object with an invoke's input or a delayed event. If `migrate` converts
 * the context in place, it must not convert those as well.
 */
function withSeparateData(record: ActorRecord): ActorRecord {
  const invokes = record.invokes.map((it) => copyData(it));
  const timers = record.timers.map((it) => (isOfAfter(it) ? it : copyData(it)));
  return { ...record, invokes, timers };
}

/** If a new invoke replaces a pending one, `ended` would leave the actor waiting forever. */
function invokeMisfit(
  record: ActorRecord,
  work: DeclaredWork,
  snapshot: AnyMachineSnapshot,
): Misfit {
  const problem = workMismatchOf(record, snapshot);
  const declared = activeStatesOf(snapshot).flatMap((it) => it.invoke);
  const added = declared.filter((it) => !work.hasInvoke(it)).map(({ id }) => `'${id}'`);
  if (added.length === 0) return needsMigrate(problem, 'value, context');
  const removed = record.invokes.filter(({ id, src }) => {
    return !declared.some((it) => it.id === id && it.src === src);
  });
  if (removed.length === 0)
    return needsMigrate(problem, `value, context, ended: [${added.join(', ')}]`);
  const source = removed.length === 1 && added.length === 1 ? removed[0]?.id : 'OLD_ID';
  const inputs = added.map((id) => `${id}: inputs['${source}']`).join(', ');
  return needsMigrate(problem, `value, context, inputs: { ${inputs} }`, 'value, context, inputs');
}

/** `result` and `given` are the source text of the fields that `migrate` returns and reads. */
function needsMigrate(problem: string, result: string, given = 'value, context'): Misfit {
  const example = `migrate: ({ ${given} }) => ({ ${result} })`;
  return { problem, remedy: `Run the earlier code, or add this next to 'machine':\n  ${example}` };
}

function renaming({ value }: ActorRecord, snapshot: AnyMachineSnapshot | undefined): string {
  if (snapshot !== undefined) return 'value, context';
  const test =
    typeof value === 'string'
      ? `value === '${value}'`
      : `JSON.stringify(value) === '${JSON.stringify(value)}'`;
  return `value: ${test} ? 'NEW_STATE' : value, context`;
}

function otherVersion({ version }: ActorRecord): Misfit {
  const example = 'migrate: ({ version, value, context }) => ({ value, context })';
  return {
    problem: `it has ${versionText(version)}, whose code may give the context another meaning`,
    remedy: `Run that version, or convert the context with this, next to 'machine':\n  ${example}`,
  };
}

/** Stands for `self` in the functions that only compute a value, such as `keyOf(self)`. */
function selfOf(name: Address): object {
  return Object.defineProperties(peer(name), { id: { value: name }, sessionId: { value: name } });
}

/** A field that starts as undefined reads the same when it is missing. */
function initialFieldsOf({ machine, input }: SystemActor, name: Address): string[] {
  const { context } = machine.config;
  try {
    const args = { input: copyData(input), self: selfOf(name) };
    const initial = typeof context === 'function' ? context(args) : context;
    return Object.keys(initial ?? {}).filter((field) => initial[field] !== undefined);
  } catch {
    return [];
  }
}
