// The view Watch: long polls, each from the revision after the last answer.

import {ask, isFinal, pause} from "./api.js";
import {namesOf} from "./names.js";
import {
    briefOf, byId, bytesOf, cell, countText, fromWire, idText, keysAddress, lineOf, link, pairsText, row,
    toWire, typeText,
} from "./show.js";

const ROWS_MAX = 200;
const POLL_PAUSE_MS = 100;
const RETRY_PAUSE_MS = 1000;

let watching; // the AbortController of the watch

function changeOf(event) {
    const {kv} = event;
    const parts = [
        ...event.fields.map(({name, value}) => `${briefOf(name)} = ${briefOf(value)}`),
        ...event.elements.map(value => `+ ${briefOf(value)}`),
        ...event.members.map(({member, score}) => `${briefOf(member)} = ${score}`),
        ...event.removed.map(value => `− ${briefOf(value)}`),
        ...event.entries.map(entry => `+ ${idText(entry.id)}: ${pairsText(entry)}`),
        ...event.removed_ids.map(id => `− ${idText(id)}`),
        ...Object.keys(event).some(name => name.endsWith("_omitted")) ? ["…"] : [],
    ];

    return event.kind !== "EVENT_PUT" ? "" :
        kv.type === "TYPE_STRING" ? (kv.elements > 0 ? `(${kv.elements} bytes)` : briefOf(kv.value)) :
        kv.type === "TYPE_COUNTER" ? kv.counter :
        parts.join(", ") || typeText(kv.type);
}

function addRow(...cells) {
    byId("event-table").hidden = false;
    byId("events").prepend(row(...cells));
    byId("events").children[ROWS_MAX]?.remove();
}

function addEvent(event, nameOf) {
    const key = fromWire(event.kv.key);

    addRow(cell("quiet", event.kv.mod_revision),
        cell(event.kind === "EVENT_PUT" ? "good" : "bad", event.kind.replace("EVENT_", "").toLowerCase()),
        cell("data", link(keysAddress("", key), nameOf(key))),
        cell("data", changeOf(event)));
}

function addGap(text) {
    addRow(Object.assign(cell("quiet", text), {colSpan: 4}));
}

// Shows one answer, and moves `place` on. Revision 0 stands for now.
async function takeItem(place, {watch, more_fragments: isFragment}, signal) {
    const nameOf = await namesOf(watch.events.map(event => fromWire(event.kv.key)), signal);
    const isCut = isFragment || watch.events_omitted > 0;

    watch.events.forEach(event => addEvent(event, nameOf));
    place.revision = BigInt(watch.revision) + 1n;
    if (isCut && place.wasCut) {
        addGap("Changes come faster than this page shows them. The watch skips to now.");
        place.revision = 0;
    } else if (isCut) {
        addGap(`${isFragment ? "More" : `${countText(watch.events_omitted)} more`} changes ` +
            `up to revision ${watch.revision} are not shown.`);
    }
    place.wasCut = isCut;
}

async function follow(prefix, signal) {
    const place = {revision: 0, wasCut: false};

    while (!signal.aborted) {
        try {
            await takeItem(place, await ask("watch", {prefix: toWire(prefix), revision: place.revision}, signal), signal);
            byId("watch-state").textContent = `Watching ${lineOf(prefix) || "all keys"}`;
            await pause(POLL_PAUSE_MS);
        } catch (error) {
            if (signal.aborted) {
                return;
            }
            if (isFinal(error)) {
                stop(`The watch has ended: ${error.message}`);
            } else if (error.code === "COMPACTED") {
                addGap("Some changes are no longer in the history. The watch skips to now.");
                place.revision = 0;
            } else if (error.code === "MOVED" && place.revision !== 0) {
                addGap("Slots have moved to another shard. The watch skips to now.");
                place.revision = 0;
            } else {
                byId("watch-state").textContent = `Trying again: ${error.message}`;
                await pause(RETRY_PAUSE_MS);
            }
        }
    }
}

function stop(text) {
    watching?.abort();
    byId("watch-state").textContent = text;
    byId("watch-stop").disabled = true;
}

export function startWatch() {
    byId("watch-stop").onclick = () => stop("Stopped.");
    byId("watch-form").onsubmit = event => {
        event.preventDefault();
        stop("Starting.");
        watching = new AbortController();
        byId("watch-stop").disabled = false;
        byId("events").replaceChildren();
        follow(bytesOf(byId("watch-prefix").value), watching.signal);
    };
}
