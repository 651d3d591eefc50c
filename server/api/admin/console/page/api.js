// Requests to the node. docs/internals/console.md lists the endpoints.

import {messageOf} from "./show.js";

export class Refusal extends Error {
    constructor(code, message) {
        super(messageOf(message ?? ""));
        this.code = code;
    }
}

// Returns the answer as an object. Throws a Refusal, or the reason of an aborted signal.
export async function ask(name, parameters = {}, signal = undefined) {
    // fetch() refuses a relative address if the page's own has a name and a password.
    const url = `${location.origin}${location.pathname.replace(/[^/]*$/, "")}api/${name}`;
    const headers = {"Kvd-Console": "1"};
    let response, text;

    try {
        response = await fetch(`${url}?${new URLSearchParams(parameters)}`, {headers, signal});
        text = await response.text();
    } catch {
        signal?.throwIfAborted();
        throw new Refusal("CLOSED", "the node does not answer");
    }
    signal?.throwIfAborted();
    if (response.headers.get("Content-Type") !== "application/json") {
        const code = {401: "UNAUTHENTICATED", 403: "PERMISSION"}[response.status] ?? "BUSY";
        throw new Refusal(code, text.trim());
    }
    const answer = JSON.parse(text);
    if (!response.ok) {
        throw new Refusal(answer.code, answer.message);
    }
    return answer;
}

// Tells whether the same request would be refused again. Each try would be in the audit log.
export function isFinal(error) {
    return ["UNAUTHENTICATED", "PERMISSION", "INVALID"].includes(error.code);
}

export function pause(ms) {
    return new Promise(resolve => setTimeout(resolve, ms));
}
