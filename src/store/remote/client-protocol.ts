/**
 * The messages between a remote client and the server that relays its requests. Each is one frame
 * of the type `CLIENT`. docs/inside/topology.md describes the protocol.
 */
import { ByteWriter, briefBytes } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import {
  count,
  decode,
  flag,
  list,
  oneOf,
  type Schema,
  struct,
  text,
  u32,
  union,
  type ValueOf,
  view,
} from '../../../actors/codec/schema.js';
import { limit } from '../../../machines/limits.js';
import { BadFrame, CLIENT, LENGTH_BYTES } from '../../runtime/gateway/frames.js';

/** Raise this when a client of this release could no longer work with the servers. */
export const CLIENT_PROTOCOL = 1;
/** A server sends its status at this interval, and both ends check for a dead connection. */
export const HEARTBEAT_MS = 500;
/** A client that receives notifications gets the status more often, to notice a freeze sooner. */
export const LISTENER_HEARTBEAT_MS = HEARTBEAT_MS / 2;
/** A larger frame closes the connection. The largest command has 15 MiB. */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024;
/** A call beyond these limits on the calls in flight gets an empty reply, and is sent again. */
export const CALLS_MAX = limit('remote.calls', 1_024, [1, 4]);
export const CALL_BYTES_MAX = (): number => 2 * WINDOW_BYTES();
/** A client queues the calls beyond this size. A single call is exempt from both byte limits. */
export const WINDOW_BYTES = limit('remote.windowBytes', REQUEST_BYTES_MAX, [1, 300]);
/** The space for `members` and `unservedNodes` in a `welcome`; see `welcomeStatus`. */
const WELCOME_MEMBERS_BYTES_MAX = limit('remote.welcomeMembersBytes', 1_536, [16, 40]);
const WELCOME_UNSERVED_BYTES_MAX = limit('remote.welcomeUnservedBytes', 512, [8, 24]);
const WELCOME_FULL_SHARDS_MAX = limit('remote.welcomeFullShards', 64, [1, 2]);
/** The usual size of a frame apart from its payload. */
const FRAME_HEAD_BYTES = 96;
const ENCODER = new TextEncoder();

const HELLO = struct({
  protocol: u32,
  role: oneOf('worker', 'caller'),
  /** The client's address is a hash of this secret. */
  secret: text,
  /** Only an attach port asks for it. */
  token: text,
  /** Always true: the client reads `unservedNodes`. Servers of cluster version 6 check it. */
  routesByGroup: flag,
  /** Whether the client uses another server, and needs no notifications here. Pings update it. */
  isSpare: flag,
});

export const TO_SERVER = union('a client message', {
  hello: [0, HELLO],
  ping: [1, struct({ isSpare: flag })],
  call: [
    2,
    struct({
      id: count,
      to: text,
      kind: oneOf('rsmSubmit', 'rsmRead'),
      timeoutMs: count,
      payload: view,
    }),
  ],
  /** A frame of a remote caller's session with a system. The servers of a store ignore it. */
  frame: [3, struct({ payload: view })],
});

const WELCOME = struct({
  address: text,
  /** An attach port's proof that it belongs to the owner of the data directory. */
  proof: text,
  cluster: text,
  content: text,
  shards: u32,
  isSharded: flag,
  sessionTtlMicros: count,
});

/** The status of a server of any cluster version starts with these fields. */
const STATUS_HEAD = {
  /** The replicas of the controller, or of an unsharded store. */
  nodes: list(text),
  clusterVersion: u32,
};

const STATUS = struct({
  ...STATUS_HEAD,
  /** Has one item while writes that add data are refused. */
  shortages: list(struct({ code: oneOf('MEMORY_FULL', 'DISK_FULL'), message: text })),
  /** The addresses of the cluster's servers. */
  members: list(text),
  /** The replicas of the groups whose leader or majority this server cannot reach. */
  unservedNodes: list(text),
  /** The cluster from whose backup or recovered data this cluster was created, or ''. */
  restoredFrom: text,
  /** This server's own entry in `members`, or ''. */
  member: text,
  /** The number of elections that this server has learned of. A new leader has no subscriptions. */
  elections: count,
  /** The server sends its next status to this client within this time. */
  heartbeatMs: count,
  /** See `CapacityMonitor.fullShards`. Empty while `shortages` has an item. */
  fullShards: list(struct({ message: text, shards: list(u32) })),
  /** Whether another server may serve some of `unservedNodes`. */
  mayPeerServeMore: flag,
  /** Whether another server has confirmed that it reaches a leader among `unservedNodes`. */
  hasPeerConfirmedLeader: flag,
});

