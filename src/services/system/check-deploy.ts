/** Predicts what `startSystem` would do with the states of a backup. It writes nothing. */
import { join, resolve } from 'node:path';
import type { Address } from '../../../actors/ports.js';
import { hashModule } from '../../runtime/loader/module-hash.js';
import { ACTORS } from '../../runtime/storage/directory/actor-path.js';
import { type ConclaveError, usage, withEnumerableMessage } from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import { unixMs } from '../../runtime/support/timers.js';
import type { DeployReport } from '../durable/api/queries.js';
import { requirePersist } from './application/placement.js';
import { filledFieldsWarning } from './deploys/added-fields.js';
import { type Misfit, UNCLAIMED } from './deploys/migration.js';
import { PendingMessages } from './deploys/pending-messages.js';
import { incompatibleError, StateLoader } from './deploys/state-loader.js';
import { versionOf } from './deploys/version.js';
import { CODE_KEY, isConverting, storedCodeIn } from './families/stored-members.js';
import { localDriversOf } from './links/link-host.js';
import { memberOf, threadNames } from './messaging/addresses.js';
import { loadDefinition, moduleUrlOf } from './module-file.js';
import type { SystemOptions } from './options.js';
import { checkBackup } from './storage/backup-files.js';
import { isLinkKey, memberHeaderBytes } from './storage/rows.js';
import { liveRowsIn } from './storage/stored-records.js';
import { unusedLogs } from './storage/unused-state.js';

const EXAMPLES_MAX = 10;
const UNCONVERTED: Misfit = {
  problem: 'the backup was taken while another version was converting the members',
  remedy: 'Take a backup after count() of the family has resolved',
};

/**
 * The argument of `checkDeploy`.
 *
 * @example
 * const options: CheckDeployOptions = { module: './commit.ts', backup: './backups/monday' };
 */
export interface CheckDeployOptions extends Pick<SystemOptions, 'module'> {
  /** The directory that `backup` has written. */
  readonly backup: string;
}

/**
 * A `DeployReport` that counts actors and members. In an example, `machine` is the name of the
 * actor or the family, and `id` is the member's key or the actor's name.
 *
 * @example
 * const isSafe = ({ broken, warnings }: SystemDeployReport) => broken + warnings.length === 0;
 */
export interface SystemDeployReport extends DeployReport {
  /** New context fields that may be renamed ones, and messages that become dead letters. */
  readonly warnings: readonly string[];
}

export async function check(options: CheckDeployOptions): Promise<SystemDeployReport> {
  checkOptions('checkDeploy', options, { module: 0, backup: 0 });
  const url = moduleUrlOf(options.module, 'checkDeploy needs the new module');
  const definition = await loadDefinition(url);
  const version = versionOf(definition, await hashModule(url));
  requirePersist(definition);
  const { actors, families = {} } = definition;
  const { backup } = options;
  if (typeof backup !== 'string' || checkBackup(resolve(backup)) === undefined) {
    const remedy = 'pass a result of system.backup() on which no system has started';
    throw usage(`checkDeploy found no backup in '${backup}'; ${remedy}`);
  }
  const report = { total: 0, upgraded: 0, broken: 0, examples: [] as ConclaveError[] };
  const loaders = new Map<string, StateLoader>();
  for (const [name, spec] of Object.entries({ ...actors, ...families })) {
    if (spec.persist) loaders.set(name, new StateLoader(spec, { isDeploy: true, unixMs }));
  }
  const pending = new PendingMessages(localDriversOf(definition, threadNames(definition, '')));
  for (const [folder, owner] of unusedLogs(backup, [])) {
    const rows = liveRowsIn(join(backup, ACTORS, folder), owner);
    const isBlocked = isConverting(storedCodeIn(rows.get(CODE_KEY)), version);
    pending.add(rows);
    for (const [name, record] of rows) {
      if (isLinkKey(name)) continue;
      const isSameKind = (name !== owner) === Object.hasOwn(families, owner);
      const loader = isSameKind ? loaders.get(owner) : undefined;
      const headerBytes = name === owner ? 0 : memberHeaderBytes(name);
      const loaded =
        loader && isBlocked ? UNCONVERTED : (loader?.load(name, record, headerBytes) ?? UNCLAIMED);
      report.total++;
      if (!('problem' in loaded)) report.upgraded += Number(loaded.isUpgraded === true);
      else if (++report.broken <= EXAMPLES_MAX) report.examples.push(errorOf(owner, name, loaded));
    }
  }
  const warnings = [...loaders].flatMap(([name, { filledFields }]) => {
    return filledFields.size > 0 ? filledFieldsWarning(name, [...filledFields.keys()]) : [];
  });
  return { ...report, warnings: [...warnings, ...pending.warnings()] };
}

function errorOf(machine: string, name: Address, misfit: Misfit): ConclaveError {
  const id = memberOf(name)?.key ?? name;
  const error = incompatibleError(`cannot load '${name}'`, misfit);
  return Object.assign(withEnumerableMessage(error), { machine, id });
}
