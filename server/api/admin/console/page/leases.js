// The view Leases: a page of leases, and the locks that they hold or wait for. A lock is a queue of
// keys (docs/guide/coordination.md).

import {ask} from "./api.js";
import {namesOf} from "./names.js";
import {
    addressOf, briefOf, button, byId, bytesOf, cell, countText, cutText, durationText, element, fromWire, keysAddress,
    lineOf, link, note, row, tableOf, toWire,
} from "./show.js";

const LISTED_KEYS_MAX = 10; // of each lease of a page
const LISTED_ENTRIES_MAX = 5; // of each lock of a page
const REQUESTS_AT_ONCE = 3;
const MODES = {x: "exclusive", r: "shared", s: "permit"};

let showing; // the AbortController of what is shown

const leaseLink = id => link(addressOf("leases", {lease: id}), element("span", "data", id));
const lockAddress = name => addressOf("leases", {lock: lineOf(name)});

async function askEach(items, askOne) {
    const results = [];
    const left = items.entries();

    await Promise.all(Array.from({length: REQUESTS_AT_ONCE}, async () => {
        for (const [i, item] of left) {
            results[i] = await askOne(item);
        }
    }));
    return results;
}

// Returns null for a lease that has ended.
const infoOf = (id, signal, {limit = 0, cursor = ""} = {}) => ask("lease", {id, limit}, signal, [cursor]).then(
    answer => answer.lease_info, error => error.code === "NOT_FOUND" ? null : Promise.reject(error));

// ---------------------------------------------------------------- locks

// Returns {name, mode} if the key is an entry of a lock. The mode is a key of MODES, or "etcd".
export function entryOf(key, leaseId) {
    const [, name, mode, digits] = key.match(/^([^]+)\/(?:([xrs])-)?(-?[0-9a-f]+)$/) ?? [];
    const id = BigInt(leaseId);
    const own = mode ? BigInt.asUintN(64, id).toString(16).padStart(16, "0") : id.toString(16);

    return id !== 0n && digits === own ? {name, mode: mode ?? "etcd"} : null;
}

// before: the modes of all older keys; undefined for one that is no entry.
// The number of a semaphore's permits is not stored.
export function stateOf(mode, before) {
    const conflicts = {x: ["x", "r", "etcd"], r: ["x", "etcd"], s: ["s"]}[mode];

    if (!before.some(other => conflicts?.includes(other) ?? true)) {
        return "holds";
    }
    return mode === "s" ? "holds or waits" : "waits";
}

async function queueOf(name, signal) {
    const {kvs, total} = (await ask("queue", {prefix: toWire(`${name}/`)}, signal)).range;
    const modes = kvs.map(kv => entryOf(fromWire(kv.key), kv.lease_id)).map(entry => entry?.name === name ? entry.mode : undefined);

    return {
        entries: kvs.flatMap((kv, i) => modes[i] ? {kv, mode: modes[i], state: stateOf(modes[i], modes.slice(0, i))} : []),
        unread: total - kvs.length,
    };
}

// known: the leases that were read already, by their ids.
async function lockOf(name, title, entriesMax, known, signal) {
    const heading = element("h3", "", link(lockAddress(name), element("span", "data", cutText(title))));

    try {
        const {entries, unread} = await queueOf(name, signal);
        const count = state => entries.filter(entry => entry.state === state).length;
        const rows = [];

        for (const {kv, mode, state} of entries.slice(0, entriesMax)) {
            const info = known.get(kv.lease_id) ?? await infoOf(kv.lease_id, signal, {limit: 1});

            rows.push(row(cell({holds: "good", waits: "warn"}[state] ?? "", state), cell("", MODES[mode] ?? mode),
                cell("data", briefOf(kv.value) || "–"), cell("number wide", kv.create_revision),
                cell("wide", leaseLink(kv.lease_id)), cell("number", info ? durationText(info.remaining_ms) : "ended")));
        }
        heading.append(element("span", "quiet", " ", ["holds", "waits"].map((state, i) =>
            `${count(state)} ${i === 0 ? "holding" : "waiting"}`).join(", ")));
        return [
            heading,
            rows.length === 0 ? note("No client holds this lock.") : Object.assign(
                tableOf(["State", "Mode", "Client", ["Token", "number wide"], ["Lease", "wide"], ["Expires in", "number"]], rows),
                {className: "queue"}),
            note([entries.length > rows.length && `${entries.length - rows.length} more are not shown.`,
                unread > 0 && `${countText(unread)} newer keys are not counted.`].filter(Boolean).join(" ")),
        ];
    } catch (error) {
        return [heading, element("p", "bad", error.message)];
    }
}

