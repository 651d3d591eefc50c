// One key: its facts, its value and its past versions.

import {ask} from "./api.js";
import {deleterOf, editorOf} from "./edit.js";
import {formatJson} from "./json.js";
import {
    blockOf, briefOf, button, byId, cell, countText, durationText, element, facts, idText, lineOf, note,
    pairsText, row, sizeText, stringValueOf, toWire, typeText,
} from "./show.js";
import {versionsOf} from "./versions.js";

// For each type: the names of the columns, and the rows of an answer.
export const COLLECTIONS = {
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
        note(rows.length < kv.elements ? `The ${which} ${rows.length} of ${countText(kv.elements)}.` : ""),
    ];
}

// Returns the block of a value, and for JSON the button that switches its form.
function blockAndSwitchOf(value) {
    const text = blockOf(value);
    const pieces = value.isCut ? null : formatJson(text);

    if (!pieces) {
        return [element("pre", "data", text)];
    }
    const formatted = element("span", "");
    const block = element("pre", "data", formatted);
    const toggle = button("As stored", () => {
        toggle.textContent = formatted.parentNode ? "Formatted" : "As stored";
        block.replaceChildren(formatted.parentNode ? text : formatted);
    });

    pieces.forEach(([className, piece]) => formatted.append(className ? element("span", className, piece) : piece));
    return [block, toggle];
}

function stringOf(kv, mayEdit, reload) {
    const value = stringValueOf(kv);
    const [block, ...buttons] = blockAndSwitchOf(value);
    const edit = button("Edit", () => {
        whole.replaceChildren(...editorOf(kv, reload));
        whole.firstChild.focus();
    });
    const remove = button("Delete", () => actions.replaceWith(...deleterOf(kv, reload)));
    const actions = element("div", "actions", edit, remove, ...buttons);
    const whole = element("div", "", block,
        note(value.isCut ? `The first ${sizeText(value.bytes.length)} of ${sizeText(value.size)}. ` +
            "It is too large to edit here." : ""),
        actions,
        note(mayEdit ? "" : "To edit, start the node with --console-edit or KVD_CONSOLE_EDIT=true."));

    edit.disabled = !mayEdit || value.isCut;
    remove.disabled = !mayEdit;
    return whole;
}

async function historyOf(key, signal) {
    const versions = await versionsOf(key, 0, signal);

    return versions.length > 0 ? [element("h3", "", "Versions"), ...versions] : [];
}

async function contentOf(key, kv, signal, reload) {
    if (typeText(kv.type) in COLLECTIONS) {
        return collectionOf(kv, signal);
    }
    if (kv.type === "TYPE_LIMITER") {
        return [note("A rate limiter has no value to show.")];
    }
    return [
        kv.type === "TYPE_COUNTER" ? element("pre", "data", kv.counter) :
            stringOf(kv, (await ask("user", {}, signal)).may_edit, reload),
        ...await historyOf(key, signal),
    ];
}

async function detailOf(key, kv, signal, reload) {
    if (!kv) {
        return [note("This key does not exist."), ...await historyOf(key, signal)];
    }
    const isCollection = typeText(kv.type) in COLLECTIONS;
    const now = kv.expires_at_ms > 0 && (await ask("status", {}, signal)).status.cluster_time_ms;

    return [
        element("dl", "", ...facts([
            ["Type", typeText(kv.type)],
            isCollection && ["Elements", countText(kv.elements)],
            kv.type === "TYPE_STRING" && ["Size", sizeText(stringValueOf(kv).size)],
            ["Revision", countText(kv.mod_revision)],
            ["Version", countText(kv.version)],
            now && ["Expires in", durationText(kv.expires_at_ms - now)],
            kv.lease_id !== "0" && ["Lease", kv.lease_id],
        ].filter(Boolean))),
        ...await contentOf(key, kv, signal, reload),
    ];
}

// key: bytes; empty for none. onRead: is called with whether the key exists.
export async function showKey(key, onRead) {
    showing?.abort();
    showing = new AbortController();
    const {signal} = showing;
    let parts;

    if (!key) {
        byId("detail").replaceChildren(note("Choose a key to see its value."));
        return;
    }
    try {
        const [kv] = (await ask("key", {key: toWire(key)}, signal)).range.kvs;

        onRead(kv !== undefined);
        parts = await detailOf(key, kv, signal, () => signal.aborted || showKey(key, onRead));
    } catch (error) {
        parts = [element("p", "bad", error.message)];
    }
    if (!signal.aborted) {
        byId("detail").replaceChildren(element("h2", "data", lineOf(key)), ...parts);
        byId("detail").firstChild.scrollIntoView({block: "nearest"});
    }
}
