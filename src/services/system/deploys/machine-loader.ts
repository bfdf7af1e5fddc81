/**
 * The rules by which the stored state of one machine continues under edited code. They apply to a
 * root and to each of its children alike. `docs/reference/deploys.md` lists them.
 */
import type { AnyMachineSnapshot } from 'xstate';
import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { messageOf } from '../../../runtime/support/errors.js';
import {
  hasExclusiveStates,
  mayOverlap,
  withoutOverlaps,
} from '../../../runtime/xstate/exclusive-states.js';
import { activeStatesOf, snapshotOf } from '../../../runtime/xstate/snapshots.js';
import type { SystemActor } from '../define.js';
import { DeclaredWork } from '../storage/declared-work.js';
import {
  type ActorRecord,
  hasSameWork,
  stateMismatchOf,
  type Timer,
  workMismatchOf,
} from '../storage/records.js';
import { type FieldEdit, quoted } from './added-fields.js';
import { type ChangedIds, changedIdsOf, withPresentIds } from './changed-ids.js';
import { misfitOfErasure, storedFieldsOf } from './erased-fields.js';
import {
  type MachineName,
  type MachineState,
  type Migrated,
  type Misfit,
  migrated,
  type SystemMigrate,
  versionText,
} from './migration.js';
import { combined, needsMigrate, renamingField, renamingState } from './suggested-migrate.js';
import { ambiguousStateOf, editedTimers, isOfAfter } from './timer-edits.js';

const NO_WORK = new DeclaredWork('');

export interface StoredMachine extends MachineName {
  readonly record: MachineState;
  readonly isInTree: boolean;
  /** Undefined if the running code has written the record. */
  readonly edit: FieldEdit | undefined;
  self(): object;
  /** The Unix time from which new timers count. Undefined with `keepDeadlines: false`. */
  nowMs(): number | undefined;
}

export interface LoadedMachine extends Migrated {
  readonly timers: readonly Timer[];
  /** The `version` of the code that has created the state, or has last migrated it. */
  readonly version: string | undefined;
  readonly fields: string | undefined;
  /** The fields that have got their initial values. */
  readonly filled: readonly string[];
  /** Whether the load has changed the states, the context, a history, a timer or an invoke. */
  readonly isUpgraded: boolean;
  /** Only for the root of a tree: whether the stored data of any child has changed. */
  readonly hasEditedChildren?: boolean;
}

interface MachineCode extends Pick<SystemActor, 'machine' | 'migrate'> {
  /** See `LoadOptions.isDeploy`. */
  readonly isDeploy: boolean;
}

export class MachineLoader {
  readonly #code: MachineCode;
  /** Many records have the same list. */
  readonly #work = new Map<string, DeclaredWork>();
  /** The stored state values that the machine lacks, as JSON. XState is slow to refuse one. */
  readonly #removed = new Set<string>();
  /** By the id of the machine that has written a record. */
  readonly #changedIds = new Map<string, ChangedIds>();
  #mayOverlap: boolean | undefined;

  constructor(code: MachineCode) {
    this.#code = code;
  }

