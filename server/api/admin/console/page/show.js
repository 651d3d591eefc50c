// Bytes and numbers as text, and text as elements.
//
// Bytes are kept in strings, one byte in each character. Such strings compare as keys do.

const BRIEF_BYTES_MAX = 256;
const TEXT_CHARACTERS_MAX = 120;

export const byId = id => document.getElementById(id);

// Strings among the children become text nodes, never markup.
export function element(tag, className, ...children) {
    const made = document.createElement(tag);

    made.className = className;
    made.append(...children);
    return made;
}

export const cell = (className, ...children) => element("td", className, ...children);
export const row = (...cells) => element("tr", "", ...cells);

export const note = text => element("p", "note", text);

// The button is disabled until the promise of its action is settled.
export function button(text, action, className = "") {
    const made = element("button", className, text);

    made.onclick = async () => {
        made.disabled = true;
        await action();
        made.disabled = false;
    };
    return made;
}

// Returns the address of a view. Empty parameters are left out.
export function addressOf(view, parameters) {
    const query = new URLSearchParams(Object.entries(parameters).filter(([, text]) => text));

    return `#${view}?${query}`.replace(/%2F|%3A/g, decodeURIComponent);
}

// Returns the address of the view Keys. search: as it is typed. key, and the prefix of the chosen
// database or table: bytes. Each may be empty.
export const keysAddress = (search, key, space = "") => addressOf("keys", {in: lineOf(space), search, key: lineOf(key)});

export const link = (href, ...children) => Object.assign(element("a", "", ...children), {href});

export function facts(pairs) {
    return pairs.map(([name, ...value]) =>
        element("div", "", element("dt", "", name), element("dd", "", ...value)));
}

// A column is its title, or [title, class].
export function tableOf(columns, rows) {
    const titles = columns.map(column => [column].flat()).map(([title, className = ""]) => element("th", className, title));

    return element("table", "", element("thead", "", row(...titles)), element("tbody", "", ...rows));
}

export function barOf(share, className = "") {
    const bar = element("div", `bar ${className}`);

    bar.style.width = `${100 * Math.min(share, 1)}%`;
    return bar;
}

// Returns the beginning of a long text, with a mark.
export function cutText(text, size = TEXT_CHARACTERS_MAX) {
    const characters = [...text.slice(0, 2 * size + 1)];

    return characters.length > size ? `${characters.slice(0, size).join("")}…` : text;
}

// ---------------------------------------------------------------- bytes

export const toWire = bytes => btoa(bytes).replace(/[+/=]/g, c => ({"+": "-", "/": "_", "=": ""})[c]);
export const fromWire = text => atob(text.replaceAll("-", "+").replaceAll("_", "/"));

const hex = byte => byte.charCodeAt(0).toString(16).padStart(2, "0");
const escaped = bytes => [...bytes].map(byte => `\\x${hex(byte)}`).join("");
export const encoded = text => Array.from(new TextEncoder().encode(text), code => String.fromCharCode(code)).join("");
export const arrayOf = bytes => Uint8Array.from(bytes, byte => byte.charCodeAt(0));

// Returns null for bytes that are not UTF-8. isCut: the last character may be incomplete.
function decoded(bytes, isCut = false) {
    try {
        return new TextDecoder("utf-8", {fatal: true, ignoreBOM: true})
            .decode(arrayOf(bytes), {stream: isCut});
    } catch {
        return null;
    }
}

// Returns a message, which may quote a key, with invisible characters escaped.
export const messageOf = text => text.replace(/[\p{Cc}\p{Cf}]/gu, c => escaped(encoded(c)));

// Returns one line. Invisible characters are escaped, so different keys look different.
export function lineOf(bytes, isCut = false) {
    return decoded(bytes, isCut)?.replace(/[\\\p{Cc}\p{Cf}]/gu, c => escaped(encoded(c))) ??
        bytes.replace(/[^ -~]|\\/g, escaped);
}

// The reverse of lineOf(), for what a person types. mark: stands before each escaped byte.
export function bytesOf(line, mark = "") {
    return encoded(line).replace(/\\x([0-9a-f]{2})/gi,
        (_, digits) => mark + String.fromCharCode(parseInt(digits, 16)));
}

// Returns {bytes, size, isCut} of a field of an answer.
export function valueOf(field) {
    const bytes = fromWire(field.start ?? field);

    return {bytes, size: field.size ?? bytes.length, isCut: field.size !== undefined};
}

// The same of a KeyValue, which may be undefined. A string above 8 MiB comes without its bytes.
export function stringValueOf(kv) {
    const isLong = kv?.type === "TYPE_STRING" && kv.elements > 0;

    return valueOf(isLong ? {start: "", size: Number(kv.elements)} : kv?.value ?? "");
}

export function briefOf(field) {
    const {bytes, size} = valueOf(field);
    const isCut = size > BRIEF_BYTES_MAX;

    return lineOf(bytes.slice(0, BRIEF_BYTES_MAX), isCut) + (isCut ? `… (${sizeText(size)})` : "");
}

// Returns null for bytes that are no text, and for text with characters that reorder it.
export function textOf({bytes, isCut}) {
    const text = decoded(bytes, isCut);

    return text === null || /[^\P{Cc}\t\r\n]|[\u202a-\u202e\u2066-\u2069]/u.test(text) ? null : text;
}

// Returns text as it is, and other bytes as a hex dump.
export function blockOf(value) {
    return textOf(value) ?? value.bytes.match(/[^]{1,8}/g).map((line, i) => [
        (i * 8).toString(16).padStart(4, "0"),
        [...line].map(hex).join(" ").padEnd(23),
        line.replace(/[^ -~]/g, "."),
    ].join("  ")).join("\n");
}

// ---------------------------------------------------------------- numbers

export const countText = count => BigInt(count).toLocaleString("en");
export const rateText = rate => rate < 10 ? rate.toFixed(1) : countText(Math.round(rate));
export const idText = id => `${id?.ms ?? 0}-${id?.sequence ?? 0}`;

// The fields of an entry of a stream.
export const pairsText = ({pairs, pairs_omitted: omitted}) => [
    ...pairs.flatMap((name, i) => i % 2 || i + 1 === pairs.length ? [] : `${briefOf(name)} = ${briefOf(pairs[i + 1])}`),
    ...omitted ? ["…"] : [],
].join(", ");

export const typeText = type => type.replace("TYPE_", "").toLowerCase();

export function sizeText(size) {
    const units = ["B", "KiB", "MiB", "GiB", "TiB"];
    const unit = Math.min(Math.floor(Math.log2(Math.max(size, 1)) / 10), units.length - 1);
    const value = size / 1024 ** unit;

    return `${value.toFixed(unit > 0 && value < 10 ? 1 : 0)} ${units[unit]}`;
}

export function durationText(ms) {
    const [unit, unitMs] = [["d", 864e5], ["h", 36e5], ["min", 6e4]]
        .find(([, size]) => ms >= 2 * size) ?? ["s", 1e3];

    return `${Math.floor(Math.max(ms, 0) / unitMs)} ${unit}`;
}
