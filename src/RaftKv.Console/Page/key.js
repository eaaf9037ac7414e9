import { button, count, data, element, idOf, leaseLink, row, table, textOf } from "./dom.js";
import { carryOut, confirm, read, tell, write } from "./calls.js";

// The editor and the history of one key. Without an id, it creates a new key.
export function keyView(main, id, status) {
    const mayWrite = Boolean(status?.mayWrite);
    const name = element("input", { type: "text", autocomplete: "off", spellcheck: "false", required: true });
    const value = element("textarea", { spellcheck: "false", readonly: Boolean(id) || !mayWrite, oninput: () => { discard.hidden = !isEdited(); } });
    const title = element("h1", {}, id ? "Key" : "New key");
    const about = element("p", { class: "quiet", role: "status" });
    // The second half of a double click would overwrite what the first half was refused for.
    const save = element("button", { class: "main", disabled: Boolean(id), onclick: event => event.detail > 1 && event.preventDefault() }, "Save");
    const remove = button("Delete…", async () => {
        if (await confirm("Delete the key?", "The key is deleted on all members. Its history stays until it is compacted.", "Delete")
            && await change(remove, { key: id }))
            location.hash = "#/keys";
    }, "danger");
    const discard = button("Discard my text", () => { value.value = storedText; load(); });
    remove.disabled = discard.hidden = true;
    const versions = element("section", { hidden: true });
    const shown = element("div", { class: "value", hidden: true });
    const form = element(
        "form", { onsubmit: store }, id ? null : element("label", {}, "Key", name), element("label", {}, "Value", value), shown,
        mayWrite ? element("div", { class: "actions" }, save, ...id ? [button("Refresh", load), remove, discard] : []) : null);
    main.append(element("p", {}, element("a", { href: "#/keys" }, "All keys")), title, element("section", {}, about, form), versions);
    let revision = 0;
    let storedText = "";

    const isEdited = () => value.value !== storedText;

    // After a conflict, the page shows what is stored now.
    async function change(control, order) {
        let isConflict = false;
        const done = await carryOut(control, () => write("key", { ...order, revision }).catch(failed => {
            isConflict = failed.status === 409;
            throw failed;
        }));
        if (isConflict && id)
            await load();
        return done;
    }

    async function store(event) {
        event.preventDefault();
        const [key, text] = [id || idOf(name.value), value.value];
        if (!await change(save, { key, text }))
            return;
        storedText = text;
        if (id)
            load();
        else
            location.hash = `#/key/${key}`;
    }

    async function load() {
        try {
            const found = await read("key", { keyId: id }).catch(failed => failed.isRefusal && failed.status === 404 ? null : Promise.reject(failed));
            revision = found?.modRevision ?? 0;
            value.readOnly = !mayWrite;
            remove.disabled = versions.hidden = !found;
            if (!found)
                return showMissing();
            title.replaceChildren(data(found.key));
            about.className = "quiet";
            about.replaceChildren(
                `Version ${count(found.version)}, revision ${count(found.modRevision)}`, ...found.lease ? [". ", leaseLink(found.lease)] : []);
            showValue(found.value);
            await showHistory(null);
        } catch (failed) {
            about.textContent = failed.message;
        }
    }

    function showMissing() {
        title.replaceChildren(data({ text: textOf(id) }));
        about.className = "warning";
        about.textContent = "This key does not exist. It may have expired, or been deleted."
            + (mayWrite ? " Save creates a permanent key, without a lease or an expiry." : "");
        value.parentElement.hidden = !mayWrite;
        shown.hidden = true;
        save.disabled = false;
    }

    // A text field would corrupt a value that is truncated, is binary or contains carriage returns, so those are read-only.
    function showValue(bytes) {
        const obstacle = bytes.text === undefined ? "is not UTF-8 text"
            : bytes.isCut ? "is too long"
            : bytes.text.includes("\r") ? "has carriage returns (Windows line endings)"
            : null;
        const keepsText = isEdited() && value.value !== bytes.text;
        if (obstacle && mayWrite)
            about.append(`. The value cannot be edited here, because it ${obstacle}. Use raftkv put --file.`);
        storedText = obstacle ? "" : bytes.text;
        if (!keepsText)
            value.value = storedText;
        value.parentElement.hidden = Boolean(obstacle) && !keepsText;
        discard.hidden = !keepsText;
        shown.hidden = !obstacle && !keepsText;
        const note = `Your text is not saved. ${obstacle ? "The stored value is:" : "Save replaces this stored value:"}`;
        shown.replaceChildren(keepsText ? element("p", { class: "warning" }, note) : "", shown.hidden ? "" : data(bytes));
        save.disabled = Boolean(obstacle);
    }

    async function showHistory(before) {
        const names = ["Revision", "Value", "Version"];
        const answer = await read("history", { keyId: id, before });
        const rows = answer.items.map(item => [count(item.modRevision), data(item.value), count(item.version)]);
        if (before === null)
            versions.replaceChildren(element("h2", {}, "History"), table(names));
        versions.querySelector("tbody").append(...rows.map(cells => row(names, cells)));
        versions.querySelector("table ~ *")?.remove();
        if (answer.before)
            versions.append(button("Older versions", () => showHistory(answer.before).catch(failed => tell(failed.message))));
        else if (answer.isCompacted)
            versions.append(element("p", { class: "quiet" }, "Older versions were compacted."));
    }

    if (id)
        load();
    const hasUnsavedText = () => isEdited() || name.value !== "";
    // Unsaved text keeps the revision that it is based on, so that saving it reports a conflict.
    return { hasUnsavedText, catchUp: () => id && !hasUnsavedText() && load() };
}
