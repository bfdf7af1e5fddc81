/** The advice for a user who opens, or connects to, another kind of store than the intended one. */

/** For the name of each content: the ways to open its data directory, and its clients. */
const KINDS: Readonly<Record<string, { readonly server: string; readonly client?: string }>> = {
  redis: {
    server: "plain 'conclave serve' or startServer",
    client: 'a Redis client on its --port',
  },
  kv: { server: "'conclave serve --store' or startStore", client: "connectStore or 'conclave kv'" },
  durable: {
    server: "'conclave serve --durable' or startDurable",
    client: "connectDurable or 'conclave instances'",
  },
  system: {
    server: "startSystem and its option 'join', or 'conclave serve --system' and --join",
    client: 'connectSystem',
  },
  'state machine': { server: 'startReplicated' },
};

export function howToOpen(content: string): string {
  return `open it with ${KINDS[content]?.server ?? 'the program that created it'}`;
}

/** Explains why a server with this content refuses a client. */
export function otherContent(content: string): string {
  const client = KINDS[content]?.client;
  return `it has a '${content}' store${client ? `: use ${client}` : ', which accepts no clients'}`;
}
