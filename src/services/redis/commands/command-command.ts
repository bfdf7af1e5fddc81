/** `COMMAND`: describes the supported commands to clients. */

import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { LocalCommand } from '../dispatch/local-command.js';
import { bulk, bySubcommand, mapOf, refusal, wordAt } from '../protocol/arguments.js';
import { COMMANDS, type CommandSpec, commandOf, hasArity, keysOf } from '../store/commands.js';
import { matches } from '../store/glob.js';
import type { Reply } from '../store/reply.js';

function infoOf(spec: CommandSpec): Reply {
  const { name, arity, flags, firstKey, lastKey, step, categories, subcommands } = spec;
  return [
    bulk(name),
    arity,
    { set: flags },
    firstKey,
    lastKey,
    step,
    { set: categories.map((it) => `@${it}`) },
    [],
    [],
    [...subcommands.keys()].map((it) => infoOfSubcommand(spec, it)),
  ];
}

function infoOfSubcommand({ name, subcommands }: CommandSpec, it: string): Reply {
  const arity = subcommands.get(it) ?? 0;
  const categories = (OF_SUBCOMMANDS[name] ?? []).map((category) => `@${category}`);
  return [bulk(`${name}|${it}`), arity, { set: [] }, 0, 0, 0, { set: categories }, [], [], []];
}

/** Returns the `COMMAND INFO` entry for `command` or `container|subcommand`. */
function infoNamed(word: Uint8Array): Reply {
  const [name = '', subcommand, ...rest] = stringOf(word).toLowerCase().split('|');
  const spec = COMMANDS.get(name);
  if (spec === undefined || rest.length > 0) return null;
  if (subcommand === undefined) return infoOf(spec);
  return spec.subcommands.has(subcommand) ? infoOfSubcommand(spec, subcommand) : null;
}

function docsOf({ name, summary, group }: CommandSpec): readonly [Reply, Reply] {
  const since = bulk(group === 'conclave' ? '0.1.0' : '1.0.0');
  return [bulk(name), mapOf({ summary: bulk(summary), since, group: bulk(group) })];
}

const all = [...COMMANDS.values()];

/** The reply for one name takes about a kilobyte, and a name may be repeated. */
const NAMES_MAX = 4096;
const TOO_MANY_NAMES = refusal(
  `ERR too many command names, ask for at most ${NAMES_MAX} at a time`,
);

const info: LocalCommand = ({ argv }) => {
  if (argv.length - 2 > NAMES_MAX) return TOO_MANY_NAMES;
  if (argv.length === 2) return all.map(infoOf);
  return argv.slice(2).map(infoNamed);
};

const docs: LocalCommand = ({ argv }) => {
  if (argv.length - 2 > NAMES_MAX) return TOO_MANY_NAMES;
  if (argv.length === 2) return { map: all.map(docsOf) };
  const chosen = argv.slice(2).flatMap((word) => commandOf([word]) ?? []);
  return { map: chosen.map(docsOf) };
};

const list: LocalCommand = ({ argv }) => {
  const names = all.flatMap(({ name, subcommands }) => {
    return [name, ...[...subcommands.keys()].map((it) => `${name}|${it}`)];
  });
  if (argv.length === 2) return names.map(bulk);
  const [by, what] = [wordAt(argv, 3).toLowerCase(), wordAt(argv, 4)];
  if (argv.length !== 5 || wordAt(argv, 2).toLowerCase() !== 'filterby') {
    return refusal('ERR syntax error');
  }
  const pattern = bulk(what.toLowerCase());
  if (by === 'module') return [];
  if (by === 'pattern') return names.map(bulk).filter((name) => matches(pattern, name));
  if (by !== 'aclcat') return refusal('ERR syntax error');
  const category = what.toLowerCase();
  return all.flatMap((spec) => {
    const { name, categories, subcommands } = spec;
    const isOfSubcommands = (OF_SUBCOMMANDS[name] ?? []).includes(category);
    return [
      ...(categories.includes(category) ? [bulk(name)] : []),
      ...(isOfSubcommands ? [...subcommands.keys()].map((it) => bulk(`${name}|${it}`)) : []),
    ];
  });
};

/** The ACL categories of subcommands, by container command. */
const OF_SUBCOMMANDS: Readonly<Record<string, readonly string[]>> = {
  client: ['slow', 'connection'],
  command: ['slow', 'connection'],
  config: ['slow', 'admin', 'dangerous'],
  cluster: ['slow'],
  pubsub: ['slow', 'pubsub'],
  function: ['slow', 'scripting'],
  script: ['slow', 'scripting'],
};

const getKeys: LocalCommand = ({ argv }) => {
  const command = argv.slice(2);
  const spec = commandOf(command);
  if (spec === undefined) return refusal('ERR Invalid command specified');
  if (!hasArity(spec, command)) {
    return refusal('ERR Invalid number of arguments specified for command');
  }
  // The command table lists channels as keys, but `GETKEYS` must not return them.
  const keys = spec.group === 'pubsub' ? [] : keysOf(command);
  if (keys.length === 0) return refusal('ERR The command has no key arguments');
  return keys.map((key) => key.slice());
};

const subcommand = bySubcommand({
  count: () => all.length,
  docs,
  info,
  list,
  getkeys: getKeys,
});

export const command: LocalCommand = (call) => {
  return call.argv.length === 1 ? all.map(infoOf) : subcommand(call);
};
