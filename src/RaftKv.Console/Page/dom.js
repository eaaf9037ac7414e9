// Builds elements. Data from the store enters the page only as text nodes, which prevents script injection.

export function element(name, attributes = {}, ...children) {
    const made = document.createElement(name);
    for (const [key, value] of Object.entries(attributes)) {
        if (key.startsWith("on"))
            made.addEventListener(key.slice(2), value);
        else if (value === true)
            made.setAttribute(key, "");
        else if (value !== false && value !== null && value !== undefined)
            made.setAttribute(key, value);
    }
    made.append(...children.filter(child => child !== null && child !== undefined));
    return made;
}

export function button(text, onclick, kind = null) {
    return element("button", { type: "button", class: kind, onclick }, text);
}

// Each cell carries its column's name, which narrow screens show next to the value.
export function table(columns, rows = []) {
    const body = element("tbody", {}, ...rows.map(cells => row(columns, cells)));
    return element("table", {}, element("thead", {}, element("tr", {}, ...columns.map(name => element("th", { scope: "col" }, name)))), body);
}

// A cell gets one child, because narrow screens would put several side by side.
export function row(columns, cells) {
    const contentOf = cell => !Array.isArray(cell) ? cell : cell.length > 1 ? element("div", {}, ...cell) : cell[0];
    return element("tr", {}, ...cells.map((cell, at) => element("td", { "data-label": columns[at] }, contentOf(cell))));
}

// Renders a BytesPreviewDto as text or as hexadecimal.
export function data(bytes) {
    if (bytes.text === undefined)
        return element("span", { class: "data binary" }, `binary, ${size(bytes.length)}: ${bytes.hex}${bytes.isCut ? "…" : ""}`);
    if (bytes.length === 0)
        return element("span", { class: "none" }, "(empty)");
    return element("span", { class: "data" }, bytes.text + (bytes.isCut ? "…" : ""));
}

export function keyLink(key) {
    return element("a", { href: `#/key/${key.id}` }, data(key));
}

export const leaseLink = id => element("a", { href: `#/leases?lease=${id}` }, `Lease ${id}`);

export function size(bytes) {
    if (bytes === undefined || bytes === null)
        return "";
    const units = ["bytes", "KiB", "MiB", "GiB", "TiB"];
    let at = 0;
    for (; bytes >= 1024 && at < units.length - 1; at++)
        bytes /= 1024;
    return `${at === 0 || bytes >= 100 ? Math.round(bytes) : bytes.toFixed(1)} ${units[at]}`;
}

export const milliseconds = time =>
    time >= 1000 ? `${(time / 1000).toFixed(1)} s` : `${time < 1 ? time.toFixed(2) : time < 100 ? time.toFixed(1) : Math.round(time)} ms`;

export function age(seconds) {
    const [unit, length] = [["days", 86_400], ["h", 3600], ["min", 60]].find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
    return `${Math.floor(Math.max(0, seconds) / length)} ${unit}`;
}

const isContainer = node => ["SECTION", "UL", "TABLE", "TBODY", "TR"].includes(node.nodeName);

// Replaces only the children that changed, so that text stays selected, buttons keep the focus, and screen readers repeat nothing.
export function refill(parent, children) {
    const present = parent.childNodes;
    const nodes = children.map(child => typeof child === "string" ? document.createTextNode(child) : child);
    if (nodes.length !== present.length)
        return parent.replaceChildren(...nodes);
    nodes.forEach((node, at) => {
        if (isContainer(node) && node.cloneNode().isEqualNode(present[at].cloneNode()))
            refill(present[at], [...node.childNodes]);
        else if (!node.isEqualNode(present[at]))
            present[at].replaceWith(node);
    });
}

// A value with a smaller line below it.
export const noted = (value, note) => element("div", {}, value, note ? element("small", {}, note) : null);

export const count = number => number.toLocaleString("en-US");

export const idOf = text => {
    let bytes = "";
    for (const one of new TextEncoder().encode(text))
        bytes += String.fromCharCode(one);
    return btoa(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
};

export const textOf = id => new TextDecoder().decode(Uint8Array.from(atob(id.replaceAll("-", "+").replaceAll("_", "/")), one => one.charCodeAt(0)));
