/**
 * Loads stored states into the running code, which may have been edited since. `startSystem`, the
 * simulator and `checkDeploy` all decide here whether a record fits. Nothing here writes.
 */

import type { AnyMachineSnapshot } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import {
  hasExclusiveStates,
  mayOverlap,
  withoutOverlaps,
} from '../../../runtime/xstate/exclusive-states.js';
import { activeStatesOf, snapshotOf } from '../../../runtime/xstate/snapshots.js';
import type { SystemActor } from '../define.js';
import { memberOf } from '../messaging/addresses.js';
import { peer, peerData } from '../messaging/peers.js';
import { DeclaredWork } from '../storage/declared-work.js';
import {
  type ActorRecord,
  type ActorState,
  encodeRecord,
  hasSameWork,
  keepsDeadlines,
  readRecord,
  stateMismatchOf,
  stateOf,
  versionOf,
  workMismatchOf,
} from '../storage/records.js';
import { FieldEdit, quoted } from './added-fields.js';
import { type ChangedIds, changedIdsOf, withPresentIds } from './changed-ids.js';
import { misfitOfChildren, misfitOfMigratedChildren } from './child-misfits.js';
import { misfitOfErasure, storedFieldsOf } from './erased-fields.js';
import {
  type Migrated,
  type Misfit,
  migrated,
  type SystemMigrate,
  versionText,
} from './migration.js';
import { combined, needsMigrate, renamingField, renamingState } from './suggested-migrate.js';
import { ambiguousStateOf, editedTimers, isOfAfter } from './timer-edits.js';

const NO_WORK = new DeclaredWork('');
const SYSTEM = { get: peer };

export interface LoadOptions {
  /** Only a deploy calls `migrate`. A restart has not checked the states of the other actors. */
  readonly isDeploy: boolean;
  /** The running code has written all records, so the loader need not call its `context`. */
  readonly isSameCode?: boolean;
  /** See `SystemNames.server`. */
  readonly server?: string;
  /** Decides which values a migrated state may hold. */
  readonly cluster?: ClusterVersionSource | undefined;
  /** The time from which new timers count. */
  unixMs(): number;
}

export interface LoadedState {
  readonly state: ActorState;
  /** If set, this record must replace the stored one. */
  readonly record?: Uint8Array;
  /** Whether the load has changed the states, the context, a history, a timer or an invoke. */
  readonly isUpgraded?: boolean;
}

/** One stored state. `headerBytes` is the size of the header with which the log stores it. */
interface Stored {
  readonly name: Address;
  readonly record: ActorRecord;
  readonly headerBytes: number;
  readonly edit: FieldEdit | undefined;
}

/** Loads the states of one named actor or family. */
export class StateLoader {
  /** The fields that were filled into records which cannot show a rename, with their positions. */
  readonly filledFields = new Map<string, number>();
  readonly spec: SystemActor;
  readonly #options: LoadOptions;
  /** Many records have the same list. */
  readonly #work = new Map<string, DeclaredWork>();
  /** The stored state values that the machine lacks, as JSON. XState is slow to refuse one. */
  readonly #removed = new Set<string>();
  /** By the id of the machine that has written a record. */
  readonly #changedIds = new Map<string, ChangedIds>();
  #mayOverlap: boolean | undefined;

  constructor(spec: SystemActor, options: LoadOptions) {
    this.spec = spec;
    this.#options = options;
  }

