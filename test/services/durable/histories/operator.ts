/** An operator's view of a test cluster: the commands of `conclave instances`, and the metrics. */
import { payloadOf } from '../../../../actors/durable/messages.js';
import type { View } from '../../../../actors/durable/protocol.js';
import {
  readDeploys,
  rollBack,
  withdrawnOf,
} from '../../../../src/services/durable/api/deploys.js';
import { instanceMetrics } from '../../../../src/services/durable/api/durable-metrics.js';
import { dryRun } from '../../../../src/services/durable/api/queries.js';
import { listInstances } from '../../../../src/services/durable/api/stored-instances.js';
import { type MachineOptions, settingsOf } from '../../../../src/services/durable/options.js';
import type { ShardReader } from '../../../../src/services/durable/ports.js';
import { decode } from '../../../../src/services/durable/record/values.js';
import { coloursFor } from '../../../../src/tools/cli/colours.js';
import { printDeployReport, printList } from '../../../../src/tools/cli/instances-text.js';
import type { Output } from '../../../../src/tools/cli/output.js';
import type { Untyped } from '../fixtures.js';
import type { TestCluster } from '../test-cluster.js';

export interface ListedInstance {
  readonly id: string;
  readonly status: string;
  readonly error: string | undefined;
}

export class Operator {
  readonly reader: ShardReader;
  readonly #cluster: TestCluster;

  constructor(cluster: TestCluster) {
    const { store } = cluster;
    this.#cluster = cluster;
    this.reader = {
      shards: store.shards,
      ask: async (shard, operation, request) => store.ask(shard, operation, request),
    };
  }

  async list(): Promise<readonly ListedInstance[]> {
    const found: Untyped[] = [];
    for await (const it of listInstances(this.reader, { machine: 'm', states: [] })) found.push(it);
    return outputOf((output) => printList(output, found, new Map())).json.instances;
  }

  async check(options: MachineOptions): Promise<{ broken: number; text: string }> {
    const report = await dryRun(this.reader, settingsOf(options), ['m']);
    const { json, text } = outputOf((output) => printDeployReport(output, report));
    return { broken: json.broken, text };
  }

  async rollBack(): Promise<void> {
    const deploys = await readDeploys(this.reader, (ms) => this.#cluster.advance(ms));
    await rollBack(this.reader, withdrawnOf(deploys));
  }

  async metrics(): Promise<Readonly<Record<string, number>>> {
    const collector = instanceMetrics(this.reader);
    const samples: Record<string, number> = {};
    await collector.refresh?.();
    collector.collect((name, value, labels) => {
      if (labels?.['machine'] === 'm') samples[name] = Number(value);
    });
    return samples;
  }
}

/** The ids of the generated events that wait in an inbox. */
export function inboxOf({ inbox }: View): readonly number[] {
  return inbox.map((body) => (decode(payloadOf(body)) as Untyped)[1].id);
}

function outputOf(print: (output: Output) => void): { json: Untyped; text: string } {
  const printed = { json: undefined, text: '' };
  const add = (line: string): void => {
    printed.text += `${line}\n`;
  };
  const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });
  const report = (json: unknown): unknown => Object.assign(printed, { json });
  print({ colours, report, print: add, note: add, pasteable: String } as Untyped);
  return printed;
}
