/** Resolves the file name that `admin backup` and `recover --output` write a backup to. */

import { usage } from '../../runtime/support/errors.js';
import type { BackupDestination } from '../../store/backup/save-backup.js';
import type { Output } from './output.js';

/** Returns a standard stream for `-` and for paths such as /dev/stdout. Throws `USAGE`. */
export function backupDestination(file: string, output: Output): BackupDestination {
  // With `2>&1`, standard error leads into the backup too.
  if (file === '-' && !output.settings.json) output.reserve('/dev/stdout');
  const stream = file === '-' ? process.stdout : output.reserve(file);
  if (stream?.isTTY === true || (file === '-' && output.settings.json)) {
    throw usage(
      `a backup to '${file}' is binary data: redirect standard output, and leave --json out`,
    );
  }
  return stream ?? file;
}
