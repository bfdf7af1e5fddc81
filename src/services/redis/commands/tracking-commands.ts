/** The `CLIENT` subcommands for client-side caching: `TRACKING`, `CACHING` and related ones. */

import type { TrackingOptions } from '../clients/client-state.js';
import type { LocalCall, PlainCommand, PlainCommands } from '../dispatch/local-command.js';
import type { ClientServices } from '../port/port-services.js';
import { bulk, mapOf, numberAt, refusal, wordAt } from '../protocol/arguments.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../store/errors.js';
import type { ErrorReply, Reply } from '../store/reply.js';

type Call = LocalCall<ClientServices>;

const NO_REDIRECT = refusal('ERR The client ID you want redirect to does not exist');
const OTHER_MODE =
  'before disabling tracking for this client, and then re-enabling it with a different mode.';

const tracking: PlainCommand = (call) => {
  const { argv, client, services } = call;
  const own = services.clients.get(client.id);
  const wanted = wordAt(argv, 2).toLowerCase();
  const options = optionsIn(call);
  if ('error' in options) return options;
  if (wanted !== 'on' && wanted !== 'off') return SYNTAX_ERROR;
  if (own === undefined) return null;
  if (wanted === 'off') services.tracking.stop(own);
  else {
    const refused = refusalOf(options, client.tracked?.options);
    if (refused !== undefined) return refused;
    const before = client.tracked?.options.prefixes ?? [];
    const prefixes = [...new Set([...before, ...options.prefixes])];
    services.tracking.start(own, { ...options, prefixes });
  }
  return 'OK';
};

interface Given extends TrackingOptions {
  readonly isOptIn: boolean;
  readonly isOptOut: boolean;
}

function optionsIn({ argv, services }: Call): Given | ErrorReply {
  const has = new Set<string>();
  const prefixes: string[] = [];
  let redirect = 0;
  for (let at = 3; at < argv.length; at++) {
    const option = wordAt(argv, at).toLowerCase();
    if (option === 'prefix' && at + 1 < argv.length) prefixes.push(wordAt(argv, ++at));
    else if (option === 'redirect' && at + 1 < argv.length) {
      const id = numberAt(argv, ++at);
      if (id === undefined) return NOT_AN_INTEGER;
      if (redirect !== 0) return refusal('ERR A client can only redirect to a single other client');
      if (!services.clients.has(id)) return NO_REDIRECT;
      redirect = id;
    } else if (['bcast', 'optin', 'optout', 'noloop'].includes(option)) has.add(option);
    else return SYNTAX_ERROR;
  }
  const [isOptIn, isOptOut] = [has.has('optin'), has.has('optout')];
  return {
    ...{ redirect, prefixes, isOptIn, isOptOut },
    isBroadcast: has.has('bcast'),
    isNoLoop: has.has('noloop'),
    mode: isOptIn ? 'optin' : isOptOut ? 'optout' : 'all',
  };
}

function refusalOf(given: Given, before: TrackingOptions | undefined): ErrorReply | undefined {
  const { isBroadcast, isOptIn, isOptOut, prefixes, mode } = given;
  if (prefixes.length > 0 && !isBroadcast) {
    return refusal('ERR PREFIX option requires BCAST mode to be enabled');
  }
  if (before !== undefined && before.isBroadcast !== isBroadcast) {
    return refusal(`ERR You can't switch BCAST mode on/off ${OTHER_MODE}`);
  }
  if (isBroadcast && (isOptIn || isOptOut)) {
    return refusal('ERR OPTIN and OPTOUT are not compatible with BCAST');
  }
  if (isOptIn && isOptOut) return refusal("ERR You can't specify both OPTIN mode and OPTOUT mode");
  if (before !== undefined && before.mode !== mode) {
    return refusal(`ERR You can't switch OPTIN/OPTOUT mode ${OTHER_MODE}`);
  }
  return overlap(prefixes, before?.prefixes ?? []);
}

const areAlike = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a);

function overlap(given: readonly string[], before: readonly string[]): ErrorReply | undefined {
  for (const [at, prefix] of given.entries()) {
    const old = before.find((it) => it !== prefix && areAlike(it, prefix));
    const other = given.slice(at + 1).find((it) => areAlike(it, prefix));
    if (old === undefined && other === undefined) continue;
    const which =
      old === undefined ? `another provided prefix '${other}'` : `an existing prefix '${old}'`;
    const rule = 'Prefixes for a single client must not overlap.';
    return refusal(`ERR Prefix '${prefix}' overlaps with ${which}. ${rule}`);
  }
  return undefined;
}

const caching: PlainCommand = ({ argv, client }) => {
  const { tracked } = client;
  const mode = tracked?.options.mode ?? 'all';
  if (tracked === undefined || mode === 'all') {
    return refusal(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or ' +
        'OPTOUT mode enabled',
    );
  }
  const word = wordAt(argv, 2).toLowerCase();
  if (word !== 'yes' && word !== 'no') return SYNTAX_ERROR;
  const right = word === 'yes' ? 'optin' : 'optout';
  if (mode !== right) {
    return refusal(
      `ERR CLIENT CACHING ${word.toUpperCase()} is only valid when tracking is enabled in ` +
        `${right.toUpperCase()} mode.`,
    );
  }
  tracked.caching = word === 'yes';
  return 'OK';
};

const info: PlainCommand = ({ client: { tracked } }): Reply => {
  const options = tracked?.options;
  const flags = [
    ...(options === undefined ? ['off'] : ['on']),
    ...(options?.isBroadcast ? ['bcast'] : []),
    ...(options === undefined || options.mode === 'all' ? [] : [options.mode]),
    ...(tracked?.caching === undefined ? [] : [`caching-${tracked.caching ? 'yes' : 'no'}`]),
    ...(options?.isNoLoop ? ['noloop'] : []),
  ];
  return mapOf({
    flags: { set: flags.map(bulk) },
    redirect: options?.redirect ?? -1,
    prefixes: (options?.prefixes ?? []).map(bulk),
  });
};

/** Keyed by the subcommand of `CLIENT`. */
export const TRACKING_COMMANDS: PlainCommands = {
  tracking,
  caching,
  trackinginfo: info,
  getredir: ({ client }) => client.tracked?.options.redirect ?? -1,
};
