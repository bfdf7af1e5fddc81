/** Logs the start and the outcome of each backup that this server takes. */
import { performance } from '../../runtime/support/timers.js';
import { describeForLog, durationText, type LogEvent, sizeText } from '../telemetry/events.js';
import type { BackupStream } from './backup-file.js';

export async function* withLog(
  stream: BackupStream,
  report: (event: LogEvent) => void,
): BackupStream {
  const [source, startedMs] = ['server', performance.now()];
  let failure: string | undefined = 'its reader cancelled it or stalled';
  report({ event: 'backup_started', level: 'info', source, message: 'taking a backup' });
  try {
    const info = yield* stream;
    failure = undefined;
    const [bytes, durationMs] = [info.sizeBytes, Math.round(performance.now() - startedMs)];
    const fields = { bytes, durationMs };
    const message = `sent a backup of ${sizeText(bytes)} in ${durationText(durationMs)}`;
    report({ event: 'backup_finished', level: 'info', source, message, fields });
    return info;
  } catch (error) {
    failure = describeForLog(error);
    throw error;
  } finally {
    const message = `the backup is incomplete: ${failure}`;
    if (failure !== undefined) report({ event: 'backup_failed', level: 'warn', source, message });
  }
}
