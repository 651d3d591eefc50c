// The past versions of a key, each as its difference from the one before.

import {ask} from "./api.js";
import {formatJson} from "./json.js";
import {blockOf, button, countText, element, note, sizeText, stringValueOf, toWire, typeText, valueOf} from "./show.js";

const CELLS_MAX = 4e6; // of the table of two texts; beyond it the changed part is shown as replaced
const CONTEXT_LINES = 2;
const LINES_MAX = 400;

const marked = (mark, lines) => lines.map(line => [mark, line]);

// Returns [mark, line] for each line of both, by their longest common subsequence.
function align(old, now) {
    const width = now.length + 1;

    if (old.length * now.length > CELLS_MAX) {
        return [...marked("-", old), ...marked("+", now)];
    }
    const common = new Uint16Array((old.length + 1) * width);
    const at = (i, k) => common[i * width + k];
    const lines = [];
    let i, k;

    for (i = old.length - 1; i >= 0; i--) {
        for (k = now.length - 1; k >= 0; k--) {
            common[i * width + k] = old[i] === now[k] ? at(i + 1, k + 1) + 1 : Math.max(at(i + 1, k), at(i, k + 1));
        }
    }
    for (i = k = 0; i < old.length && k < now.length;) {
        const mark = old[i] === now[k] ? " " : at(i + 1, k) >= at(i, k + 1) ? "-" : "+";

        lines.push([mark, mark === "+" ? now[k] : old[i]]);
        i += mark !== "+";
        k += mark !== "-";
    }
    return [...lines, ...marked("-", old.slice(i)), ...marked("+", now.slice(k))];
}

// The same, but a common start and end take no room in the table.
export function diff(old, now) {
    const most = Math.min(old.length, now.length);
    let [start, end] = [0, 0];

    while (start < most && old[start] === now[start]) {
        start++;
    }
    while (start + end < most && old.at(-1 - end) === now.at(-1 - end)) {
        end++;
    }
    return [
        ...marked(" ", old.slice(0, start)),
        ...align(old.slice(start, old.length - end), now.slice(start, now.length - end)),
        ...marked(" ", old.slice(old.length - end)),
    ];
}

function linesOf(kv, isFormatted) {
    if (kv?.type !== "TYPE_STRING") {
        return !kv ? [] : [kv.type === "TYPE_COUNTER" ? kv.counter : `(${typeText(kv.type)})`];
    }
    const text = blockOf(valueOf(kv.value));
    const pieces = isFormatted ? formatJson(text) : null;

    return (pieces?.map(([, piece]) => piece).join("") ?? text).split("\n");
}

// Returns the elements that show the change between two KeyValues. Either may be undefined.
export function differenceOf(old, now) {
    const isChange = ([mark]) => mark !== " ";
    const formatted = diff(linesOf(old, true), linesOf(now, true));
    const lines = formatted.some(isChange) ? formatted : diff(linesOf(old, false), linesOf(now, false));
    const isNear = i => lines.slice(Math.max(i - CONTEXT_LINES, 0), i + CONTEXT_LINES + 1).some(isChange);
    const shown = lines.flatMap((line, i) => isNear(i) ? [line] : i === 0 || isNear(i - 1) ? [[" ", "…"]] : []);
    const cut = [old, now].map(kv => stringValueOf(kv)).find(value => value.isCut);

    if (cut) {
        return [note(`A value of ${sizeText(cut.size)} is too large to compare here.`)];
    }
    if (!lines.some(isChange)) {
        return [note(["TYPE_STRING", "TYPE_COUNTER"].includes(now?.type) ? "The value is the same." : "")];
    }
    return [
        element("div", "data diff", ...shown.slice(0, LINES_MAX).map(([mark, line]) =>
            element({"-": "del", "+": "ins"}[mark] ?? "div", "", `${mark} ${line.replaceAll("\r", "␍")}`))),
        note(shown.length > LINES_MAX ? `${countText(shown.length - LINES_MAX)} more lines are not shown.` : ""),
    ];
}

function versionOf({kv, deleted, unix_ms: unixMs}, before, hasOlder) {
    const isFirst = kv.version === "1";
    const what = deleted ? "deleted" : isFirst ? "created" :
        `version ${countText(kv.version)}${before || hasOlder ? "" : ", the oldest that is kept"}`;
    const when = Number(unixMs) > 0 ? `, ${new Date(Number(unixMs)).toISOString()}` : "";

    return element("div", "version",
        element("p", "", `Revision ${countText(kv.mod_revision)} `, element("span", "quiet", what + when)),
        ...!before && hasOlder ? [note("The versions are too large to compare here.")] :
            differenceOf(before?.deleted ? undefined : before?.kv, deleted ? undefined : kv));
}

// Returns the elements of the newest versions up to the revision; 0 stands for now.
export async function versionsOf(key, revision, signal) {
    try {
        const {versions, more} = (await ask("versions", {key: toWire(key), revision}, signal)).key_history;
        const parts = versions.map((version, i) => versionOf(version, versions[i + 1], more));

        if (!more) {
            return parts;
        }
        // The last one begins the next page, which has the version before it. A huge one comes alone.
        const isAlone = versions.length === 1;
        const next = BigInt(versions.at(-1).kv.mod_revision) - BigInt(isAlone);
        const older = button("Older versions", async () => older.replaceWith(...await versionsOf(key, next, signal)));

        return [...isAlone ? parts : parts.slice(0, -1), older];
    } catch (error) {
        return [note(`The versions are not known: ${error.message}`)];
    }
}
