/** The titles of the built-in charts in the gallery. Commands and files use the charts' names. */
import type { NamedChart } from './chart-sources.js';

const TITLES: Readonly<Record<string, string>> = {
  raft: 'Raft roles',
  task: 'Task lifecycle',
  shard: 'Shard migration',
  job: 'MapReduce job',
  'mr-worker': 'MapReduce worker',
  'rsm-client': 'Store client',
  single: 'Single server',
  mover: 'Reconfiguration',
  move: 'Fetching a shard',
  group: 'Group lifecycle',
  replica: 'Replica lifecycle',
  store: 'Server lifecycle',
  'system-server': 'System failover',
  instance: 'Durable instance',
};

/** Returns the HTML from which the gallery reads the titles. A user's chart has none. */
export function titlesElement(charts: readonly Pick<NamedChart, 'name' | 'isBuiltIn'>[]): string {
  const titles = charts.map(({ name, isBuiltIn }) => (isBuiltIn ? TITLES[name] : undefined));
  return `<script type="application/json" id="gallery:titles">${JSON.stringify(titles)}</script>`;
}
