// The view Keys: a tree that is read level by level, and the value of one key.

import {ask} from "./api.js";
import {
    blockOf, briefOf, byId, bytesOf, cell, countText, durationText, element, facts, fromWire,
    idText, lineOf, pairsText, row, sizeText, toWire, typeText, valueOf,
} from "./show.js";

const SEPARATOR = /[/:]/;
const KEY_BYTES_MAX = 32776;
// One step of a level ends after this many rows or requests. A large folder costs one request.
const ROWS_MAX = 100;
const REQUESTS_MAX = 25;

// For each type: the names of the columns, and the rows of an answer.
const COLLECTIONS = {
    hash: [["Field", "Value"],
        ({hash_scan}) => hash_scan.fields.map(({name, value}) => [briefOf(name), briefOf(value)])],
    list: [["Index", "Element"],
        ({list_range}) => list_range.elements.map((value, i) => [`${i}`, briefOf(value)])],
    set: [["Member"], ({set_members}) => set_members.elements.map(value => [briefOf(value)])],
    zset: [["Member", "Score"],
        ({zset_range}) => zset_range.members.map(({member, score}) => [briefOf(member), `${score}`])],
    stream: [["Id", "Fields"],
        ({stream_range}) => stream_range.entries.map(entry => [idText(entry.id), pairsText(entry)])],
};

let showing; // the AbortController of the key that is shown

// ---------------------------------------------------------------- one key

function tableOf(columns, rows) {
    return element("table", "",
        element("thead", "", row(...columns.map(name => element("th", "", name)))),
        element("tbody", "", ...rows.map(texts => row(...texts.map(text => cell("data", text))))));
}

async function groupsOf(kv, signal) {
    const {groups} = (await ask("groups", {key: kv.key}, signal)).stream_info;
    const rows = groups.map(group => [
        briefOf(group.name), idText(group.last_id), group.lag === "-1" ? "unknown" : countText(group.lag),
        countText(group.pending_count), countText(group.consumer_count),
    ]);

    return rows.length > 0 ? [tableOf(["Group", "Delivered up to", "Lag", "Pending", "Consumers"], rows)] : [];
}

async function collectionOf(kv, signal) {
    const type = typeText(kv.type);
    const [columns, rowsOf] = COLLECTIONS[type];
    const rows = rowsOf(await ask(type, {key: kv.key}, signal));
    const which = type === "stream" ? "newest" : "first";

    return [
        ...type === "stream" ? await groupsOf(kv, signal) : [],
        tableOf(columns, rows),
        element("p", "note",
            rows.length < kv.elements ? `The ${which} ${rows.length} of ${countText(kv.elements)}.` : ""),
    ];
}

function scalarOf(kv) {
    const value = valueOf(kv.value);

    if (kv.type === "TYPE_LIMITER") {
        return [element("p", "note", "A rate limiter has no value to show.")];
    }
    return [
        element("pre", "data", kv.type === "TYPE_COUNTER" ? kv.counter : blockOf(value)),
        element("p", "note",
            value.isCut ? `The first ${sizeText(value.bytes.length)} of ${sizeText(value.size)}.` : ""),
    ];
}

async function detailOf(key, signal) {
    const [kv] = (await ask("key", {key: toWire(key)}, signal)).range.kvs;

    if (!kv) {
        return [element("p", "note", "This key does not exist any more.")];
    }
    const isCollection = typeText(kv.type) in COLLECTIONS;
    const now = kv.expires_at_ms > 0 && (await ask("status", {}, signal)).status.cluster_time_ms;

    return [
        element("dl", "", ...facts([
            ["Type", typeText(kv.type)],
            isCollection && ["Elements", countText(kv.elements)],
            kv.type === "TYPE_STRING" && ["Size", sizeText(valueOf(kv.value).size)],
            ["Revision", countText(kv.mod_revision)],
            ["Version", countText(kv.version)],
            now && ["Expires in", durationText(kv.expires_at_ms - now)],
            kv.lease_id !== "0" && ["Lease", kv.lease_id],
        ].filter(Boolean))),
        ...isCollection ? await collectionOf(kv, signal) : scalarOf(kv),
    ];
}

async function showKey(key, button) {
    showing?.abort();
    showing = new AbortController();
    const {signal} = showing;

    byId("tree").querySelector("[aria-current]")?.removeAttribute("aria-current");
    button.setAttribute("aria-current", true);
    const parts = await detailOf(key, signal).catch(error => [element("p", "bad", error.message)]);

    if (!signal.aborted) {
        byId("detail").replaceChildren(element("h2", "data", lineOf(key)), ...parts);
    }
}

// ---------------------------------------------------------------- the tree

// Returns the least bytes after all that begin with `bytes`; null if there are none.
function afterAll(bytes) {
    const kept = bytes.replace(/\xff+$/, "");

    return kept ? kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1) : null;
}

function keyItem(prefix, name, kv) {
    const type = typeText(kv.type);
    const button = element("button", "", element("span", "data", lineOf(name || prefix)),
        element("span", "quiet", type in COLLECTIONS ? `${type} · ${countText(kv.elements)}` : type));

    button.onclick = () => showKey(prefix + name, button);
    return element("li", "", button);
}

function folderItem(prefix, name) {
    const button = element("button", "", element("span", "data", lineOf(name)));
    const item = element("li", "", button);

    button.ariaExpanded = false;
    button.onclick = () => {
        item.querySelector("ul")?.remove();
        button.ariaExpanded = button.ariaExpanded !== "true";
        if (button.ariaExpanded === "true") {
            showLevel(item.appendChild(element("ul", "")), prefix + name, "");
        }
    };
    return item;
}

// Appends the keys and folders of one answer. Returns where the next one begins, or null.
function appendRange(list, prefix, {kvs, more}) {
    let folder, name;

    for (const kv of kvs) {
        name = fromWire(kv.key).slice(prefix.length);
        if (folder && name.startsWith(folder)) {
            continue;
        }
        folder = name.slice(0, name.search(SEPARATOR) + 1);
        list.append(folder ? folderItem(prefix, folder) : keyItem(prefix, name, kv));
    }
    if (!more) {
        return null;
    }
    return folder || (prefix + name).length === KEY_BYTES_MAX ? afterAll(folder || name) : `${name}\0`;
}

async function showLevel(list, prefix, from) {
    const rowsMax = list.childElementCount + ROWS_MAX;
    let problem;

    try {
        for (let i = 0; from !== null && i < REQUESTS_MAX && list.childElementCount < rowsMax; i++) {
            const {range} = await ask("keys", {prefix: toWire(prefix), from: toWire(from)});

            from = appendRange(list, prefix, range);
        }
    } catch (error) {
        problem = error.message;
    }
    if (from !== null) {
        const button = element("button", problem ? "bad" : "more",
            problem ? `${problem}. Try again` : "Show more");

        list.append(element("li", "", button));
        button.onclick = () => {
            button.parentElement.remove();
            showLevel(list, prefix, from);
        };
    } else if (list.childElementCount === 0) {
        list.append(element("li", "note", "No keys."));
    }
}

export function showTree() {
    // A new list, so that answers for the former one are not seen.
    const list = byId("tree").cloneNode();

    byId("tree").replaceWith(list);
    showLevel(list, bytesOf(byId("keys-prefix").value), "");
}

export function startKeys() {
    byId("keys-form").onsubmit = event => {
        event.preventDefault();
        showTree();
    };
}
