// Messages as plain objects, their frames, and the properties of a command that decide on retries.
'use strict';

const LIMITS = require('./core/limits');
const { invalid } = require('./errors');
const { COMMANDS, kv } = require('./schema');

const HEADER_BYTES = 8;
/** The message of each kind of frame. */
const KINDS = [
  null,
  'Request',
  'Reply',
  'StreamItem',
  'Hello',
  'HelloReply',
  'Goodbye',
  'Cancel',
  'Credit',
];

function toBytes(value, place) {
  if (typeof value === 'string') return Buffer.from(value);
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length);
  throw invalid(`${place} must be a string or a Uint8Array, not ${typeof value}`);
}

function toInteger(value, type, place) {
  if (typeof value !== 'bigint' && !Number.isSafeInteger(value)) {
    throw invalid(`${place} must be a bigint, or an integer that a number holds exactly`);
  }
  const n = BigInt(value);
  const isSigned = type === 'int64' || type === 'sint64';
  const fitted = isSigned ? BigInt.asIntN(64, n) : BigInt.asUintN(type === 'uint32' ? 32 : 64, n);
  if (fitted !== n) throw invalid(`${place} is ${n}, which is outside the range of ${type}`);
  if (type === 'uint32') return Number(n);
  return { low: Number(BigInt.asIntN(32, n)), high: Number(BigInt.asIntN(32, n >> 32n)) };
}

const TYPEOF = { bool: 'boolean', double: 'number', string: 'string' };

function toField({ type, resolvedType }, value, place, depth) {
  if (resolvedType?.fields) return toMessage(resolvedType, value, place, depth + 1);
  if (resolvedType) {
    if (Object.hasOwn(resolvedType.values, value)) return resolvedType.values[value];
    throw invalid(`${place} must be one of ${Object.keys(resolvedType.values).join(', ')}`);
  }
  if (type === 'bytes') return toBytes(value, place);
  if (!TYPEOF[type]) return toInteger(value, type, place);
  if (typeof value !== TYPEOF[type]) throw invalid(`${place} must be a ${TYPEOF[type]}`);
  return value;
}

// protobufjs's fromObject would drop unknown fields, round numbers, and read strings as base64.
function toMessage(type, object, place, depth) {
  if (typeof object !== 'object' || object === null) throw invalid(`${place} must be an object`);
  if (depth > LIMITS.nestingDepth) throw invalid(`${place} is nested too deeply`);
  const message = {};
  for (const [name, value] of Object.entries(object)) {
    const at = `${place}.${name}`;
    if (!Object.hasOwn(type.fields, name)) {
      throw invalid(`${at} is unknown: see the message ${type.name} in kv.proto`);
    }
    if (value === undefined) continue;
    const field = type.fields[name];
    const rival = field.partOf?.oneof.find((other) => other in message);
    if (rival) throw invalid(`${place} has both ${rival} and ${name}: set one of them`);
    if (field.repeated && !Array.isArray(value)) throw invalid(`${at} must be an array`);
    message[name] = field.repeated
      ? Array.from(value, (element, i) => toField(field, element, `${at}[${i}]`, depth))
      : toField(field, value, at, depth);
  }
  return message;
}

/** Checks and packs a message. Throws INVALID with the place of the first wrong field. */
function encode(name, object) {
  return kv[name].encode(toMessage(kv[name], object, name, 1)).finish();
}

function decode(name, bytes) {
  const options = { longs: BigInt, enums: String, defaults: true };
  return kv[name].toObject(kv[name].decode(bytes), options);
}

/** Returns only the fields that were packed, so that encode() takes the result. */
function decodeInput(name, bytes) {
  return kv[name].toObject(kv[name].decode(bytes), { longs: BigInt, enums: String });
}

/** Returns a frame. `rest` holds further fields of the message, already packed. */
function frame(name, object, rest = Buffer.alloc(0)) {
  const bytes = Buffer.concat([Buffer.alloc(HEADER_BYTES), encode(name, object), rest]);
  bytes.writeUInt32LE(bytes.length - HEADER_BYTES, 0);
  bytes[4] = KINDS.indexOf(name);
  return bytes;
}

/** Splits the bytes of a connection into messages. */
class FrameReader {
  #chunks = [];
  #size = 0;
  #needed = HEADER_BYTES;

  /** Returns the complete frames as { name, message, size }. Throws if the bytes are no frames. */
  read(chunk) {
    const frames = [];
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    if (this.#size < this.#needed) return frames;
    let bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    for (this.#needed = HEADER_BYTES; bytes.length >= HEADER_BYTES; this.#needed = HEADER_BYTES) {
      const size = bytes.readUInt32LE(0);
      const name = KINDS[bytes.readUInt32LE(4)];
      if (!name || size > LIMITS.frameBytes)
        throw new Error('it does not speak the protocol of kvd');
      this.#needed += size;
      if (bytes.length < this.#needed) break;
      frames.push({
        name,
        size,
        message: decode(name, bytes.subarray(HEADER_BYTES, this.#needed)),
      });
      bytes = bytes.subarray(this.#needed);
    }
    this.#chunks = bytes.length > 0 ? [bytes] : [];
    this.#size = bytes.length;
    return frames;
  }
}

/** Returns the name of a request's command, or undefined. */
function commandOf(request) {
  return Object.keys(request).find((name) => Object.hasOwn(COMMANDS, name) && request[name]);
}

/** Tells whether a request may be sent twice without a session stamp. */
function isRepeatable(request) {
  const name = commandOf(request);
  if (!name) return false;
  const { effect, flags } = COMMANDS[name];
  const { then = [], otherwise = [], store = '', blockMs = 0 } = request[name];
  if (effect === 'TXN') return then.every(isRepeatable) && otherwise.every(isRepeatable);
  if (effect === 'WRITE_IF_STORED') return store.length === 0;
  if (effect === 'WRITE_IF_WAITS') return Number(blockMs) === 0;
  if (effect === 'WRITE_OR_DRY') return Boolean(request[name].dryRun);
  return !['WRITE', 'NODE'].includes(effect) || flags.includes('REPEATABLE');
}

module.exports = {
  FrameReader,
  commandOf,
  decode,
  decodeInput,
  encode,
  frame,
  isRepeatable,
  toBytes,
};
