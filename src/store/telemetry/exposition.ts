/**
 * Writes samples in the Prometheus text format. This is the only module that loads `prom-client`,
 * and it is imported only when needed. Each scrape has its own registry, so that stores cannot
 * collide with each other or with an application's metrics.
 */
import { Counter, Gauge, type Metric, Registry } from 'prom-client';
import { BOUNDS, SUM } from './buckets.js';
import { METRICS, type MetricName, type Sample } from './metrics.js';

export function exposition(samples: readonly Sample[]): Promise<string> {
  const registry = new Registry();
  for (const key of Object.keys(METRICS) as MetricName[]) {
    const own = samples.filter(({ name }) => name === key);
    if (own.length > 0) registry.registerMetric(metricOf(key, own));
  }
  return registry.metrics();
}

function metricOf(key: MetricName, samples: readonly Sample[]): Metric {
  const [type, labels, help] = METRICS[key];
  const name = `conclave_${key}`;
  if (type === 'histogram') {
    // A `Histogram` accepts only single observations, but these were counted in other threads. The
    // registry needs nothing of a metric except its name and `get`.
    const values = samples.flatMap((sample) => histogramValues(name, sample));
    return { name, get: () => ({ name, help, type, values }) } as unknown as Metric;
  }
  const options = { name, help, labelNames: labels.split(' ').filter(Boolean), registers: [] };
  const metric = type === 'counter' ? new Counter(options) : new Gauge(options);
  for (const sample of samples) {
    if (metric instanceof Gauge) metric.set(sample.labels, sample.value as number);
    else metric.inc(sample.labels, sample.value as number);
  }
  return metric;
}

function histogramValues(name: string, { value, labels }: Sample): readonly object[] {
  const histogram = value as Float64Array;
  let count = 0;
  const buckets = [...BOUNDS, '+Inf'].map((le, at) => {
    count += histogram[at] as number;
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: count };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: histogram[SUM] },
    { metricName: `${name}_count`, labels, value: count },
  ];
}
