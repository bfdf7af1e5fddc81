/** `CONFIG`: reads and changes server settings under their Redis names. */

import { bytesIn, parseOutputLimit, textOfOutputLimit } from '../clients/output-limit.js';
import { SLOW_LOG_ENTRIES_MAX } from '../clients/slow-log.js';
import type { LocalCommand } from '../dispatch/local-command.js';
import type { PortServices } from '../port/port-services.js';
import { bulk, bySubcommand, refusal, wordAt } from '../protocol/arguments.js';
import { OUTPUT_BYTES_HIGH, VALUE_BYTES_MAX } from '../protocol/limits.js';
import { wrongArity } from '../store/errors.js';
import { matches } from '../store/glob.js';
import { EVENT_LETTERS, parseEvents, textOfEvents } from '../store/key-events.js';
import type { ErrorReply, Reply } from '../store/reply.js';
import { DATABASES } from '../store/request.js';

function parameters(services: PortServices): ReadonlyMap<string, string> {
  const { input, port, cluster, settings, slowLog } = services;
  const { about, times } = input;
  const seconds = (ms: number): string => String(Math.ceil(ms / 1000));
  const normal = `normal ${OUTPUT_BYTES_HIGH()} 0 ${seconds(times.stalledMs)}`;
  const limits = `${normal} pubsub ${textOfOutputLimit(settings.outputLimit)}`;
  return new Map([
    ['appendfsync', about.fsync ? 'always' : 'no'],
    ['appendonly', about.dataDir === null ? 'no' : 'yes'],
    ['bind', input.host],
    ['busy-reply-threshold', String(settings.busyThresholdMs)],
    ['client-output-buffer-limit', limits],
    ['cluster-enabled', cluster === undefined ? 'no' : 'yes'],
    ['databases', String(DATABASES)],
    ['dir', about.dataDir ?? ''],
    ['lua-time-limit', String(settings.busyThresholdMs)],
    ['maxclients', String(input.clientsMax)],
    ['maxmemory', String(settings.maxMemoryBytes || about.maxMemoryBytes)],
    ['maxmemory-policy', 'noeviction'],
    ['notify-keyspace-events', textOfEvents(settings.keyEvents)],
    ['port', String(port)],
    ['proto-max-bulk-len', String(VALUE_BYTES_MAX)],
    ['save', ''],
    ['slowlog-log-slower-than', String(slowLog.thresholdMicros)],
    ['slowlog-max-len', String(slowLog.lengthMax)],
    ['tcp-keepalive', '60'],
    ['timeout', seconds(times.idleMs)],
  ]);
}

const get: LocalCommand = ({ argv, services }) => {
  const found: (readonly [Reply, Reply])[] = [];
  const patterns = argv.slice(2).map((_, at) => bulk(wordAt(argv, at + 2).toLowerCase()));
  for (const [name, value] of parameters(services)) {
    const word = bulk(name);
    if (patterns.some((pattern) => matches(pattern, word))) found.push([word, bulk(value)]);
  }
  return { map: found };
};

/** A function that applies a validated change, or the reason why the change is invalid. */
type Change = (() => void) | string;

const CHANGES: Readonly<Record<string, (services: PortServices, value: string) => Change>> = {
  maxmemory: ({ settings }, value) => {
    const sizeBytes = bytesIn(value);
    if (sizeBytes === undefined) return 'argument must be a memory value';
    return () => {
      settings.maxMemoryBytes = sizeBytes;
    };
  },
  'busy-reply-threshold': setBusyThreshold,
  'lua-time-limit': setBusyThreshold,
  'client-output-buffer-limit': limitOutput,
  'slowlog-log-slower-than': ({ slowLog }, value) => {
    return integerChange(value, [-1, Number.MAX_SAFE_INTEGER], (micros) => {
      slowLog.thresholdMicros = micros;
    });
  },
  'slowlog-max-len': ({ slowLog }, value) => {
    return integerChange(value, [0, SLOW_LOG_ENTRIES_MAX], (length) => {
      slowLog.lengthMax = length;
    });
  },
  'notify-keyspace-events': (services, value) => {
    const events = parseEvents(value);
    if (events === undefined) return `Invalid event class character. Use '${EVENT_LETTERS}'.`;
    return () => services.watchKeys(events);
  },
};

function integerChange(
  text: string,
  [min, max]: readonly [number, number],
  apply: (value: number) => void,
): Change {
  if (!/^-?\d{1,19}$/.test(text)) return "argument couldn't be parsed into an integer";
  const value = Number(text);
  if (value < min || value > max) return `argument must be between ${min} and ${max} inclusive`;
  return () => apply(value);
}

function setBusyThreshold({ settings }: PortServices, value: string): Change {
  if (!/^\d{1,15}$/.test(value)) return "argument couldn't be parsed into an integer";
  return () => {
    settings.busyThresholdMs = Number(value);
  };
}

function limitOutput({ settings }: PortServices, value: string): Change {
  const words = value.split(' ').filter((word) => word !== '');
  if (words.length === 0 || words.length % 4 !== 0) {
    return 'Wrong number of arguments in buffer limit configuration.';
  }
  let last = settings.outputLimit;
  for (let at = 0; at < words.length; at += 4) {
    const type = (words[at] as string).toLowerCase();
    if (!['normal', 'slave', 'replica', 'pubsub'].includes(type)) {
      return 'Invalid client class specified in buffer limit configuration.';
    }
    if (type !== 'pubsub') return `the limit of '${type}' clients cannot be changed here`;
    const limit = parseOutputLimit(words.slice(at + 1, at + 4));
    if (limit === undefined) {
      return 'Error in hard, soft or soft_seconds setting in buffer limit configuration.';
    }
    last = limit;
  }
  return () => {
    settings.outputLimit = last;
  };
}

/** `CONFIG SET`. Validates all settings first, then applies all of them or none. */
const set: LocalCommand = ({ argv, services }) => {
  if (argv.length % 2 !== 0) return wrongArity('config|set');
  const known = parameters(services);
  const changes = new Map<string, () => void>();
  for (let at = 2; at < argv.length; at += 2) {
    const name = wordAt(argv, at).toLowerCase();
    const value = wordAt(argv, at + 1);
    const before = known.get(name);
    if (before === undefined) {
      const quoted = wordAt(argv, at).slice(0, 128);
      return refusal(`ERR Unknown option or number of arguments for CONFIG SET - '${quoted}'`);
    }
    if (changes.has(name)) return failed(name, 'duplicate parameter');
    // Setting the current value again always succeeds, even for an immutable setting.
    const change = value === before ? () => {} : CHANGES[name]?.(services, value);
    if (change === undefined) return failed(name, "can't set immutable config");
    if (typeof change === 'string') return failed(name, change);
    changes.set(name, change);
  }
  for (const change of changes.values()) change();
  return 'OK';
};

function failed(name: string, why: string): ErrorReply {
  return refusal(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`);
}

const resetStatistics: LocalCommand = ({ services: { counters, errors } }) => {
  errors.clear();
  for (const name of Object.keys(counters) as (keyof typeof counters)[]) counters[name] = 0;
  return 'OK';
};

export const config: LocalCommand = bySubcommand({
  get,
  set,
  resetstat: resetStatistics,
  rewrite: () => refusal('ERR The server is running without a config file'),
});
