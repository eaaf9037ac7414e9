import { button, count, data, element, keyLink, row, table } from "./dom.js";
import { read } from "./calls.js";
import { eitherText } from "./freshness.js";

const columns = ["Key", "Value", "Version", "Revision"];
const changesMax = 100;

// A binary prefix is passed as prefixId, in base64url. The address holds the whole search, so that Back returns to its results.
export function keysView(main, prefix, status, prefixId, query) {
    const field = element("input", { type: "text", autocomplete: "off", spellcheck: "false", name: "prefix" });
    const find = element("input", { type: "search", autocomplete: "off", spellcheck: "false", name: "find", value: query.get("find") });
    field.value = prefix ? decodeURIComponent(prefix) : "";
    const folds = element("input", { type: "checkbox", checked: !query.has("flat"), onchange: restart });
    const path = element("nav", { class: "path", "aria-label": "Folders" });
    const found = table(columns);
    const more = button("More", () => load(next));
    const summary = element("p", { class: "quiet", role: "status" });
    const live = element("section", { hidden: true }, element("h2", {}, "Changes as they happen"));
    const watch = button("Watch live", () => follow(stream === null));
    watch.setAttribute("aria-pressed", "false");
    const form = element(
        "form", { class: "fields", onsubmit: event => { event.preventDefault(); restart(); } },
        element("label", {}, "Key prefix", field), element("label", {}, "and contain", find),
        element("label", { class: "switch" }, folds, "Group by /"),
        element("button", { class: "main" }, "Show"), watch,
        status?.mayWrite ? button("New key…", () => { location.hash = "#/key/"; }) : null);
    main.append(element("h1", {}, "Keys"), form, live, element("section", { class: "keys" }, path, found, summary, more));

    let next = null;
    let asking = null;
    let stream = null;
    // The search whose results are listed. The form may already hold another one.
    const readForm = () => ({ prefix: field.value, find: find.value, isFolded: folds.checked && find.value === "" });
    let shown = readForm();

    function restart() {
        prefixId = field.value === "" ? prefixId : undefined;
        const search = [find.value && `find=${encodeURIComponent(find.value)}`, !folds.checked && "flat"].filter(Boolean).join("&");
        history.replaceState(null, "", `#/keys/${encodeURIComponent(field.value)}${prefixId ? `/${prefixId}` : ""}${search && `?${search}`}`);
        if (stream)
            follow(true);
        shown = readForm();
        reload();
    }

    function reload() {
        found.tBodies[0].replaceChildren();
        load(null);
    }

    async function load(after, searched = 0) {
        asking?.abort();
        const current = asking = new AbortController();
        more.hidden = true;
        summary.textContent = searched === 0 ? "Reading…" : `Searching… ${count(searched)} keys had no match.`;
        try {
            const { isFolded } = shown;
            const parameters = { prefix: shown.prefix, prefixId, find: shown.find, afterId: after };
            const page = await read(isFolded ? "folder" : "keys", parameters, current.signal);
            path.replaceChildren(...pathOf(shown.prefix));
            found.tBodies[0].append(...rowsOf(page, isFolded ? shown.prefix : ""));
            next = page.next ?? null;
            if (next !== null && !isFolded && page.items.length === 0 && found.isConnected)
                return load(next, searched + page.searched);
            more.hidden = next === null;
            const folders = found.querySelectorAll(".folder").length;
            const listed = [[folders, "folder"], [found.tBodies[0].rows.length - folders, "key"]].filter(([number]) => number > 0)
                .map(([number, name]) => `${count(number)} ${name}${number === 1 ? "" : "s"}`).join(" and ");
            summary.textContent = next ? `The first ${listed}.` : listed ? `${listed}.` : "There are no such keys.";
        } catch (failed) {
            if (failed.name !== "AbortError")
                summary.textContent = failed.message;
        }
    }

    function follow(on) {
        stream?.close();
        stream = null;
        live.hidden = !on;
        watch.setAttribute("aria-pressed", String(on));
        if (!on)
            return;
        const list = element("ul", { class: "events changes", "aria-live": "polite" });
        const state = element("p", { class: "quiet" }, "Waiting for changes…");
        live.replaceChildren(live.firstChild, state, list);
        stream = new EventSource(prefixId ? `api/watch?prefixId=${prefixId}` : `api/watch?prefix=${encodeURIComponent(field.value)}`);
        stream.onopen = () => { state.replaceChildren(...eitherText("Connected.", "Changes may be missing while the page is stale.")); };
        stream.onerror = () => {
            state.textContent = stream.readyState === EventSource.CLOSED ? "Disconnected. Press Show to connect again." : "Reconnecting.";
        };
        stream.onmessage = message => {
            for (const change of JSON.parse(message.data).items)
                list.prepend(describeChange(change));
            while (list.childElementCount > changesMax)
                list.lastChild.remove();
        };
    }

    load(null);
    return { catchUp: reload, end: () => stream?.close() };
}

const folderLink = (prefix, ...content) => element("a", { href: `#/keys/${encodeURIComponent(prefix)}` }, ...content);

function pathOf(prefix) {
    const names = prefix.match(/[^/]*\//g) ?? [];
    return [folderLink("", "All keys"), ...names.map((name, at) => folderLink(names.slice(0, at + 1).join(""), data({ text: name })))];
}

// Merges keys and folders in key order, with names relative to the current folder.
function rowsOf(page, prefix) {
    const within = bytes => bytes.text === undefined ? bytes : { ...bytes, text: bytes.text.slice(prefix.lastIndexOf("/") + 1) || bytes.text };
    const rows = page.items.map(item => row(columns, [keyLink(within(item.key)), data(item.value), count(item.version), count(item.modRevision)]));
    for (const folder of (page.folders ?? []).toReversed()) {
        const name = data(within(folder.prefix));
        const link = folder.prefix.text === undefined
            ? element("a", { href: `#/keys//${folder.prefix.id}` }, name)
            : folderLink(folder.prefix.text, name);
        const keys = `${folder.hasMore ? "more than " : ""}${count(folder.count)} ${folder.count === 1 ? "key" : "keys"}`;
        rows.splice(folder.position, 0, element("tr", { class: "folder" }, element("td", {}, link), element("td", { colspan: 3 }, keys)));
    }
    return rows;
}

function describeChange(change) {
    return element(
        "li", {}, element("time", {}, count(change.revision)), element("span", {}, keyLink(change.key)),
        change.value ? data(change.value) : element("span", { class: "bad" }, "deleted"));
}
