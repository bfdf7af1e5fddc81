/** The queries over all instances of a machine: counts, lists, and the dry run of a deploy. */
import type { AnyMachineSnapshot } from 'xstate';
import { isInState, READ_DEPLOYS, type View } from '../../../../actors/durable/protocol.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import type { RequestOptions } from '../../../store/clients/base-client.js';
import type { Definition } from '../definition.js';
import type { Dialect } from '../dialect.js';
import { type Backend, readerOf } from '../host/calls.js';
import type { Host } from '../host/host.js';
import { Draft } from '../instance/draft.js';
import { loadFailure } from '../instance-errors.js';
import type { HostSettings, ShardReader } from '../ports.js';
import { headerOf, indexedStateOf, isBlocked, stateOf } from '../record/header.js';
import { RolledBackDeploys } from '../xstate/later-deploys.js';
import { outlineOf } from '../xstate/record.js';
import { decodeShape, shapeOf } from '../xstate/shape.js';
import { type InstanceCounts, readCounts, sumCounts } from './counts.js';
import {
  type IndexQuery,
  type ListedView,
  type ListRangeOptions,
  listInstances,
} from './stored-instances.js';

/**
 * The effect that a deploy would have on the stored instances.
 *
 * @example
 * const { broken, examples }: DeployReport = await durable.checkDeploy({ machines: { order } });
 */
export interface DeployReport {
  readonly total: number;
  /** The instances that the deploy would change. */
  readonly upgraded: number;
  /** The instances that the new machines would refuse, or whose machine the deploy lacks. */
  readonly broken: number;
  /** The errors of the first ten broken instances. Each has a `machine` and an `id`. */
  readonly examples: readonly ConclaveError[];
}

export interface MachineQuery {
  readonly backend: Backend;
  readonly machine: string;
  readonly options: RequestOptions | undefined;
  /** A deploy may change the states of instances, so the query must load each instance. */
  readonly isIndexStale?: boolean;
}

const EXAMPLES_MAX = 10;
const KEEP_NAME = "instances are stored under that name, so keep it in 'machines'";
const NO_HOST = { post: () => {}, fullInboxes: () => [] };

/** The instances that are in all of the given states. */
export function viewsOf(
  { backend, machine, options, isIndexStale }: MachineQuery,
  paths: readonly string[] = [],
  range: ListRangeOptions & Pick<IndexQuery, 'retryingPromise'> = {},
): AsyncGenerator<ListedView, void> {
  const reader = readerOf(backend, options);
  const { retryingPromise } = range;
  if (!isIndexStale || paths.length === 0) {
    return listInstances(reader, { machine, states: paths, retryingPromise }, range);
  }
  return listInstances(reader, { machine, states: [], retryingPromise }, range, (view) => {
    const state = upgradedStateOf(backend.host, view);
    return paths.every((path) => isInState(state, path));
  });
}

export async function countsOf(given: MachineQuery): Promise<InstanceCounts> {
  const { backend, machine, options } = given;
  if (!given.isIndexStale) return readCounts(readerOf(backend, options), machine);
  const counts = new Map<string, number>();
  for await (const { view } of viewsOf(given)) {
    const state = upgradedStateOf(backend.host, view);
    counts.set(state, (counts.get(state) ?? 0) + 1);
  }
  return sumCounts([...counts].map(([state, count]) => ({ state, count })));
}

/** An instance that cannot be upgraded stays in its stored state. */
function upgradedStateOf(host: Host, view: View): string {
  const header = headerOf(view.record);
  if (stateOf(view.record) === '') return indexedStateOf(undefined, header);
  const stored = outlineOf(view.record, 0);
  try {
    return indexedStateOf(previewOf(host, view), header, stored);
  } catch {
    return indexedStateOf(stored.snapshot, header, stored);
  }
}

/** Upgrades each instance of `machines` in memory, and discards the result with its effects. */
export async function dryRun(
  reader: ShardReader,
  { definitions, maxRecordBytes }: HostSettings,
  machines: readonly string[],
  { ordersDeploys }: Dialect,
): Promise<DeployReport> {
  const report = { total: 0, upgraded: 0, broken: 0, examples: [] as ConclaveError[] };
  for (const machine of new Set(machines)) {
    const definition = definitions.get(machine);
    const later =
      ordersDeploys && definition ? await laterDeploysOf(reader, machine, definition) : undefined;
    for await (const { view } of listInstances(reader, { machine, states: [] })) {
      report.total++;
      try {
        if (definition === undefined)
          throw new Error(`the deploy has no machine '${machine}'; ${KEEP_NAME}`);
        const given = {
          key: view.key,
          definition,
          maxRecordBytes,
          rolledBack: () => later,
          ...NO_HOST,
        };
        const draft = new Draft(given, view, { mode: 'postpone' });
        if (!draft.load()?.retime().isOutdated) continue;
        const error = draft.migrate('complete');
        if (error !== undefined) throw error;
        report.upgraded++;
      } catch (error) {
        if (report.broken++ < EXAMPLES_MAX) report.examples.push(loadFailure(view.key, error));
      }
    }
  }
  return report;
}

/** A definition that the store knows takes the instances of all later deploys by a rollback. */
async function laterDeploysOf(
  reader: ShardReader,
  machine: string,
  definition: Definition,
): Promise<RolledBackDeploys> {
  const own = shapeOf(definition);
  const fields = { machine, version: '', shape: '', isChange: false, hasMigrate: false };
  const deploys = [own.earlierId, own.id].map(
    (id) => ({ ...fields, id, role: 'running' }) as const,
  );
  const request = { host: '', leaseMicros: 0, revision: 0, deploys };
  const { standings } = await reader.ask(0, READ_DEPLOYS, request);
  const later = standings.find(({ isKnown }) => isKnown)?.later ?? [];
  return new RolledBackDeploys(
    own,
    later.map((it) => ({ ...it, ...decodeShape(it.shape) })),
  );
}

/** The snapshot that the upgrade of a view would commit. Throws `INCOMPATIBLE`. */
export function previewOf(host: Host, view: View): AnyMachineSnapshot {
  const tree = host.load(view);
  const { snapshot } = tree;
  try {
    if (!isBlocked(headerOf(view.record))) tree.completeUpgrade?.();
  } catch (error) {
    if (tree.plainActions === 0) throw loadFailure(view.key, error);
  }
  return tree.plainActions === 0 ? tree.snapshot : snapshot;
}
