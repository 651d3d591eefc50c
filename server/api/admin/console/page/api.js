// Requests to the node. docs/internals/console.md lists the endpoints.

import {arrayOf, messageOf} from "./show.js";

const HOME_SLOT = 16384;
const BODY_BYTES_MAX = 128 << 10;
const PARTS_MAX = 500;
const SIZE_BYTES = 4; // before each part

export class Refusal extends Error {
    constructor(code, message) {
        super(messageOf(message ?? ""));
        this.code = code;
    }
}

// Returns the answer as an object. Throws a Refusal, or the reason of an aborted signal.
async function send(name, parameters, {signal, method, body}) {
    // fetch() refuses a relative address if the page's own has a name and a password.
    const url = `${location.origin}${location.pathname.replace(/[^/]*$/, "")}api/${name}`;
    const headers = {"Kvd-Console": "1"};
    let response, text;

    try {
        response = await fetch(`${url}?${new URLSearchParams(parameters)}`, {headers, signal, method, body});
        text = await response.text();
    } catch {
        signal?.throwIfAborted();
        throw new Refusal("CLOSED", "the node does not answer");
    }
    signal?.throwIfAborted();
    if (response.headers.get("Content-Type") !== "application/json") {
        const code = {401: "UNAUTHENTICATED", 403: "PERMISSION"}[response.status] ?? "CLOSED";
        throw new Refusal(code, text.trim());
    }
    const answer = JSON.parse(text);
    if (answer.code === "MOVED" && answer.hint?.shard) {
        const {slot, shard} = answer.hint;

        throw new Refusal(answer.code,
            `${slot === HOME_SLOT ? "The home slot" : `Slot ${slot}`} is on shard ${shard}: use the console of one of its nodes`);
    }
    if (!response.ok) {
        throw new Refusal(answer.code, answer.message);
    }
    return answer;
}

// Returns the body that has these parts, which are bytes.
export const bodyOf = parts => parts.map(part =>
    String.fromCharCode(...[0, 8, 16, 24].map(bits => part.length >> bits & 0xff)) + part).join("");

// Divides parts into lists that each fit a body.
export function batchesOf(parts) {
    const batches = [];
    let size = Infinity;

    for (const part of parts) {
        size += SIZE_BYTES + part.length;
        if (size > BODY_BYTES_MAX || batches.at(-1).length === PARTS_MAX) {
            batches.push([]);
            size = SIZE_BYTES + part.length;
        }
        batches.at(-1).push(part);
    }
    return batches;
}

export const ask = (name, parameters = {}, signal = undefined, parts = undefined) =>
    send(name, parameters, {signal, ...parts && {method: "POST", body: arrayOf(bodyOf(parts))}});
export const write = (name, parameters, bytes) => send(name, parameters, {method: "POST", body: arrayOf(bytes)});

// Tells whether the same request would be refused again. Each try would be in the audit log.
export function isFinal(error) {
    return ["UNAUTHENTICATED", "PERMISSION", "INVALID"].includes(error.code);
}

export function pause(ms) {
    return new Promise(resolve => setTimeout(resolve, ms));
}