/** `isFinal` says that another attempt would be refused too. */
const REFUSAL = struct({ reason: text, isFinal: flag });

export const TO_CLIENT = union('a server message', {
  refused: [0, REFUSAL],
  welcome: [1, struct({ welcome: WELCOME, status: STATUS })],
  status: [2, struct({ status: STATUS })],
  /** An empty payload means that the replica did not reply. */
  reply: [3, struct({ id: count, payload: view })],
  notification: [4, struct({ ticket: text })],
  frame: [5, struct({ payload: view })],
});

/** The start of a server's first message, which a client can decode at any cluster version. */
export const GREETING_HEAD = union('a server greeting', {
  refused: [0, REFUSAL],
  welcome: [1, struct({ welcome: WELCOME, status: struct(STATUS_HEAD) })],
});

export type ToServer = ValueOf<typeof TO_SERVER>;
export type ToClient = ValueOf<typeof TO_CLIENT>;
export type RelayedCall = Extract<ToServer, { type: 'call' }>;
export type Welcome = ValueOf<typeof WELCOME>;
export type ServerStatus = ValueOf<typeof STATUS>;

/** A call to no replica. A server answers it at once, with an empty reply. */
export const PROBE: RelayedCall = {
  type: 'call',
  id: 0,
  to: '',
  kind: 'rsmRead',
  timeoutMs: 0,
  payload: new Uint8Array(0),
};

/**
 * Shortens the lists that grow with the cluster, so that the status fits in a `welcome`. A client
 * rejects a first frame above 4 KiB. The next heartbeat carries the whole lists.
 */
export function welcomeStatus(status: ServerStatus): ServerStatus {
  const members = leadingNames(status.members, WELCOME_MEMBERS_BYTES_MAX());
  const unservedNodes = leadingNames(status.unservedNodes, WELCOME_UNSERVED_BYTES_MAX());
  const fullShards = status.fullShards.slice(0, 1).map(({ message, shards }) => {
    return { message, shards: shards.slice(0, WELCOME_FULL_SHARDS_MAX()) };
  });
  return { ...status, members, unservedNodes, fullShards };
}

function leadingNames(names: readonly string[], bytesMax: number): readonly string[] {
  let sizeBytes = 0;
  return names.filter((name) => {
    sizeBytes += LENGTH_BYTES + ENCODER.encode(name).length;
    return sizeBytes <= bytesMax;
  });
}

export function clientFrame<T extends ToClient | ToServer>(
  schema: Schema<T>,
  message: NoInfer<T>,
): Uint8Array {
  const writer = new ByteWriter(briefBytes(FRAME_HEAD_BYTES + contentBytes(message)))
    .u32(0)
    .u8(CLIENT);
  schema.write(writer, message);
  const frame = writer.finishInPlace();
  new ByteWriter(frame).u32(frame.length - LENGTH_BYTES);
  return frame;
}

/** An estimate, so that the frame's buffer rarely has to grow. */
function contentBytes(message: ToClient | ToServer): number {
  if (message.type === 'notification') return 2 * message.ticket.length;
  return 'payload' in message ? message.payload.length : 0;
}

/** Decodes a frame's body. Throws `BadFrame`. */
export function messageIn<T>(schema: Schema<T>, body: Uint8Array): T {
  if (body[0] !== CLIENT) throw new BadFrame(`a frame of type ${body[0]}`);
  try {
    // Decoders rely on `slice` to copy, which that of a Buffer does not.
    return decode(schema, new Uint8Array(body.buffer, body.byteOffset + 1, body.length - 1));
  } catch (error) {
    throw error instanceof MalformedMessage ? new BadFrame(error.message) : error;
  }
}

/** Checks a client's token, and returns the server's proof. Undefined refuses the client. */
export type Authenticate = (token: string) => string | undefined;
