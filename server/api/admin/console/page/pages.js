// Reads a page of a collection. No page costs more in a larger collection.
//
// A place is FIRST, LAST, or what a page gives as `previous` and `next`. A page is
// {rows, previous, next}, and has `index` if its position is known. A row has the fields of an
// answer that its type has: name, value, score, index, entry.

import {ask} from "./api.js";
import {typeText, valueOf} from "./show.js";

export const FIRST = {};
export const LAST = {isBackward: true};

const ROWS = 100;
const CURSOR_BYTES_MAX = 1024;
const EVEN_PROBES = 16n;
const STEPS_MAX = 400; // of a search
const PAGES_MAX = 20; // that are read after it; two or three are usual

// ---------------------------------------------------------------- lists and sorted sets

async function byIndex(kv, place, signal) {
    const count = Number(kv.elements);
    const index = place.index ?? (place.isBackward ? Math.max(count - ROWS, 0) : 0);
    const answer = await ask(typeText(kv.type), {key: kv.key, index}, signal);
    const rows = answer.list_range?.elements.map((value, i) => ({index: index + i, value})) ??
        answer.zset_range.members.map(({member, score}) => ({name: member, score}));

    return {
        rows,
        index,
        previous: index > 0 && {index: Math.max(index - ROWS, 0)},
        next: index + rows.length < count && {index: index + rows.length},
    };
}

// ---------------------------------------------------------------- streams

function idBeside({ms, sequence}, step) {
    const id = (BigInt(ms) << 64n) + BigInt(sequence) + step;

    return {ms: id >> 64n, sequence: BigInt.asUintN(64, id)};
}

// The newest entry is the first.
async function byId(kv, {isBackward, id}, signal) {
    const {entries, entries_omitted: omitted, more} =
        (await ask("stream", {key: kv.key, ...id, ...isBackward && {ascending: 1}}, signal)).stream_range;
    const rows = (isBackward ? entries.reverse() : entries).map(entry => ({entry}));
    const [hasNewer, hasOlder] = isBackward ? [omitted || more, id] : [id, omitted || more];

    return rows.length === 0 ? {rows} : {
        rows,
        previous: hasNewer && {isBackward: true, id: idBeside(entries[0].id, 1n)},
        next: hasOlder && {id: idBeside(entries.at(-1).id, -1n)},
    };
}

// ---------------------------------------------------------------- hashes and sets

const nameOf = row => valueOf(row.name).bytes;

// Returns the rows after a cursor, and the next cursor if there are more.
async function readAfter(kv, cursor, signal) {
    const answer = await ask(typeText(kv.type), {key: kv.key}, signal, [cursor]);
    const result = answer.hash_scan ?? answer.set_members;

    return {rows: result.fields ?? result.elements.map(name => ({name})), end: result.more && valueOf(result.cursor).bytes};
}

// Returns ascending cursors between two, which are read as numbers of `size` bytes. high: null is
// above all. Those that lie close to either end pass over a beginning that many names share.
export function cursorsBetween(low, high, size) {
    const numberOf = bytes => [...bytes.padEnd(size, "\0").slice(0, size)]
        .reduce((number, byte) => number << 8n | BigInt(byte.charCodeAt(0)), 0n);
    const bytesOf = number => number.toString(16).padStart(2 * size, "0")
        .replace(/../g, digits => String.fromCharCode(parseInt(digits, 16)));
    const start = numberOf(low);
    const gap = (high === null ? 1n << BigInt(8 * size) : numberOf(high)) - start;
    const steps = [];

    for (let i = 1n; i < EVEN_PROBES; i++) {
        steps.push(gap * i / EVEN_PROBES);
    }
    for (let bits = 8n; bits < 8 * size; bits *= 2n) {
        steps.push(gap >> bits, gap - (gap >> bits));
    }
    return [...new Set(steps)].filter(step => step > 0n && step < gap).map(step => bytesOf(start + step)).sort();
}

// Returns a cursor with one to two pages between it and the bound, or "" if there are fewer names.
// The node reads only forward. So each step asks where the pages of several cursors end, and keeps
// the last cursor whose page ends before the bound.
async function cursorBefore(kv, bound, signal) {
    let [found, low, high] = ["", "", bound];

    for (let step = 0; step < STEPS_MAX; step++) {
        const size = Math.min(Math.max(low.length, bound?.length ?? 0) + 1, CURSOR_BYTES_MAX);
        const cursors = [low, ...step === 0 ? [] : cursorsBetween(low, high, size)];
        const {replies} = (await ask("probes", {key: kv.key, type: typeText(kv.type)}, signal, cursors)).txn;
        const ends = replies.map(reply => reply.hash_names ?? reply.set_members)
            .map(({more, cursor}) => more && valueOf(cursor).bytes);
        // A cut name may lie before its cursor.
        const i = ends.findLastIndex((end, k) => end && end > cursors[k] && (bound === null || end < bound));

        if (i < 0) {
            break;
        }
        [found, low, high] = [cursors[i], ends[i], cursors[i + 1] ?? high];
    }
    return found;
}

async function readBefore(kv, bound, signal) {
    const start = await cursorBefore(kv, bound, signal);
    const all = [];

    for (let cursor = start, i = 0; cursor !== false; i++) {
        if (i === PAGES_MAX) {
            throw new Error("Too many long names begin alike to read this page backward. Begin at the first page.");
        }
        const {rows, end} = await readAfter(kv, cursor, signal);
        const before = rows.filter(row => bound === null || nameOf(row) < bound);

        all.push(...before);
        cursor = before.length === rows.length && end;
    }
    return {rows: all.slice(-ROWS), isFirst: start === "" && all.length <= ROWS};
}

async function byName(kv, {isBackward, bound = null, cursor = ""}, signal) {
    if (!isBackward) {
        const {rows, end} = await readAfter(kv, cursor, signal);

        return {
            rows,
            previous: cursor && rows.length > 0 && {isBackward: true, bound: nameOf(rows[0])},
            next: end && {cursor: end},
        };
    }
    const {rows, isFirst} = await readBefore(kv, bound, signal);

    return rows.length === 0 ? {rows} : {
        rows,
        previous: !isFirst && {isBackward: true, bound: nameOf(rows[0])},
        next: bound !== null && {cursor: nameOf(rows.at(-1))},
    };
}

// ---------------------------------------------------------------- any type

// A place whose elements are gone gives the page at that end. So does a short first page.
export async function readPage(kv, place, signal) {
    const read = {list: byIndex, zset: byIndex, stream: byId}[typeText(kv.type)] ?? byName;
    const page = await read(kv, place, signal);

    if (place.isBackward && place !== LAST && !page.previous) {
        return read(kv, FIRST, signal);
    }
    return page.rows.length === 0 && !place.isBackward && place !== FIRST ? read(kv, LAST, signal) : page;
}
