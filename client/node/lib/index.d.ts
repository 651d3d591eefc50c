/// <reference types="node" />
import type { EventEmitter } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
import type * as pb from '../generated/messages';
import { DataCommands } from './commands';
import type { Revised, Span, With } from './commands';

export type {
  Area,
  BitChange,
  BitField,
  Claimed,
  Delivery,
  Field,
  LimiterOptions,
  Permit,
  Popped,
  Position,
  Span,
} from './commands';

/** The messages of kv.proto. A program passes `PutInput`, and gets `PutResult`. */
export type { pb };

/** A string stands for its UTF-8 bytes. */
export type Bytes = string | Uint8Array;
/** A number must be a safe integer. */
export type Int64 = bigint | number;
/** One key, the keys with a prefix, or the keys from `start` up to and without `end`. */
export type Keys = Bytes | { prefix: Bytes } | { start: Bytes; end?: Bytes };

export interface ClientOptions {
  user?: string;
  /** A function is called before each login by password, so the password can change. */
  password?: Bytes | (() => Bytes);
  /** true trusts Node's authorities. A function is called for each connection. */
  tls?: boolean | ConnectionOptions | (() => ConnectionOptions);
  /** For the logs of the nodes. */
  name?: string;
  /** Of each request, with all its tries. Default: 5000. */
  deadlineMs?: number;
  /** false: writes have no session, so a lost connection makes them OUTCOME_UNKNOWN. */
  sessions?: boolean;
}

export interface Abortable {
  signal?: AbortSignal;
}

export interface CallOptions extends Abortable {
  deadlineMs?: number;
  /** A read is answered from the node's own state, which may be old. */
  serializable?: boolean;
  /** Without sessions: the write may be done twice. */
  repeatable?: boolean;
}

export type RangeOptions = With<
  pb.RangeInput,
  'range' | 'limit' | 'cursor' | 'stream' | 'credit' | 'countOnly'
> & { limit?: number };

export class KvError extends Error {
  private constructor();
  /** A name of kv.proto, CLOSED, or the digits of a code of a later server. */
  readonly code: pb.Code | 'CLOSED' | `${number}`;
  /** After "never", "later" and "elsewhere" nothing was done. */
  readonly class: 'never' | 'later' | 'elsewhere' | 'unknown' | 'fatal';
  readonly hint: pb.Hint | null;
  readonly reply: pb.Reply | null;
}

type Operands = Required<Omit<pb.CompareInput, 'range' | 'comparison'>>;
/** Makes a compare of a transaction, such as compare('a', 'version', '>', 3). */
export function compare<Operand extends keyof Operands>(
  keys: Keys,
  operand: Operand,
  comparison: '==' | '!=' | '<' | '<=' | '>' | '>=',
  value: Operands[Operand],
): pb.CompareInput;

/** Names the members of a sorted set from rank first to last, both included. -1 is the last. */
export function ranks(first: Int64, last: Int64): Span;
/** Names the members with a score from min to max, which may be infinite. */
export function scores(
  min: number,
  max: number,
  options?: { excludeMin?: boolean; excludeMax?: boolean },
): Span;

export interface StreamOptions extends Abortable {
  /** Default: from now on. */
  startRevision?: Int64;
  /** An empty batch comes when nothing has happened for so long. */
  progressMs?: number;
  /** After so long without a leader the stream ends with NO_LEADER, or calls onTrouble. */
  requireLeaderMs?: number;
  onTrouble?: (error: KvError) => void;
  /** Nodes stop sending when so much is unread. Default: 4 MiB. */
  queueBytes?: number;
}
export type WatchOptions = StreamOptions &
  Pick<pb.WatchInput, 'kinds' | 'types' | 'withPrevious' | 'keysOnly'>;
export interface SubscribeOptions
  extends StreamOptions,
    Pick<pb.SubscribeInput, 'pattern' | 'last'> {
  /** Without it, a gap ends the iteration of messages with COMPACTED. */
  onGap?: (gap: Gap) => void;
}

/** Messages of these revisions may have been dropped before they were sent. */
export interface Gap {
  from: bigint;
  to: bigint;
}

export interface Batch<Entry> {
  entries: Entry[];
  /** Everything up to this revision was delivered. 0 over all slots of a sharded cluster. */
  revision: bigint;
  /** The next batch continues the revision of these entries. */
  isFragment: boolean;
  gap: Gap | null;
}

/** A watch or subscription, for one reader. Leaving the loop closes it. */
export interface Stream<Entry> extends AsyncIterable<Entry> {
  /** The reader has finished everything up to this revision. */
  readonly revision: bigint;
  batches(): AsyncGenerator<Batch<Entry>, void>;
  close(): void;
}

/** The id of an entry of a stream key: 'ms-sequence', or a number of milliseconds. */
export type XId = string | Int64;

export interface XEntry {
  key: Buffer;
  id: string;
  /** In the order given. A name may repeat. */
  fields: [name: Buffer, value: Buffer][];
  /** It is pending, but not in the stream any more. */
  deleted: boolean;
}

export type LeaseState = 'held' | 'in-doubt' | 'lost';

