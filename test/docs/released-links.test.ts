import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { anchorsOf, ROOT } from './documents.js';

/** The pages and headings that released versions name in their statecharts, typings and manual. */
const RELEASED: Readonly<Record<string, readonly string[]>> = {
  'docs/errors.md': [],
  'docs/guides/actors.md': ['the-network', 'testing-in-the-simulator'],
  'docs/guides/frameworks.md': ['sharing-a-data-directory', 'servers-workers-and-callers'],
  'docs/guides/simulator.md': ['linearizability-checker', 'mutation-testing'],
  'docs/guides/durable.md': ['api', 'history', 'stored-values', 'limits'],
  'docs/guides/store.md': ['replicas', 'lease-reads', 'idle-groups', 'administration'],
  'docs/inside/store.md': ['epochs'],
  'docs/inside/mapreduce.md': ['data', 'tasks-and-attempts'],
  'docs/inside/rules.md': ['known-faults'],
  'docs/inside/shards.md': ['the-move-of-a-shard', 'driving-a-move'],
  'docs/inside/topology.md': ['lifecycles'],
  'docs/reference/actors.md': ['the-search', 'linearizability', 'stories', 'exhaustive-search'],
};

test('documents: every link that a released version shows still has a target', (t) => {
  for (const [page, anchors] of Object.entries(RELEASED)) {
    const headings = anchorsOf(readFileSync(join(ROOT, page), 'utf8'));
    const missing = anchors.filter((anchor) => !headings.has(anchor));
    t.same(missing, [], page);
  }
  t.end();
});
