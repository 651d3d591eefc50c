// Formats JSON by moving only white space. Parsed values would lose the digits of large numbers,
// the order of names, and names that occur twice.

const TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
const DEPTH_MAX = 32; // the indentation grows with the square of the depth

// Tells whether the text is an object or an array.
export function isJson(text) {
    try {
        return JSON.parse(text) instanceof Object;
    } catch {
        return false;
    }
}

// Returns the pieces of the formatted text as [class, text]; null if it cannot be formatted.
export function formatJson(text) {
    if (!isJson(text)) {
        return null;
    }
    const tokens = text.match(TOKEN);
    const pieces = [];
    let depth = 0;

    for (const [i, token] of tokens.entries()) {
        const [opens, closes] = [token === "{" || token === "[", token === "}" || token === "]"];

        depth += opens - closes;
        if (depth > DEPTH_MAX) {
            return null;
        }
        const newLine = `\n${"  ".repeat(depth)}`;

        pieces.push(
            opens || token === "," ? ["", token + newLine] :
            closes ? ["", newLine + token] :
            token === ":" ? ["", ": "] :
            token[0] === '"' ? [tokens[i + 1] === ":" ? "json-name" : "json-string", token] :
            ["json-literal", token.replace(/\s/g, "")]);
    }
    return pieces;
}
