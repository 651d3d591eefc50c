import type * as pb from '../../generated/messages';
import type {
  Bytes,
  CallOptions,
  Int64,
  Keys,
  RangeOptions,
  ScriptOptions,
  ScriptValue,
  XEntry,
  XId,
} from '../index';

/** The options of a call, and the other fields of its command. */
export type With<Command, Given extends keyof Command> = CallOptions & Omit<Command, Given>;
export type Revised<Result> = Result & { revision: bigint };
/** The options of a call, and some fields of its command. */
type Some<Command, Names extends keyof Command> = CallOptions & Pick<Command, Names>;
type OneOrMore<T> = T | readonly T[];
type Pairs<Value> = Record<string, Value> | Iterable<readonly [Bytes, Value]>;

type ReadOptions = CallOptions & { atRevision?: Int64 };
type ScanOptions = ReadOptions & { limit?: number };
type RandomOptions = CallOptions & { count?: number; repeats?: boolean };
type SpanOptions = Some<pb.ZSetRangeInput, 'descending' | 'offset'> & {
  span?: Span;
  limit?: number;
};
type SortOptions = With<pb.SortInput, 'key' | 'limit' | 'store' | 'atRevision'> & {
  limit?: number;
};
type GeoOptions = CallOptions & { limit?: number; descending?: boolean; any?: boolean };

export interface LimiterOptions extends CallOptions {
  /** Permits in each period. */
  rate: Int64;
  /** Default: 1000. */
  periodMs?: Int64;
  /** The most permits that come at once. Default: rate. */
  burst?: Int64;
  /** The permits that this call asks for. Default: 1. */
  n?: number;
}

export interface Permit {
  allowed: boolean;
  remaining: number;
  retryAfterMs: number;
}

export type Field = [name: Buffer, value: Buffer];

/** What a pop has taken, and from which key. */
export interface Popped<Item> {
  key: Buffer;
  items: Item[];
}

/** Members of a sorted set: ranks(), scores(), or a range of their names. */
export type Span =
  | { ranks: Required<pb.ZSetSpanRanksInput> }
  | { scores: Required<pb.ZSetSpanScoresInput> }
  | Exclude<Keys, Bytes>;

/** An integer in a bitmap. Offset and width are in bits. */
export interface BitField {
  offset: Int64;
  width: number;
  signed?: boolean;
}

export interface BitChange extends BitField {
  set?: Int64;
  add?: Int64;
  overflow?: pb.BitOverflow;
}

/** In degrees. */
export interface Position {
  longitude: number;
  latitude: number;
}

export type Area = { radius: number } | { width: number; height: number };

export interface Claimed {
  entries: XEntry[];
  /** Were pending, but are not in the stream any more. */
  deleted: string[];
  next: string | null;
}

/** An entry that was delivered to a consumer, and is not acknowledged. */
export interface Delivery {
  id: string;
  consumer: Buffer;
  idleMs: number;
  deliveries: number;
}

export class DataCommands {
  // Strings

  /** Resolves to the value, or to null if the key is absent. */
  get(key: Bytes, options?: With<pb.GetInput, 'key'>): Promise<Buffer | null>;
  /** As get, with revisions, version and lease. */
  getEntry(key: Bytes, options?: With<pb.GetInput, 'key'>): Promise<pb.KeyValue | null>;
  put(
    key: Bytes,
    value: Bytes,
    options?: With<pb.PutInput, 'key' | 'value'>,
  ): Promise<Revised<pb.PutResult>>;
  getMany(keys: OneOrMore<Bytes>, options?: ReadOptions): Promise<(Buffer | null)[]>;
  /** Sets all keys at one revision, and counts the new ones. */
  putMany(values: Pairs<Bytes>, options?: Some<pb.PutManyInput, 'ifAbsent'>): Promise<number>;
  /** Resolves to the new length. */
  append(
    key: Bytes,
    value: Bytes,
    options?: Some<pb.AppendInput, 'front' | 'ifPresent'>,
  ): Promise<number>;
  /** Sets a key, and resolves to its previous value. */
  getset(key: Bytes, value: Bytes, options?: CallOptions): Promise<Buffer | null>;
  /** Deletes a key, and resolves to its value. */
  getdel(key: Bytes, options?: CallOptions): Promise<Buffer | null>;
  strlen(key: Bytes, options?: ReadOptions): Promise<number>;
  /** Reads the bytes from first to last, both included. -1 is the last byte. */
  getRange(key: Bytes, first: Int64, last: Int64, options?: ReadOptions): Promise<Buffer>;
  /** Overwrites a string from the offset on, and resolves to its length. */
  setRange(key: Bytes, offset: Int64, value: Bytes, options?: CallOptions): Promise<number>;