  /** Throws `DATA_VERSION` if the bytes are not a record of this release. */
  load(name: Address, bytes: Uint8Array, headerBytes = 0): LoadedState | Misfit {
    const record = readRecord(bytes);
    const { isSameCode, server } = this.#options;
    const self = (): object => selfOf(name, server);
    const edit = isSameCode ? undefined : new FieldEdit(this.spec, record, self);
    return this.#load({ name, record, headerBytes, edit });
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
    const ofChildren = misfitOfChildren(record, this.spec);
    if (ofChildren !== undefined) return ofChildren;
    const snapshot = this.#snapshotOf(record);
    const isOutdated =
      record.version !== machine.version && (migrate !== undefined || record.isBinding);
    const changed = stateMismatchOf(record, machine, snapshot);
    const rename = misfitOfFields(stored, record.context);
    let misfit: Misfit | undefined;
    if (changed !== undefined) {
      misfit = needsMigrate(changed, snapshot === undefined ? renamingState(record.value) : {});
    } else if (snapshot !== undefined) {
      const isWorkEdited = !hasSameWork(record, snapshot);
      misfit = (isWorkEdited ? this.#misfitOfWork(record, snapshot) : undefined) ?? rename;
      if (misfit === undefined && !isOutdated) {
        const adapted = this.#adapted(stored, snapshot, { isWorkEdited });
        if ('state' in adapted) return adapted;
        misfit = adapted;
      }
    }
    if (migrate === undefined) {
      return isOutdated ? otherVersion(record) : combined(misfit as Misfit, rename);
    }
    if (!this.#options.isDeploy) {
      const { problem } = misfit ?? otherVersion(record);
      return { problem, remedy: 'A restart does not migrate, so call startSystem again' };
    }
    const hasOtherReason = misfit !== undefined && misfit !== rename;
    return this.#migrate(stored, migrate, { problem: misfit?.problem, hasOtherReason });
  }

  /** Loads a record that fits without `migrate`. */
  #adapted(
    stored: Stored,
    found: AnyMachineSnapshot,
    { isWorkEdited }: { isWorkEdited: boolean },
  ): LoadedState | Misfit {
    const { record, edit } = stored;
    const history = this.#historyOf(record);
    const added = edit?.addedTo(record.context) ?? [];
    const hasAllHistories = history.length === record.history.length;
    const isUpgraded = !hasAllHistories || added.length > 0 || isWorkEdited;
    if (!isUpgraded && (edit === undefined || edit.fields === record.fields)) {
      return { state: stateOf(record, found) };
    }
    const snapshot = hasAllHistories ? found : this.#snapshotOf({ ...record, history });
    const state = stateOf(record, snapshot as AnyMachineSnapshot);
    const loaded = this.#rewritten(stored, state, versionOf(this.spec, state), added);
    return 'state' in loaded ? { ...loaded, isUpgraded } : loaded;
  }

