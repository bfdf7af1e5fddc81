/** Connection commands: `PING`, `AUTH`, `HELLO`, `SELECT`, `CLIENT` and others. */

import type { ClientState, ConnectedClient } from '../clients/client-state.js';
import { stopAllPushes } from '../dispatch/command-observers.js';
import type { LocalCall, PlainCommand, PlainCommands } from '../dispatch/local-command.js';
import type { ClientServices } from '../port/port-services.js';
import { bulk, bySubcommand, mapOf, numberAt, refusal, wordAt } from '../protocol/arguments.js';
import { databaseIn } from '../store/call.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../store/errors.js';
import { parseInteger } from '../store/integers.js';
import type { Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';
import { TRACKING_COMMANDS } from './tracking-commands.js';

const ping: PlainCommand = ({ argv, client }) => {
  if (argv.length > 2) return refusal("ERR wrong number of arguments for 'ping' command");
  if (client.isSubscribed && client.version === 2) {
    return [bulk('pong'), argv[1]?.slice() ?? bulk('')];
  }
  return (argv[1]?.slice() as Reply | undefined) ?? 'PONG';
};

const select: PlainCommand = ({ argv, client }) => {
  const index = databaseIn(argv[1] as Uint8Array);
  if (typeof index !== 'number') return index;
  client.database = index;
  return 'OK';
};

const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';

/** Checks the credentials. Returns an error reply, or undefined on success. */
function authenticate(
  { client, services }: LocalCall<ClientServices>,
  user: string,
  password: Uint8Array,
) {
  if (services.input.passwordDigest !== undefined) {
    const hasPassword = services.isPassword(password) && user === 'default';
    if (!hasPassword && services.isOwner?.(client, user, password) !== true) {
      client.passwordFailures++;
      return refusal(WRONG_PASSWORD);
    }
  } else if (user !== 'default') return refusal(WRONG_PASSWORD);
  client.isAuthenticated = true;
  client.passwordFailures = 0;
  return undefined;
}

const auth: PlainCommand = (call) => {
  const { argv, services } = call;
  if (argv.length > 3) return SYNTAX_ERROR;
  if (argv.length === 2 && services.input.passwordDigest === undefined) {
    return refusal(
      'ERR AUTH <password> called without any password configured for the default user. ' +
        'Are you sure your configuration is correct?',
    );
  }
  const user = argv.length === 2 ? 'default' : wordAt(argv, 1);
  return authenticate(call, user, argv[argv.length - 1] as Uint8Array) ?? 'OK';
};

const hello: PlainCommand = (call) => {
  const { argv, client, services } = call;
  let version = client.version;
  if (argv.length > 1) {
    const asked = numberAt(argv, 1);
    if (asked === undefined) {
      return refusal('ERR Protocol version is not an integer or out of range');
    }
    if (asked !== 2 && asked !== 3) return refusal('NOPROTO unsupported protocol version');
    version = asked;
  }
  let name: string | undefined;
  for (let at = 2; at < argv.length;) {
    const option = wordAt(argv, at).toLowerCase();
    if (option === 'auth' && at + 2 < argv.length) {
      const failed = authenticate(call, wordAt(argv, at + 1), argv[at + 2] as Uint8Array);
      if (failed !== undefined) return failed;
      at += 3;
    } else if (option === 'setname' && at + 1 < argv.length) {
      name = wordAt(argv, at + 1);
      if (!NAME.test(name)) return BAD_NAME;
      at += 2;
    } else return refusal(`ERR Syntax error in HELLO option '${wordAt(argv, at).slice(0, 128)}'`);
  }
  if (!client.isAuthenticated) {
    return refusal(
      'NOAUTH HELLO must be called with the client already authenticated, otherwise the ' +
        'HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and ' +
        'select the RESP protocol version at the same time',
    );
  }
  if (name !== undefined) client.name = name;
  client.version = version;
  return greeting(client, services);
};

/** The Redis version reported to clients. */
export const REDIS_VERSION = '7.0.15';

function greeting({ id, version }: ClientState, { input, cluster }: ClientServices): Reply {
  return mapOf({
    server: bulk('redis'),
    version: bulk(REDIS_VERSION),
    proto: version,
    id,
    mode: bulk(cluster === undefined ? 'standalone' : 'cluster'),
    role: bulk('master'),
    modules: [],
    conclave: bulk(input.about.version),
  });
}

const NAME = /^[!-~]*$/;
const BAD_NAME = refusal('ERR Client names cannot contain spaces, newlines or special characters.');

const setName: PlainCommand = ({ argv, client }) => {
  const name = wordAt(argv, 2);
  if (!NAME.test(name)) return BAD_NAME;
  client.name = name;
  return 'OK';
};

const setInfo: PlainCommand = ({ argv, client }) => {
  const option = wordAt(argv, 2).toLowerCase();
  const value = wordAt(argv, 3);
  if (option !== 'lib-name' && option !== 'lib-ver') {
    return refusal(`ERR Unrecognized option '${wordAt(argv, 2).slice(0, 128)}'`);
  }
  if (!NAME.test(value)) {
    return refusal(`ERR ${option} cannot contain spaces, newlines or special characters.`);
  }
  if (option === 'lib-name') client.libraryName = value;
  else client.libraryVersion = value;
  return 'OK';
};

/** The size of the command in RESP encoding. */
function wireBytes(argv: Argv): number {
  const lineBytes = (value: number): number => String(value).length + 3;
  return argv.reduce(
    (sum, { byteLength }) => sum + lineBytes(byteLength) + byteLength + 2,
    lineBytes(argv.length),
  );
}

/** The `flags` field of `CLIENT LIST`. As in Redis, `N` means that no flag is set. */
function flagsOf({ isSubscribed, collected, tracked }: ClientState): string {
  const subscribed = isSubscribed ? 'P' : '';
  const flags = `${subscribed}${collected === undefined ? '' : 'x'}${tracked ? 't' : ''}`;
  return flags || 'N';
}

/**
 * Formats one line of `CLIENT LIST`. `own` is the size of the current command, and is given only
 * for the client that sent it.
 */
function line(
  { state, inputBytes, outputBytes }: ConnectedClient,
  nowMs: number,
  own?: number,
): string {
  const { collected, watched, subscribed } = state;
  const names = subscribed?.names;
  const fields: readonly (readonly [string, string | number])[] = [
    ['id', state.id],
    ['addr', state.address],
    ['laddr', state.localAddress],
    ['fd', state.id],
    ['name', state.name],
    ['age', Math.floor((nowMs - state.connectedMs) / 1000)],
    ['idle', Math.floor((nowMs - state.lastUsedMs) / 1000)],
    ['flags', flagsOf(state)],
    ['db', state.database],
    ['sub', names?.channel.size ?? 0],
    ['psub', names?.pattern.size ?? 0],
    ['ssub', names?.shard.size ?? 0],
    ['multi', collected === undefined ? -1 : collected.commands.length],
    ['qbuf', inputBytes + (own ?? 0)],
    ['qbuf-free', 0],
    ['argv-mem', 0],
    ['multi-mem', collected?.sizeBytes ?? 0],
    ['rbs', 0],
    ['rbp', 0],
    ['obl', outputBytes],
    ['oll', 0],
    ['omem', outputBytes],
    ['tot-mem', inputBytes + outputBytes],
    ['events', 'r'],
    ['cmd', state.lastCommand],
    ['user', 'default'],
    ['redir', state.tracked?.options.redirect ?? -1],
    ['resp', state.version],
    ['lib-name', state.libraryName],
    ['lib-ver', state.libraryVersion],
    ['watch', watched.length],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(' ');
}

/** `CLIENT REPLY`. `OFF` and `SKIP` also suppress the reply to this command. */
const reply: PlainCommand = ({ argv, client }) => {
  switch (wordAt(argv, 2).toLowerCase()) {
    case 'on':
      client.muted = 0;
      return 'OK';
    case 'off':
      client.muted = Number.POSITIVE_INFINITY;
      return null;
    case 'skip':
      client.muted = Math.max(client.muted, 2);
      return null;
    default:
      return SYNTAX_ERROR;
  }
};

/** `CLIENT UNBLOCK`. Always returns 0, because there are no blocking commands. */
const unblock: PlainCommand = ({ argv }) => {
  if (numberAt(argv, 2) === undefined) return NOT_AN_INTEGER;
  const reasons = ['', 'timeout', 'error'];
  if (argv.length > 4 || !reasons.includes(wordAt(argv, 3).toLowerCase())) {
    return refusal('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  return 0;
};

const info: PlainCommand = ({ argv, client, services, loop }) => {
  const own = services.clients.get(client.id);
  return bulk(own === undefined ? '' : `${line(own, loop.unixMs(), wireBytes(argv))}\n`);
};

const TYPES = new Set(['normal', 'master', 'replica', 'slave', 'pubsub']);

function isOfType({ isSubscribed }: ClientState, type: string): boolean {
  return type === (isSubscribed ? 'pubsub' : 'normal');
}

function unknownType(given: string): Reply {
  return refusal(`ERR Unknown client type '${given.slice(0, 128)}'`);
}

const list: PlainCommand = ({ argv, client, services, loop }) => {
  let chosen = [...services.clients.values()];
  const option = wordAt(argv, 2).toLowerCase();
  if (argv.length === 4 && option === 'type') {
    const type = wordAt(argv, 3).toLowerCase();
    if (!TYPES.has(type)) return unknownType(wordAt(argv, 3));
    chosen = chosen.filter(({ state }) => isOfType(state, type));
  } else if (argv.length > 3 && option === 'id') {
    const ids = argv.slice(3).map(parseInteger);
    if (ids.includes(undefined)) return refusal('ERR Invalid client ID');
    // Remove duplicate IDs, so that the size of the reply is bounded.
    chosen = [...new Set(ids)].flatMap((id) => services.clients.get(Number(id)) ?? []);
  } else if (argv.length > 2) return SYNTAX_ERROR;
  const nowMs = loop.unixMs();
  const own = wireBytes(argv);
  const lines = chosen.map((it) => line(it, nowMs, it.state === client ? own : undefined));
  return bulk(lines.map((it) => `${it}\n`).join(''));
};

type Test = (client: ClientState) => boolean;

function killTest(option: string, value: string): Test | Reply {
  switch (option) {
    case 'id': {
      if (!/^[1-9][0-9]{0,14}$/.test(value)) {
        return refusal('ERR client-id should be greater than 0');
      }
      return ({ id }) => id === Number(value);
    }
    case 'addr':
      return ({ address }) => address === value;
    case 'laddr':
      return ({ localAddress }) => localAddress === value;
    case 'type':
      if (!TYPES.has(value.toLowerCase())) return unknownType(value);
      return (client) => isOfType(client, value.toLowerCase());
    case 'user':
      if (value !== 'default') return refusal(`ERR No such user '${value.slice(0, 128)}'`);
      return () => true;
    default:
      return SYNTAX_ERROR;
  }
}

const kill: PlainCommand = ({ argv, client, services }) => {
  if (argv.length === 3) {
    const address = wordAt(argv, 2);
    const found = [...services.clients.values()].filter(({ state }) => state.address === address);
    for (const it of found) it.cut();
    return found.length > 0 ? 'OK' : refusal('ERR No such client');
  }
  if (argv.length % 2 !== 0) return SYNTAX_ERROR;
  let isSparingMe = true;
  const tests: Test[] = [];
  for (let at = 2; at < argv.length; at += 2) {
    const option = wordAt(argv, at).toLowerCase();
    const value = wordAt(argv, at + 1);
    if (option === 'skipme' && /^(yes|no)$/i.test(value)) {
      isSparingMe = value.toLowerCase() === 'yes';
      continue;
    }
    const test = killTest(option, value);
    if (typeof test !== 'function') return test;
    tests.push(test);
  }
  const found = [...services.clients.values()].filter(({ state }) => {
    if (isSparingMe && state === client) return false;
    return tests.every((test) => test(state));
  });
  for (const it of found) it.cut();
  return found.length;
};

export const CONNECTION_COMMANDS: PlainCommands = {
  ping,
  echo: ({ argv }) => (argv[1] as Uint8Array).slice(),
  hello,
  auth,
  select,
  quit: () => 'OK',
  reset: ({ client, services }) => {
    const own = services.clients.get(client.id);
    if (own !== undefined) stopAllPushes(own, services);
    client.reset(services.input.passwordDigest === undefined);
    return 'RESET';
  },
  client: bySubcommand({
    id: ({ client }) => client.id,
    getname: ({ client }) => (client.name === '' ? null : bulk(client.name)),
    setname: setName,
    setinfo: setInfo,
    info,
    list,
    kill,
    reply,
    unblock,
    ...TRACKING_COMMANDS,
  }),
  monitor: ({ client, services }) => {
    const own = services.clients.get(client.id);
    if (own !== undefined) services.monitors.add(own);
    return 'OK';
  },
};