  // Keys of any type

  /** Resolves to the number of deleted keys. */
  delete(keys: Keys | readonly Bytes[], options?: CallOptions): Promise<number>;
  count(keys: Keys, options?: With<pb.CountInput, 'range'>): Promise<number>;
  /** As range, in pages that name the revision. There is at least one page. */
  pages(keys: Keys, options?: RangeOptions): AsyncGenerator<pb.RangeResult, void>;
  /** Yields keys in order, all at one revision. The deadline applies to each page. */
  range(keys: Keys, options?: RangeOptions): AsyncGenerator<pb.KeyValue, void>;
  /** As getEntry, for a key of any type. The value of a collection is empty. */
  entry(key: Bytes, options?: ReadOptions): Promise<pb.KeyValue | null>;
  /** Counts the keys that exist. */
  exists(keys: OneOrMore<Bytes>, options?: ReadOptions): Promise<number>;
  /** Computes a hash of the keys, which is equal on all nodes. */
  digest(keys: Keys, options?: ReadOptions): Promise<pb.DigestResult>;
  /** An absent key has TYPE_NONE. */
  typeOf(key: Bytes, options?: ReadOptions): Promise<pb.Type>;
  /** Fails with NOT_FOUND, or EXISTS. */
  rename(key: Bytes, to: Bytes, options?: Some<pb.RenameInput, 'ifAbsent'>): Promise<void>;
  /** keepLife copies the expiry too. Fails with NOT_FOUND, or EXISTS. */
  copy(key: Bytes, to: Bytes, options?: Some<pb.CopyInput, 'ifAbsent' | 'keepLife'>): Promise<void>;
  /** Raises the version and revision of the keys that exist, and counts them. */
  touch(keys: OneOrMore<Bytes>, options?: CallOptions): Promise<number>;
  /** false: a condition is not met. Fails with NOT_FOUND. */
  expire(
    key: Bytes,
    options: Some<pb.ExpireInput, 'ifEndless' | 'ifEnding' | 'ifLater' | 'ifEarlier'> &
      ({ ttlMs: Int64 } | { untilMs: Int64 } | { leaseId: Int64 }),
  ): Promise<boolean>;
  /** Removes expiry and lease, and tells whether the key had one. Fails with NOT_FOUND. */
  persist(key: Bytes, options?: CallOptions): Promise<boolean>;
  /** Resolves to the milliseconds left; null: the key does not expire. Fails with NOT_FOUND. */
  ttl(key: Bytes, options?: CallOptions): Promise<number | null>;
  /** Resolves to what a key holds, as bytes for restore. Fails with NOT_FOUND. */
  dump(key: Bytes, options?: CallOptions): Promise<Buffer>;
  restore(
    key: Bytes,
    dump: Uint8Array,
    options?: Some<pb.RestoreInput, 'ifAbsent' | 'ttlMs' | 'untilMs'>,
  ): Promise<void>;
  /** Resolves to the bytes that a key takes, with its overhead. Fails with NOT_FOUND. */
  keySize(key: Bytes, options?: CallOptions): Promise<number>;
  keyRandom(keys: OneOrMore<Keys>, options?: CallOptions): Promise<Buffer | null>;
  /** Yields the versions of a key that are still kept. */
  keyHistory(
    key: Bytes,
    options?: Some<pb.KeyHistoryInput, 'fromRevision' | 'toRevision' | 'descending'> & {
      limit?: number;
    },
  ): AsyncGenerator<pb.KeyVersion, void>;
  /** Resolves to the newest revision of a date, or of so many ms ago. Fails with COMPACTED. */
  revisionAt(when: Date | number, options?: CallOptions): Promise<bigint>;

