/**
 * Loads stored states into the running code, which may have been edited since. `startSystem`, the
 * simulator and `checkDeploy` all decide here whether a record fits. Nothing here writes.
 */

import type { AnyStateMachine } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { childTableOf } from '../child-table.js';
import type { SystemActor } from '../define.js';
import { declaresChildren } from '../logics.js';
import { memberOf } from '../messaging/addresses.js';
import { decodeInput } from '../storage/member-input.js';
import {
  type ActorRecord,
  type ActorState,
  encodeRecord,
  isInvokeOf,
  keepsDeadlines,
  readRecord,
  stateOf,
} from '../storage/records.js';
import { FieldEdit, selfOf } from './added-fields.js';
import { type LoadedMachine, MachineLoader, type StoredMachine } from './machine-loader.js';
import type { Misfit } from './migration.js';
import { TreeLoader } from './tree-loader.js';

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

/** Loads the states of one named actor or family. */
export class StateLoader {
  /** The fields that were filled into records which cannot show a rename, with their positions. */
  readonly filledFields = new Map<string, number>();
  readonly spec: SystemActor;
  readonly #options: LoadOptions;
  /** For the root and its child machines. */
  readonly #loaders = new Map<AnyStateMachine, MachineLoader>();

  constructor(spec: SystemActor, options: LoadOptions) {
    this.spec = spec;
    this.#options = options;
  }

  unixMs(): number {
    return this.#options.unixMs();
  }

  /**
   * `headerBytes` is the size of the header with which the log stores the record. New timers count
   * from `sinceMs`, or else from the present. Throws `DATA_VERSION` if the bytes are not a record
   * of this release.
   */
  load(name: Address, bytes: Uint8Array, headerBytes = 0, sinceMs?: number): LoadedState | Misfit {
    const { spec } = this;
    const { isSameCode, server = '', cluster } = this.#options;
    const record = readRecord(bytes);
    const self = (): object => selfOf(name, server);
    const input = () => (record.input ? decodeInput(record.input) : copyData(spec.input));
    const edit = isSameCode ? undefined : new FieldEdit(spec.machine, record, { input, self });
    const nowMs = () => (keepsDeadlines(spec) ? (sinceMs ?? this.unixMs()) : undefined);
    const id = memberOf(name)?.key ?? name;
    const isInTree = Boolean(record.tree || declaresChildren(spec.machine) || edit?.spawns.size);
    const root: StoredMachine = { id, path: [], record, isInTree, edit, self, nowMs };
    const loaderOf = (machine: AnyStateMachine) => this.#loaderOf(machine);
    const loaded = isInTree
      ? new TreeLoader(root, { name, machine: spec.machine, cluster, loaderOf }).load()
      : loaderOf(spec.machine).load(root);
    if ('problem' in loaded) return loaded;
    if (loaded.isUpgraded || loaded.fields !== record.fields || loaded.hasEditedChildren) {
      if (record.fields === undefined && edit !== undefined) this.#noteFilled(edit, loaded.filled);
      return this.#rewritten(record, loaded, headerBytes);
    }
    // The snapshot already has its children.
    const rest = childTableOf(loaded.snapshot) ? { ...record, tree: undefined } : record;
    return { state: stateOf(rest, loaded.snapshot) };
  }

  /** Returns the record from which a named actor continues. Throws `INCOMPATIBLE`. */
  loadActor(name: Address, bytes: Uint8Array): Uint8Array {
    const loaded = this.load(name, bytes);
    if ('problem' in loaded) throw incompatibleError('cannot load the stored state', loaded);
    return loaded.record ?? bytes;
  }

  #loaderOf(machine: AnyStateMachine): MachineLoader {
    const { migrate } = this.spec;
    const { isDeploy } = this.#options;
    return getOrAdd(this.#loaders, machine, () => {
      return new MachineLoader({ machine, isDeploy, ...(migrate && { migrate }) });
    });
  }

  /** Makes the record that replaces the stored one. */
  #rewritten(old: ActorRecord, loaded: LoadedMachine, headerBytes: number): LoadedState | Misfit {
    const { snapshot, invokes, fields, isUpgraded } = loaded;
    const timers = loaded.timers.filter((timer) => {
      return timer.invoke === undefined || invokes.some((it) => isInvokeOf(timer, it));
    });
    const isBinding = this.spec.migrate !== undefined || old.isBinding === true;
    const version = { name: loaded.version, isBinding };
    const finishedMs = snapshot.status === 'done' ? old.finishedMs : undefined;
    const state = { snapshot, timers, invokes, finishedMs, version, fields, input: old.input };
    try {
      const record = encodeRecord(state, headerBytes, this.#options.cluster);
      // The decoded copy shares no object with other members, or with the module.
      const copy = readRecord(record);
      snapshot.context = copy.context;
      return { state: stateOf(copy, snapshot), record, isUpgraded };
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
}

/** `subject` names the actor or the members. */
export function incompatibleError(subject: string, misfit: Misfit): ConclaveError {
  const { problem, remedy, cause } = misfit;
  const message = `${subject}: ${problem}. The stored state is unchanged. ${remedy}`;
  return new ConclaveError('INCOMPATIBLE', message, cause === undefined ? {} : { cause });
}
