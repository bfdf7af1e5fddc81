/**
 * Rewrites advice about command-line flags for callers of `mapReduce()`. Messages come from other
 * threads and processes, which do not know how the job was started.
 */

/** Whole phrases are matched, because a message may also quote a user's file name or error. */
const PHRASES: Readonly<Record<string, string>> = {
  'another directory with --out': "another directory with the option 'out'",
  'choose another with --out': "choose another with the option 'out'",
  'old output with --force': 'old output with force: true',
  'grep needs --pattern': "grep needs the option 'pattern'",
  'expression: --pattern': 'expression, such as',
  '--pattern is not valid': 'pattern is not valid',
  'remove --combine': "remove the option 'combine'",
  'remove --skip-bad-records': "remove the option 'skipBadRecords'",
  'use --format jsonl': "use format: 'jsonl'",
  'set --memory to': 'set memoryBytes to',
  'set --split-size to': 'set splitSizeBytes to',
  'more time with --task-timeout': 'more time with taskTimeoutMs',
  'its encoding with --encoding': "the option 'encoding'",
  'such as --encoding windows-1252': "such as encoding: 'windows-1252'",
  'use --encoding utf-8': "use encoding: 'utf-8'",
};

export function withOptionNames(message: string): string {
  return Object.entries(PHRASES).reduce((text, [from, to]) => text.replaceAll(from, to), message);
}

/** Rewrites an error and its direct cause in place. */
export function nameOptionsIn(error: Error): void {
  for (const part of [error, error.cause]) {
    if (!(part instanceof Error) || withOptionNames(part.message) === part.message) continue;
    part.message = withOptionNames(part.message);
    part.stack &&= withOptionNames(part.stack);
  }
}