// ---------------------------------------------------------------- leases

const keyLinks = (keys, nameOf) =>
    keys.map(key => element("div", "data", link(keysAddress("", key), cutText(nameOf(key)))));

// isAlone: the lease is the only one that is shown, so its other keys can be asked for.
function leaseRow(info, nameOf, isAlone, signal) {
    const keys = info.keys.map(fromWire);
    const keysCell = cell("", ...keyLinks(keys, nameOf));
    const moreAfter = cursor => {
        const more = button("More keys", async () => {
            try {
                const next = await infoOf(info.lease_id, signal, {cursor});
                const others = next?.keys.map(fromWire) ?? [];

                more.replaceWith(...keyLinks(others, await namesOf(others, signal)), next?.more ? moreAfter(others.at(-1)) : "");
            } catch (error) {
                more.replaceWith(element("p", "bad", error.message));
            }
        });

        return more;
    };

    keysCell.append(!info.more ? "" : isAlone ? moreAfter(keys.at(-1)) :
        link(addressOf("leases", {lease: info.lease_id}), `${countText(info.key_count - keys.length)} more`),
        note(info.hidden ? "Keys that you may not read are left out." : ""));
    return row(cell("", leaseLink(info.lease_id)), cell("number wide", durationText(info.ttl_ms)),
        cell("number", durationText(info.remaining_ms)), keysCell);
}

// Returns the contents of the two cards.
async function cardsOf(ids, isAlone, signal) {
    const infos = (await askEach(ids, id => infoOf(id, signal, {limit: isAlone ? 0 : LISTED_KEYS_MAX}))).filter(Boolean);
    const known = new Map(infos.map(info => [info.lease_id, info]));
    const names = [...new Set(infos.flatMap(info =>
        info.keys.flatMap(key => entryOf(fromWire(key), info.lease_id)?.name ?? [])))].sort();
    const nameOf = await namesOf([...names, ...infos.flatMap(info => info.keys.map(fromWire))], signal);
    const locks = await askEach(names, name => lockOf(name, nameOf(name), LISTED_ENTRIES_MAX, known, signal));

    return {
        locks: locks.length > 0 ? locks.flat() : [note(`No lock belongs to ${isAlone ? "this lease" : "these leases"}.`)],
        leases: [infos.length === 0 ? note(isAlone ? "This lease has ended, or never existed." : "No leases.") :
            tableOf(["Lease", ["TTL", "number wide"], ["Expires in", "number"], "Keys"],
                infos.map(info => leaseRow(info, nameOf, isAlone, signal)))],
    };
}

async function pageOf(after, signal) {
    const list = (await ask("leases", {after}, signal)).lease_list;
    const {locks, leases} = await cardsOf(list.lease_ids, false, signal);
    const go = (text, id, isOn) =>
        Object.assign(button(text, () => location.hash = addressOf("leases", {after: id})), {disabled: !isOn});
    const isPart = list.more || after !== "0";

    return {
        locks: [...locks, note(isPart ? "Only the locks of this page of leases are listed. Enter a name to see any lock." : "")],
        leases: [
            ...isPart ? [element("div", "actions pager", go("First leases", "", after !== "0"), go("Next leases", list.last_id, list.more))] : [],
            ...leases,
            note(list.hidden ? "Leases that you may not use are left out." : ""),
        ],
    };
}

export async function showLeases(parameters) {
    showing?.abort();
    const {signal} = showing = new AbortController();
    const [lock, lease] = [bytesOf(parameters.get("lock") ?? ""), parameters.get("lease")];
    let cards;

    byId("leases-search").value = lease ?? lineOf(/^-?\d+$/.test(lock) ? `${lock}/` : lock);
    try {
        cards = lock ? {locks: await lockOf(lock, (await namesOf([lock], signal))(lock), Infinity, new Map(), signal)} :
            lease ? await cardsOf([lease], true, signal) : await pageOf(parameters.get("after") ?? "0", signal);
    } catch (error) {
        cards = {leases: [element("p", "bad", error.message)]};
    }
    for (const name of signal.aborted ? [] : ["locks", "leases"]) {
        byId(name).replaceChildren(...cards[name] ?? []);
        byId(name).parentElement.hidden = !cards[name];
    }
}

export function startLeases() {
    byId("leases-form").onsubmit = event => {
        const text = byId("leases-search").value;
        const address = /^-?\d+$/.test(text) ? addressOf("leases", {lease: text}) : lockAddress(bytesOf(text.replace(/\/$/, "")));

        event.preventDefault();
        if (location.hash === address) {
            showLeases(new URLSearchParams(address.split("?")[1]));
        }
        location.hash = address;
    };
}
