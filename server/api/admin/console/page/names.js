// Databases and tables among the keys. The node makes their names.

import {ask, batchesOf} from "./api.js";
import {fromWire, lineOf, toWire} from "./show.js";

const NAMED_BYTES_MAX = 4096; // of a key; an item's key attributes end before
const TABLES_MAX = 200; // that can be chosen; each takes a request

let prefixes; // {database, table}

// Must have returned before the functions that do not wait are called.
export async function learnPrefixes() {
    prefixes ??= await ask("names").then(answer =>
        ({database: fromWire(answer.database_prefix), table: fromWire(answer.table_prefix)}));
}

// Returns a function that gives the name of each of these keys or prefixes, as one line. With a
// second one of them, it leaves out the name of that prefix.
export async function namesOf(keys, signal = undefined) {
    const names = new Map();

    for (const batch of batchesOf([...new Set(keys.map(key => key.slice(0, NAMED_BYTES_MAX)))])) {
        (await ask("names", {}, signal, batch)).names.forEach((name, i) => name && names.set(batch[i], fromWire(name)));
    }
    const nameOf = key => names.get(key.slice(0, NAMED_BYTES_MAX));

    return (key, prefix = "") => {
        const [name, start] = [nameOf(key), nameOf(prefix)];

        if (name === undefined) {
            return lineOf(key.slice(prefix.length) || key);
        }
        const rest = start && name.startsWith(start) ? name.slice(start.length) : "";

        return lineOf((start?.endsWith("]") ? rest.replace(/^ /, "") : rest) || name);
    };
}

// The rest of a table's keys is binary, so a separator there has no meaning.
export const isInTable = key =>
    prefixes.table !== "" && key.startsWith(prefixes.table) && key.includes("/", prefixes.table.length);

// Returns the key up to the end of its first folder after the prefix; "" if there is none.
export function folderOf(key, prefix, separator) {
    const databaseSize = prefixes.database.length + 1;

    if (key.startsWith(prefixes.database) && prefix.length < databaseSize) {
        return key.slice(0, databaseSize);
    }
    const size = isInTable(prefix) ? 0 : key.slice(prefix.length).search(separator) + 1;

    return size > 0 ? key.slice(0, prefix.length + size) : "";
}

// Returns the least bytes after all that begin with `bytes`; null if there are none.
export function afterAll(bytes) {
    const kept = bytes.replace(/\xff+$/, "");

    return kept ? kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1) : null;
}

// Returns the names of the folders below a prefix. nameOf: gives "" for a key outside of them.
async function foldersBelow(prefix, nameOf) {
    const names = [];

    for (let from = "", i = 0; from !== null && i < TABLES_MAX; i++) {
        const {range} = await ask("scan", {prefix: toWire(prefix), from: toWire(from), limit: 1});
        const key = range.kvs?.[0].key ?? range.cursor;

        if (!key) {
            break;
        }
        const rest = fromWire(key).slice(prefix.length);
        const name = range.kvs ? nameOf(rest) : "";

        names.push(name);
        from = name ? afterAll(name) : `${rest}\0`;
    }
    return names.filter(Boolean);
}

// Returns the title of the database or table that has this prefix.
export const titleOf = prefix => prefix.startsWith(prefixes.database) ?
    `Database ${prefix.charCodeAt(prefixes.database.length)}` :
    isInTable(prefix) ? `Table ${lineOf(prefix.slice(prefixes.table.length, -1))}` : lineOf(prefix);

// Returns the prefixes of the databases and tables that have keys.
export async function listSpaces() {
    await learnPrefixes();
    const databases = await foldersBelow(prefixes.database, rest => rest.slice(0, 1));
    const tables = prefixes.table ? await foldersBelow(prefixes.table, rest => rest.slice(0, rest.indexOf("/") + 1)) : [];

    return [...databases.map(name => prefixes.database + name), ...tables.map(name => prefixes.table + name)];
}