  // Topics

  /** Resolves to the revision of the message. */
  publish(topic: Bytes, payload: Bytes, options?: CallOptions): Promise<bigint>;
  /** Yields the topics that have messages. */
  topicList(
    options?: Some<pb.TopicListInput, 'prefix'> & { limit?: number },
  ): AsyncGenerator<pb.TopicInfo, void>;

  // Numbers and rate limiters

  /** Resolves to the new value. The default delta is 1. */
  counterAdd(
    key: Bytes,
    delta?: Int64,
    options?: With<pb.CounterAddInput, 'key' | 'delta'>,
  ): Promise<bigint>;
  counterGet(key: Bytes, options?: With<pb.CounterGetInput, 'key'>): Promise<bigint | null>;
  counterSet(key: Bytes, value: Int64, options?: CallOptions): Promise<void>;
  /** Adds to the decimal number in a string, or in a field of a hash. Resolves to the sum. */
  decimalAdd(
    key: Bytes,
    delta: string | Int64,
    options?: Some<pb.DecimalAddInput, 'field'>,
  ): Promise<string>;
  /** Asks a rate limiter for permits. Test `allowed` of the result. */
  limiterAcquire(key: Bytes, options: LimiterOptions): Promise<Permit>;

  // Hashes

  /** Resolves to the number of new fields. ttlMs is that of these fields alone. */
  hashSet(
    key: Bytes,
    values: Pairs<Bytes>,
    options?: With<pb.HashSetInput, 'key' | 'fields'> & { ttlMs?: Int64 },
  ): Promise<number>;
  hashGet(
    key: Bytes,
    field: Bytes,
    options?: With<pb.HashGetInput, 'key' | 'fields'>,
  ): Promise<Buffer | null>;
  hashGetMany(
    key: Bytes,
    fields: OneOrMore<Bytes>,
    options?: ReadOptions,
  ): Promise<(Buffer | null)[]>;
  /** Reads a hash that fits one reply. hashScan reads larger ones. */
  hashGetAll(key: Bytes, options?: ReadOptions): Promise<Field[]>;
  /** Counts the fields that existed. */
  hashDelete(key: Bytes, fields: OneOrMore<Bytes>, options?: CallOptions): Promise<number>;
  hashExists(key: Bytes, field: Bytes, options?: ReadOptions): Promise<boolean>;
  hashLen(key: Bytes, options?: ReadOptions): Promise<number>;
  /** Adds to the number in a field, and resolves to the sum. */
  hashAdd(key: Bytes, field: Bytes, delta: Int64, options?: CallOptions): Promise<bigint>;
  /** Yields the fields in the order of their names. */
  hashScan(key: Bytes, options?: ScanOptions): AsyncGenerator<Field, void>;
  hashNames(key: Bytes, options?: ScanOptions): AsyncGenerator<Buffer, void>;
  hashRandom(key: Bytes, options?: RandomOptions): Promise<Field[]>;
  /** Lets fields expire; without ttlMs and untilMs never. Tells of each whether it has changed. */
  hashExpire(
    key: Bytes,
    fields: OneOrMore<Bytes>,
    options?: Some<
      pb.HashExpireInput,
      'ttlMs' | 'untilMs' | 'ifEndless' | 'ifEnding' | 'ifLater' | 'ifEarlier'
    >,
  ): Promise<boolean[]>;
  /** Resolves to the time that each existing field has left; null: it does not expire. */
  hashTtl(
    key: Bytes,
    fields: OneOrMore<Bytes>,
    options?: CallOptions,
  ): Promise<[name: Buffer, ms: number | null][]>;

