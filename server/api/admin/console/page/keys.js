// The view Keys: a tree that is read level by level, or the keys that match a pattern.

import {ask} from "./api.js";
import {COLLECTIONS} from "./collection.js";
import {READ_ONLY} from "./edit.js";
import {showCreator, showKey} from "./key.js";
import {afterAll, folderOf, isInTable, learnPrefixes, listSpaces, namesOf, titleOf} from "./names.js";
import {isShard} from "./shards.js";
import {byId, bytesOf, countText, element, fromWire, keysAddress, link, toWire, typeText} from "./show.js";

const WILDCARD = /[*?[]/;
const SEPARATOR = /[/:]/;
const KEY_BYTES_MAX = 32776;
// One step of a level ends after this many rows or requests. A large folder costs one request.
const ROWS_MAX = 100;
const REQUESTS_MAX = 25;
const OPENED_LEVELS_MAX = 8; // on the way to the key of a link
const SEARCH_KEYS_MAX = 10000; // that one request examines

// space: the prefix of the chosen database or table.
const shown = {space: undefined, search: undefined, key: undefined};
const addressOf = key => keysAddress(shown.search, key, shown.space);

// ---------------------------------------------------------------- rows

// Returns the rest of the least key after prefix + name; null if there is none.
export const afterKey = (prefix, name) => (prefix + name).length === KEY_BYTES_MAX ? afterAll(name) : `${name}\0`;

function kindText({type, elements}) {
    return typeText(type) in COLLECTIONS ? `${typeText(type)} · ${countText(elements)}` : typeText(type);
}

function keyItem(key, title, kv) {
    const item = link(addressOf(key), element("span", "data", title), element("span", "quiet", kindText(kv)));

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

function folderItem(prefix, folder, title) {
    const button = element("button", "", element("span", "data", title));
    const item = element("li", "", button);

    button.ariaExpanded = false;
    button.onclick = () => {
        item.querySelector("ul")?.remove();
        button.ariaExpanded = button.ariaExpanded !== "true";
        if (button.ariaExpanded === "true") {
            showLevel(item.appendChild(element("ul", "")), folder, "");
        }
    };
    if (shown.key.startsWith(folder) && prefix.split(SEPARATOR).length <= OPENED_LEVELS_MAX) {
        button.onclick();
    }
    return item;
}

// Appends the keys and folders of one answer. Returns where the next one begins, or null.
async function appendRange(list, prefix, {kvs, more, cursor}) {
    const items = kvs.map(kv => ({kv, key: fromWire(kv.key), folder: folderOf(fromWire(kv.key), prefix, SEPARATOR)}))
        .filter(({folder}, i, all) => !folder || folder !== all[i - 1]?.folder);
    const nameOf = await namesOf([prefix, ...items.map(({key, folder}) => folder || key)]);
    const folder = items.at(-1)?.folder.slice(prefix.length);

    list.append(...items.map(item => item.folder ? folderItem(prefix, item.folder, nameOf(item.folder, prefix)) :
        keyItem(item.key, nameOf(item.key, prefix), item.kv)));
    if (!more) {
        return null;
    }
    // On a shard the cursor may have passed keys that are not served here.
    const name = fromWire(cursor).slice(prefix.length);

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
        await learnPrefixes();
        for (let i = 0; from !== null && i < REQUESTS_MAX && list.childElementCount < rowsMax; i++) {
            const {range} = await ask("keys", {prefix: toWire(prefix), from: toWire(from)});

            from = await appendRange(list, prefix, range);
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
    const keys = kvs.map(kv => fromWire(kv.key));
    const nameOf = await namesOf([search.space, ...keys]);

    list.append(...kvs.map((kv, i) => keyItem(keys[i], nameOf(keys[i], search.space), kv)));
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

async function showSpaces() {
    // The list of keys shows the same error.
    const listed = await listSpaces().catch(() => null);
    const select = byId("keys-space");

    if (!listed) {
        return;
    }
    const spaces = [...new Set(["", ...listed, shown.space])];

    // The list may be open.
    if (spaces.map(toWire).join() !== [...select.options].map(option => option.value).join()) {
        select.replaceChildren(...spaces.map(space => new Option(space ? titleOf(space) : "All keys", toWire(space))));
    }
    select.value = toWire(shown.space);
    select.disabled = spaces.length === 1;
}

function showList(text, space) {
    // A new list, so that answers for the former one are not seen.
    const list = byId("tree").cloneNode();

    if (space !== shown.space || !text) {
        showSpaces();
    }
    shown.space = space;
    shown.search = byId("keys-prefix").value = text;
    byId("tree").replaceWith(list);
    byId("keys-state").textContent = "";
    if (WILDCARD.test(text)) {
        const pattern = space.replace(/[*?[\\]/g, "\\$&") + bytesOf(text, "\\");
        const prefix = pattern.match(/^(?:\\[^]|[^*?[\\])*/)[0].replace(/\\([^])/g, "$1");

        showMatches(list, {space, prefix, pattern, from: "", limit: SEARCH_KEYS_MAX, examined: 0});
    } else {
        showLevel(list, space + bytesOf(text), "");
    }
}

function choose(key) {
    const address = addressOf(key);

    shown.key = key;
    for (const item of byId("tree").querySelectorAll("a")) {
        item.ariaCurrent = item.getAttribute("href") === address;
    }
    showKey(key, kv => {
        const item = byId("tree").querySelector("[aria-current=true]");

        item?.classList.toggle("gone", !kv);
        if (item && kv) {
            item.lastChild.textContent = kindText(kv);
        }
    });
}

// Shows what the parameters of the address name.
export function showKeys(parameters) {
    const [space, key] = ["in", "key"].map(name => bytesOf(parameters.get(name) ?? ""));
    const search = parameters.get("search") ?? "";

    if (search !== shown.search || space !== shown.space) {
        showList(search, space);
    }
    if (key !== shown.key) {
        choose(key);
    }
}

function showSearch(text, space) {
    showList(text, space);
    location.hash = addressOf(shown.key);
}

async function offerNewKey() {
    const {space} = shown;
    const start = WILDCARD.test(shown.search) ? "" : bytesOf(shown.search);

    try {
        await learnPrefixes();
        const refusal = !(await ask("user")).may_edit ? READ_ONLY :
            isInTable(space) ? "Create items with a DynamoDB client, which also updates the indexes." : "";

        byId("keys-state").textContent = refusal;
        if (!refusal) {
            showCreator(space && `in ${titleOf(space).toLowerCase()}`, space, start, key => {
                choose(key || shown.key);
                if (key) {
                    showSearch(key.startsWith(space + start) ? shown.search : "", space);
                }
            });
        }
    } catch (error) {
        byId("keys-state").textContent = error.message;
    }
}

export function startKeys() {
    byId("keys-new").onclick = offerNewKey;
    byId("keys-space").onchange = () => showSearch("", fromWire(byId("keys-space").value));
    byId("keys-form").onsubmit = event => {
        event.preventDefault();
        showSearch(byId("keys-prefix").value, shown.space);
    };
}
