/** The log of `conclave serve`: its level and format, and the command's own messages in it. */
import { isDataLost } from '../../runtime/storage/corruption.js';
import { messageOf } from '../../runtime/support/errors.js';
import { describeForLog, framesOf } from '../../store/telemetry/events.js';
import { formatRecord } from '../../store/telemetry/log.js';
import { Telemetry } from '../../store/telemetry/telemetry.js';
import { describeFailure } from './failures.js';
import type { ServeInvocation } from './serve-options.js';

/**
 * Creates the server's telemetry, and sends everything that the command would write to standard
 * error through it. `--verbose` and `--quiet` override a level in the config file.
 */
export function openLog(
  { output, given }: ServeInvocation,
  { logLevel: chosen, logFormat }: ServeInvocation['values'],
): Telemetry {
  const { verbose, quiet } = output.settings;
  const implied = verbose ? 'debug' : quiet ? 'error' : undefined;
  const logLevel = given.has('logLevel') ? chosen : (implied ?? chosen);
  let hasLogged = false;
  let isStopping = false;
  const telemetry = new Telemetry({
    logLevel,
    onLog: (record) => {
      // A signal and the store both report the shutdown.
      if (record.event === 'stopping' && isStopping) return;
      isStopping ||= record.event === 'stopping';
      hasLogged = true;
      output.log(formatRecord(record, logFormat));
    },
  });
  const source = 'server';
  output.redirect({
    message: (level, message) => telemetry.record({ event: 'notice', level, source, message }),
    interrupted: (message) => {
      const event = isStopping ? 'notice' : 'stopping';
      telemetry.record({ event, level: 'info', source, message });
    },
    failure: (error) => {
      const safe = describeForLog(error);
      // A text log has not begun if the server refuses to start, so print a plain error then.
      // Lost data is always logged, because the manual lists its remedies by the error's code.
      const isPlain = !hasLogged && safe === messageOf(error) && !isDataLost(error);
      if (logFormat === 'text' && isPlain) return false;
      const { code, message: whole } = describeFailure(error);
      const prefix = logFormat === 'text' ? `${code}: ` : '';
      const message = prefix + whole.replace(messageOf(error), () => safe);
      telemetry.record({ event: 'fatal', level: 'error', source, message, fields: { code } });
      const trace = (error instanceof Error ? framesOf(error) : []).join(', ');
      telemetry.record({ event: 'notice', level: 'debug', source, message: `thrown at ${trace}` });
      return true;
    },
  });
  return telemetry;
}
