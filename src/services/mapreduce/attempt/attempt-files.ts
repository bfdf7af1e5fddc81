/** The paths of an attempt's files in the job's directory. The attempt's id makes them unique. */
import { join } from 'node:path';

/** The result file, which is the only file that outlives the attempt. */
export function resultPath(directory: string, id: string): string {
  return join(directory, `${id}.out`);
}

/**
 * The file that holds a copy of the progress buffer. If the attempt's process dies, this file shows
 * which input the attempt was processing.
 */
export function positionPath(directory: string, id: string): string {
  return join(directory, `${id}.position`);
}

/** The directory for the attempt's temporary files. */
export function scratchPath(directory: string, id: string): string {
  return join(directory, `${id}.scratch`);
}