  /** With `hasOtherReason`, the `problem` is not a possible rename of a field. */
  #migrate(
    stored: Stored,
    migrate: SystemMigrate,
    { problem, hasOtherReason }: { problem: string | undefined; hasOtherReason: boolean },
  ): LoadedState | Misfit {
    const { machine } = this.spec;
    const { record: old } = stored;
    const ids = getOrAdd(this.#changedIds, old.machine, () => changedIdsOf(machine, old.machine));
    const present = withSeparateData(withPresentIds(old, this.#workOf(old), ids));
    const record = { ...present, history: this.#historyOf(present) };
    const id = memberOf(stored.name)?.key ?? stored.name;
    const fields = storedFieldsOf(record.context);
    const result = migrated({ machine, migrate, record, work: this.#workOf(record), id, problem });
    if ('problem' in result) return result;
    const ofChildren = misfitOfMigratedChildren(record, result, machine);
    if (ofChildren !== undefined) return ofChildren;
    const { context } = result.snapshot;
    const erasure = stored.edit && misfitOfErasure(fields, context, stored.edit);
    if (erasure !== undefined) return erasure;
    // Filling in a renamed field would hide its stored value. A `migrate` may leave both fields as
    // they are only if it must have been written for this very edit.
    const isDeployed = record.isBinding && record.version === machine.version;
    const isUnconverted = (isDeployed || hasOtherReason) && stored.edit?.addedTo(context).length;
    const misfit = isUnconverted ? misfitOfFields(stored, context) : undefined;
    if (misfit !== undefined) {
      const remedy = 'Make migrate set the new fields, or omit the old ones if they are obsolete';
      return { problem: `${misfit.problem}, and migrate converts neither`, remedy };
    }
    const missing = stored.edit?.missingIn(context) ?? [];
    return this.#rewritten({ ...stored, record }, result, versionOf(this.spec), missing);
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
    return needsMigrate(`${problem}. A migration starts all its timers afresh`);
  }

  /** Fills in the `missing` fields, adapts the timers, and makes the new record. */
  #rewritten(
    { name, record, headerBytes, edit }: Stored,
    { snapshot, invokes }: Migrated,
    version: ActorState['version'],
    missing: readonly string[],
  ): LoadedState | Misfit {
    if (edit !== undefined) snapshot.context = edit.filled(snapshot.context, missing);
    let timers: ActorState['timers'] = [];
    try {
      // A machine that finishes cancels all its timers, so none of them has fired.
      const work = record.status === 'done' ? NO_WORK : this.#workOf(record);
      const nowMs = keepsDeadlines(this.spec) ? this.#options.unixMs() : undefined;
      const own = record.timers.filter(({ owner }) => owner === undefined);
      const stored = { work, timers: own, value: record.value };
      const self = selfOf(name, this.#options.server);
      if (snapshot.status === 'active') {
        const ofChildren = record.timers.filter(({ owner }) => owner !== undefined);
        timers = [...editedTimers({ ...stored, snapshot, self, nowMs }), ...ofChildren];
      }
    } catch (cause) {
      const remedy = "Compute the delay from the context, and fill in that with 'migrate'";
      return { problem: `a new timer cannot start: ${messageOf(cause)}`, remedy, cause };
    }
    timers = timers.filter((it) => !it.invoke || invokes.some(({ id }) => id === it.invoke));
    try {
      const finishedMs = snapshot.status === 'done' ? record.finishedMs : undefined;
      const { fields } = edit ?? record;
      const state = { snapshot, timers, invokes, finishedMs, version, fields, input: record.input };
      const bytes = encodeRecord(state, headerBytes, this.#options.cluster);
      if (record.fields === undefined && edit !== undefined) this.#noteFilled(edit, missing);
      // The decoded copy shares no object with other members, or with the module.
      const copy = readRecord(bytes);
      snapshot.context = copy.context;
      return { state: stateOf(copy, snapshot), record: bytes, isUpgraded: true };
    } catch (cause) {
      const remedy = 'Change the result of migrate, or the initial value of a new field';
      return { problem: messageOf(cause), remedy, cause };
    }
  }

  #noteFilled(edit: FieldEdit, missing: readonly string[]): void {
    for (const field of missing) {
      if (edit.hasValue(field)) getOrAdd(this.filledFields, field, () => edit.positionOf(field));
    }
  }

  #snapshotOf(record: ActorRecord): AnyMachineSnapshot | undefined {
    const removed = this.#removed;
    if (removed.size > 0 && removed.has(JSON.stringify(record.value))) return undefined;
    const snapshot = snapshotOf(this.spec.machine, { ...record, children: {} });
    if (snapshot === undefined) removed.add(JSON.stringify(record.value));
    const hasOverlap = hasExclusiveStates(this.spec.machine.root, record.value);
    return hasOverlap && !this.#isOwnOverlap(record) ? undefined : snapshot;
  }

  /** The record's histories, without those whose states can no longer be active together. */
  #historyOf(record: ActorRecord): ActorRecord['history'] {
    const { history } = record;
    if (history.length === 0 || this.#isOwnOverlap(record)) return history;
    return withoutOverlaps(history, this.spec.machine);
  }

  /** Whether XState, and not an edit, is the cause. A record without `fields` does not say. */
  #isOwnOverlap({ fields, overlaps }: ActorRecord): boolean {
    if (overlaps || fields !== undefined) return overlaps === true;
    this.#mayOverlap ??= mayOverlap(this.spec.machine);
    return this.#mayOverlap;
  }

  #workOf({ declared }: ActorRecord): DeclaredWork {
    return getOrAdd(this.#work, declared, () => new DeclaredWork(declared));
  }
}

/** `subject` names the actor or the members. */
export function incompatibleError(subject: string, misfit: Misfit): ConclaveError {
  const { problem, remedy, cause } = misfit;
  const message = `${subject}: ${problem}. The stored state is unchanged. ${remedy}`;
  return new ConclaveError('INCOMPATIBLE', message, cause === undefined ? {} : { cause });
}

function misfitOfFields({ edit }: Stored, context: unknown): Misfit | undefined {
  const { from, to } = edit?.renameIn(context) ?? {};
  if (from === undefined || to === undefined) return undefined;
  const problem = `the initial context has lost ${quoted(from)} and gained ${quoted(to)}`;
  return needsMigrate(
    `${problem}, which may be a rename`,
    renamingField(from[0] ?? '', to[0] ?? ''),
  );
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
  if (added.length === 0) return needsMigrate(problem);
  const removed = record.invokes.filter(({ id, src }) => {
    return !declared.some((it) => it.id === id && it.src === src);
  });
  if (removed.length === 0) return needsMigrate(problem, { ended: `ended: [${added.join(', ')}]` });
  const source = removed.length === 1 && added.length === 1 ? removed[0]?.id : 'OLD_ID';
  const inputs = added.map((id) => `${id}: inputs['${source}']`).join(', ');
  return needsMigrate(problem, { inputs: `inputs: { ${inputs} }` });
}

function otherVersion({ version }: ActorRecord): Misfit {
  const example = 'migrate: ({ version, value, context }) => ({ value, context })';
  return {
    problem: `it has ${versionText(version)}, whose code may give the context another meaning`,
    remedy: `Run that version, or convert the context with this, next to 'machine':\n  ${example}`,
  };
}

/** Stands for `self` in the functions that only compute a value, such as `keyOf(self)`. */
function selfOf(name: Address, server = ''): object {
  const hidden = { id: { value: name }, sessionId: { value: name }, system: { value: SYSTEM } };
  return Object.defineProperties(peerData(name + server), hidden);
}
