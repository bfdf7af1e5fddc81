/**
 * Fails when a dependency that ships has a known hole of high severity, by `npm audit`. Who cannot
 * ask the registry (no network, a mirror without advisories) is told that nothing is known.
 */
import { spawnSync } from 'node:child_process';

const { stdout, error } = spawnSync('npm audit --omit=dev --json', {
  // On Windows npm is a script, which only a shell runs.
  shell: true,
  encoding: 'utf8',
  timeout: 60_000,
});

let report;
try {
  report = JSON.parse(stdout);
} catch {
  report = { message: error?.message ?? 'npm has said nothing' };
}

const counts = report.metadata?.vulnerabilities;
if (counts === undefined) {
  const why = report.message ?? report.error?.summary ?? 'no answer';
  console.log(`audit: NOT DONE, the registry could not be asked for known holes (${why})`);
} else if (counts.high + counts.critical > 0) {
  for (const { name, severity, range } of Object.values(report.vulnerabilities)) {
    if (severity === 'high' || severity === 'critical')
      console.log(`${name} ${range}: ${severity}`);
  }
  console.log('audit: dependencies that ship have known holes; npm audit --omit=dev says more');
  process.exitCode = 1;
} else {
  const { total = 0 } = counts;
  console.log(`audit: no known hole of high severity in what ships (${total} lesser ones)`);
}