  // Lists. The index -1 is the last element.

  /** Pushes at the right end by default, and resolves to the new length. */
  listPush(
    key: Bytes,
    elements: Bytes | readonly Bytes[],
    options?: With<pb.ListPushInput, 'key' | 'elements'>,
  ): Promise<number>;
  /** Pops at the left end by default. null: the list is empty, also after blockMs. */
  listPop(
    key: Bytes,
    options?: With<pb.ListPopInput, 'key' | 'keys' | 'count'>,
  ): Promise<Buffer | null>;
  /** Takes up to count elements of the first list that has any. */
  listPopMany(
    keys: OneOrMore<Bytes>,
    options?: Some<pb.ListPopInput, 'end' | 'blockMs'> & { count?: number },
  ): Promise<Popped<Buffer> | null>;
  /** Moves an element in one change: by default from the left end to the right end. */
  listMove(
    key: Bytes,
    to: Bytes,
    options?: Some<pb.ListMoveInput, 'toEnd' | 'blockMs'> & { end?: pb.ListEnd },
  ): Promise<Buffer | null>;
  /** Reads the elements from first to last, both included; by default all. */
  listRange(
    key: Bytes,
    options?: Some<pb.ListRangeInput, 'first' | 'last' | 'atRevision'>,
  ): Promise<Buffer[]>;
  /** Fails with OUT_OF_BOUNDS. */
  listIndex(key: Bytes, index: Int64, options?: ReadOptions): Promise<Buffer>;
  /** Fails with OUT_OF_BOUNDS. */
  listSet(key: Bytes, index: Int64, element: Bytes, options?: CallOptions): Promise<void>;
  listLen(key: Bytes, options?: ReadOptions): Promise<number>;
  /** Inserts before or after the first pivot, and resolves to the length. Fails with NOT_FOUND. */
  listInsert(
    key: Bytes,
    pivot: Bytes,
    element: Bytes,
    options?: Some<pb.ListInsertInput, 'after'>,
  ): Promise<number>;
  /** Removes equal elements: all, the first count, or the last -count. Counts them. */
  listRemove(
    key: Bytes,
    element: Bytes,
    options?: Some<pb.ListRemoveInput, 'count'>,
  ): Promise<number>;
  /** Keeps only the elements from first to last, and resolves to the length. */
  listTrim(key: Bytes, first: Int64, last: Int64, options?: CallOptions): Promise<number>;

  // Sets

  /** Counts the new members. */
  setAdd(key: Bytes, members: OneOrMore<Bytes>, options?: CallOptions): Promise<number>;
  /** Counts the members that existed. */
  setRemove(key: Bytes, members: OneOrMore<Bytes>, options?: CallOptions): Promise<number>;
  setHas(key: Bytes, member: Bytes, options?: ReadOptions): Promise<boolean>;
  setMembers(key: Bytes, options?: ScanOptions): AsyncGenerator<Buffer, void>;
  setLen(key: Bytes, options?: ReadOptions): Promise<number>;
  /** Takes up to count random members. */
  setPop(key: Bytes, options?: CallOptions & { count?: number }): Promise<Buffer[]>;
  setRandom(key: Bytes, options?: RandomOptions): Promise<Buffer[]>;
  setCombine(
    combination: pb.Combination,
    keys: OneOrMore<Bytes>,
    options?: ReadOptions,
  ): Promise<Buffer[]>;
  /** Replaces the key `store` with the result of setCombine, and resolves to its size. */
  setCombineStore(
    store: Bytes,
    combination: pb.Combination,
    keys: OneOrMore<Bytes>,
    options?: CallOptions,
  ): Promise<number>;

