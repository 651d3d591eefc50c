// The view Memory: the sizes of the keys below a prefix, summed by their next folder. As kvctl usage
// does, it lists a page of keys, then asks for their sizes. The keys of a folder follow each other,
// so one running sum is enough.

import {ask, batchesOf} from "./api.js";
import {afterKey} from "./keys.js";
import {folderOf, learnPrefixes, namesOf} from "./names.js";
import {
    addressOf, barOf, byId, bytesOf, cell, countText, cutText, element, fromWire, keysAddress, lineOf, link, row,
    sizeText, toWire, typeText,
} from "./show.js";

const SEPARATOR = /(?<=[^/:.|])[/:.|]/; // as in kvctl usage
const ROWS_MAX = 30;
const PAGE_KEYS_MAX = 500;
const DRAW_MS = 500;
const CRUMBS_MAX = 12;

let measuring; // the AbortController of the scan
let shownPrefix;

const address = prefix => addressOf("memory", {prefix: lineOf(prefix)});

// Returns the keys of a page with their sizes. A key that is gone has none.
async function sizesOf(kvs, signal) {
    const keys = kvs.map(kv => fromWire(kv.key));
    const replies = [];

    for (const batch of batchesOf(keys)) {
        replies.push(...(await ask("sizes", {}, signal, batch)).txn.replies);
    }
    return replies.flatMap(({code, message, key_size: size}, i) => {
        if (code && code !== "NOT_FOUND") {
            throw new Error(message);
        }
        return size ? {key: keys[i], type: kvs[i].type, bytes: Number(size.count)} : [];
    });
}

// The last of sums.rows is the running sum.
function add(sums, {key, type, bytes}) {
    const folder = folderOf(key, sums.prefix, SEPARATOR);

    if (!folder || sums.rows.at(-1)?.folder !== folder) {
        if (sums.rows.length > 2 * ROWS_MAX) {
            sums.rows = largestOf(sums.rows);
        }
        sums.rows.push({folder, key: folder || key, type, bytes: 0, count: 0});
    }
    for (const sum of [sums, sums.rows.at(-1)]) {
        sum.bytes += bytes;
        sum.count++;
    }
}

const largestOf = rows => rows.toSorted((a, b) => b.bytes - a.bytes).slice(0, ROWS_MAX);

async function draw(sums, signal) {
    const rows = largestOf(sums.rows);
    const nameOf = await namesOf([sums.prefix, ...rows.map(({key}) => key)], signal);
    const others = name => rows.reduce((rest, item) => rest - item[name], sums[name]);
    const rowOf = (title, {bytes, count}) => row(cell("", ...title),
        cell("share", barOf(bytes / sums.bytes)), cell("number wide", `${Math.round(100 * bytes / sums.bytes)}%`),
        cell("number", sizeText(bytes)), cell("number", countText(count)));

    byId("memory-rows").replaceChildren(
        ...rows.map(item => rowOf([
            link(item.folder ? address(item.folder) : keysAddress("", item.key),
                element("span", "data", cutText(nameOf(item.key, sums.prefix)))),
            item.folder ? "" : element("small", "", ` ${typeText(item.type)}`),
        ], item)),
        ...others("count") > 0 ? [rowOf([element("span", "quiet", "others")], {bytes: others("bytes"), count: others("count")})] : []);
    byId("memory-table").hidden = rows.length === 0;
}

async function showPath(prefix, signal) {
    const path = [""];

    while (path.at(-1) !== prefix) {
        path.push(path.length < CRUMBS_MAX && folderOf(prefix, path.at(-1), SEPARATOR) || prefix);
    }
    const nameOf = await namesOf(path, signal);

    byId("memory-path").replaceChildren(link(address(""), "All keys"), ...path.slice(1).flatMap((folder, i) =>
        [element("span", "quiet", " › "), link(address(folder), element("span", "data", cutText(nameOf(folder, path[i]))))]));
}

// Adds one page. Returns where the next one begins, or null.
async function measurePage(sums, from, signal) {
    const {kvs = [], more, cursor} =
        (await ask("scan", {prefix: toWire(sums.prefix), from: toWire(from), limit: sums.limit}, signal)).range;

    (await sizesOf(kvs, signal)).forEach(size => add(sums, size));
    return more ? afterKey(sums.prefix, fromWire(cursor).slice(sums.prefix.length)) : null;
}

const totalText = ({bytes, count}) => `${sizeText(bytes)} in ${countText(count)} key${count === 1 ? "" : "s"}`;

async function scan(sums, signal) {
    await learnPrefixes();
    await showPath(sums.prefix, signal);
    for (let from = "", drawnAt = 0; from !== null;) {
        try {
            from = await measurePage(sums, from, signal);
        } catch (error) {
            // The node may lack the memory for so many long keys, or have low limits.
            if (!["BUSY", "TOO_LARGE"].includes(error.code) || sums.limit < 10) {
                throw error;
            }
            sums.limit = Math.floor(sums.limit / 4);
        }
        if (from === null || performance.now() >= drawnAt + DRAW_MS) {
            await draw(sums, signal);
            drawnAt = performance.now();
            byId("memory-state").textContent = `${totalText(sums)}${from === null ? "." : " so far."}`;
        }
    }
}

async function measure(prefix) {
    const sums = {prefix, rows: [], bytes: 0, count: 0, limit: PAGE_KEYS_MAX};

    measuring?.abort();
    const own = measuring = new AbortController();

    shownPrefix = prefix;
    byId("memory-prefix").value = /^[ -~]*$/.test(prefix) ? lineOf(prefix) : "";
    byId("memory-table").hidden = true;
    byId("memory-state").textContent = "Measuring.";
    byId("memory-stop").disabled = false;
    try {
        await scan(sums, own.signal);
    } catch (error) {
        if (measuring === own) {
            await draw(sums).catch(() => {});
            byId("memory-state").textContent =
                `Stopped after ${totalText(sums)}${own.signal.aborted ? "." : `: ${error.message}`}`;
        }
    }
    byId("memory-stop").disabled ||= measuring === own;
}

// A visit to another view keeps the result: a scan of many keys takes long.
export function showMemory(parameters) {
    const prefix = bytesOf(parameters.get("prefix") ?? "");

    if (prefix !== shownPrefix) {
        measure(prefix);
    }
}

export function startMemory() {
    byId("memory-stop").onclick = () => measuring.abort();
    byId("memory-form").onsubmit = event => {
        const typed = bytesOf(byId("memory-prefix").value);

        event.preventDefault();
        // The field does not show the binary prefix of a database.
        measure(typed || (/^[ -~]*$/.test(shownPrefix) ? "" : shownPrefix));
        location.hash = address(shownPrefix);
    };
}
