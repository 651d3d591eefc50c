// The view Keys: a tree that is read level by level, or the keys that match a pattern.

import {ask} from "./api.js";
import {COLLECTIONS, showKey} from "./key.js";
import {isShard} from "./shards.js";
import {byId, bytesOf, countText, element, fromWire, keysAddress, lineOf, link, toWire, typeText} from "./show.js";

const WILDCARD = /[*?[]/;
const SEPARATOR = /[/:]/;
const KEY_BYTES_MAX = 32776;
// One step of a level ends after this many rows or requests. A large folder costs one request.
const ROWS_MAX = 100;
const REQUESTS_MAX = 25;
const OPENED_LEVELS_MAX = 8; // on the way to the key of a link
const SEARCH_KEYS_MAX = 10000; // that one request examines

const shown = {search: undefined, key: undefined};

// ---------------------------------------------------------------- rows

// Returns the least bytes after all that begin with `bytes`; null if there are none.
function afterAll(bytes) {
    const kept = bytes.replace(/\xff+$/, "");

    return kept ? kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1) : null;
}

// Returns the rest of the least key after prefix + name; null if there is none.
const afterKey = (prefix, name) => (prefix + name).length === KEY_BYTES_MAX ? afterAll(name) : `${name}\0`;

function keyItem(prefix, name, kv) {
    const type = typeText(kv.type);
    const key = prefix + name;
    const item = link(keysAddress(shown.search, key), element("span", "data", lineOf(name || prefix)),
        element("span", "quiet", type in COLLECTIONS ? `${type} · ${countText(kv.elements)}` : type));

    item.ariaCurrent = key === shown.key;
    // The address of the key that is shown does not change, and causes no event.
    item.onclick = () => {
        if (key === shown.key) {
            choose(key);
        }
    };
    return element("li", "", item);
}

function appendMore(list, problem, showMore) {
    const button = element("button", problem ? "bad" : "more", problem ? `${problem}. Try again` : "Show more");

    list.append(element("li", "", button));
    button.onclick = () => {
        button.parentElement.remove();
        showMore();
    };
}

// ---------------------------------------------------------------- the tree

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
    if (shown.key.startsWith(prefix + name) && prefix.split(SEPARATOR).length <= OPENED_LEVELS_MAX) {
        button.onclick();
    }
    return item;
}

// Appends the keys and folders of one answer. Returns where the next one begins, or null.
function appendRange(list, prefix, {kvs, more, cursor}) {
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
    // On a shard the cursor may have passed keys that are not served here.
    name = fromWire(cursor).slice(prefix.length);
    return folder && name.startsWith(folder) ? afterAll(folder) : afterKey(prefix, name);
}

async function whyEmpty(prefix) {
    const answer = prefix && isShard() && await ask("key", {key: toWire(prefix)}).catch(error => error);

    return answer.code === "MOVED" ? `No key here begins with this, and a key of this name is elsewhere. ${answer.message}.` :
        prefix ? "No key begins with this. *TEXT* searches within keys." : "No keys.";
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
        appendMore(list, problem, () => showLevel(list, prefix, from));
    } else if (list.childElementCount === 0) {
        list.append(element("li", "note", await whyEmpty(prefix)));
    }
}

// ---------------------------------------------------------------- a search

// Appends the matches of one request, and moves the search on.
async function searchOnce(list, search) {
    const {prefix, pattern, from, limit} = search;
    const {kvs, examined, last} =
        await ask("search", {prefix: toWire(prefix), pattern: toWire(pattern), from: toWire(from), limit});

    list.append(...kvs.map(kv => keyItem("", fromWire(kv.key), kv)));
    search.examined += examined;
    search.from = last ? afterKey(prefix, fromWire(last).slice(prefix.length)) : null;
    if (list.isConnected) {
        byId("keys-state").textContent = `${countText(list.childElementCount)} of ` +
            `${countText(search.examined)} examined keys match${search.from === null ? "." : " so far."}`;
    }
}

// Ends with a page of matches, at the last key, or when another list replaces this one.
async function showMatches(list, search) {
    const rowsMax = list.childElementCount + ROWS_MAX;
    let problem;

    while (search.from !== null && !problem && list.isConnected && list.childElementCount < rowsMax) {
        try {
            await searchOnce(list, search);
        } catch (error) {
            // The node may lack the memory for so many long keys.
            if (["BUSY", "TOO_LARGE"].includes(error.code) && search.limit > ROWS_MAX) {
                search.limit /= 10;
            } else {
                problem = error.message;
            }
        }
    }
    if (search.from !== null) {
        appendMore(list, problem, () => showMatches(list, search));
    }
}

// ---------------------------------------------------------------- the view

function showList(text) {
    // A new list, so that answers for the former one are not seen.
    const list = byId("tree").cloneNode();

    shown.search = byId("keys-prefix").value = text;
    byId("tree").replaceWith(list);
    byId("keys-state").textContent = "";
    if (WILDCARD.test(text)) {
        const pattern = bytesOf(text, "\\");
        const prefix = pattern.match(/^(?:\\[^]|[^*?[\\])*/)[0].replace(/\\([^])/g, "$1");

        showMatches(list, {prefix, pattern, from: "", limit: SEARCH_KEYS_MAX, examined: 0});
    } else {
        showLevel(list, bytesOf(text), "");
    }
}

function choose(key) {
    const address = keysAddress(shown.search, key);

    shown.key = key;
    for (const item of byId("tree").querySelectorAll("a")) {
        item.ariaCurrent = item.getAttribute("href") === address;
    }
    showKey(key, exists => byId("tree").querySelector("[aria-current=true]")?.classList.toggle("gone", !exists));
}

// Shows what the parameters of the address name.
export function showKeys(parameters) {
    const [search, key] = [parameters.get("search") ?? "", bytesOf(parameters.get("key") ?? "")];

    if (search !== shown.search) {
        showList(search);
    }
    if (key !== shown.key) {
        choose(key);
    }
}

export function startKeys() {
    byId("keys-form").onsubmit = event => {
        event.preventDefault();
        showList(byId("keys-prefix").value);
        location.hash = keysAddress(shown.search, shown.key);
    };
}
