/** Reports a filter's counters. Hadoop adds them up for the job, and other engines cannot. */
import type { NamedCounts } from '../../../../machines/mapreduce/job-spec.js';
import { quoted } from '../output-line.js';
import { reporterPrefix } from './hadoop-status.js';

/** Hadoop splits a counter's line at commas, so these characters are percent-encoded. */
const SPECIAL = /[,%\p{Cc}\p{Bidi_Control}]/gu;

export function reportCounters(named: NamedCounts, warn: (message: string) => void): void {
  if (named.length === 0) return;
  const prefix = reporterPrefix();
  if (prefix === undefined) {
    const list = named.map(([name, total]) => `${quoted(name)} ${total}`).join(', ');
    warn(`only Hadoop adds up the counters of several filters; this filter counted ${list}`);
    return;
  }
  for (const [name, total] of named) {
    const encoded = name.replace(SPECIAL, encodeURIComponent);
    process.stderr.write(`${prefix}counter:conclave,${encoded},${total}\n`);
  }
}