  // Sorting of a list, set or sorted set

  /** Resolves to the elements in order, or for each to the values of the patterns `get`. */
  sort(key: Bytes, options?: SortOptions & ReadOptions): Promise<(Buffer | null)[]>;
  /** Replaces the key `store` with the result of sort, and resolves to its size. */
  sortStore(store: Bytes, key: Bytes, options?: SortOptions): Promise<number>;

  // Sorted sets. The default span is the whole set.

  /** Sets scores, and counts the members that are new or have changed. */
  zsetAdd(
    key: Bytes,
    members: Pairs<number>,
    options?: Some<pb.ZSetAddInput, 'ifAbsent' | 'ifPresent' | 'ifGreater' | 'ifLess'>,
  ): Promise<number>;
  /** Resolves to the new score. */
  zsetIncrement(key: Bytes, member: Bytes, delta: number, options?: CallOptions): Promise<number>;
  /** Counts the members that existed. */
  zsetRemove(key: Bytes, members: OneOrMore<Bytes>, options?: CallOptions): Promise<number>;
  zsetScore(key: Bytes, member: Bytes, options?: ReadOptions): Promise<number | null>;
  /** The first rank is 0. */
  zsetRank(
    key: Bytes,
    member: Bytes,
    options?: Some<pb.ZSetRankInput, 'descending' | 'atRevision'>,
  ): Promise<number | null>;
  zsetRange(key: Bytes, options?: SpanOptions & ReadOptions): AsyncGenerator<pb.ZSetMember, void>;
  /** Replaces the key `store` with the result of zsetRange, and resolves to its size. */
  zsetRangeStore(store: Bytes, key: Bytes, options?: SpanOptions): Promise<number>;
  zsetCount(key: Bytes, options?: ReadOptions & { span?: Span }): Promise<number>;
  /** Takes up to count members of the first sorted set that has any. */
  zsetPop(
    keys: OneOrMore<Bytes>,
    options?: Some<pb.ZSetPopInput, 'greatest' | 'blockMs'> & { count?: number },
  ): Promise<Popped<pb.ZSetMember> | null>;
  /** Counts the removed members. */
  zsetRemoveRange(key: Bytes, span: Span, options?: CallOptions): Promise<number>;
  zsetRandom(key: Bytes, options?: RandomOptions): Promise<pb.ZSetMember[]>;
  zsetCombine(
    combination: pb.Combination,
    keys: OneOrMore<Bytes>,
    options?: Some<pb.ZSetCombineInput, 'weights' | 'aggregate' | 'atRevision'>,
  ): Promise<pb.ZSetMember[]>;
  /** Replaces the key `store` with the result of zsetCombine, and resolves to its size. */
  zsetCombineStore(
    store: Bytes,
    combination: pb.Combination,
    keys: OneOrMore<Bytes>,
    options?: Some<pb.ZSetCombineInput, 'weights' | 'aggregate'>,
  ): Promise<number>;

  // Bitmaps and HyperLogLogs. Bit 0 is the highest bit of the first byte.