export interface LeaseOptions extends Abortable {
  /** Default: 10000. */
  ttlMs?: number;
  /** The lease is in doubt so long before it can expire. Default: a quarter of ttlMs. */
  marginMs?: number;
}

export interface Lease extends EventEmitter {
  readonly id: bigint;
  readonly state: LeaseState;
  /** Aborts when the state leaves "held". There is a new signal when it is "held" again. */
  readonly signal: AbortSignal;
  /** Aborts when the state is "lost", which is final. */
  readonly lost: AbortSignal;
  on(event: 'state', listener: (state: LeaseState, error?: KvError) => void): this;
  /** Ends the lease now, and deletes its keys. */
  revoke(options?: CallOptions): Promise<void>;
  /** Stops the renewals, so that the lease expires. */
  abandon(): void;
}

export interface LockOptions extends LeaseOptions {
  mode?: 'exclusive' | 'shared' | 'permit';
  /** With the mode "permit": the number of holders. */
  permits?: number;
  /** Describes the holder. */
  value?: Bytes;
}

export interface Lock {
  readonly key: Buffer;
  /** The fencing token. A later holder has a greater one. */
  readonly token: bigint;
  readonly lease: Lease;
  readonly state: LeaseState;
  /** Aborts when the lock is in doubt, lost or released. */
  readonly signal: AbortSignal;
  /** A compare that is true while the cluster has this holder's entry. */
  readonly guard: pb.CompareInput;
  /** Changes the value. CONDITION_FAILED: the lock is lost. */
  proclaim(value: Bytes, options?: CallOptions): Promise<void>;
  release(options?: CallOptions): Promise<void>;
}

export interface Leader {
  key: Buffer;
  value: Buffer;
  token: bigint;
}

export interface Election {
  /** Resolves when this candidate leads. Releasing the lock resigns. */
  campaign(value: Bytes, options?: LeaseOptions): Promise<Lock>;
  leader(options?: CallOptions): Promise<Leader | null>;
  /** Yields the leader now, and after each change. A brief leadership may be left out. */
  observe(options?: Abortable): AsyncGenerator<Leader | null, void>;
}

/** An error that a script has raised or returned. The script's earlier writes stay. */
export class ScriptError extends Error {}

/** A status such as "OK" is a string, an integer a bigint, and a map an array of pairs. */
export type ScriptValue =
  | null
  | Buffer
  | string
  | bigint
  | number
  | boolean
  | ScriptError
  | ScriptValue[];

export interface ScriptOptions extends CallOptions {
  keys?: readonly Bytes[];
  /** ARGV. A number is sent as its digits. */
  args?: readonly (Bytes | number | bigint)[];
  /** Runs it as a read: the script may not write. */
  readOnly?: boolean;
}

export class Client extends DataCommands {
  /** Takes "host:port,host:port" or an array. The first request connects. */
  constructor(endpoints: string | readonly string[], options?: ClientOptions);

  /** One method for each command of kv.proto that has a single reply. */
  readonly commands: pb.Commands;
  readonly isClosed: boolean;

  /** Sends a request, and resolves to the whole reply. */
  call(request: pb.RequestInput, options?: CallOptions): Promise<pb.Reply>;

  txn(txn: pb.TxnInput, options?: CallOptions): Promise<Revised<pb.TxnResult>>;

  /** Resolves when the watch has begun. */
  watch(keys: Keys, options?: WatchOptions): Promise<Stream<pb.Event>>;
  /** Resolves when the subscription has begun. */
  subscribe(topic: Bytes, options?: SubscribeOptions): Promise<Stream<pb.TopicMessage>>;
  /** Yields the items of a stream that does not resume. The deadline applies to the whole. */
  stream(
    request: Pick<pb.RequestInput, 'range' | 'backup' | 'backupResume'>,
    options?: CallOptions,
  ): AsyncGenerator<pb.StreamItem, void>;

  /** Grants a lease, and keeps it alive. */
  lease(options?: LeaseOptions): Promise<Lease>;
  /** Waits for the lock. The signal ends only the waiting. */
  lock(name: Bytes, options?: LockOptions): Promise<Lock>;
  /** Resolves to null instead of waiting for a holder. */
  tryLock(name: Bytes, options?: LockOptions): Promise<Lock | null>;
  /** Holds the lock while `fn` runs. */
  withLock<T>(name: Bytes, fn: (lock: Lock) => T | Promise<T>, options?: LockOptions): Promise<T>;
  election(name: Bytes): Election;

  /** Ends requests, streams and connections. Leases that were not revoked expire. */
  close(): Promise<void>;
}

/** A cluster of one node, on free ports of 127.0.0.1 and in a temporary folder. */
export interface TestNode {
  /** "host:port" for Client, and for clients of Memcached. */
  readonly endpoint: string;
  readonly redisUrl: string;
  readonly etcdUrl: string;
  /** Of the console and the metrics. */
  readonly httpUrl: string;
  /** Has the node's data, and its log in the file `log`. */
  readonly folder: string;
  /** Ends the node and deletes its folder. The end of this process does so too. */
  stop(): Promise<void>;
}

/** Resolves when the node serves. `program` is by default the kvd on PATH; `args` are its flags. */
export function startTestNode(options?: {
  program?: string;
  args?: readonly string[];
}): Promise<TestNode>;

export {};