  load(stored: StoredMachine): LoadedMachine | Misfit {
    const { machine, migrate, isDeploy } = this.#code;
    const { record } = stored;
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
      const ofWork = isWorkEdited ? this.#misfitOfWork(record, snapshot) : undefined;
      misfit = ofWork ?? misfitOfLogic(record) ?? rename;
      if (misfit === undefined && !isOutdated) {
        const adapted = this.#adapted(stored, snapshot, { isWorkEdited });
        if (!('problem' in adapted)) return adapted;
        misfit = adapted;
      }
    }
    if (migrate === undefined) {
      return isOutdated ? otherVersion(record) : combined(misfit as Misfit, rename);
    }
    if (!isDeploy) {
      const { problem } = misfit ?? otherVersion(record);
      return { problem, remedy: 'A restart does not migrate, so call startSystem again' };
    }
    const hasOtherReason = misfit !== undefined && misfit !== rename;
    return this.#migrate(stored, migrate, { problem: misfit?.problem, hasOtherReason });
  }

  /** Loads a record that fits without `migrate`. */
  #adapted(
    stored: StoredMachine,
    found: AnyMachineSnapshot,
    { isWorkEdited }: { isWorkEdited: boolean },
  ): LoadedMachine | Misfit {
    const { record, edit } = stored;
    const { timers, invokes, version, output } = record;
    const history = this.#historyOf(record);
    const filled = edit?.addedTo(record.context) ?? [];
    const hasAllHistories = history.length === record.history.length;
    const snapshot = hasAllHistories ? found : this.#snapshotOf({ ...record, history });
    const state = { snapshot: Object.assign(snapshot as AnyMachineSnapshot, { output }), invokes };
    if (!hasAllHistories || filled.length > 0 || isWorkEdited) {
      return this.#upgraded(stored, state, version, filled);
    }
    const { fields } = edit ?? record;
    return {
      snapshot: state.snapshot,
      invokes,
      timers,
      version,
      fields,
      filled,
      isUpgraded: false,
    };
  }

  /** With `hasOtherReason`, the `problem` is not a possible rename of a field. */
  #migrate(
    stored: StoredMachine,
    migrate: SystemMigrate,
    { problem, hasOtherReason }: { problem: string | undefined; hasOtherReason: boolean },
  ): LoadedMachine | Misfit {
    const { machine } = this.#code;
    const { record: old, id, path, src } = stored;
    const ids = getOrAdd(this.#changedIds, old.machine, () => changedIdsOf(machine, old.machine));
    const present = withSeparateData(withPresentIds(old, this.workOf(old), ids), stored);
    const record = { ...present, history: this.#historyOf(present) };
    const fields = storedFieldsOf(record.context);
    const work = this.workOf(record);
    const result = migrated({ machine, migrate, record, work, id, path, src, problem });
    if ('problem' in result) return result;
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
    return this.#upgraded({ ...stored, record }, result, machine.version, missing);
  }

  /** Returns undefined if `editedTimers` can adapt the record to the snapshot's states. */
  #misfitOfWork(record: MachineState, snapshot: AnyMachineSnapshot): Misfit | undefined {
    const work = this.workOf(record);
    if (!work.differsOnlyInDelays(snapshot)) {
      return invokeMisfit(record, work, snapshot);
    }
    const state = ambiguousStateOf(snapshot, { work, timers: record.timers });
    if (state === undefined) return undefined;
    const problem = `'${state.id}' has lost and gained keys in 'after', but a timer has fired`;
    return needsMigrate(`${problem}. A migration starts all its timers afresh`);
  }

  /** Fills in the missing fields, and adapts the timers. */
  #upgraded(
    stored: StoredMachine,
    state: Migrated,
    version: string | undefined,
    filled: readonly string[],
  ): LoadedMachine | Misfit {
    const { record, edit } = stored;
    const { snapshot } = state;
    if (edit !== undefined) snapshot.context = edit.filled(snapshot.context, filled);
    try {
      // A machine that finishes cancels all its timers, so none of them has fired.
      const work = record.status === 'done' ? NO_WORK : this.workOf(record);
      const before = { work, timers: record.timers, value: record.value };
      const after = { snapshot, self: stored.self(), nowMs: stored.nowMs() };
      const timers = snapshot.status === 'active' ? editedTimers({ ...before, ...after }) : [];
      const { fields } = edit ?? record;
      return { ...state, timers, version, fields, filled, isUpgraded: true };
    } catch (cause) {
      const remedy = "Compute the delay from the context, and fill in that with 'migrate'";
      return { problem: `a new timer cannot start: ${messageOf(cause)}`, remedy, cause };
    }
  }

  #snapshotOf(record: ActorRecord): AnyMachineSnapshot | undefined {
    const removed = this.#removed;
    if (removed.size > 0 && removed.has(JSON.stringify(record.value))) return undefined;
    const snapshot = snapshotOf(this.#code.machine, { ...record, children: {} });
    if (snapshot === undefined) removed.add(JSON.stringify(record.value));
    const hasOverlap = hasExclusiveStates(this.#code.machine.root, record.value);
    return hasOverlap && !this.#isOwnOverlap(record) ? undefined : snapshot;
  }

  /** The record's histories, without those whose states can no longer be active together. */
  #historyOf(record: ActorRecord): ActorRecord['history'] {
    const { history } = record;
    if (history.length === 0 || this.#isOwnOverlap(record)) return history;
    return withoutOverlaps(history, this.#code.machine);
  }

  /** Whether XState, and not an edit, is the cause. A record without `fields` does not say. */
  #isOwnOverlap({ fields, overlaps }: ActorRecord): boolean {
    if (overlaps || fields !== undefined) return overlaps === true;
    this.#mayOverlap ??= mayOverlap(this.#code.machine);
    return this.#mayOverlap;
  }

  workOf({ declared }: Pick<ActorRecord, 'declared'>): DeclaredWork {
    return getOrAdd(this.#work, declared, () => new DeclaredWork(declared));
  }
}

function misfitOfLogic({ invokes }: MachineState): Misfit | undefined {
  const { id, src } = invokes.find((it) => it.hasLostLogic) ?? {};
  if (id === undefined) return undefined;
  const problem = `the logic '${src}' of '${id}' was removed, or is of another kind now`;
  return needsMigrate(problem, { ended: `ended: ['${id}']` });
}

function misfitOfFields({ edit }: StoredMachine, context: unknown): Misfit | undefined {
  const { from, to } = edit?.renameIn(context) ?? {};
  if (from === undefined || to === undefined) return undefined;
  const problem = `the initial context has lost ${quoted(from)} and gained ${quoted(to)}`;
  return needsMigrate(
    `${problem}, which may be a rename`,
    renamingField(from[0] ?? '', to[0] ?? ''),
  );
}

/**
 * The context may share an object with an invoke's input, a delayed event or the context of another
 * machine in its tree. If `migrate` converts the context in place, it must not convert those too.
 */
function withSeparateData(record: ActorRecord, { isInTree }: StoredMachine): MachineState {
  const invokes = record.invokes.map((it) => copyData(it));
  const timers = record.timers.map((it) => (isOfAfter(it) ? it : copyData(it)));
  const context = isInTree ? copyData(record.context) : record.context;
  return { ...record, context, invokes, timers };
}

/** If a new invoke replaces a pending one, `ended` would leave the actor waiting forever. */
function invokeMisfit(
  record: MachineState,
  work: DeclaredWork,
  snapshot: AnyMachineSnapshot,
): Misfit {
  const problem = workMismatchOf(record, snapshot);
  const declared = activeStatesOf(snapshot).flatMap((it) => it.invoke);
  const added = declared.filter((it) => !work.hasInvoke(it)).map(({ id }) => `'${id}'`);
  if (added.length === 0) return needsMigrate(problem);
  const removed = record.invokes.filter(({ id, src, isSpawned }) => {
    return !isSpawned && !declared.some((it) => it.id === id && it.src === src);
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
