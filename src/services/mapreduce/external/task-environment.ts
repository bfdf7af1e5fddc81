/**
 * The environment variables that a plan passes to its tasks. Their values may be secrets, so they
 * appear only in the plan file, and never in a manifest, a command line or a message.
 */
import { usage } from '../../../runtime/support/errors.js';

/** The variables that the user has named. Null means that the variable is not set. */
export type TaskVariables = Readonly<Record<string, string | null>>;

export interface TaskEnvironment {
  /** Absent if the user has named none. */
  readonly variables?: TaskVariables | undefined;
  /** The value for `TZ`. Absent unless a module runs on Kubernetes. */
  readonly timeZone?: string | undefined;
}

/** Reads the variables that `--env` names from this process. Throws `USAGE`. */
export function readVariables(
  names: readonly string[],
  warn: (message: string) => void,
): TaskVariables | undefined {
  if (names.length === 0) return undefined;
  if (names.some((name) => !/^[A-Za-z_][\w.-]*$/.test(name))) {
    throw usage(
      '--env takes the name of one variable, without its value; set the variable for the ' +
        'command, as in MIN_MS=100 conclave mapreduce … --env MIN_MS',
    );
  }
  const entries = [...new Set(names)].sort().map((name) => {
    const value = process.env[name] ?? null;
    if (value === null) warn(`--env ${name}: the variable is not set here, or not exported`);
    return [name, value];
  });
  return Object.fromEntries(entries);
}

/** Returns this process's time zone in a form that means the same on another machine. */
export function localTimeZone(): string {
  const { TZ } = process.env;
  // `Intl` has no name for a POSIX rule such as JST-9, and a path is valid only on this machine.
  if (TZ !== undefined && !/^:?\//.test(TZ)) return TZ;
  return new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC';
}

/** Changes the environment of this process, which the module's process then inherits. */
export function applyEnvironment({ variables = {}, timeZone }: TaskEnvironment): void {
  const all = { ...variables, ...(timeZone !== undefined && { TZ: timeZone }) };
  for (const [name, value] of Object.entries<string | null>(all)) {
    if (value === null) delete process.env[name];
    else process.env[name] = value;
  }
}

/** Describes the first difference between a plan's environment and the current one, if any. */
export function describeChange(planned: TaskEnvironment, now: TaskEnvironment): string | undefined {
  const names = Object.keys({ ...planned.variables, ...now.variables });
  const changed = names.find((name) => planned.variables?.[name] !== now.variables?.[name]);
  if (changed !== undefined) return `--env ${changed} has changed`;
  const hasOtherZone = planned.timeZone !== undefined && planned.timeZone !== localTimeZone();
  return hasOtherZone ? 'the time zone has changed' : undefined;
}

/** Returns the notice for a job whose pods get only these variables. */
export function podEnvironmentNotice(variables: TaskVariables = {}): string {
  const names = Object.keys(variables).join(', ');
  return (
    `pods get your time zone${names === '' ? '' : ` and ${names}`}, but not the rest of your ` +
    'environment; name each variable that the module reads with --env'
  );
}