  /** Resolves to the previous bit. */
  bitSet(key: Bytes, offset: Int64, bit: boolean, options?: CallOptions): Promise<boolean>;
  bitGet(key: Bytes, offset: Int64, options?: ReadOptions): Promise<boolean>;
  /** Is one change. `set` gives the previous number, `add` the new one, and BIT_FAIL null. */
  bits(key: Bytes, fields: OneOrMore<BitChange>, options?: CallOptions): Promise<(bigint | null)[]>;
  bitsGet(key: Bytes, fields: OneOrMore<BitField>, options?: ReadOptions): Promise<bigint[]>;
  /** Counts the bits that are 1, from byte first to byte last; by default in all. */
  bitCount(
    key: Bytes,
    options?: Some<pb.BitCountInput, 'first' | 'last' | 'inBits' | 'atRevision'>,
  ): Promise<number>;
  /** Resolves to the offset of the first such bit. Without last, zeros follow the string. */
  bitFind(
    key: Bytes,
    bit: boolean,
    options?: Some<pb.BitFindInput, 'first' | 'last' | 'inBits' | 'atRevision'>,
  ): Promise<number | null>;
  /** Replaces the key `store` with the bitwise combination, and resolves to its length. */
  bitCombine(
    operation: pb.BitOperator,
    store: Bytes,
    keys: OneOrMore<Bytes>,
    options?: CallOptions,
  ): Promise<number>;
  /** Tells whether the key has changed. */
  hllAdd(key: Bytes, elements: OneOrMore<Bytes>, options?: CallOptions): Promise<boolean>;
  /** Estimates the number of different elements in all keys, within about 1 %. */
  hllCount(keys: OneOrMore<Bytes>, options?: ReadOptions): Promise<number>;
  hllMerge(key: Bytes, sources: OneOrMore<Bytes>, options?: CallOptions): Promise<void>;

  // Geospatial indexes. Distances are in meters.

  /** Adds or moves members, and counts the new ones. */
  geoAdd(
    key: Bytes,
    positions: Pairs<Position>,
    options?: Some<pb.GeoAddInput, 'ifAbsent' | 'ifPresent'>,
  ): Promise<number>;
  /** Resolves to the members that exist, with their distances from the first of them. */
  geoGet(key: Bytes, members: OneOrMore<Bytes>, options?: ReadOptions): Promise<pb.GeoPlace[]>;
  /** Searches around a position or a member, nearest first. `any` stops at limit places. */
  geoSearch(
    key: Bytes,
    center: Position | Bytes,
    area: Area,
    options?: GeoOptions,
  ): Promise<pb.GeoPlace[]>;
  /** Replaces the key `store` with the result of geoSearch, and resolves to its size. */
  geoSearchStore(
    store: Bytes,
    key: Bytes,
    center: Position | Bytes,
    area: Area,
    options?: GeoOptions & { storeDistances?: boolean },
  ): Promise<number>;

  // Stream keys

  /** Appends an entry to a stream key, then trims. Resolves to its id; null: with ifPresent. */
  xadd(
    key: Bytes,
    fields: Pairs<Bytes>,
    options?: CallOptions & {
      id?: XId;
      ifPresent?: boolean;
      maxLength?: Int64;
      minId?: XId;
      approximate?: boolean;
    },
  ): Promise<string | null>;
  /** Keeps the newest maxLength entries, or those from minId on. Counts the others. */
  xtrim(
    key: Bytes,
    options: CallOptions & { approximate?: boolean } & ({ maxLength: Int64 } | { minId: XId }),
  ): Promise<number>;
  /** Counts the entries that existed. */
  xdel(key: Bytes, ids: OneOrMore<XId>, options?: CallOptions): Promise<number>;
  /** Sets the id after which new entries come. */
  xsetid(key: Bytes, lastId: XId, options?: CallOptions): Promise<void>;
  xlen(key: Bytes, options?: ReadOptions): Promise<number>;
  /** Yields the entries from min to max, both included, as of one revision. */
  xrange(
    key: Bytes,
    options?: With<pb.StreamRangeInput, 'key' | 'min' | 'max' | 'limit'> & {
      min?: XId;
      max?: XId;
      limit?: number;
    },
  ): AsyncGenerator<XEntry, void>;
  /** Reads each key after its id; '$' is its last one. No entries: none came within blockMs. */
  xread(
    after: Pairs<XId>,
    options?: With<pb.StreamReadInput, 'keys' | 'positions'>,
  ): Promise<XEntry[]>;
  /** Describes a stream with its groups, or with one group and its consumers. */
  xinfo(key: Bytes, options?: Some<pb.StreamInfoInput, 'group'>): Promise<pb.StreamInfoResult>;
  /** Yields a stream with its groups in pieces, which xload takes in this order. */
  xdump(key: Bytes, options?: ReadOptions): AsyncGenerator<pb.StreamContent, void>;
  /** Resolves to the length. `replace` begins a new stream. */
  xload(
    key: Bytes,
    piece: pb.StreamContent,
    options?: Some<pb.StreamLoadInput, 'replace'>,
  ): Promise<number>;

