// One key: its facts, its value and its past versions.

import {ask} from "./api.js";
import {collectionOf, COLLECTIONS} from "./collection.js";
import {creatorOf, deleterOf, editorOf, READ_ONLY} from "./edit.js";
import {formatJson} from "./json.js";
import {namesOf} from "./names.js";
import {FIRST} from "./pages.js";
import {
    addressOf, blockOf, button, byId, countText, durationText, element, facts, lineOf, link, note, sizeText,
    stringValueOf, toWire, typeText,
} from "./show.js";
import {versionsOf} from "./versions.js";

let showing; // the AbortController of what is drawn
let shownView;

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
        whole.querySelector("textarea").focus();
    });
    const remove = button("Delete", () => actions.replaceWith(...deleterOf(kv, reload)));
    const actions = element("div", "actions", edit, remove, ...buttons);
    const whole = element("div", "", block,
        note(value.isCut ? `The first ${sizeText(value.bytes.length)} of ${sizeText(value.size)}. ` +
            "It is too large to edit here." : ""),
        actions,
        note(mayEdit ? "" : READ_ONLY));

    edit.disabled = !mayEdit || value.isCut;
    remove.disabled = !mayEdit;
    return whole;
}

function counterOf(kv, mayEdit, reload) {
    const remove = button("Delete", () => actions.replaceWith(...deleterOf(kv, reload)));
    const actions = element("div", "actions", remove);

    remove.disabled = !mayEdit;
    return element("div", "", element("pre", "data", kv.counter), actions);
}

async function historyOf(key, signal) {
    const versions = await versionsOf(key, 0, signal);

    return versions.length > 0 ? [element("h3", "", "Versions"), ...versions] : [];
}

async function contentOf(view, kv, signal) {
    if (kv.type === "TYPE_LIMITER") {
        return [note("A rate limiter has no value to show.")];
    }
    const mayEdit = (await ask("user", {}, signal)).may_edit;

    if (typeText(kv.type) in COLLECTIONS) {
        return collectionOf(view, kv, mayEdit, signal);
    }
    return [(kv.type === "TYPE_COUNTER" ? counterOf : stringOf)(kv, mayEdit, view.draw), ...await historyOf(view.key, signal)];
}

async function detailOf(view, kv, signal) {
    if (!kv) {
        return [note("This key does not exist."), ...await historyOf(view.key, signal)];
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
            kv.lease_id !== "0" && ["Lease", link(addressOf("leases", {lease: kv.lease_id}), kv.lease_id)],
        ].filter(Boolean))),
        ...await contentOf(view, kv, signal),
    ];
}

async function draw(view, onRead) {
    showing?.abort();
    showing = new AbortController();
    const {signal} = showing;
    let [name, parts] = [lineOf(view.key), []];

    try {
        name = (await namesOf([view.key], signal))(view.key);
        const [kv] = (await ask("key", {key: toWire(view.key)}, signal)).range.kvs;

        // A place belongs to one type.
        view.place = kv?.type === view.type ? view.place : FIRST;
        view.type = kv?.type;
        onRead(kv);
        parts = await detailOf(view, kv, signal);
    } catch (error) {
        view.place = FIRST;
        parts = [element("p", "bad", error.message)];
    }
    if (!signal.aborted) {
        // A draft stays, also if its key is gone.
        byId("detail").replaceChildren(element("h2", "data", name), ...parts.includes(view.form) ? [] : [view.form], ...parts);
        byId("detail").firstChild.scrollIntoView({block: "nearest"});
    }
}

function showInstead(...parts) {
    showing?.abort();
    shownView = undefined;
    byId("detail").replaceChildren(...parts);
}

// key: bytes; empty for none. onRead: is called with the KeyValue, or undefined.
export function showKey(key, onRead) {
    // What outlasts a new drawing: the page of a collection, and the form that changes it.
    const view = shownView = {
        key,
        place: FIRST,
        form: element("div", "form"),
        draw: () => view === shownView && draw(view, onRead),
        open(parts) {
            view.form.replaceChildren(...parts);
            view.form.scrollIntoView({block: "nearest"});
            view.form.querySelector("input:read-write, textarea")?.focus();
        },
        close() {
            view.form.replaceChildren();
            return view.draw();
        },
    };

    if (key) {
        view.draw();
    } else {
        showInstead(note("Choose a key to see its value."));
    }
}

// The arguments are those of creatorOf(), after the title of the database.
export function showCreator(title, ...others) {
    showInstead(element("h2", "", "New key ", element("span", "quiet", title)), ...creatorOf(...others));
    byId("detail").querySelector("input").focus();
}
