/** The content security policy of the visualizer and of the statechart player. */
import { createHash } from 'node:crypto';

/** Allows only these inline scripts, and no requests to other origins. */
export function contentPolicy(
  scripts: readonly string[],
  { allowsEval = false, allowsWorkers = false } = {},
): string {
  const sources = scripts.map(
    (it) => `'sha256-${createHash('sha256').update(it).digest('base64')}'`,
  );
  if (allowsEval) sources.push("'unsafe-eval'");
  return [
    "default-src 'none'",
    `script-src ${sources.join(' ')}`,
    ...(allowsWorkers ? ['worker-src blob:'] : []),
    "style-src 'unsafe-inline'",
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; ');
}