  // Consumer groups

  /** The group gets the entries after `after`: by default all. false: it exists. */
  xgroupCreate(
    key: Bytes,
    group: Bytes,
    options?: CallOptions & { after?: XId; createStream?: boolean },
  ): Promise<boolean>;
  /** Sets where the deliveries continue; '$' is the stream's last id. */
  xgroupSetid(key: Bytes, group: Bytes, after: XId, options?: CallOptions): Promise<void>;
  /** false: there is no such group. */
  xgroupDestroy(key: Bytes, group: Bytes, options?: CallOptions): Promise<boolean>;
  /** Counts the consumer's pending entries, which are not delivered again. */
  xgroupDelconsumer(
    key: Bytes,
    group: Bytes,
    consumer: Bytes,
    options?: CallOptions,
  ): Promise<number>;
  /** Takes new entries, which are pending until xack; or the consumer's after pendingAfter. */
  xreadgroup(
    group: Bytes,
    consumer: Bytes,
    keys: Bytes | readonly Bytes[],
    options?: With<pb.GroupReadInput, 'keys' | 'positions' | 'group' | 'consumer'> & {
      pendingAfter?: XId;
    },
  ): Promise<XEntry[]>;
  /** Resolves to the number of entries that were pending. */
  xack(key: Bytes, group: Bytes, ids: XId | readonly XId[], options?: CallOptions): Promise<number>;
  /** Gives the consumer those of these pending entries that are idle. */
  xclaim(
    key: Bytes,
    group: Bytes,
    consumer: Bytes,
    ids: OneOrMore<XId>,
    options?: Some<pb.GroupClaimInput, 'minIdleMs'>,
  ): Promise<Claimed>;
  /** Gives the consumer the first pending entries that are idle. `next` is the next `start`. */
  xautoclaim(
    key: Bytes,
    group: Bytes,
    consumer: Bytes,
    options?: CallOptions & { minIdleMs?: Int64; start?: XId; limit?: number },
  ): Promise<Claimed>;
  /** Yields the entries that are delivered and not acknowledged, by id. */
  xpending(
    key: Bytes,
    group: Bytes,
    options?: Some<pb.GroupPendingInput, 'consumer' | 'minIdleMs'> & { limit?: number },
  ): AsyncGenerator<Delivery, void>;

  // Scripts

  /** Runs a Lua text, a stored script or a function. Its error rejects as a ScriptError. */
  script(
    source: Bytes | { sha1: Bytes } | { function: Bytes },
    options?: ScriptOptions,
  ): Promise<ScriptValue>;
  /** Stores a script, and resolves to its SHA1. */
  scriptLoad(text: Bytes, options?: CallOptions): Promise<string>;
  scriptExists(sha1: Bytes, options?: CallOptions): Promise<boolean>;
  /** Deletes all stored scripts, and counts them. Libraries stay. */
  scriptFlush(options?: CallOptions): Promise<number>;
  /** Stores libraries, all or none, and resolves to their names. `flush` deletes all others. */
  libraryLoad(
    texts: OneOrMore<Bytes>,
    options?: Some<pb.LibraryLoadInput, 'replace' | 'flush'>,
  ): Promise<Buffer[]>;
  /** false: there is no such library. */
  libraryDelete(name: Bytes, options?: CallOptions): Promise<boolean>;
  /** Deletes all libraries, and counts them. */
  libraryFlush(options?: CallOptions): Promise<number>;
  libraryList(options?: Some<pb.LibraryListInput, 'pattern' | 'withText'>): Promise<pb.Library[]>;
}

export {};
