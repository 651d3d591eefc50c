// The slot of a request, and the map of slots to shards. The first name of a request chooses its
// shard, which checks the others (proto/shards/route.c). All requests here have passed encode().
'use strict';

const { commandOf, toBytes } = require('../protocol');

const SLOTS = 16384;
const HOME = SLOTS;
const HOME_SHARD = 1;
/** A set of slots is a bigint with a bit for each. */
const ALL = (1n << BigInt(SLOTS + 1)) - 1n;

// In the place of a slot:
const NONE = -1; // the request names no key
const EVERY = -2; // each shard gets a part
const UNKNOWN = -3; // the map must come first

const OF_SCRIPTS = ['scriptLoad', 'scriptExists', 'scriptFlush'];
const OF_HOME = /^(lease|topicList|databaseSwap)/;
const WITHOUT_SLOT = /^(cacheUse|link)/; // commands that only nodes send
const EMPTY = Buffer.alloc(0);

const CRC16_XMODEM = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let i = 0; i < 8; i++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  return crc;
});

function tagOf(name) {
  const start = name.indexOf('{') + 1;
  const end = start > 0 ? name.indexOf('}', start) : 0;
  return end > start ? name.subarray(start, end) : null;
}

function hashOf(name) {
  let crc = 0;
  for (const byte of tagOf(name) ?? name)
    crc = ((crc << 8) & 0xffff) ^ CRC16_XMODEM[(crc >> 8) ^ byte];
  return crc % SLOTS;
}

function rangesOf(request) {
  const range = (request.range ?? request.count ?? request.digest ?? request.watch)?.range;
  if (range) return [range];
  return (!request.delete?.keys?.length && (request.delete ?? request.keyRandom)?.ranges) || [];
}

/** Returns a copy of the request's command whose ranges have only the keys of these slots. */
function withSlots(request, set) {
  const digits = set.toString(16);
  const slots = Buffer.from(digits.length % 2 ? `0${digits}` : digits, 'hex').reverse();
  const fields = { ...request[commandOf(request)] };
  fields.range &&= { ...fields.range, slots };
  fields.ranges &&= fields.ranges.map((range) => ({ ...range, slots }));
  return fields;
}

/** Tells whether the program has made the request for one shard, by its own stamp or slots. */
function isPinned(request) {
  return request.session || rangesOf(request).some((r) => r.slots?.length || r.servedSlots);
}

/** Tells whether several shards can answer for the request's ranges. No revision spans them. */
function isDivisible(request) {
  const { atRevision, startRevision, stream, orderBy = 'ORDER_KEY' } = request[commandOf(request)];
  const needsOne = atRevision || startRevision || stream || request.digest;
  return rangesOf(request).length > 0 && !needsOne && orderBy === 'ORDER_KEY';
}

function firstName(request, { key, keys, topic, pairs, compares }) {
  const name = keys?.[0] ?? (key?.length ? key : (topic ?? pairs?.[0]?.key));
  if (name !== undefined) return name;
  const range = compares?.[0]?.range ?? rangesOf(request)[0];
  return range && (range.start ?? EMPTY);
}

function firstListed({ slots = EMPTY }) {
  const bytes = toBytes(slots);
  const i = bytes.findIndex((byte) => byte !== 0);
  return i < 0 ? NONE : Math.min(8 * i + Math.log2(bytes[i] & -bytes[i]), HOME);
}

/** Returns the bytes with which every key from `start` to before `end` begins. */
function sharedPrefix(start, end) {
  let size = 0;
  while (size < start.length && start[size] === end[size]) size++;
  if (size === end.length - 1 && start[size] + 1 === end[size]) {
    do size++;
    while (start[size] === 0xff);
  }
  return start.subarray(0, size);
}

/** What the client believes. A wrong entry costs a redirect. */
class SlotMap {
  owners = Buffer.alloc(SLOTS + 1);
  #homes;
  #sets = new Map();

  constructor({ homePrefixes = [], map, self }) {
    const hasLeft = (shard) => !self?.number && shard.clusterId === self?.clusterId;
    const shards = (map?.shards ?? []).filter((shard) => !hasLeft(shard));
    this.shards = new Map(shards.map((shard) => [shard.number, shard]));
    this.#homes = homePrefixes;
    this.owners.set(map?.owners.slice(0, SLOTS) ?? []);
    this.owners[HOME] = HOME_SHARD;
  }

  /**
   * Keeps the slots of the trusted shards, unless the source of this map claims them. A shard knows
   * only its own slots for certain. Two stale maps would undo each other.
   */
  keep(old, trusted, source) {
    old.owners.forEach((owner, slot) => {
      if (trusted.has(owner) && this.owners[slot] !== source) this.owners[slot] = owner;
    });
    if (this.owners.equals(old.owners)) this.#sets = old.#sets;
  }

  follow({ slot, shard }) {
    if (slot >= SLOTS || !this.shards.has(shard)) return;
    this.owners[slot] = shard;
    this.#sets.clear();
  }

  slotsOf(number) {
    if (!this.#sets.has(number)) {
      const digits = this.owners.map((owner) => 0x30 + (owner === number)).reverse();
      this.#sets.set(number, BigInt(`0b${digits}`));
    }
    return this.#sets.get(number);
  }

  #isHome(name) {
    return this.#homes.some((p) => p[0] === name[0] && p.equals(name.subarray(0, p.length)));
  }

  #hasOneSlot({ start = EMPTY, end = EMPTY, special = 'NONE' }) {
    const [first, after] = [toBytes(start), toBytes(end)];
    let prefix = special === 'PREFIX' ? first : EMPTY;
    if (special === 'NONE') {
      if (after.length === 0 || after.equals(Buffer.concat([first, Buffer.of(0)]))) return true;
      prefix = sharedPrefix(first, after);
    }
    return this.#isHome(prefix) || tagOf(prefix) !== null;
  }

  /** Returns a slot, NONE or EVERY. A request that will be refused gets any slot. */
  slotOf(request) {
    const command = commandOf(request);
    if (isPinned(request)) return request.session ? NONE : firstListed(rangesOf(request)[0]);
    if (OF_SCRIPTS.includes(command)) return EVERY;
    if (!rangesOf(request).every((r) => this.#hasOneSlot(r)) && isDivisible(request)) return EVERY;
    return this.#firstSlot(request, command);
  }

  #firstSlot(request, command = commandOf(request)) {
    if (!command || WITHOUT_SLOT.test(command)) return NONE;
    if (OF_HOME.test(command) || (request.script ?? request.scriptRead)?.database) return HOME;
    const name = firstName(request, request[command]);
    if (name === undefined) {
      const operations = [...(request.txn?.then ?? []), ...(request.txn?.otherwise ?? [])];
      return operations.map((one) => this.#firstSlot(one)).find((slot) => slot !== NONE) ?? NONE;
    }
    const bytes = toBytes(name);
    return this.#isHome(bytes) ? HOME : hashOf(bytes);
  }
}

const BLANK = new SlotMap({});
const needsMap = (request) => BLANK.slotOf(request) !== NONE;

module.exports = {
  ALL,
  EVERY,
  HOME,
  HOME_SHARD,
  NONE,
  OF_SCRIPTS,
  SLOTS,
  SlotMap,
  UNKNOWN,
  isDivisible,
  isPinned,
  needsMap,
  withSlots,
};
